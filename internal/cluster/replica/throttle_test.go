package replica

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

const throttledBatch = 10_000

// throttleNet is a network whose clock is that of a synctest bubble, so that rates are exact. Replicas move to node 3.
type throttleNet struct{ *network }

func withThrottles(t *testing.T, version int32, test func(t *testing.T, n throttleNet)) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetworkAt(t, 3, version)
		n.mu.Lock()
		n.blind = true
		n.mu.Unlock()
		test(t, throttleNet{n})
	})
}

// filled creates a topic with some batches, led by the first of nodes 1 and 2 that is given.
func (n throttleNet) filled(name string, leader int32, batches int) uuid.UUID {
	id := n.topic(name, name[0], leader, 3-leader)
	n.write(name, batches)
	return id
}

func (n throttleNet) partition(name string) (uuid.UUID, *metadata.Partition) {
	n.mu.Lock()
	defer n.mu.Unlock()
	return n.im.Topic(name).ID, n.im.Topic(name).Partitions[0]
}

func (n throttleNet) write(name string, batches int) {
	n.t.Helper()
	id, p := n.partition(name)
	for range batches {
		if err := <-n.produce(n.replica(p.Leader, id), strings.Repeat("x", throttledBatch), true); err != nil {
			n.t.Fatal(err)
		}
	}
}

// add gives node 3 a replica. A move, which removes others, begins on the catch-up stream.
func (n throttleNet) add(name string, removing ...int32) {
	id, p := n.partition(name)
	n.apply(&metadata.AssignPartition{Name: name, TopicID: id, Replicas: append(slices.Clone(p.Replicas), 3), Adding: []int32{3}, Removing: removing,
		PartitionEpoch: p.PartitionEpoch + 1})
}

func (n throttleNet) list(topic, setting, value string) {
	n.apply(&metadata.ConfigChanged{Resource: metadata.ResourceTopic, Name: topic, Set: map[string]string{setting: value}})
}

func (n throttleNet) rate(broker, setting, value string) {
	n.apply(&metadata.ConfigChanged{Resource: metadata.ResourceBroker, Name: broker, Set: map[string]string{setting: value}})
}

// copies waits for a second, and checks how many batches of the topics node 3 receives meanwhile.
func (n throttleNet) copies(least, most int64, topics ...uuid.UUID) {
	n.t.Helper()
	sum := func() (batches int64) {
		for _, id := range topics {
			batches += n.replica(3, id).End()
		}
		return batches
	}
	before := sum()
	time.Sleep(time.Second)
	if got := sum() - before; got < least || got > most {
		n.t.Errorf("%d batches were copied in a second, want %d to %d", got, least, most)
	}
}

// holds waits for a second, and checks how many batches of a topic node 3 has then. A copy without a limit may end before copies begins to count.
func (n throttleNet) holds(batches int64, topic uuid.UUID) {
	n.t.Helper()
	time.Sleep(time.Second)
	if got := n.replica(3, topic).End(); got != batches {
		n.t.Errorf("node 3 has %d batches after a second, want %d", got, batches)
	}
}

func TestThrottleLimitsACopy(t *testing.T) {
	for name, tt := range map[string]struct {
		list, value, broker, rate string
		limits                    bool
	}{
		"leader":            {config.LeaderThrottledReplicas, "0:1,0:2", "1", config.LeaderThrottledRate, true},
		"follower":          {config.FollowerThrottledReplicas, "0:3", "3", config.FollowerThrottledRate, true},
		"all followers":     {config.FollowerThrottledReplicas, "*", "", config.FollowerThrottledRate, true},
		"another leader":    {config.LeaderThrottledReplicas, "0:2,0:3,1:1", "1", config.LeaderThrottledRate, false},
		"another node":      {config.FollowerThrottledReplicas, "*", "1", config.FollowerThrottledRate, false},
		"the opposite rate": {config.LeaderThrottledReplicas, "*", "3", config.FollowerThrottledRate, false},
	} {
		t.Run(name, func(t *testing.T) {
			withThrottles(t, metadata.LatestVersion, func(t *testing.T, n throttleNet) {
				id := n.filled("t", 1, 45)
				n.list("t", tt.list, tt.value)
				n.rate(tt.broker, tt.rate, "200000")
				if n.add("t", 2); tt.limits {
					n.copies(15, 21, id)
					n.copies(18, 21, id)
				} else {
					n.holds(45, id)
				}
				n.until("node 3 is in sync", func() bool { return slices.Contains(n.isr("t"), 3) })
				n.equal(id, 45, 1, 3)
			})
		})
	}
}

// Node 3 copies two partitions from node 1 and one from node 2. Its rate is in its file.
func TestLeadersShareTheRateOfAFollower(t *testing.T) {
	withThrottles(t, metadata.LatestVersion, func(t *testing.T, n throttleNet) {
		n.stop(3)
		n.nodes[3].file = map[string]string{config.FollowerThrottledRate: "400000"}
		n.start(3)
		a, b, c := n.filled("a", 1, 60), n.filled("b", 1, 60), n.filled("c", 2, 90)
		for _, name := range []string{"a", "b", "c"} {
			n.list(name, config.FollowerThrottledReplicas, "0:3")
			n.add(name)
		}
		n.copies(25, 44, a, b, c)
		n.copies(36, 42, a, b, c)
		n.copies(5, 15, a)
		n.copies(5, 15, b)
	})
}

func TestTinyRateStallsNothingElse(t *testing.T) {
	for class, rate := range map[peer.Class]string{peer.ClassLive: "0", peer.ClassCatchUp: "1"} {
		removing := map[peer.Class][]int32{peer.ClassCatchUp: {2}}[class]
		withThrottles(t, metadata.LatestVersion, func(t *testing.T, n throttleNet) {
			slow, free := n.filled("slow", 1, 20), n.filled("free", 1, 20)
			n.filled("empty", 1, 0)
			n.topic("in-sync", 'i', 1, 2, 3)
			n.rate("1", config.LeaderThrottledRate, rate)
			for _, name := range []string{"slow", "empty", "in-sync"} {
				n.list(name, config.LeaderThrottledReplicas, "*")
			}
			n.add("slow", removing...)
			n.copies(0, 1, slow)
			session := func() *session {
				s := n.nodes[1].set.sender(3, class)
				s.mu.Lock()
				defer s.mu.Unlock()
				return s.session
			}
			first := session()
			n.add("free", removing...)
			n.add("empty")
			n.holds(20, free)
			n.write("in-sync", 20)
			n.write("slow", 1)
			time.Sleep(streamSilence + time.Second)
			if first == nil || session() != first || len(n.isr("in-sync")) != 3 || len(n.isr("empty")) != 3 || n.replica(3, slow).End() > 1 {
				t.Errorf("rate %s: the stream has changed: %v; ISRs %v and %v; copied %d", rate, session() != first, n.isr("in-sync"), n.isr("empty"), n.replica(3, slow).End())
			}
			n.apply(&metadata.ConfigChanged{Resource: metadata.ResourceBroker, Name: "1", Remove: []string{config.LeaderThrottledRate}})
			n.holds(21, slow)
		})
	}
}

// The high watermark waits for a follower from the proposal on, although the controller has not answered.
func TestProposedFollowerIsNotThrottled(t *testing.T) {
	withThrottles(t, metadata.LatestVersion, func(t *testing.T, n throttleNet) {
		id := n.filled("t", 1, 0)
		n.list("t", config.LeaderThrottledReplicas, "*")
		n.rate("1", config.LeaderThrottledRate, "0")
		n.mu.Lock()
		n.still = true
		n.mu.Unlock()
		n.add("t")
		time.Sleep(time.Second)
		n.write("t", 5)
		n.equal(id, 5, 1, 3)
	})
}

func TestThrottlesBeginAtFinalizing(t *testing.T) {
	withThrottles(t, metadata.EffectiveSettingsVersion-1, func(t *testing.T, n throttleNet) {
		before, after := n.filled("before", 1, 10), n.filled("after", 1, 10)
		n.list("before", config.LeaderThrottledReplicas, "*")
		n.list("after", config.LeaderThrottledReplicas, "*")
		n.rate("1", config.LeaderThrottledRate, "0")
		n.add("before")
		n.holds(10, before)
		n.stop(3)
		n.add("after")
		n.apply(&metadata.VersionFinalized{MetadataVersion: metadata.EffectiveSettingsVersion})
		if n.replica(1, after).throttled.Load() == nil {
			t.Error("the throttle waits for another change of the metadata")
		}
		n.start(3)
		n.holds(0, after)
	})
}

package replica

import (
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// withTopic runs a test on a simulated clock. Node 1 leads topic "t" and has committed one record on nodes 1 to 3.
func withTopic(t *testing.T, version int32, test func(t *testing.T, n *network, topic uuid.UUID)) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetworkAt(t, 3, version)
		n.set(&n.blind, true)
		for _, x := range n.nodes {
			x.set.compaction.Stop() // its short period would take most of the test's time
		}
		id := n.topic("t", 7, 1, 2, 3)
		if err := ended(t, n.produce(n.replica(1, id), "first", true)); err != nil {
			t.Fatal(err)
		}
		test(t, n, id)
	})
}

// separate silently drops all frames between a node and some others, and ends all earlier separations. All nodes still reach the
// controller.
func (n *network) separate(node int32, others ...int32) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.apart = map[[2]int32]bool{}
	for _, id := range others {
		n.apart[[2]int32{node, id}], n.apart[[2]int32{id, node}] = true, true
	}
	for _, s := range n.open {
		if n.apart[[2]int32{s.owner, s.hello.Member.NodeID}] {
			s.deaf.Store(true)
			n.t.Cleanup(func() { _ = s.other.Close() }) // it does not notice when the other end closes
		}
	}
}

// after waits, and then checks the leader and the ISR of topic "t".
func (n *network) after(d time.Duration, leader int32, isr ...int32) {
	n.t.Helper()
	time.Sleep(d)
	if got := slices.Sorted(slices.Values(n.isr("t"))); n.leader("t") != leader || !slices.Equal(got, isr) {
		n.t.Fatalf("node %d leads with ISR %v, want node %d with %v", n.leader("t"), got, leader, isr)
	}
}

// wantTroubles checks what a node reports, without the times.
func (n *network) wantTroubles(node int32, want ...chronikapi.Trouble) {
	n.t.Helper()
	got := slices.Clone(n.nodes[node].set.Troubles())
	for i := range got {
		got[i].ForMs, got[i].DelayMs, got[i].ReturnsInMs = 0, 0, 0
	}
	if !slices.Equal(got, want) {
		n.t.Fatalf("node %d reports %+v, want %+v", node, got, want)
	}
}

func TestCutOffLeaderYields(t *testing.T) {
	withTopic(t, metadata.ProgressVersion, func(t *testing.T, n *network, id uuid.UUID) {
		n.separate(1, 2, 3)
		waiting := n.produce(n.replica(1, id), "not replicated", true)
		n.after(4*time.Second, 1, 1, 2, 3)
		n.after(4*time.Second, 2, 2, 3)
		if err := ended(t, waiting); !errors.Is(err, ErrNotLeader) {
			t.Errorf("a record that only the former leader has: %v", err)
		}
		if err := ended(t, n.produce(n.replica(2, id), "second", true)); err != nil {
			t.Fatal(err)
		}
		n.after(10*time.Second, 2, 2, 3)
		n.wantTroubles(2, chronikapi.Trouble{Cause: chronikapi.TroubleCutOff, NodeID: 2, Peer: 1})
		n.separate(1)
		n.after(5*time.Second, 2, 1, 2, 3)
		n.wantTroubles(2)
		n.equal(id, 2, 1, 2, 3)
	})
}

func TestCutOffLeaderStaysBeforeTheUpgradeIsFinalized(t *testing.T) {
	withTopic(t, metadata.ProgressVersion-1, func(t *testing.T, n *network, _ uuid.UUID) {
		n.separate(1, 2, 3)
		n.after(2*time.Second, 1, 1)
		n.after(8*time.Second, 1, 1)
		n.wantTroubles(1, chronikapi.Trouble{Cause: chronikapi.TroubleCutOff, NodeID: 1, Peer: 2}, chronikapi.Trouble{Cause: chronikapi.TroubleCutOff, NodeID: 1, Peer: 3})
	})
}

// While a leader does not know whether it has yielded, it reports no log end and acknowledges nothing alone. After a refusal it does again.
func TestYieldWithUnknownOutcome(t *testing.T) {
	withTopic(t, metadata.ProgressVersion, func(t *testing.T, n *network, id uuid.UUID) {
		r := n.replica(1, id)
		n.set(&n.still, true)
		n.separate(1, 2, 3)
		time.Sleep(6 * time.Second)
		alone := n.produce(r, "acks=1", false)
		time.Sleep(time.Second)
		if r.StillLeads(r.LeaderEpoch()) || len(alone) > 0 {
			t.Fatalf("still leads: %t, answers: %d", r.StillLeads(r.LeaderEpoch()), len(alone))
		}
		refusal := &metadata.UpdateISR{Name: "t", TopicID: id, PartitionEpoch: 1, ISR: []int32{1, 2, 3}}
		for _, node := range refusal.ISR {
			refusal.BrokerEpochs = append(refusal.BrokerEpochs, n.im.Broker(node).Epoch)
		}
		n.apply(refusal)
		n.set(&n.still, false)
		n.after(time.Second, 1, 1)
		if err := ended(t, alone); err != nil || !r.StillLeads(r.LeaderEpoch()) {
			t.Fatalf("after the refusal: %v, still leads: %t", err, r.StillLeads(r.LeaderEpoch()))
		}
	})
}

// The race: a damaged leader resigns, and its successor commits a record without it. The former leader has not received the metadata yet,
// and its last confirmation is still valid. Its log end would make a consumer of that record reset its offset (R18).
func TestResignedLeaderReportsNoLogEnd(t *testing.T) {
	withTopic(t, metadata.LatestVersion, func(t *testing.T, n *network, id uuid.UUID) {
		r := n.replica(1, id)
		n.set(&n.nodes[1].lag, true)
		r.damaged(errors.New("a bad checksum"), 0)
		n.after(200*time.Millisecond, 2, 2, 3)
		if err := ended(t, n.produce(n.replica(2, id), "second", true)); err != nil {
			t.Fatal(err)
		}
		if r.StillLeads(r.LeaderEpoch()) {
			t.Errorf("node 1 reports that the log ends at %d, but %d records are committed", r.End(), n.replica(2, id).HighWatermark())
		}
		alone := n.produce(r, "acks=1", false)
		time.Sleep(200 * time.Millisecond)
		if len(alone) > 0 {
			t.Errorf("node 1 answers acks=1 for a record that its successor never gets: %v", <-alone)
		}
	})
}

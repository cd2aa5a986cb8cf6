package replica

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// A restarted follower refuses pushes until its own metadata shows its registration, which the leader's
// metadata already does. The leader epoch does not change: the follower becomes ready by its registration,
// and must report that to the leader.
func TestFollowerLearnsLastOfItsRegistration(t *testing.T) {
	n := newNetwork(t, 3)
	id := n.topic("t", 7, 1, 2, 3)
	leader := n.replica(1, id)
	if err := ended(t, n.produce(leader, "a", true)); err != nil {
		t.Fatal(err)
	}
	n.stop(3)
	n.until("the ISR is without node 3", func() bool { return !slices.Contains(n.isr("t"), 3) })
	n.mu.Lock()
	n.nodes[3].lag = true
	n.mu.Unlock()
	n.start(3)
	n.until("node 3 has refused", func() bool {
		leader.mu.Lock()
		defer leader.mu.Unlock()
		p := leader.leading.Progress(3)
		return p.Connected && p.Next < 0
	})
	n.mu.Lock()
	n.nodes[3].lag = false
	n.show(n.nodes[3])
	n.mu.Unlock()
	n.until("node 3 is in the ISR", func() bool { return slices.Contains(n.isr("t"), 3) })
	n.equal(id, 1, 1, 2, 3)
}

// The race: the leader's metadata shows a new topic first, and the leader pushes. The follower refuses,
// because it has no such replica. At the same time it applies the creation and reports that it is ready. If
// that report overtakes the refusal, it is not repeated, and the leader waits forever.
func TestRefusalOfANewTopicIsNotTheLastWord(t *testing.T) {
	n := newNetwork(t, 3)
	var topics []uuid.UUID
	for i := range 150 {
		id := uuid.UUID{9, byte(i), byte(i >> 8)}
		replicas := []int32{1, 2, 3}
		p := metadata.PartitionState{Replicas: replicas, ISR: replicas, Leader: 1}
		n.apply(&metadata.TopicCreated{Name: fmt.Sprint("t", i), TopicID: id, TimestampMs: 1, Partitions: []metadata.PartitionState{p, p, p, p, p, p, p, p}})
		topics = append(topics, id)
	}
	for _, id := range topics {
		for node := int32(2); node <= 3; node++ {
			for p := range int32(8) {
				r := n.nodes[1].set.Get(id, p)
				n.until(fmt.Sprintf("node %d is pushed %s-%d", node, id, p), func() bool {
					r.mu.Lock()
					defer r.mu.Unlock()
					p := r.leading.Progress(node)
					return p.Connected && p.Match >= 0
				})
			}
		}
	}
}

// answers is a stream that records what is written to it.
type answers struct {
	peer.Stream
	hello peer.Hello
	ready chan core.Refusal
}

func (s *answers) Peer() *peer.Hello { return &s.hello }
func (s *answers) Flush() error      { return nil }
func (s *answers) WriteFrame(t peer.FrameType, payload []byte) error {
	if t == frameReady {
		_, _, r, err := readReady(payload)
		s.ready <- r
		return err
	}
	return nil
}

// A follower is ready, and accepts and acknowledges more records before it has reported that. The report must
// not contain the earlier end: the follower would seem to have lost acknowledged records, and would leave the
// ISR.
func TestReadinessIsNotOlderThanAcks(t *testing.T) {
	n := newNetwork(t, 3)
	id := n.topic("t", 7, 1, 2, 3)
	leader, r := n.replica(1, id), n.replica(2, id)
	if err := ended(t, n.produce(leader, "a", true)); err != nil {
		t.Fatal(err)
	}
	s := &answers{ready: make(chan core.Refusal, 1)}
	r.mu.Lock()
	s.hello.Member.NodeID, s.hello.Nonce = 1, r.view.Member(1).Nonce
	r.mu.Unlock()
	v := &receiver{set: n.nodes[2].set, stream: s, node: 1, wake: make(chan struct{}, 1)}
	v.offer(r)
	if err := ended(t, n.produce(leader, "b", true)); err != nil { // acknowledged by all
		t.Fatal(err)
	}
	go func() { _ = v.answer(t.Context()) }()
	if ref := <-s.ready; ref.LogEnd != 2 || ref.End != 2 {
		t.Fatalf("%+v", ref)
	}
}

// A stream that fails silently, for example because a firewall drops its state, is closed and replaced.
func TestSilentStreamIsReplaced(t *testing.T) {
	n := newNetwork(t, 3)
	id := n.topic("t", 7, 1, 2, 3)
	leader := n.replica(1, id)
	if err := ended(t, n.produce(leader, "a", true)); err != nil {
		t.Fatal(err)
	}
	n.mu.Lock()
	for _, s := range n.open {
		if s.owner == 1 && s.hello.Member.NodeID == 3 {
			s.deaf.Store(true)
		}
	}
	n.mu.Unlock()
	done := n.produce(leader, "b", true)
	left, stalled, last := false, false, time.Now()
	n.until("the record is acknowledged", func() bool {
		acked := len(done) > 0
		left = left || !slices.Contains(n.isr("t"), 3)
		stalled = stalled || time.Since(last) >= ownGap/2
		last = time.Now()
		return acked
	})
	if err := <-done; err != nil {
		t.Fatal(err)
	}
	if !left && !stalled { // a leader whose process did not run forgives the silence
		t.Error("the record was acknowledged while node 3 was in the ISR and silent")
	}
	n.until("node 3 is in the ISR", func() bool { return slices.Contains(n.isr("t"), 3) })
	n.equal(id, 2, 1, 2, 3)
}

// A proposed member of the ISR holds back the high watermark. When it fails and the proposal is refused, the
// records that waited for it are acknowledged, although nothing else happens.
func TestRefusedProposalLetsTheHighWatermarkGo(t *testing.T) {
	n := newNetwork(t, 3)
	id := n.topic("t", 7, 1, 2, 3)
	leader := n.replica(1, id)
	n.stop(3)
	if err := ended(t, n.produce(leader, "a", true)); err != nil {
		t.Fatal(err)
	}
	n.until("the ISR is without node 3", func() bool { return !slices.Contains(n.isr("t"), 3) })
	refuse := make(chan struct{})
	n.mu.Lock()
	n.refuse = refuse
	n.mu.Unlock()
	n.start(3)
	n.until("node 3 is proposed", func() bool {
		leader.mu.Lock()
		defer leader.mu.Unlock()
		return leader.leading.Pending()
	})
	n.stop(3)
	done := n.produce(leader, "b", true)
	n.until("node 2 has it", func() bool {
		leader.mu.Lock()
		defer leader.mu.Unlock()
		return leader.leading.Progress(2).Match == 2
	})
	select {
	case err := <-done:
		t.Fatalf("acknowledged (%v) before it is known whether node 3 is in the ISR", err)
	case <-time.After(50 * time.Millisecond):
	}
	close(refuse)
	if err := ended(t, done); err != nil {
		t.Fatal(err)
	}
}

package replica

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

// lostMarker is a partition whose leader, node 1, has compacted a transaction and then failed:
//
//	offset  0      1                         2    3    4       5
//	batch   k=old  k=new, in a transaction   a=1  b=1  marker  c=1
//
// Node 2 has offsets 0 to 2 or 3 as they were written. Node 3 has copied offsets 0 to 3 after node 1
// had compacted those below 2. So it ends above its verbatim point, but before the marker.
type lostMarker struct {
	*network
	id uuid.UUID
}

const lostProducer = 8

func newLostMarker(t *testing.T, commit bool, endOfNode2 int64) *lostMarker {
	n := newNetwork(t, 3)
	n.set(&n.blind, true)
	n.apply(&metadata.ConfigChanged{Resource: metadata.ResourceBroker, Set: map[string]string{"min.insync.replicas": "1"}})
	n.stop(3)
	x := &lostMarker{network: n, id: n.topic("t", 9, 1, 2, 3)}
	n.lead("t", 1, 1, 2)
	leader := n.replica(1, x.id)
	n.put(leader, "k", "old", -1)
	batch := sourceBatch(0, lostProducer, true, "k", []byte("new"))
	info, err := recordbatch.Validate(batch, recordbatch.Limits{})
	x.must(err)
	_, _, err = leader.AppendVerified(batch, info, 1, false, Verified{Started: 1, LeaderEpoch: leader.LeaderEpoch()})
	x.must(err)
	for i, key := range []string{"a", "b"} {
		n.put(leader, key, "1", -1)
		if int64(3+i) == endOfNode2 {
			n.stop(2)
			n.until("node 2 has left the ISR", func() bool { return len(n.isr("t")) == 1 })
		}
	}
	x.endTransaction(1, commit)
	n.put(leader, "c", "1", -1)
	leader.log.SetCleanGoal(2, 0)
	n.until("node 1 has compacted its log", func() bool { return leader.log.CleanPoints().Clean == 2 })
	x.copyToNode3(leader, 4)
	n.start(2)
	return x
}

func (x *lostMarker) must(err error) {
	x.t.Helper()
	if err != nil {
		x.t.Fatal(err)
	}
}

func (x *lostMarker) endTransaction(node int32, commit bool) {
	x.t.Helper()
	marker, err := recordbatch.BuildMarker(lostProducer, 0, recordbatch.Marker{Commit: commit, Started: 1}, 1)
	x.must(err)
	done := make(chan error, 1)
	x.must(x.nodes[node].set.AppendMarker(x.id, 0, marker, 1, func(err error) { done <- err }))
	x.must(<-done)
}

// copyToNode3 stops the leader, and delivers its last push, which ends at an offset.
func (x *lostMarker) copyToNode3(leader *Replica, end int64) {
	var batches []byte
	for at := int64(0); at < end; {
		some, next, _, err := leader.log.ReadForPush(nil, at, 1)
		x.must(err)
		batches, at = append(batches, some...), next
	}
	p := core.Push{Leader: 1, LeaderEpoch: leader.LeaderEpoch(), PrevEpoch: -1, HighWatermark: leader.HighWatermark(),
		Compacted: true, Points: core.Points{Clean: 2, Verbatim: 2, WaitedMs: -1}}
	x.stop(1)
	x.start(3)
	r := x.replica(3, x.id)
	r.mu.Lock()
	p.LeaderNonce = r.view.Member(1).Nonce
	r.mu.Unlock()
	if refusal, err := r.receive(x.t.Context(), &p, batches, 1); refusal != nil || err != nil || r.End() != end {
		x.t.Fatalf("node 3 ends at %d: %+v, %v", r.End(), refusal, err)
	}
	x.until("node 3 has compacted its log", func() bool { return r.log.CleanPoints().Clean == 2 })
}

// elect elects a node uncleanly, and waits until the other one is in sync.
func (x *lostMarker) elect(node int32) {
	p := x.im.Topic("t").Partitions[0]
	x.apply(&metadata.SetLeader{Name: "t", TopicID: x.id, Leader: node, ISR: []int32{node},
		LeaderEpoch: p.LeaderEpoch + 1, PartitionEpoch: p.PartitionEpoch + 1, Unclean: true})
	x.until("both nodes are in sync", func() bool { return len(x.isr("t")) == 2 })
}

// committed returns the values that a read_committed consumer gets from a node's log.
func (x *lostMarker) committed(node int32, end int64) map[string]string {
	l := x.replica(node, x.id).log
	x.until(fmt.Sprintf("node %d has no open transaction", node), func() bool { return l.StableOffset() == end })
	aborted, err := l.Aborted(0, end)
	x.must(err)
	values := map[string]string{}
	for at := int64(0); at < end; {
		batches, err := l.Read(nil, at, end, 1<<20, true)
		x.must(err)
		for b, err := range recordbatch.Batches(batches) {
			x.must(err)
			at = b.LastOffset() + 1
			listed := slices.ContainsFunc(aborted, func(a partition.AbortedTransaction) bool { return a.ProducerID == b.ProducerID })
			if b.Control() || b.Transactional() && listed {
				continue
			}
			for r, err := range recordbatch.Records(b.Bytes, 0) {
				x.must(err)
				values[string(r.Key)] = string(r.Value)
			}
		}
	}
	return values
}

func TestReplicasAgreeAfterAnElectionLosesAMarker(t *testing.T) {
	for _, c := range []struct {
		name       string
		commit     bool // the lost marker
		endOfNode2 int64
		leader     int32
		want       string // for key k
	}{
		{"the follower has applied a commit", true, 4, 2, "old"},
		{"the follower has applied an abort", false, 4, 2, "new"},
		{"the leader has applied a commit", true, 3, 3, "new"},
		{"the leader has applied an abort", false, 3, 3, "old"},
	} {
		for _, restart := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, restart %v", c.name, restart), func(t *testing.T) {
				synctest.Test(t, func(t *testing.T) {
					x := newLostMarker(t, c.commit, c.endOfNode2)
					if restart {
						x.stop(3)
						x.start(3)
					}
					x.elect(c.leader)
					if c.leader == 2 { // its transaction is open, and ends the other way
						x.endTransaction(2, !c.commit)
					}
					want := map[string]string{"k": c.want, "a": "1", "b": "1"}
					for _, node := range []int32{2, 3} {
						if got := x.committed(node, x.replica(c.leader, x.id).End()); !maps.Equal(got, want) {
							t.Errorf("node %d has %v, want %v", node, got, want)
						}
					}
				})
			})
		}
	}
}

package replica

import (
	"context"
	"errors"
	"os"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

// donate calls another node's set, as an RPC would.
func (n *network) donate(ctx context.Context, from, to int32, q *MendRequest) (MendAnswer, error) {
	n.mu.Lock()
	y, cut, after := n.nodes[to].set, n.cut[from] || n.cut[to], n.donated
	n.mu.Unlock()
	if y == nil || cut {
		return MendAnswer{}, peer.ErrUnreachable
	}
	a, err := y.Donate(ctx, q)
	if err == nil && after != nil {
		after(q)
	}
	return a, err
}

// damagedNetwork has a topic t whose replicas have damaged batches. Node 1 leads alone, and only it knows of its damage. The others are
// in the ELR.
type damagedNetwork struct {
	*network
	id  uuid.UUID
	end int64
	sum uint32 // of the log before the damage
}

func withDamage(t *testing.T, version int32, batches [3][]int64, test func(*testing.T, *damagedNetwork)) {
	synctest.Test(t, func(t *testing.T) {
		n := &damagedNetwork{network: newNetworkAt(t, 3, version)}
		n.set(&n.blind, true)
		n.id = n.topic("t", 7, 1, 2, 3)
		n.end = n.fillSegments(n.replica(1, n.id), n.id, 32, 1, 2, 3)
		time.Sleep(time.Second)
		n.sum, _, _ = n.replica(1, n.id).log.Checksum(0, n.end)
		for i, offsets := range batches {
			node := int32(i + 1)
			f, err := n.nodes[node].fs.OpenFile(n.segment(node), os.O_RDWR, 0)
			_, saved := n.nodes[node].store.SaveHighWatermarks(n.nodes[node].store.All(), 1<<20) // or a start would rewrite the segment
			n.must(errors.Join(err, saved))
			for _, offset := range offsets {
				_, err := f.WriteAt([]byte("?"), offset*64<<10+5000)
				n.must(err)
			}
			n.must(f.Close())
		}
		n.stop(2)
		n.stop(3)
		n.apply(&metadata.SetLeader{Name: "t", TopicID: n.id, Leader: 1, ISR: []int32{1}, ELR: []int32{2, 3}, LeaderEpoch: 1, PartitionEpoch: 1})
		n.readDamage(n.replica(1, n.id))
		n.until("node 1 knows of the damage", func() bool { return n.replica(1, n.id).Damaged() != nil })
		test(t, n)
	})
}

func (n *damagedNetwork) must(err error) {
	n.t.Helper()
	if err != nil {
		n.t.Fatal(err)
	}
}

// allowedPlan waits until the leader, whichever it is by then, may discard.
func (n *damagedNetwork) allowedPlan() (r *Replica, plan DiscardPlan) {
	n.t.Helper()
	n.until("a discard is allowed", func() bool {
		time.Sleep(2 * mendEvery)
		r = n.replica(n.leader("t"), n.id)
		plan, _ = r.PlanDiscard(n.t.Context())
		return len(plan.Ranges) > 0 && r.lacksDonor()
	})
	return r, plan
}

// healed waits until all replicas are in sync and lack exactly some offsets.
func (n *damagedNetwork) healed(lost ...int64) {
	n.t.Helper()
	n.set(&n.blind, len(lost) > 0) // no comparison must be needed to rebuild followers after a discard
	n.until("all replicas are intact and in sync", func() bool {
		time.Sleep(200 * time.Millisecond)
		return len(n.isr("t")) == 3 && !slices.ContainsFunc(n.isr("t"), func(node int32) bool {
			_, batches, err := n.replica(node, n.id).log.Checksum(0, n.end)
			return err != nil || batches != int(n.end)-len(lost) || n.replica(node, n.id).Damaged() != nil
		})
	})
	n.set(&n.blind, false)
	time.Sleep(time.Second)
	leader := n.replica(n.leader("t"), n.id)
	n.must(<-n.produce(leader, "after", true))
	n.equal(n.id, n.end+1, 1, 2, 3)
	for _, offset := range lost {
		b, err := leader.log.Read(nil, offset, n.end, 1, true)
		if h, _ := recordbatch.ParseHeader(b); err != nil || h.BaseOffset <= offset {
			n.t.Errorf("read at %d: batch %d, %v", offset, h.BaseOffset, err)
		}
	}
	if sum, _, _ := leader.log.Checksum(0, n.end); len(lost) == 0 && sum != n.sum || n.said.has("REPLICAS DIFFER") {
		n.t.Error("the records have changed")
	}
}

// Each batch has one intact copy, all within one segment.
func TestReplicasDamagedInDifferentPlacesHeal(t *testing.T) {
	withDamage(t, metadata.RepairVersion, [3][]int64{{0, 1}, {1, 2}, {0, 2}}, func(t *testing.T, n *damagedNetwork) {
		n.start(2)
		n.start(3)
		n.healed()
	})
}

func TestNoRepairBeforeItsVersion(t *testing.T) {
	withDamage(t, metadata.RepairVersion-1, [3][]int64{{0}, {1}, {1}}, func(t *testing.T, n *damagedNetwork) {
		n.set(&n.still, true)
		n.start(2)
		time.Sleep(3 * mendEvery)
		r := n.replica(1, n.id)
		if err := r.Discard(t.Context(), DiscardPlan{}); !errors.Is(err, ErrDiscardRefused) || r.Damaged() == nil {
			t.Errorf("discard: %v, damage: %v", err, r.Damaged())
		}
	})
}

// Batch 0 is lost. The others of its segment are not, although every replica needs a donor for them.
func TestDiscardGivesUpOnlyWhatNoReplicaHas(t *testing.T) {
	withDamage(t, metadata.RepairVersion, [3][]int64{{0, 1}, {0, 2}, {0, 3}}, func(t *testing.T, n *damagedNetwork) {
		n.set(&n.still, true)
		n.start(2)
		r := n.replica(1, n.id)
		err := r.Discard(t.Context(), DiscardPlan{LeaderEpoch: r.LeaderEpoch(), Ranges: []core.Range{{From: 0, To: 1}}})
		if !errors.Is(err, ErrDiscardRefused) || !strings.Contains(err.Error(), "node 3 has not answered") || r.lacksDonor() {
			t.Fatalf("with node 3 down: %v", err)
		}
		n.set(&n.still, false)
		n.start(3)
		r, plan := n.allowedPlan()
		if err := r.Discard(t.Context(), DiscardPlan{LeaderEpoch: plan.LeaderEpoch, Ranges: []core.Range{{From: 0, To: 2}}}); !errors.Is(err, ErrPlanChanged) {
			t.Fatalf("another plan: %v", err)
		}
		n.must(r.Discard(t.Context(), plan))
		n.healed(0)
		if plan, err := r.PlanDiscard(t.Context()); err != nil || plan.Ranges != nil || plan.Refusals != nil || r.Mends() == 0 {
			t.Errorf("a second time: %+v, %v", plan, err)
		}
	})
}

// All nodes restart when one follower is withdrawn, and again right after the discard. They forget their damage each time.
func TestDiscardAcrossRestarts(t *testing.T) {
	withDamage(t, metadata.RepairVersion, [3][]int64{{0}, {0}, {0}}, func(t *testing.T, n *damagedNetwork) {
		restart := func() {
			for node := range n.nodes {
				n.stop(node)
				n.must(n.nodes[node].fs.RemoveAll(hintsPath))
			}
			for node := range n.nodes {
				n.start(node)
			}
			n.lead("t", n.leader("t"), n.leader("t"))
		}
		restart()
		r, plan := n.allowedPlan()
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		n.mu.Lock()
		n.donated = func(q *MendRequest) {
			if q.Withdraw {
				cancel()
			}
		}
		n.mu.Unlock()
		if err := r.Discard(ctx, plan); !errors.Is(err, context.Canceled) || len(r.log.Damage()) != 1 {
			t.Fatalf("interrupted: %v, damage %v", err, r.log.Damage())
		}
		restart()
		r, plan = n.allowedPlan()
		n.must(r.Discard(t.Context(), plan))
		restart()
		n.healed(0)
		n.lead("t", n.leader("t")%3+1, 1, 2, 3)
		n.end++
		n.healed(0)
	})
}

// Without a controller, a follower in the ELR could still be elected with its old log.
func TestDiscardWaitsForTheELR(t *testing.T) {
	withDamage(t, metadata.RepairVersion, [3][]int64{{0}, {0}, {0}}, func(t *testing.T, n *damagedNetwork) {
		n.set(&n.still, true)
		n.start(2)
		n.start(3)
		r, plan := n.allowedPlan()
		if err := r.Discard(t.Context(), plan); err == nil || len(r.log.Damage()) != 1 || n.replica(2, n.id).End() != n.end {
			t.Fatalf("discard: %v, damage %v", err, r.log.Damage())
		}
		if f := n.replica(3, n.id); f.withdraw(plan.LeaderEpoch-1) == nil || f.log.Withdrawn() {
			t.Error("an earlier leader has withdrawn a follower")
		}
		n.set(&n.still, false)
		r, plan = n.allowedPlan()
		n.must(r.Discard(t.Context(), plan))
		n.healed(0)
	})
}

// Below a gap, replicas are not compared. Damage there must still be found without a consumer.
func TestDamageBelowAGapIsFound(t *testing.T) {
	withDamage(t, metadata.RepairVersion, [3][]int64{{0, 3}, {3}, {3}}, func(t *testing.T, n *damagedNetwork) {
		n.start(2)
		n.start(3)
		r, plan := n.allowedPlan()
		n.must(r.Discard(t.Context(), plan))
		n.healed(3)
		follower := n.leader("t")%3 + 1
		_, err := n.nodes[follower].store.SaveHighWatermarks(n.nodes[follower].store.All(), 1<<20)
		n.must(err)
		n.stop(follower)
		n.flip(follower)
		n.start(follower)
		n.until("the follower is rebuilt", func() bool { return n.nodes[follower].set.Stats().Repaired == 1 })
	})
}

func TestDonorSettlesTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := newNetwork(t, 2)
		s := &stored{mirrored: &mirrored{network: n, id: n.topic("m", 7, 1, 2)}}
		s.mustBegin(1, 5)
		s.mustBegin(1, 6)
		s.abort(1, 5)
		a, err := n.donate(t.Context(), 1, 2, &MendRequest{Topic: s.id, To: 2, Settle: true})
		h, invalid := recordbatch.VerifyCRC(a.Batches)
		if err != nil || invalid != nil || a.Next != 2 || h.Size() != len(a.Batches) || h.ProducerID != 6 || h.Transactional() {
			t.Errorf("batch %+v, next %d: %v, %v", h, a.Next, err, invalid)
		}
		if a.Copy.Stable > 1 {
			t.Errorf("last stable offset %d: the leader would take the open transaction for committed", a.Copy.Stable)
		}
	})
}

func TestDiscardAsksForSpaceFirst(t *testing.T) {
	withDamage(t, metadata.RepairVersion, [3][]int64{{0}, {0}, {0}}, func(t *testing.T, n *damagedNetwork) {
		n.start(2)
		n.start(3)
		r, plan := n.allowedPlan()
		leader := n.nodes[n.leader("t")]
		leader.fs.SetCapacity(leader.fs.Used() + leader.slot/2 + 4096) // just above the reserve
		if !r.describeDamage(nil).NoRoom {
			t.Error("the lack of space is not reported")
		}
		if err := r.Discard(t.Context(), plan); !errors.Is(err, ErrDiscardRefused) || !strings.Contains(err.Error(), "first free at least") {
			t.Errorf("discard: %v", err)
		}
		for node := range n.nodes {
			if n.replica(node, n.id).log.Withdrawn() {
				t.Errorf("node %d is withdrawn", node)
			}
		}
		leader.fs.SetCapacity(1 << 40)
		n.must(r.Discard(t.Context(), plan))
		n.healed(0)
	})
}

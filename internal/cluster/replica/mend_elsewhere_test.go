package replica

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/holders"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

func (r *Replica) lacksDonor() bool { return NeedsOperator(r.Holders()) }

// oneHolder is a holder outside the replicas.
type oneHolder struct {
	copy      Copy
	refuses   atomic.Bool // to record a discard
	discarded atomic.Int64
}

func (h *oneHolder) Find(context.Context, Search) []Copy { return []Copy{h.copy} }
func (h *oneHolder) Release(partition.ID)                {}

func (h *oneHolder) RecordDiscard(_ context.Context, _ partition.ID, ranges []holders.Range) error {
	if h.refuses.Load() {
		return errors.New("no controller")
	}
	h.discarded.Add(ranges[0].To - ranges[0].From)
	return nil
}

// withHolder damages batch 0 on all replicas. A holder is in some state about it.
func withHolder(t *testing.T, holder, state string, test func(*testing.T, *damagedNetwork, *oneHolder)) {
	withDamage(t, metadata.RepairVersion, [3][]int64{{0}, {0}, {0}}, func(t *testing.T, n *damagedNetwork) {
		h := &oneHolder{copy: Copy{Holding: chronikapi.Holding{To: 1, Holder: holder, State: state}}}
		n.start(2)
		n.start(3)
		for _, node := range n.nodes {
			node.set.OnElsewhere(h)
		}
		test(t, n, h)
	})
}

func TestDiscardWaitsForAStoreThatDoesNotAnswer(t *testing.T) {
	withHolder(t, chronikapi.HolderStore, chronikapi.HoldingUnknown, func(t *testing.T, n *damagedNetwork, _ *oneHolder) {
		time.Sleep(2 * time.Minute)
		r := n.replica(n.leader("t"), n.id)
		plan, err := r.PlanDiscard(t.Context())
		refused := strings.Contains(strings.Join(plan.Refusals, ""), "the object store has not answered")
		if err != nil || !refused || r.Holders().Remedy != chronikapi.RemedyAnswer {
			t.Errorf("plan %+v, holders %+v: %v", plan, r.Holders(), err)
		}
	})
}

// The store has the batch, but can neither replace it nor take over.
func TestDiscardDoesNotWaitForAReleaseForEver(t *testing.T) {
	withHolder(t, chronikapi.HolderStore, chronikapi.HoldingHas, func(t *testing.T, n *damagedNetwork, _ *oneHolder) {
		time.Sleep(4 * releasePatience)
		r, plan := n.allowedPlan()
		if len(plan.Holders.Holdings) != 1 {
			t.Errorf("the plan does not name the store: %+v", plan)
		}
		n.must(r.Discard(t.Context(), plan))
		n.healed(0)
	})
}

func TestDiscardIsRecordedBeforeTheGap(t *testing.T) {
	withHolder(t, chronikapi.HolderSource, chronikapi.HoldingHas, func(t *testing.T, n *damagedNetwork, h *oneHolder) {
		r, plan := n.allowedPlan()
		h.refuses.Store(true)
		if err := r.Discard(t.Context(), plan); err == nil || len(r.log.Damage()) != 1 {
			t.Fatalf("without a record: %v, damage %v", err, r.log.Damage())
		}
		h.refuses.Store(false)
		r, plan = n.allowedPlan()
		n.must(r.Discard(t.Context(), plan))
		n.healed(0)
		if got := h.discarded.Load(); got != 1 {
			t.Errorf("%d offsets were recorded", got)
		}
	})
}

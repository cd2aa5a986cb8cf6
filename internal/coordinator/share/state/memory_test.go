package state

import (
	"errors"
	"fmt"
	"runtime"
	"testing"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/coordinator/statelog/statelogtest"
)

// add initializes a share partition.
func (r *rig) add(group string, partition int) error {
	q := Request{Op: OpInitialize, Key: Key{group, jobs.Topic, int32(partition)}}
	defer r.sink.Settle()
	return r.apply(q.Key.String(), &q)
}

func TestAFullBudgetRefusesNewShareGroups(t *testing.T) {
	const limit = 64 << 10
	r := newRig(t)
	r.env.Budget = budget.New(budget.ShareState, limit, nil)
	if err := errors.Join(r.add("workers", 0), r.add("greedy", 0)); err != nil {
		t.Fatal(err)
	}
	for i := 0; r.add(fmt.Sprint("cache-", i), 0) == nil && i < 1000; i++ {
	}
	if err := r.add("a-new-group", 0); !errors.Is(err, statelog.ErrStateFull) {
		t.Errorf("a new group: %v", err)
	}
	for i := 1; r.add("greedy", i) == nil && i < 1000; i++ {
	}
	if err := r.add("workers", 1); err != nil || r.env.Budget.Used() > limit+limit/4 {
		t.Errorf("an existing group: %v, with %d bytes in use", err, r.env.Budget.Used())
	}
	r.reload()
	r.Drop(nil)
	if r.env.Budget.Used() != 0 || len(r.env.groups) != 0 {
		t.Errorf("%d bytes of %d groups are left", r.env.Budget.Used(), len(r.env.groups))
	}
}

func TestEstimateCoversTheHeap(t *testing.T) {
	const n = 2000
	liveHeap := func() int64 {
		var stats runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	r := newRig(t)
	before := liveHeap()
	for i := range n {
		if err := r.add(fmt.Sprintf("cache-%036d", i), 0); err != nil {
			t.Fatal(err)
		}
	}
	r.sink = statelogtest.Sink{}
	heap, estimate := (liveHeap()-before)/n, r.env.Budget.Used()/n
	t.Logf("%d bytes, estimated %d", heap, estimate)
	if estimate < heap {
		t.Error("the estimate is too low")
	}
}

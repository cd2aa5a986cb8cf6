package txn

import (
	"fmt"
	"sync/atomic"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// Estimates of the live heap, in bytes. TestEstimatesCoverTheHeap compares them with measurements.
const (
	idBytes        = 256 // a transaction, its status, and its entries in the map and the idle queue
	activeBytes    = 64  // its entry in machine.active
	partitionBytes = 24
	owedHeapBytes  = 56
)

// openShare is the inverse of the part of the budget that open transactions can always use.
const openShare = 4

// errNoRoom is retriable, because open transactions free their memory when they end.
var errNoRoom = fmt.Errorf("%w: open transactions use up their memory", statelog.ErrNotAvailable)

// footprint is the memory of one transactional id.
type footprint struct {
	id   int32 // for as long as the id exists
	open int32 // for the partitions of its transaction, and the markers that it owes
}

// stringBytes is the memory of a string, which the allocator rounds up to a size class.
func stringBytes(s string) int { return len(s) + len(s)/5 + 16 }

// footprintOf returns the memory of an id with a status, which may be nil.
func footprintOf(id string, st *status) footprint {
	f := footprint{id: int32(idBytes + stringBytes(id))}
	if st == nil || !st.active() {
		return f
	}
	open := activeBytes + cap(st.partitions)*partitionBytes + cap(st.owed)*owedHeapBytes
	for _, p := range st.partitions {
		open += stringBytes(p.Topic)
	}
	f.open = int32(min(open, 1<<30))
	return f
}

// memory charges the transactional ids of all partitions on a node to their budget.
//
// No id is evicted. The id is all that fences its former producers: when it is gone, any of them
// can take it again with InitProducerId. A producer that was only quiet would fail too.
type memory struct {
	budget    *budget.Budget
	openBytes atomic.Int64 // the sum of footprint.open
}

// admitID reports whether a new id may be created.
func (m *memory) admitID(id string) bool {
	return m.budget.AdmitFairly(id, int64(footprintOf(id, nil).id))
}

// admitChange reports whether an id may get the next status. Only further partitions are refused,
// so a transaction can always end.
func (m *memory) admitChange(t *transaction, next *status) bool {
	if t == nil || next == nil || len(next.partitions) <= len(t.status.partitions) {
		return true
	}
	growth := int64(footprintOf(t.id, next).open - t.charged.open)
	// After a failover the ids alone may be far above the budget, and their producers must continue.
	if m.openBytes.Load()+growth <= m.budget.Limit()/openShare {
		return true
	}
	return m.budget.AdmitGrowth(t.id, growth)
}

// charge replaces what an id is charged.
func (m *memory) charge(t *transaction, f footprint) {
	growth := int64(f.open - t.charged.open)
	m.openBytes.Add(growth)
	m.budget.Charge(t.id, growth+int64(f.id-t.charged.id))
	t.charged = f
}

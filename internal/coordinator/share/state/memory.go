package state

import (
	"fmt"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

const (
	// entryOverhead estimates the memory of a share partition without its ranges and its group's id.
	entryOverhead = 300
	// rangeMemory is the memory of a queue.Range.
	rangeMemory = 24
)

var errNoRoom = fmt.Errorf("%w: the share coordinator's memory budget is full; delete abandoned share groups",
	statelog.ErrStateFull)

func entryMemory(group string) int64 { return entryOverhead + 2*int64(len(group)) }

func (e *entry) memory() int64 { return entryMemory(e.key.Group) + rangeMemory*int64(cap(e.Ranges)) }

// admit reports whether a group may get another share partition. A group that has one on this node
// may use the reserve above the budget.
func (e *Environment) admit(group string) bool {
	if e.Budget == nil {
		return true
	}
	e.mu.Lock()
	size := e.groups[group]
	e.mu.Unlock()
	if size == 0 {
		return e.Budget.Admit(group, entryMemory(group))
	}
	return e.Budget.AdmitGrowthOf(group, size, entryMemory(group))
}

// admitMarker reports whether there is room to mark a share partition without state as deleted. Markers
// may fill twice the budget, so that a group whose state did not fit can still be deleted.
func (e *Environment) admitMarker(group string) bool {
	return e.Budget == nil || e.Budget.Admit(group, entryMemory(group)-e.Budget.Limit())
}

// charge adds to the memory of a group. A negative number frees it.
func (e *Environment) charge(group string, bytes int64) {
	if e.Budget == nil || bytes == 0 {
		return
	}
	e.Budget.Charge(group, bytes)
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.groups == nil {
		e.groups = map[string]int64{}
	}
	if size := e.groups[group] + bytes; size == 0 {
		delete(e.groups, group)
	} else {
		e.groups[group] = size
	}
}

package consumer

import (
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// change is a record of the current step, and the value that it has replaced.
type change struct {
	key    key
	old    value
	record statelog.Record
}

// put changes the state within a step. A nil value deletes the key.
func (g *Group) put(k key, v value) {
	r := g.record(k, v)
	if v != nil {
		*v.size() = len(r.Key) + len(r.Value)
	}
	g.changes = append(g.changes, change{k, g.apply(k, v), r})
}

// step runs do and appends what it has put. If either fails, the state is as before (C17).
func (g *Group) step(do func() error) error {
	incomplete, urgent, checked, assignment := g.incomplete, g.urgent, g.checked, g.assignment
	if g.incomplete {
		g.repair()
	}
	err := do()
	if err == nil && len(g.changes) > 0 {
		records := make([]statelog.Record, len(g.changes))
		for i, c := range g.changes {
			records[i] = c.record
		}
		err = g.host.Append(records)
	}
	if err != nil {
		if g.assignment != assignment {
			g.computeAfter = g.host.Now().Add(time.Duration(g.size) * shortIntervalPerMember)
		}
		for _, c := range slices.Backward(g.changes) {
			g.apply(c.key, c.old)
		}
		g.incomplete, g.urgent, g.checked = incomplete, urgent, checked
	}
	g.endStep()
	return err
}

func (g *Group) endStep() {
	for _, c := range g.changes {
		g.forget(c.key)
	}
	g.changes = nil
}

// remove takes members out of the group (C1).
func (g *Group) remove(members ...*member) {
	if len(members) == 0 {
		return
	}
	g.raiseEpoch()
	for _, m := range members {
		g.erase(m)
	}
	g.dropUnusedMatches()
}

// erase deletes the records of a member, in the order of C19.
func (g *Group) erase(m *member) {
	if m.current != nil {
		g.put(key{currentKey, m.id}, nil)
	}
	if m.target != nil {
		g.put(key{targetKey, m.id}, nil)
	}
	if m.metadata != nil {
		g.put(key{metadataKey, m.id}, nil)
	}
}

// repair removes what a step has left of which the log has only a prefix (C19).
func (g *Group) repair() {
	if g.missed {
		g.put(key{kind: groupEpochKey}, &groupEpoch{epoch: max(g.Epoch(), g.assignmentEpoch()) + 1, topicsHash: g.topicsHash()})
		g.remove(g.sorted()...)
	}
	g.remove(slices.DeleteFunc(g.sorted(), (*member).complete)...)
	g.dropUnusedMatches()
	g.incomplete = false
}

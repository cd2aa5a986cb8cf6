package health

import (
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// Operation is a long-running change to the cluster, with its progress.
type Operation struct {
	ID     int64  `json:"id"`
	Kind   string `json:"type"` // "kind" is the kind of the document
	Node   int32  `json:"node"` // -1: none
	State  string `json:"state"`
	Detail string `json:"detail,omitempty"`
	Author string `json:"author,omitempty"`
	Reason string `json:"reason,omitempty"`

	StartedMs int64 `json:"startedMs"`
	EndedMs   int64 `json:"endedMs"` // 0 while it runs
	// PlannedBytes is what had to be copied according to the first plan. DoneBytes is the part of it that is complete.
	PlannedBytes int64 `json:"plannedBytes"`
	DoneBytes    int64 `json:"doneBytes"`
	// BytesPerSecond is the average since the start, and LeftMs the time left at this rate, -1 if it is not known or the operation is held up.
	BytesPerSecond int64 `json:"bytesPerSecond"`
	LeftMs         int64 `json:"leftMs"`

	Moving  int `json:"movingPartitions"`
	Waiting int `json:"waitingMoves"`
	Leaders int `json:"leaders"` // partitions that Node leads
	// WaitsFor is the operation whose moves start before the waiting ones, 0 if there is none.
	WaitsFor int64 `json:"waitsFor,omitempty"`
	// Blocked is the reason why parts of the goal cannot be reached now.
	Blocked string `json:"blocked,omitempty"`
	// Stalled are partitions that make no progress; StalledCount also counts those that are not listed.
	Stalled      []Stalled `json:"stalled"`
	StalledCount int       `json:"stalledCount"`
	// Note says what a running operation leaves out. It ends nevertheless.
	Note string `json:"note,omitempty"`
}

// Stalled is a partition whose move or repair makes no progress.
type Stalled struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Node      int32  `json:"node"`
	Reason    string `json:"reason"`
}

// NewOperation returns an operation as the controller describes it at nowMs, the controller's time.
func NewOperation(o *chronikapi.Operation, nowMs int64) Operation {
	out := Operation{ID: o.ID, Kind: o.Kind, Node: o.NodeID, State: o.State, Detail: o.Detail, Author: o.Author, Reason: o.Reason, StartedMs: o.StartedMs, EndedMs: o.EndedMs,
		PlannedBytes: max(o.PlannedBytes, o.LeftBytes), Moving: int(o.Moving), Waiting: int(o.Waiting), Leaders: int(o.Leaders), Blocked: o.Blocked, LeftMs: -1,
		Stalled: []Stalled{}, StalledCount: int(o.StalledCount), WaitsFor: o.WaitsFor, Note: o.Note}
	if out.Heals() {
		out.correctEarlierHeal()
	}
	for _, x := range o.Stalled {
		out.Stalled = append(out.Stalled, Stalled{x.Topic, x.Partition, x.NodeID, x.Reason})
	}
	switch {
	case out.Running():
		out.DoneBytes = out.PlannedBytes - o.LeftBytes
	case out.State == "done" && !out.LeftItsMoves():
		out.DoneBytes = out.PlannedBytes
	}
	end := o.EndedMs
	if out.Running() {
		end = nowMs
	}
	if ms := end - o.StartedMs; ms > 0 {
		out.BytesPerSecond = int64(float64(out.DoneBytes) / float64(ms) * 1000)
	}
	if out.Running() && out.BytesPerSecond > 0 && out.Blocked == "" && out.StalledCount == 0 && out.WaitsFor == 0 {
		out.LeftMs = o.LeftBytes / out.BytesPerSecond * 1000
	}
	return out
}

// Running reports whether the operation has not ended.
func (o *Operation) Running() bool { return o.State == "running" }

// Name returns a name such as "remove-node 3".
func (o *Operation) Name() string {
	if o.Node < 0 {
		return o.Kind
	}
	return fmt.Sprintf("%s %d", o.Kind, o.Node)
}

// Left returns the time until the operation ends, negative if it is not known.
func (o *Operation) Left() time.Duration { return time.Duration(o.LeftMs) * time.Millisecond }

// judgeOperations reports running operations that make no progress.
func (s *Status) judgeOperations(f *Facts) {
	s.Operations = []Operation{}
	for _, n := range f.Apart {
		known := f.Node(n.NodeID)
		known.Cordoned, known.Draining, known.Leaving = n.Cordoned, n.Draining, n.Leaving
	}
	for _, o := range f.Operations {
		if !o.Running() {
			continue
		}
		s.Operations = append(s.Operations, o)
		if o.Blocked != "" {
			s.add(Finding{Code: OperationBlocked, Severity: Healthy, Operation: o.ID, Text: fmt.Sprintf("operation %d (%s) cannot be completed: %s", o.ID, o.Name(), o.Blocked)})
		}
		if o.StalledCount > 0 {
			verb := "do"
			if o.StalledCount == 1 {
				verb = "does"
			}
			s.add(Finding{Code: OperationStalled, Severity: Healthy, Operation: o.ID, Text: fmt.Sprintf("%s of operation %d (%s) %s not progress: %s-%d: %s",
				Plural(o.StalledCount, "partition"), o.ID, o.Name(), verb, o.Stalled[0].Topic, o.Stalled[0].Partition, o.Stalled[0].Reason)})
		}
	}
}

// judgeMoves reports reassignments to nodes that are down, unless an operation reports its stalled partitions.
func (s *Status) judgeMoves(f *Facts) {
	if slices.ContainsFunc(s.Operations, func(o Operation) bool { return o.StalledCount > 0 }) {
		return
	}
	for _, id := range f.ids() {
		var moves []string
		for i := range f.Partitions {
			if p := &f.Partitions[i]; slices.Contains(p.Adding, id) && !f.up(id) {
				moves = append(moves, p.name())
			}
		}
		if len(moves) > 0 {
			s.add(Finding{Code: MoveStalled, Severity: Healthy, Nodes: []int32{id},
				Text: fmt.Sprintf("%s cannot move to node %d, which is down: %s", Plural(len(moves), "partition"), id, some(moves))})
		}
	}
}

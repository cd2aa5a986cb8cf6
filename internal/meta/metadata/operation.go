package metadata

import (
	"errors"
	"fmt"
	"slices"
	"unicode/utf8"
)

// keptOperations is the number of ended operations that an image contains.
const keptOperations = 100

// OperationKind is the goal of an operation.
type OperationKind string

// The kinds of operations.
const (
	// OperationRebalance balances replicas and leaders over all nodes.
	OperationRebalance OperationKind = "rebalance"
	// OperationRemoveNode moves everything off a node and removes it from the cluster.
	OperationRemoveNode OperationKind = "remove-node"
	// OperationDrain moves the leaderships off a node.
	OperationDrain OperationKind = "drain"
	// OperationRepair restores the replication factor of all partitions, such as after a disk was replaced.
	OperationRepair OperationKind = "repair"
	// OperationHeal rebuilds the replicas of a dead node on other nodes. Only the controller starts it, and the node stays a member.
	OperationHeal OperationKind = "heal"
)

// OperationState is the state of an operation.
type OperationState string

// The states of operations. All but the first are final.
const (
	OperationRunning   OperationState = "running"
	OperationDone      OperationState = "done"
	OperationCancelled OperationState = "cancelled"
	OperationFailed    OperationState = "failed"
)

// Operation is a long-running change to the cluster. It contains the goal, not a plan: the controller compares the image with the goal
// and starts the next moves, so that any later controller can continue. Operations are immutable.
type Operation struct {
	// ID numbers the operations of a cluster from 1.
	ID   int64         `json:"id"`
	Kind OperationKind `json:"kind"`
	// Node is the node that the operation removes, drains or heals, -1 for none.
	Node int32 `json:"node"`
	// Author identifies who started the operation; see Author.Name.
	Author string `json:"author"`
	Reason string `json:"reason"`
	// PlannedBytes is what the operation had to copy according to the plan at its start.
	PlannedBytes int64 `json:"plannedBytes"`
	// StartedMs and EndedMs are Unix milliseconds. EndedMs is 0 while the operation is running.
	StartedMs int64          `json:"startedMs"`
	EndedMs   int64          `json:"endedMs"`
	State     OperationState `json:"state"`
	// Detail explains the final state, such as the reason for a failure.
	Detail string `json:"detail"`

	hash Hash
}

// OperationStarted starts an operation.
type OperationStarted struct {
	// ID is the highest id so far plus one.
	ID           int64         `json:"id"`
	Kind         OperationKind `json:"kind"`
	Node         int32         `json:"node"`
	Author       string        `json:"author"`
	Reason       string        `json:"reason"`
	PlannedBytes int64         `json:"plannedBytes"`
	TimestampMs  int64         `json:"timestampMs"`
}

// OperationEnded ends a running operation. Only the last 100 that ended are kept.
type OperationEnded struct {
	ID          int64          `json:"id"`
	State       OperationState `json:"state"`
	Detail      string         `json:"detail"`
	TimestampMs int64          `json:"timestampMs"`
}

func (e *OperationStarted) since() int32 {
	if e.Kind == OperationHeal {
		return HealingVersion
	}
	return 1
}

func (*OperationEnded) since() int32 { return 1 }

// Operations returns the running operations and the recently ended ones, sorted by id. The slice is read-only.
func (im *Image) Operations() []*Operation { return im.operations }

// Operation returns the operation with the given id, or nil.
func (im *Image) Operation(id int64) *Operation { return findOperation(im.operations, id) }

// NextOperationID returns the id of the next operation.
func (im *Image) NextOperationID() int64 { return nextOperationID(im.operations) }

func findOperation(all []*Operation, id int64) *Operation {
	for _, o := range all {
		if o.ID == id {
			return o
		}
	}
	return nil
}

// nextOperationID relies on the fact that the newest operation is always kept.
func nextOperationID(all []*Operation) int64 {
	if len(all) == 0 {
		return 1
	}
	return all[len(all)-1].ID + 1
}

func (e *OperationStarted) apply(b *Batch) error {
	if next := nextOperationID(b.next.operations); e.ID != next {
		return fmt.Errorf("the next operation is %d", next)
	}
	switch e.Kind {
	case OperationRebalance, OperationRemoveNode, OperationDrain, OperationRepair, OperationHeal:
	default:
		return fmt.Errorf("%w: kind of operation %q", ErrUnknownEvent, e.Kind)
	}
	if !utf8.ValidString(e.Author) || !utf8.ValidString(e.Reason) {
		return errors.New("author or reason is not UTF-8")
	}
	b.setOperations(append(slices.Clone(b.next.operations), &Operation{ID: e.ID, Kind: e.Kind, Node: e.Node, Author: e.Author, Reason: e.Reason,
		PlannedBytes: e.PlannedBytes, StartedMs: e.TimestampMs, State: OperationRunning}))
	return nil
}

func (e *OperationEnded) apply(b *Batch) error {
	old := findOperation(b.next.operations, e.ID)
	switch {
	case old == nil:
		return errors.New("no such operation")
	case old.State != OperationRunning:
		return fmt.Errorf("the operation has ended as %q", old.State)
	case e.State != OperationDone && e.State != OperationCancelled && e.State != OperationFailed:
		return fmt.Errorf("%q is not a final state", e.State)
	case !utf8.ValidString(e.Detail):
		return errors.New("the detail is not UTF-8")
	}
	ended := *old
	ended.hash = Hash{}
	ended.State, ended.Detail, ended.EndedMs = e.State, e.Detail, e.TimestampMs
	next := slices.Clone(b.next.operations)
	next[slices.Index(next, old)] = &ended
	b.setOperations(dropOldest(next))
	return nil
}

// dropOldest removes the oldest ended operations beyond keptOperations, but never the newest operation, from which the next id is derived.
func dropOldest(all []*Operation) []*Operation {
	ended := 0
	for _, o := range all {
		if o.State != OperationRunning {
			ended++
		}
	}
	kept := all[:0]
	for i, o := range all {
		if ended > keptOperations && o.State != OperationRunning && i < len(all)-1 {
			ended--
			continue
		}
		kept = append(kept, o)
	}
	return kept
}

// setOperations replaces the list of operations, and updates the hash.
func (b *Batch) setOperations(all []*Operation) {
	for _, o := range b.next.operations {
		b.exchange(o.hash, Hash{})
	}
	for _, o := range all {
		if o.hash == (Hash{}) {
			o.hash = o.entity().hash()
		}
		b.exchange(Hash{}, o.hash)
	}
	b.next.operations, b.operations = all, true
}

func (o *Operation) entity() record {
	return newRecord(operationKey(o.ID), func(w *jsonWriter) {
		w.int("id", o.ID)
		w.str("kind", string(o.Kind))
		w.int("node", int64(o.Node))
		w.str("author", o.Author)
		w.str("reason", o.Reason)
		w.int("plannedBytes", o.PlannedBytes)
		w.int("startedMs", o.StartedMs)
		w.int("endedMs", o.EndedMs)
		w.str("state", string(o.State))
		w.str("detail", o.Detail)
	})
}

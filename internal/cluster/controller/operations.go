package controller

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/placement"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
)

// planAttempts bounds how often planning is attempted when nodes or operations change concurrently or a broker's disk usage is missing.
const planAttempts = 10

// usageRetry is the delay before planning is retried because a broker's disk usage was missing.
const usageRetry = 100 * time.Millisecond

// plannedVersion is the first metadata.version that records which reassignments belong to operations.
const plannedVersion = 2

// errPlanOutdated means that nodes or operations have changed since a plan was made.
var errPlanOutdated = errors.New("nodes or operations have changed since the plan was made")

// NewOperation is a request to start an operation.
type NewOperation struct {
	Kind metadata.OperationKind
	// Node is the node to remove or drain, or whose replicas are repaired; -1 for none.
	Node int32
	// Force permits the removal of a node that is down, or continues it if the node has gone down meanwhile.
	Force bool
	// AcceptLoss permits losing records that exist only on a node that is down.
	AcceptLoss bool
	// Accepted limits AcceptLoss to these partitions, unless it is empty. The cluster may have changed since the operator saw the plan.
	Accepted []string
	// WithoutTrash makes a dry run plan no moves for the topics in the trash.
	WithoutTrash   bool
	Author, Reason string
}

// OperationPlan is what an operation is going to do.
type OperationPlan struct {
	// ID is the id of the operation, 0 if it has not started.
	ID int64
	placement.Report
	// Leaders is the number of partitions whose leader changes.
	Leaders int
	// Needless is set if the cluster is already in the desired state. No operation starts then.
	Needless bool
	// Lost are the partitions that lose records, as topic-partition.
	Lost []string
	// Estimate is how long the moves will take, 0 if nothing moves.
	Estimate time.Duration

	base *metadata.Image // the image for which the moves were planned; nil if none were
}

// StartOperation plans an operation and starts it. With dryRun it only plans. It returns a refusal, and changes nothing, if the goal cannot
// be reached now.
//
// Planning is too slow for the goroutine that orders the proposals, so it runs before the proposal. The proposal checks that nodes and
// operations have not changed since. If they have, StartOperation plans again.
func (c *Controller) StartOperation(ctx context.Context, r NewOperation, dryRun bool) (OperationPlan, error) {
	for attempt := range planAttempts {
		if err := c.propose(ctx, "start operation", func(*draft) error { return nil }); err != nil { // until this node has the latest image
			return OperationPlan{}, err
		}
		im := c.log.Image()
		if dryRun && r.WithoutTrash {
			var err error
			if im, err = withoutTrash(im); err != nil {
				return OperationPlan{}, err
			}
		}
		disks := c.readDisks(ctx, im)
		plan, err := planOperation(im, disks, &r)
		if errors.Is(err, ErrNodeUnreachable) && attempt < planAttempts-1 && pause.For(ctx, usageRetry) == nil {
			continue // such as a node that has just joined
		}
		if err != nil || dryRun || plan.Needless {
			return plan, err
		}
		err = c.propose(ctx, "start operation", func(d *draft) error {
			now := d.image()
			if !slices.Equal(now.Operations(), im.Operations()) || !sameNodes(now, im) {
				return errPlanOutdated
			}
			plan.ID = now.NextOperationID()
			first, _, err := beginning(now, disks, &r)
			if err != nil {
				return err
			}
			if err := d.add(first...); err != nil {
				return err
			}
			if o := forced(now, &r); o != nil {
				plan.ID = o.ID
				return nil
			}
			bytes := plan.Copy
			if r.Kind == metadata.OperationRemoveNode { // the plan includes the moves for other leaving nodes
				bytes = min(bytes, staying(now, disks, r.Node))
			}
			return d.add(&metadata.OperationStarted{ID: plan.ID, Kind: r.Kind, Node: r.Node, Author: r.Author, Reason: r.Reason,
				PlannedBytes: bytes, TimestampMs: c.nowMs()})
		})
		if !errors.Is(err, errPlanOutdated) {
			if err == nil {
				if plan.base != nil {
					c.kept.Store(keepPlans(plan.base, disks, c.log.Image().Operations(), c.now()))
				}
				c.logger.Info("operation started", "operation", plan.ID, "kind", r.Kind, "node", r.Node, "reason", r.Reason, "bytes", plan.Copy)
			}
			return plan, err
		}
	}
	return OperationPlan{}, refuse(ErrOperationConflict, "Nodes or operations kept changing during planning. Retry later.")
}

// sameNodes reports whether two images have the same nodes in the same states.
func sameNodes(a, b *metadata.Image) bool {
	type state struct {
		node metadata.Voter
		NodeState
		down bool
	}
	states := func(im *metadata.Image) map[int32]state {
		all := map[int32]state{}
		for n := range im.Nodes() {
			all[n.ID] = state{n.Member(), NodeState{n.Cordoned, n.Draining, n.Leaving}, !im.InService(n.ID)}
		}
		return all
	}
	return maps.Equal(states(a), states(b))
}

// nodeFlags returns the event that sets or clears the node state that an operation requires.
func nodeFlags(im *metadata.Image, kind metadata.OperationKind, id int32, on bool) []metadata.Event {
	n := im.Node(id)
	if n == nil {
		return nil
	}
	ev := &metadata.NodeChanged{NodeID: id, Cordoned: n.Cordoned, Draining: n.Draining, Leaving: n.Leaving}
	switch kind {
	case metadata.OperationRemoveNode:
		ev.Leaving = on
	case metadata.OperationDrain:
		ev.Draining = on
	default:
		return nil
	}
	return []metadata.Event{ev}
}

// beginning returns the events that start an operation: the new state of its node, and new leaders for the partitions whose latest records
// exist only on that node. It returns these partitions as lost, and refuses to lose any unless NewOperation.AcceptLoss is set.
func beginning(im *metadata.Image, d *disks, r *NewOperation) (evs []metadata.Event, lost []string, err error) {
	evs = nodeFlags(im, r.Kind, r.Node, true)
	if r.Kind != metadata.OperationRemoveNode || im.InService(r.Node) {
		return evs, nil, nil
	}
	marked, err := following(im, evs)
	if err != nil {
		return nil, nil, err
	}
	replaced, lost, err := abandon(marked, d, r.Node)
	if err != nil {
		return nil, nil, err
	}
	accepted := slices.Sorted(slices.Values(r.Accepted))
	for _, name := range lost {
		if _, ok := slices.BinarySearch(accepted, name); !ok && len(accepted) > 0 {
			return nil, lost, refuse(ErrPlanRefused, "The cluster has changed since the plan: %s would lose records too. Repeat the command to see the new plan.", name)
		}
	}
	if len(lost) > 0 && !r.AcceptLoss {
		return nil, lost, refuse(ErrPlanRefused, "No remaining node has the latest records of %d partitions. Start node %d, or accept that they are lost.", len(lost), r.Node)
	}
	return append(evs, replaced...), lost, nil
}

// planOperation checks whether an operation can start, and returns its plan.
func planOperation(im *metadata.Image, d *disks, r *NewOperation) (OperationPlan, error) {
	if err := checkOperation(im, r); err != nil {
		return OperationPlan{}, err
	}
	first, lost, err := beginning(im, d, r)
	plan := OperationPlan{Lost: lost}
	if err != nil {
		return plan, err
	}
	next, err := following(im, first)
	if err != nil {
		return plan, err
	}
	if r.Kind == metadata.OperationDrain {
		plan.Leaders = len(decideDrain(next, nil))
		return plan, nil
	}
	goal, _ := goalOf(r.Kind)
	made, _ := d.plan(next, goal) // the plans of d are not kept ones
	moves, report := made.moves, made.report
	plan.base = next
	if unmet := report.Unmet; unmet != nil && goal != placement.Rebalance {
		// If all nodes of a partition are down, the removal of the first one must be able to start, or none of them could ever leave.
		// The same holds for the nodes of a rack (Z3).
		if waits := goal == placement.Vacate && (!im.InService(r.Node) && unmet.OnlyAwaits() || unmet.OnlyAbsent()); !waits {
			return plan, refusePlan(im, unmet)
		}
	}
	plan.Report = report
	paced := 0
	for i := range moves {
		p := next.Topic(moves[i].Topic).Partition(moves[i].Partition)
		if p.Replicas[0] != moves[i].Replicas[0] {
			plan.Leaders++
		}
		if !urgent(goal, p) {
			paced++
		}
	}
	if r.Kind == metadata.OperationRebalance && report.Replicas == 0 {
		plan.Leaders += returning(next, d, moves)
	}
	rebuilt := rebuilding(im, d, r)
	plan.Replicas, plan.Copy = plan.Replicas+rebuilt.replicas, plan.Copy+rebuilt.bytes
	plan.Estimate = max(copyTime(im, &plan), startTime(paced))
	plan.Needless = r.Kind != metadata.OperationRemoveNode && len(moves)+rebuilt.replicas+plan.Leaders == 0
	if id, unknown := d.unknown(next); unknown && plan.Needless {
		return plan, refuse(ErrNodeUnreachable, "Node %d has not reported its disk usage, so nothing can be planned for it. Retry in a few seconds.", id)
	}
	return plan, nil
}

// returning counts the leaderships that go back to their preferred leaders, except those of partitions that are reassigned.
func returning(im *metadata.Image, d *disks, moves []placement.Move) (n int) {
	moved := make(map[TopicPartition]bool, len(moves))
	for i := range moves {
		moved[TopicPartition{moves[i].Topic, moves[i].Partition}] = true
	}
	for _, h := range toPreferred(im, d) {
		if t, _ := im.Partition(h.TopicID, h.Partition); !moved[TopicPartition{t.Name, h.Partition}] {
			n++
		}
	}
	return n
}

// withoutTrash returns the image after the trash has been emptied. Plans still count its space as used: what is in a WAL is not freed soon.
func withoutTrash(im *metadata.Image) (*metadata.Image, error) {
	var evs []metadata.Event
	for t := range im.Topics() {
		if t.InTrash() {
			evs = append(evs, &metadata.TopicDeleted{Name: t.Name, TopicID: t.ID})
		}
	}
	return following(im, evs)
}

// refusePlan converts a refusal of the planner to an error. It names the running removals that contribute to it.
func refusePlan(im *metadata.Image, r *placement.Refusal) error {
	text := r.Error()
	for _, id := range r.Leaving {
		if o := runningRemoval(im, id); o != nil {
			text += fmt.Sprintf("; or keep node %d: chronikctl operation cancel %d", id, o.ID)
		}
	}
	if len(r.TooFewNodes) > 0 || len(r.Full) > 0 {
		return refuse(ErrNodesNeeded, "%s", text)
	}
	return refuse(ErrPlanRefused, "%s", text)
}

// runningRemoval returns the running operation that removes a node, or nil.
func runningRemoval(im *metadata.Image, id int32) *metadata.Operation {
	for _, o := range im.Operations() {
		if isRunning(o) && o.Kind == metadata.OperationRemoveNode && o.Node == id {
			return o
		}
	}
	return nil
}

// forced returns the running removal that a request continues with Force, because its node has gone down; nil if there is none.
func forced(im *metadata.Image, r *NewOperation) *metadata.Operation {
	if r.Kind != metadata.OperationRemoveNode || !r.Force || im.InService(r.Node) {
		return nil
	}
	return runningRemoval(im, r.Node)
}

// rebuilding returns the replicas that a repair waits for although nothing moves, such as those on a replaced disk.
func rebuilding(im *metadata.Image, d *disks, r *NewOperation) (a arrivals) {
	if r.Kind != metadata.OperationRepair {
		return a
	}
	for t := range im.Topics() {
		for n, p := range t.Partitions {
			for _, id := range p.Replicas {
				if !p.InISR(id) && (r.Node < 0 || r.Node == id) {
					a.replicas++
					a.bytes += remaining(d, t.ID, int32(n), p, id)
				}
			}
		}
	}
	return a
}

// checkOperation refuses operations that conflict with a running operation or with the state of their node.
func checkOperation(im *metadata.Image, r *NewOperation) error {
	if v := im.Cluster().MetadataVersion; v < reassignVersion {
		return refuse(metadata.ErrVersion, "Operations are not available at metadata.version %d."+finalizeHint, v)
	}
	for _, o := range im.Operations() {
		if isRunning(o) && o.Kind == r.Kind && (o.Node == r.Node || r.Kind == metadata.OperationDrain) && o != forced(im, r) {
			return refuse(ErrOperationConflict, "Operation %d (%s) is already running.", o.ID, OperationName(o.Kind, o.Node))
		}
	}
	switch r.Kind {
	case metadata.OperationRebalance:
		return nil
	case metadata.OperationRepair:
		if r.Node < 0 {
			return nil
		}
	case metadata.OperationRemoveNode, metadata.OperationDrain:
	case metadata.OperationHeal:
		return refuse(ErrInvalidRequest, "Only the controller starts a heal, after healing.delay.ms.")
	default:
		return refuse(ErrInvalidRequest, "Unknown kind of operation %q.", r.Kind)
	}
	if im.Node(r.Node) == nil {
		return refuse(ErrUnknownNode, "Node %d is not a member of the cluster.", r.Node)
	}
	if r.Kind == metadata.OperationRemoveNode {
		if !im.InService(r.Node) && !r.Force {
			return refuse(ErrNodeDown, "Node %d is down. Start it, or remove it anyway with --force.", r.Node)
		}
		return checkLeaves(im, r.Node)
	}
	return nil
}

// OperationName returns a name such as "remove-node 3".
func OperationName(kind metadata.OperationKind, node int32) string {
	if node < 0 {
		return string(kind)
	}
	return fmt.Sprintf("%s %d", kind, node)
}

// CancelOperation ends a running operation. The moves that it has started are cancelled as well, and nodes get their former states back.
// The node of a heal is cordoned, so that healing does not start again.
func (c *Controller) CancelOperation(ctx context.Context, id int64) error {
	return c.cancel(ctx, cancellation{id: id})
}

// cancellation is a request to cancel an operation.
type cancellation struct {
	id     int64
	detail string
	// uncordoned leaves the node of a heal as it is.
	uncordoned bool
}

func (c *Controller) cancel(ctx context.Context, r cancellation) error {
	id := r.id
	var undo []TopicPartition
	err := c.proposeParts(ctx, "cancel operation", func(im *metadata.Image) ([]metadata.Event, error) {
		var evs []metadata.Event
		o := im.Operation(id)
		switch {
		case o == nil:
			return nil, refuse(ErrUnknownOperation, "There is no operation %d.", id)
		case isRunning(o):
			undo = movesOf(im, o)
			evs = append(nodeFlags(im, o.Kind, o.Node, false), &metadata.OperationEnded{ID: id, State: metadata.OperationCancelled, Detail: r.detail, TimestampMs: c.nowMs()})
			if n := im.Node(o.Node); o.Kind == metadata.OperationHeal && n != nil && !r.uncordoned {
				evs = append(evs, &metadata.NodeChanged{NodeID: n.ID, Cordoned: true, Draining: n.Draining, Leaving: n.Leaving})
			}
		case undo == nil:
			return nil, refuse(ErrOperationEnded, "Operation %d has ended: %s.", id, o.State)
		}
		next, err := following(im, evs) // a node that no longer leaves can lead again
		if err != nil {
			return nil, err
		}
		for _, tp := range undo {
			back, err := DecideReassignment(next, tp.Topic, tp.Partition, nil)
			if err != nil && !errors.Is(err, ErrNoReassignment) && !errors.Is(err, ErrUnknownTopic) {
				return nil, err
			}
			evs = append(evs, back...)
		}
		return evs, nil
	})
	if err == nil {
		c.logger.Info("operation ended", "operation", id, "state", metadata.OperationCancelled, "detail", r.detail)
	}
	return err
}

// movesOf returns the reassignments in progress that serve only the given operation. A rebalance decides about all replicas, so that
// reassignments which no other operation needs count as its own. Those that a user has started belong to no operation; below plannedVersion
// they cannot be distinguished.
func movesOf(im *metadata.Image, o *metadata.Operation) []TopicPartition {
	moves, heal := []TopicPartition{}, runningHeal(im)
	restores := slices.ContainsFunc(im.Operations(), func(o *metadata.Operation) bool { return isRunning(o) && o.Kind == metadata.OperationRepair })
	for t := range im.Topics() {
		for n, p := range t.Partitions {
			if !p.Reassigning() || !p.Planned && im.Cluster().MetadataVersion >= plannedVersion {
				continue
			}
			vacates := slices.ContainsFunc(p.Removing, func(id int32) bool { n := im.Node(id); return n != nil && n.Leaving })
			adds := restores && len(p.TargetReplicas()) > len(p.OriginalReplicas())
			healed := heal != nil && heals(p, heal.Node)
			own := false
			switch o.Kind {
			case metadata.OperationRemoveNode:
				own = slices.Contains(p.Removing, o.Node)
			case metadata.OperationRepair:
				own = adds
			case metadata.OperationRebalance:
				own = !vacates && !adds && !healed
			case metadata.OperationHeal:
				own = healed
			}
			if own {
				moves = append(moves, TopicPartition{t.Name, int32(n)})
			}
		}
	}
	return moves
}

package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/placement"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/pause"
)

const (
	// stepEvery is the time between two steps of the running operations.
	stepEvery = time.Second
	// The moves of a step start in up to startGroups groups, startPause apart. Started together, they would delay producers.
	startGroups = 12
	startPause  = 70 * time.Millisecond
	// Each move costs all nodes some work, however small its partition is. So a step starts only one in startShare of the planned moves, but
	// at least startLeast. Moves that restore redundancy are exempt.
	startShare = 4
	startLeast = 10
	// copiesPerNode bounds the replicas that are copied to a broker at a time. Small replicas may exceed it, up to
	// smallCopies replicas and smallBytes in total.
	copiesPerNode = 4
	smallCopies   = 100
	smallBytes    = 64 << 20
)

// plannedMove is a move of a plan, which is valid as long as the partition's target is the one that the planner saw.
type plannedMove struct {
	TopicPartition
	from, to []int32
}

// step is what the running operations need next. It was decided on an image that may have changed since.
type step struct {
	// moves are the moves to start now, movesBytes the bytes that they copy, and planned their goal, or -1 if there are no moves.
	moves      []plannedMove
	movesBytes int64
	planned    placement.Goal
	// running are the ids of the operations that the step was decided for.
	running []int64
	// ended are the operations that have reached their goals.
	ended []metadata.OperationEnded
	// leaders are hand-overs away from draining and leaving nodes, and to preferred leaders.
	leaders []metadata.HandOver
	// later is the number of moves that wait for a later step, and laterBytes what they copy.
	later      int
	laterBytes int64
	// blocked contains what the plans cannot do.
	blocked map[placement.Goal]*placement.Refusal
	heal    healStep
	// needsPlan is set if the kept plans do not suffice. The step is void then.
	needsPlan bool
}

// emptyStep returns a step for which nothing has been planned.
func emptyStep() step { return step{planned: -1, blocked: map[placement.Goal]*placement.Refusal{}} }

// decideStep compares an image with the goals of its running operations.
func decideStep(im *metadata.Image, d *disks, h healState, nowMs int64) step {
	s := emptyStep()
	running := map[metadata.OperationKind]bool{}
	for _, o := range im.Operations() {
		if isRunning(o) {
			running[o.Kind] = true
			s.running = append(s.running, o.ID)
		}
	}
	if running[metadata.OperationDrain] || running[metadata.OperationRemoveNode] {
		s.leaders = decideDrain(im, d.fit)
	}
	if o := runningHeal(im); o != nil {
		s.planHealing(im, d, o, h, nowMs)
	}
	reached := map[placement.Goal]bool{} // goals that need no more moves
	for _, kind := range []metadata.OperationKind{metadata.OperationRemoveNode, metadata.OperationRepair, metadata.OperationRebalance} {
		if running[kind] && len(s.moves)+s.later == 0 { // the next goal is planned when all moves for this one have started
			goal, _ := goalOf(kind)
			if goal == placement.Rebalance && running[metadata.OperationHeal] { // its moves off a node that has returned would pass for the heal's
				s.planned = placement.Heal
				break
			}
			reached[goal] = s.plan(im, d, goal)
		}
	}
	balance := reached[placement.Rebalance]
	for _, o := range im.Operations() { // the leaderships of a node that has left are spread before its removal ends
		balance = balance || isRunning(o) && o.Kind == metadata.OperationRemoveNode && im.Node(o.Node) == nil
	}
	if balance && !reassigning(im) {
		s.leaders = append(s.leaders, toPreferred(im, d)...)
	}
	for _, o := range im.Operations() {
		if !isRunning(o) {
			continue
		}
		if state, detail := outcome(im, o, reached, len(s.leaders) == 0); state != metadata.OperationRunning {
			s.ended = append(s.ended, metadata.OperationEnded{ID: o.ID, State: state, Detail: detail, TimestampMs: nowMs})
		}
	}
	return s
}

// toPreferred returns the hand-overs with which an operation balances the leaders.
func toPreferred(im *metadata.Image, d *disks) []metadata.HandOver {
	settled := map[int32]bool{}
	for b := range im.Brokers() {
		settled[b.ID] = im.InService(b.ID)
	}
	return DecideRebalance(im, settled, d.fit)
}

// plan adds the moves that a goal needs now, and reports whether no moves are needed.
func (s *step) plan(im *metadata.Image, d *disks, goal placement.Goal) (reached bool) {
	plan, ok := d.plan(im, goal)
	if !ok {
		s.needsPlan = true
		return false
	}
	if plan.report.Unmet != nil {
		s.blocked[goal] = plan.report.Unmet
	}
	s.start(im, d, goal, &plan)
	_, unknown := d.unknown(im)
	return plan.report.Unmet == nil && plan.left == 0 && !unknown
}

// start adds those moves of a plan that may start now, and counts the others.
func (s *step) start(im *metadata.Image, d *disks, goal placement.Goal, plan *offer) {
	to, starts := arriving(im, d), startsPerStep(plan.left)
	s.later += plan.left - len(plan.moves)
	for i := range plan.moves {
		m := &plan.moves[i]
		p := im.Topic(m.Topic).Partition(m.Partition)
		added := addedBy(p, m.Replicas)
		if m.Stage > 0 || len(s.moves) == reassignBatch || len(s.moves) >= starts && !urgent(goal, p) || !admit(to, added, m.Remaining) {
			s.later++
			s.laterBytes += m.Remaining
			continue
		}
		if d.kept && d.overfills(goal, to, added) {
			s.needsPlan = true
		}
		s.movesBytes += m.Remaining
		s.moves = append(s.moves, plannedMove{TopicPartition{m.Topic, m.Partition}, p.TargetReplicas(), m.Replicas})
	}
	if plan.left > 0 {
		s.planned = goal
	}
}

// urgent reports whether the move of a partition may restore its redundancy.
func urgent(goal placement.Goal, p *metadata.Partition) bool {
	return goal == placement.Restore || len(p.ISR) < len(p.Replicas)
}

// startsPerStep returns how many of the planned moves one step starts, unless they are urgent.
func startsPerStep(planned int) int { return max(startLeast, planned/startShare) }

// admit reports whether a partition can be copied to the brokers now, and counts it if so.
func admit(to map[int32]arrivals, added []int32, remaining int64) bool {
	for _, id := range added {
		a := to[id]
		small := a.replicas < smallCopies && a.bytes+remaining/int64(len(added)) <= smallBytes
		if a.replicas >= copiesPerNode && !small {
			return false
		}
	}
	for _, id := range added {
		a := to[id]
		a.replicas++
		a.bytes += remaining / int64(len(added))
		to[id] = a
	}
	return true
}

// outcome returns the state of a running operation after a step: whether it has reached its goal. reached are the goals for which a plan has
// no moves, and settled means that no leadership has to move.
func outcome(im *metadata.Image, o *metadata.Operation, reached map[placement.Goal]bool, settled bool) (metadata.OperationState, string) {
	node := im.Node(o.Node)
	switch o.Kind {
	case metadata.OperationRemoveNode:
		switch {
		case node == nil && !settled:
			return metadata.OperationRunning, ""
		case node == nil:
			return metadata.OperationDone, fmt.Sprintf("node %d has left. You may stop it; its data is still in its data directory", o.Node)
		case !node.Leaving:
			return metadata.OperationCancelled, fmt.Sprintf("node %d is no longer leaving", o.Node)
		}
	case metadata.OperationDrain:
		switch {
		case node == nil:
			return metadata.OperationDone, fmt.Sprintf("node %d has left", o.Node)
		case !node.Draining:
			return metadata.OperationDone, fmt.Sprintf("node %d has restarted", o.Node)
		}
	case metadata.OperationRepair:
		if synced, lost := inSync(im, o.Node); reached[placement.Restore] && !reassigning(im) && synced {
			if lost > 0 {
				return metadata.OperationDone, fmt.Sprintf("partitions without an in-sync replica to copy from: %d", lost)
			}
			return metadata.OperationDone, ""
		}
	case metadata.OperationRebalance:
		if reached[placement.Rebalance] && !reassigning(im) && settled {
			return metadata.OperationDone, leftOut(im)
		}
	}
	return metadata.OperationRunning, ""
}

// leftOut returns a note on the first node that a rebalance could not use because it is down, or "".
func leftOut(im *metadata.Image) string {
	for n := range im.Nodes() {
		if !im.InService(n.ID) && !n.Leaving {
			return fmt.Sprintf("node %d is down and was left out; rebalance again when it is back", n.ID)
		}
	}
	return ""
}

// reassigning reports whether any partition is being reassigned, except those that are stuck in the trash.
func reassigning(im *metadata.Image) bool {
	for t := range im.Topics() {
		if slices.ContainsFunc(t.Partitions, func(p *metadata.Partition) bool {
			return p.Reassigning() && !stuckInTrash(im, t, p, p.TargetReplicas()...)
		}) {
			return true
		}
	}
	return false
}

// inSync reports whether all replicas on a broker, or on all brokers for -1, are in sync. Partitions with an empty ISR are counted in lost
// instead, because only an operator can recover them.
func inSync(im *metadata.Image, broker int32) (synced bool, lost int) {
	synced = true
	for t := range im.Topics() {
		for _, p := range t.Partitions {
			awaited := func(id int32) bool {
				return (broker < 0 || id == broker) && !p.InISR(id) && !stuckInTrash(im, t, p, id)
			}
			switch {
			case !slices.ContainsFunc(p.Replicas, awaited):
			case len(p.ISR) == 0:
				lost++
			default:
				synced = false
			}
		}
	}
	return synced, lost
}

// groups divides the events of a step into up to startGroups proposals. The moves keep their order, and the last proposal ends the operations.
func (s *step) groups() []step {
	var groups []step
	if len(s.heal.undo) > 0 {
		groups = append(groups, step{running: s.running, heal: s.heal})
	}
	for moves := range slices.Chunk(s.moves, max(1, (len(s.moves)+startGroups-1)/startGroups)) {
		groups = append(groups, step{moves: moves, running: s.running, planned: s.planned, heal: healStep{broker: s.heal.broker}})
	}
	if len(s.ended) > 0 {
		if groups == nil {
			groups = []step{{running: s.running}}
		}
		groups[len(groups)-1].ended = s.ended
	}
	return groups
}

// commit adds the events of a step that are still valid.
func (s *step) commit(d *draft) error {
	im := d.image()
	for _, id := range s.running {
		if o := im.Operation(id); o == nil || !isRunning(o) {
			return nil // it was cancelled in the meantime, and nobody would undo its moves
		}
	}
	if err := s.heal.commitUndo(im, d); err != nil {
		return err
	}
	for i := range s.moves {
		m := &s.moves[i]
		t := im.Topic(m.Topic)
		if t == nil || t.Partition(m.Partition) == nil || !slices.Equal(t.Partition(m.Partition).TargetReplicas(), m.from) ||
			slices.ContainsFunc(m.to, func(id int32) bool { return !slices.Contains(m.from, id) && !takesReplicas(im, id) }) {
			continue
		}
		if s.planned == placement.Heal && !s.heal.allows(im, t, m) {
			continue
		}
		evs, err := DecideReassignment(im, m.Topic, m.Partition, m.to)
		if err != nil {
			return err
		}
		for _, ev := range evs {
			if a, ok := ev.(*metadata.AssignPartition); ok && im.Cluster().MetadataVersion >= plannedVersion {
				a.Planned = len(a.Adding)+len(a.Removing) > 0
			}
		}
		if err := d.add(evs...); err != nil {
			return err
		}
	}
	for i := range s.ended {
		if err := d.add(&s.ended[i]); err != nil {
			return err
		}
	}
	return nil
}

// takesReplicas reports whether a broker may get new replicas.
func takesReplicas(im *metadata.Image, id int32) bool {
	n := im.Node(id)
	return im.InService(id) && n != nil && !n.Leaving
}

// stepOperations takes the next step of the running operations. Plans depend only on the image and the disks, so that any controller can
// take the next step. pause is called between two groups of moves.
func (c *Controller) stepOperations(ctx context.Context, pause func()) error {
	im := c.log.Image()
	if !c.leads.Load() || !slices.ContainsFunc(im.Operations(), isRunning) {
		c.kept.Store(nil)
		return nil
	}
	s, d := c.nextStep(ctx, im)
	if s.heal.cancel != nil {
		return c.cancel(ctx, *s.heal.cancel)
	}
	c.copies.observe(im, d, c.now())
	// Producers wait during a hand-over, so it must not compete with the start of the moves. One that fails is decided again.
	c.handOver(ctx, s.leaders)
	for i, group := range s.groups() {
		if i > 0 {
			pause()
		}
		if err := c.propose(ctx, "continue operations", group.commit); err != nil {
			return err
		}
	}
	for _, e := range s.ended {
		if o := c.log.Image().Operation(e.ID); o != nil && o.State == e.State { // a cancellation voids the step
			c.logger.Info("operation ended", "operation", e.ID, "state", e.State, "detail", e.Detail)
		}
	}
	return nil
}

func isRunning(o *metadata.Operation) bool { return o.State == metadata.OperationRunning }

// runOperations works towards the goals of the running operations until ctx is done.
func (c *Controller) runOperations(ctx context.Context) {
	tick := pause.NewTicker(stepEvery)
	defer tick.Stop()
	failed := ""
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		c.relieve(ctx)
		err := c.stepOperations(ctx, func() { time.Sleep(startPause) })
		switch {
		case err == nil, errors.Is(err, metalog.ErrNotController), ctx.Err() != nil:
			failed = ""
		case err.Error() != failed: // it is retried; a reason is logged once
			failed = err.Error()
			c.logger.Warn("cannot continue operations", "error", err)
		}
	}
}

package controller

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/cluster/placement"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// healState is what the steps of a heal need besides the image and the disks.
type healState struct {
	off bool
	// returned is the last heal whose node this controller has seen in service. It starts no more moves, even if the node fails again.
	returned int64
}

// healStep is the part of a step that concerns the running heal (Z9 to Z13).
type healStep struct {
	// broker is the dead broker as the plan saw it.
	broker *metadata.Broker
	// undo are the moves to cancel because the old replica is in sync again.
	undo []TopicPartition
	// cancel ends the heal, and replaces the whole step.
	cancel *cancellation
	// blocked says why no move of the heal can start now.
	blocked string
	// note says what the heal leaves out. That does not keep it from ending.
	note string
}

// runningHeal returns the heal that is running, or nil. There is at most one.
func runningHeal(im *metadata.Image) *metadata.Operation {
	for _, o := range im.Operations() {
		if isRunning(o) && o.Kind == metadata.OperationHeal {
			return o
		}
	}
	return nil
}

// otherDown returns a member other than id that is down, and false if there is none.
func otherDown(im *metadata.Image, id int32) (int32, bool) {
	for n := range im.Nodes() {
		if n.ID != id && !im.InService(n.ID) {
			return n.ID, true
		}
	}
	return 0, false
}

// heals reports whether a planned reassignment replaces the replica on a node. One that needs that replica as its source is another's.
func heals(p *metadata.Partition, node int32) bool {
	source := p.Leader == metadata.NoLeader && (p.InISR(node) || p.InELR(node))
	return slices.Contains(p.Removing, node) && len(p.Adding) > 0 && !source
}

// planHealing adds what a running heal needs next.
func (s *step) planHealing(im *metadata.Image, d *disks, o *metadata.Operation, h healState, nowMs int64) {
	end := func(state metadata.OperationState, detail string) {
		s.ended = append(s.ended, metadata.OperationEnded{ID: o.ID, State: state, Detail: detail, TimestampMs: nowMs})
	}
	if n := im.Node(o.Node); n == nil || n.Leaving {
		end(metadata.OperationDone, fmt.Sprintf("the removal of node %d continues the moves", o.Node))
		return
	}
	own := movesOf(im, o)
	if s.heal.cancel = healCancellation(im, d, o, h, own); s.heal.cancel != nil {
		return
	}
	if im.InService(o.Node) || h.returned == o.ID {
		for _, tp := range own {
			if im.Topic(tp.Topic).Partition(tp.Partition).InISR(o.Node) && len(s.heal.undo) < reassignBatch {
				s.heal.undo = append(s.heal.undo, tp)
			}
		}
		s.heal.note = fmt.Sprintf("node %d has returned, so no more moves start", o.Node)
		switch {
		case len(own) > 0:
		case holdsClientReplicas(im, o.Node):
			end(metadata.OperationCancelled, fmt.Sprintf("node %d has returned", o.Node))
		default: // the last moves ended before they could be undone
			end(metadata.OperationDone, "")
		}
		return
	}
	plan, ok := d.plan(im, placement.Heal)
	if !ok {
		s.needsPlan = true
		return
	}
	skipped := skippedText(plan.report.Skipped)
	other, second := otherDown(im, o.Node)
	silent, unknown := d.unknown(im)
	s.heal.note = skipped
	switch {
	case second:
		s.heal.blocked = fmt.Sprintf("node %d is down too, so no move starts; start it, or run: chronikctl cluster remove-node %[1]d --force", other)
	case unknown:
		s.heal.blocked = fmt.Sprintf("node %d has not reported its disk usage", silent)
	}
	if !second {
		s.heal.broker = im.Broker(o.Node)
		s.start(im, d, placement.Heal, &plan)
	}
	if len(own)+plan.left == 0 && (skipped == "" || !second && !unknown) {
		end(metadata.OperationDone, skipped)
	}
}

// holdsClientReplicas reports whether a node has a replica outside the trash, which a heal does not move.
func holdsClientReplicas(im *metadata.Image, node int32) bool {
	for t := range im.ClientTopics() {
		if slices.ContainsFunc(t.Partitions, func(p *metadata.Partition) bool { return p.HasReplica(node) }) {
			return true
		}
	}
	return false
}

// healCancellation returns why a heal with these moves has to be cancelled, or nil (Z11, Z12).
func healCancellation(im *metadata.Image, d *disks, o *metadata.Operation, h healState, own []TopicPartition) *cancellation {
	if h.off {
		return &cancellation{id: o.ID, detail: "healing was turned off", uncordoned: true}
	}
	for _, tp := range own {
		for _, id := range im.Topic(tp.Topic).Partition(tp.Partition).Adding {
			u, reported := d.brokers[id]
			if reported && u.Capacity > 0 && (u.Used >= u.Capacity/100*placement.HealCancelPercent || d.fit[id]&diskFull != 0) {
				return &cancellation{id: o.ID, detail: fmt.Sprintf("the disk of node %d is too full at %d %%, so node %d was cordoned",
					id, u.Used*100/u.Capacity, o.Node)}
			}
		}
	}
	return nil
}

// allows reports whether a move of the heal may still start (Z10, Z12).
func (h *healStep) allows(im *metadata.Image, t *metadata.Topic, m *plannedMove) bool {
	id := h.broker.ID
	if _, second := otherDown(im, id); second || im.Broker(id) != h.broker || im.Node(id).Leaving {
		return false
	}
	return mayHeal(im, t, t.Partition(m.Partition), id, m.to)
}

// commitUndo cancels the moves whose old replica is still in sync (Z13).
func (h *healStep) commitUndo(im *metadata.Image, d *draft) error {
	o := runningHeal(im)
	for _, tp := range h.undo {
		t := im.Topic(tp.Topic)
		if t == nil {
			continue
		}
		if p := t.Partition(tp.Partition); p == nil || !p.Planned || !heals(p, o.Node) || !p.InISR(o.Node) {
			continue
		}
		evs, err := DecideReassignment(im, tp.Topic, tp.Partition, nil)
		if err != nil {
			return err
		}
		if err := d.add(evs...); err != nil {
			return err
		}
	}
	return nil
}

// endHeal returns the event that ends the heal of a node whose disk is replaced. Its moves continue.
func endHeal(im *metadata.Image, id int32, nowMs int64) []metadata.Event {
	o := runningHeal(im)
	if o == nil || o.Node != id {
		return nil
	}
	return []metadata.Event{&metadata.OperationEnded{ID: o.ID, State: metadata.OperationDone, Detail: fmt.Sprintf("node %d has a new disk", id), TimestampMs: nowMs}}
}

// skippedText counts the partitions that a plan leaves out, by reason. It names none, because not every reader may know their topics.
func skippedText(skipped []placement.Skip) string {
	counts := map[string]int{}
	for _, s := range skipped {
		counts[s.Reason]++
	}
	var parts []string
	for _, reason := range slices.Sorted(maps.Keys(counts)) {
		parts = append(parts, fmt.Sprintf("%d because %s", counts[reason], reason))
	}
	if parts == nil {
		return ""
	}
	return "partitions skipped: " + strings.Join(parts, "; ")
}

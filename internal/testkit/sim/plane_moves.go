package sim

import (
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	replicacore "github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// noLog is the residency of a log that was dropped.
const noLog = -1

// found founds the cluster with a metadata.version that allows reassignments.
func (w *plane) found() {
	ev := &metadata.ClusterFounded{ClusterID: "c", MetadataVersion: 1}
	for _, m := range w.machines {
		ev.Founders = append(ev.Founders, metadata.Voter{NodeID: m.id, DiskID: m.diskID})
	}
	w.propose(0, ev)
}

func (w *plane) propose(at int, events ...metadata.Event) {
	if _, err := w.logs[at].Propose(background, func(*metadata.Image) ([]metadata.Event, error) { return events, nil }); err != nil {
		w.trace("controller %d: %v", at, err)
	}
}

// reassign starts, changes or cancels a reassignment, or does what the controller does when an image has changed.
func (w *plane) reassign(at int) {
	im := w.working(at)
	if im == nil || im.Topic(planeTopic) == nil {
		return
	}
	if w.rng.IntN(2) == 0 {
		w.endMoves(at)
		return
	}
	move := controller.Reassignment{TopicPartition: controller.TopicPartition{Topic: planeTopic, Partition: int32(w.rng.IntN(w.parts))}}
	if w.rng.IntN(4) > 0 {
		for _, id := range w.rng.Perm(len(w.machines))[:1+w.rng.IntN(len(w.machines))] {
			move.Replicas = append(move.Replicas, int32(id))
		}
	}
	w.control(at, func(c *controller.Controller) func() {
		c2 := w.checks[move.Partition]
		was := c2.cancelled
		c2.cancelled = move.Replicas == nil // before the call, because it may end the reassignment at once
		errs, err := c.ReassignPartitions(background, []controller.Reassignment{move}, false)
		w.trace("controller %d moves partition %d to %v: %v, %v", at, move.Partition, move.Replicas, errs, err)
		switch {
		case err != nil || errs[0] != nil:
			c2.cancelled = was
		case c2.cancelled:
			w.Some.MovesCancelled++
		default:
			w.Some.Moves++
		}
		return nil
	})
}

// endMoves ends the reassignments that can end, and asks leaders that have to leave to hand over.
func (w *plane) endMoves(at int) {
	im := w.working(at)
	if im == nil {
		return
	}
	evs, moves := controller.DecideEndings(im)
	if len(evs) > 0 {
		w.propose(at, evs...)
	}
	for _, x := range moves {
		r := w.machines[x.From].replicas[x.Partition]
		if r != nil && r.leads && r.leading.Epoch() == x.LeaderEpoch && r.leading.HandOver(x.To, w.now) {
			w.stepHandOver(r)
		}
	}
}

// noteISRs records the ISRs that the events of a proposal set before they end a reassignment.
func (w *plane) noteISRs(events []metadata.Event) {
	w.updated = nil
	for _, ev := range events {
		if ev, is := ev.(*metadata.UpdateISR); is {
			w.updated = map[int32][]int32{ev.Partition: ev.ISR}
		}
	}
}

// checkMove verifies how a proposal ends a reassignment.
func (w *plane) checkMove(n int, old, p *metadata.Partition) {
	c := w.checks[n]
	isr := old.ISR
	if by, ok := w.updated[int32(n)]; ok {
		isr = by
	}
	if !old.Reassigning() {
		c.original = old.Replicas
	}
	if p.Reassigning() || !old.Reassigning() && slices.Equal(old.Replicas, p.Replicas) {
		return
	}
	w.Some.MovesEnded++
	before := 0
	for _, id := range isr {
		if slices.Contains(c.original, id) || !slices.Contains(p.Replicas, id) {
			before++
		}
	}
	for _, id := range p.Replicas {
		if !slices.Contains(c.original, id) && !p.InISR(id) {
			w.fail("G1: partition %d moves from %v to %v, and the new replica %d is not in the ISR %v", n, c.original, p.Replicas, id, p.ISR)
		}
	}
	if old.Reassigning() && len(p.ISR) < min(before, len(p.Replicas)) {
		w.fail("G2: partition %d moves from %v to %v; the ISR shrinks from %v to %v", n, c.original, p.Replicas, isr, p.ISR)
	}
	if old.Reassigning() && w.weights[pvMin] == 0 && len(p.ISR)+len(p.ELR) < min(w.min, len(p.Replicas)) {
		w.fail("G2: partition %d moves from %v to %v; only the ISR %v and the ELR %v have all records", n, c.original, p.Replicas, p.ISR, p.ELR)
	}
	if c.cancelled && !slices.Equal(p.Replicas, c.original) {
		w.fail("G4: partition %d had the replicas %v, and has %v after the reassignment was cancelled", n, c.original, p.Replicas)
	}
	c.cancelled = false
}

// resides creates and drops a machine's log as the metadata requires, and reports whether the machine has a replica.
func (w *plane) resides(m *machine, n int, v *replicacore.View) bool {
	_, p := w.history.partition(m.view, n)
	r, disk := m.replicas[n], &m.wal.disk[n]
	had := disk.residency
	if r != nil {
		had = r.log.residency
	}
	if !p.HasReplica(m.id) {
		switch {
		case had > p.PartitionEpoch: // the metadata is older than the log, which stays
			w.leave(m, n, v)
			return false
		case r != nil || !m.swept[n] && had >= 0:
			w.drop(m, n, v, noLog)
		}
		m.swept[n] = true
		return false
	}
	if had < p.AddedIn(m.id) && w.o.Bugs&bugKeepsFormerLog == 0 {
		w.drop(m, n, v, int64(p.AddedIn(m.id)))
		w.join(m, n, plog{residency: p.AddedIn(m.id)})
	} else if r == nil {
		w.join(m, n, m.wal.log(n))
	}
	return true
}

func (w *plane) join(m *machine, n int, log plog) {
	w.gens += 1 << 20 // operations of earlier replicas do not count for this one
	m.replicas[n] = &preplica{m: m, p: n, log: log, durable: log.End(), recovered: log.End(), cleaned: log.clean, gen: w.gens}
}

// drop ends a machine's replica, if it runs, and drops its log. A new one begins with this residency, or none if it is noLog.
func (w *plane) drop(m *machine, n int, v *replicacore.View, residency int64) {
	w.Some.Dropped++
	w.trace("node %d drops its log of partition %d", m.id, n)
	delete(w.checks[n].acked, m.id)
	w.leave(m, n, v)
	m.wal.append(walOp{p: n, kind: opCreate, off: residency})
}

// leave ends a machine's replica, if it runs.
func (w *plane) leave(m *machine, n int, v *replicacore.View) {
	r := m.replicas[n]
	if r == nil {
		return
	}
	if r.held && r.view.LeaderEpoch != v.LeaderEpoch {
		w.checkSettled(r, v)
	}
	r.leads = false
	w.failWaits(r)
	m.replicas[n] = nil
}

package sim

import replicacore "github.com/chronik-io/chronik/internal/cluster/replica/core"

// planned is a leader change by handover.
type planned struct {
	to    int32
	begun bool
	log   plog // of the new leader when its epoch began
}

// handOver makes a leader hand over its partition, as in a rebalance or a shutdown.
func (w *plane) handOver(r *preplica) {
	to := replicacore.AnyReplica
	if w.rng.IntN(2) == 0 {
		to = int32(w.rng.IntN(len(w.machines)))
	}
	start := r.leading.HandOver
	if to == replicacore.AnyReplica && w.now%2 == 0 {
		to, start = int32(w.now/2%int64(len(w.machines))), r.leading.HandOverToAny
	}
	if start(to, w.now) {
		w.trace("node %d hands partition %d over to %d", r.m.id, r.p, to)
		w.stepHandOver(r)
	}
}

// stepHandOver mirrors replica.Replica.stepHandOver.
func (w *plane) stepHandOver(r *preplica) {
	c := r.leading
	if c == nil || !r.leads || !c.HandingOver() && !r.held {
		return
	}
	hold := c.StepHandOver(w.now, r.held)
	if hold && !r.held {
		w.Some.Held++
		c.StepHandOver(w.now, true)
	}
	if !c.HandingOver() {
		w.Some.NotHandedOver++
	}
	if hold != r.held {
		w.trace("node %d partition %d: appends held back %v", r.m.id, r.p, hold)
	}
	r.held = hold
	w.ackAlone(r)
}

// produceAlone appends a record with acks=1.
func (w *plane) produceAlone(r *preplica) {
	w.vals++
	pr := &produce{p: r.p, val: w.vals, epoch: r.view.LeaderEpoch, alone: true}
	w.op(r, walOp{kind: opAppend, off: r.log.End(), rec: rec{pr.epoch, pr.val}})
	pr.end = r.log.End()
	w.trace("node %d appends %d of partition %d at %d in epoch %d, acks=1", r.m.id, pr.val, r.p, pr.end-1, pr.epoch)
	r.alone = append(r.alone, pr)
}

// ackAlone acknowledges acks=1 records that are durable on the leader.
func (w *plane) ackAlone(r *preplica) {
	end := min(r.durable, r.leading.AckLimit())
	c := w.checks[r.p]
	for len(r.alone) > 0 && r.alone[0].end <= end && w.failure == "" {
		pr := r.alone[0]
		r.alone = r.alone[1:]
		w.Some.AckedAlone++
		w.trace("node %d acknowledges %d of partition %d at %d with acks=1", r.m.id, pr.val, r.p, pr.end-1)
		w.checkYielded(r, pr)
		rc, next := rec{pr.epoch, pr.val}, c.planned[pr.epoch+1]
		switch {
		case pr.epoch == c.newest:
			c.alone[pr.end-1] = rc
		case next != nil && next.begun: // this leader has not seen the change yet
			if pr.end > next.log.start && !next.log.has(pr.end-1, rc) {
				w.fail("G20: node %d acknowledges %v at offset %d of partition %d with acks=1 after node %d has begun to lead without it",
					r.m.id, rc, pr.end-1, r.p, next.to)
			}
		}
	}
}

// checkPlanned verifies that a planned leader change loses no record that was acknowledged with acks=1. Records lost by an unplanned
// change are dropped from the check.
func (w *plane) checkPlanned(r *preplica) {
	c, epoch := w.checks[r.p], r.view.LeaderEpoch
	x := c.planned[epoch]
	if x != nil && (x.to != r.m.id || c.newest != epoch-1 || r.m.replaced) {
		x = nil
	}
	c.newest = max(c.newest, epoch)
	if x != nil {
		x.begun, x.log = true, r.log.clone()
	}
	for offset, rc := range c.alone {
		if offset < max(c.deleted, r.log.start) || r.log.has(offset, rc) {
			continue
		}
		if x != nil {
			w.fail("G20: node %d leads partition %d in epoch %d by a hand-over, without a record that was acknowledged with acks=1",
				r.m.id, r.p, epoch)
			return
		}
		delete(c.alone, offset)
	}
}

// checkSettled verifies that a timely handover answers all producers with acks=1. An unanswered producer would resend a record that the
// next leader already has.
func (w *plane) checkSettled(r *preplica, v *replicacore.View) {
	if x := w.checks[r.p].planned[v.LeaderEpoch]; x != nil && x.to == v.Leader && len(r.alone) > 0 {
		w.fail("G20: node %d has handed partition %d over and owes answers to %d producers with acks=1", r.m.id, r.p, len(r.alone))
	}
}

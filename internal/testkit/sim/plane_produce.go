package sim

import "slices"

// produce is a record that a client writes with acks=all. The client is idempotent: it retries the same record.
type produce struct {
	p     int
	val   uint64
	end   int64 // offset after it, in the leader's log
	epoch int32
	tries int
	done  bool
	alone bool // acks=1: never retried
}

// maxRecords limits the number of records per partition.
const maxRecords = 150

// produce appends a new record at a leader or, if again is set, one that failed before.
func (w *plane) produce(r *preplica, again bool) {
	if !r.leads || r.held || len(r.log.recs) > maxRecords {
		return
	}
	if !again && w.rng.IntN(3) == 0 {
		w.produceAlone(r)
		return
	}
	var pr *produce
	if again {
		at := slices.IndexFunc(w.failed, func(f *produce) bool { return f.p == r.p })
		if at >= 0 {
			pr = w.failed[at]
			w.failed = slices.Delete(w.failed, at, at+1)
			w.Some.Retried++
		}
	}
	if pr == nil {
		w.vals++
		pr = &produce{p: r.p, val: w.vals}
	}
	pr.tries++
	if len(r.view.ISR) < r.view.MinISR {
		w.Some.NotEnough++
		if w.rng.IntN(4) > 0 { // acks=1 ignores min.insync.replicas
			w.giveBack(pr)
			return
		}
		pr.done = true // no client waits for it
	}
	pr.epoch = r.view.LeaderEpoch
	if at := r.log.find(pr.val); at >= 0 && pr.tries > 1 {
		w.Some.Duplicates++
		pr.end = at + 1
		if w.o.Bugs&bugDuplicateAcked != 0 {
			w.acked(r, pr)
			return
		}
	} else {
		w.op(r, walOp{kind: opAppend, off: r.log.End(), rec: rec{pr.epoch, pr.val}})
		pr.end = r.log.End()
		w.trace("node %d appends %d of partition %d at %d in epoch %d", r.m.id, pr.val, r.p, pr.end-1, pr.epoch)
	}
	switch {
	case pr.done:
	case r.leading.HighWatermark() >= pr.end:
		w.acked(r, pr)
	default:
		at := len(r.waits)
		for at > 0 && r.waits[at-1].end > pr.end {
			at--
		}
		r.waits = append(r.waits, nil)
		copy(r.waits[at+1:], r.waits[at:])
		r.waits[at] = pr
	}
}

// giveBack makes a client retry later, in some cases.
func (w *plane) giveBack(pr *produce) {
	if !pr.done && w.rng.IntN(2) == 0 && len(w.failed) < 20 {
		w.failed = append(w.failed, pr)
	}
}

// failWaits fails the requests that wait for the high watermark. Their records may still be committed.
func (w *plane) failWaits(r *preplica) {
	for _, pr := range r.waits {
		w.Some.NotEnoughAfter++
		w.giveBack(pr)
	}
	r.waits, r.alone = nil, nil
}

// acked acknowledges a record. The record must be committed at the acknowledged offset.
func (w *plane) acked(r *preplica, pr *produce) {
	w.Some.Acked++
	pr.done = true
	if pr.tries > 0 && w.rng.IntN(4) == 0 && len(w.failed) < 20 { // the response is lost, so the client resends the record
		again := *pr
		again.done = false
		w.failed = append(w.failed, &again)
	}
	c := w.checks[r.p]
	if r.view.LeaderEpoch < c.unclean {
		return
	}
	// After an unclean election, the checker learns from the new leader's log what is committed. That log may have lost the record to
	// retention or compaction, while the producer table still names its offset.
	i := pr.end - 1
	if i >= int64(len(c.committed)) || c.committed[i].val != pr.val && !c.committed[i].gap() && i >= c.foreign {
		w.fail("R5: value %d of partition %d is acknowledged at offset %d, where it is not committed", pr.val, r.p, i)
	}
}

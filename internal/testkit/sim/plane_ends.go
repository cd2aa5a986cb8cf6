package sim

// This file simulates H11: whenever the state of a replica changes, a consumer that has read all that it serves fetches from it. A response
// without records and without an error reports the high watermark as the end of the partition.

// knowsEnd reports whether a replica answers such a fetch without an error, like kafkaserver's fetchPart.knowsEnd.
func (w *plane) knowsEnd(r *preplica) bool {
	switch {
	case r.leads:
		return r.log.hw >= r.leading.EpochStart() || w.o.Bugs&bugLeaderReportsOldEnd != 0
	case r.following == nil || r.view.Leader == r.m.id:
		return false
	}
	return r.log.hw >= min(r.recovered, r.log.End()) || w.o.Bugs&bugFollowerReportsOldEnd != 0
}

// fetchAtEnd verifies that a leader reports no end below a record that an earlier leader has committed, and that no replica reports an
// earlier end than it has reported before, in any process, as long as its disk has those records.
func (w *plane) fetchAtEnd(r *preplica) {
	c := w.checks[r.p]
	if c.unclean > 0 || w.failure != "" {
		return
	}
	if r.m.reported == nil {
		r.m.reported = map[int]int64{}
	}
	if !w.knowsEnd(r) {
		w.Some.EndUnknown++
		return
	}
	end, epoch := r.log.hw, r.view.LeaderEpoch
	if r.leads && end < int64(len(c.committed)) && c.committed[end].by < epoch {
		w.fail("H11: node %d reports in epoch %d that partition %d ends at %d; that offset was committed in epoch %d", r.m.id, epoch, r.p, end, c.committed[end].by)
	}
	if before := min(r.m.reported[r.p], r.recovered, r.log.End()); end < before {
		w.fail("H11: node %d reports that partition %d ends at %d; before its restart it has reported %d", r.m.id, r.p, end, before)
	}
	r.m.reported[r.p] = end
}

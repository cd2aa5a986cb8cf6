package sim

import (
	"slices"

	replicacore "github.com/chronik-io/chronik/internal/cluster/replica/core"
)

// This file simulates log compaction: keys, cleaners that run at their own pace, and consumers that build a table from a partition. It is
// active in seeds that give pvClean a weight.

// tableKeys is the number of keys of a partition. A record's value determines its key, and whether it is a tombstone.
const tableKeys = 7

func (r rec) gap() bool       { return r.val == 0 }
func (r rec) key() int        { return int(r.val * 0x9e3779b97f4a7c15 >> 40 % tableKeys) }
func (r rec) tombstone() bool { return r.val*0x9e3779b97f4a7c15>>50%10 < 3 }

// appended is a record that a log remembers for its idempotent producer, even after the record was removed.
type appended struct {
	val    uint64
	offset int64
}

// compact removes records below clean that a later one below clean replaces, and tombstones below purge (K2). Gaps have the value 0.
func (l *plog) compact(clean, purge int64) {
	var latest [tableKeys]bool
	for i := clean - 1; i >= l.start; i-- {
		r := &l.recs[i-l.start]
		if r.gap() {
			continue
		}
		k := r.key()
		if latest[k] || r.tombstone() && i < purge {
			r.val = 0
		}
		latest[k] = true
	}
	l.clean, l.purge, l.verbatim = max(l.clean, clean), max(l.purge, purge), max(l.verbatim, clean)
	l.hw, l.mat = max(l.hw, clean), max(l.mat, clean)
}

// table is the latest value of each key; 0 for none.
type table [tableKeys]uint64

func (t *table) add(r rec) {
	switch {
	case r.gap():
	case r.tombstone():
		t[r.key()] = 0
	default:
		t[r.key()] = r.val
	}
}

// written returns the table of the committed records in a range.
func (c *pchecker) written(from, to int64) (t table) {
	for _, r := range c.committed[from:to] {
		t.add(r.rec)
	}
	return t
}

// cleanPoint returns how far a leader may move the clean point: to the newest batch below the high watermark (K3).
func (w *plane) cleanPoint(r *preplica) int64 {
	limit := r.log.hw - 1
	if w.o.Bugs&bugCleansNewest != 0 {
		limit++
	}
	if limit <= r.log.clean {
		return 0
	}
	return r.log.clean + 1 + w.rng.Int64N(limit-r.log.clean)
}

// clean does what replica.Replica.compact does periodically, and sometimes runs the cleaner of the log.
func (w *plane) clean(r *preplica) {
	var p replicacore.Points
	switch {
	case r.leads:
		r.leading.Compact(w.cleanPoint(r), r.cleaned, w.retention, w.now)
		p = r.leading.Points(w.now)
	case r.following != nil:
		p = r.following.Points(w.now)
		w.reportReached(r)
	default:
		return
	}
	if w.rng.IntN(3) == 0 {
		return // the cleaner is busy
	}
	to := min(p.Clean, r.log.hw, r.durable)
	if w.o.Bugs&bugCleansUncommitted != 0 {
		to = min(p.Clean, r.durable)
	}
	to = max(to, r.log.clean)
	purge := max(min(p.Purge, to), r.log.purge)
	if to == r.log.clean && purge == r.log.purge {
		return
	}
	w.Some.Cleaned++
	if purge > r.log.purge {
		w.Some.Purged++
	}
	w.trace("node %d partition %d: cleaned to %d, purged to %d", r.m.id, r.p, to, purge)
	w.op(r, walOp{kind: opClean, off: to, purge: purge})
	w.checkTable(r)
}

// reportReached reports to the leader that the log has reached the next purge point.
func (w *plane) reportReached(r *preplica) {
	next, ok := r.following.Purgeable(r.cleaned)
	if !ok {
		return
	}
	for _, x := range w.open {
		if x.to == r.m && x.receiving && x.sending && x.from.id == r.view.Leader {
			x.up = append(x.up, answer{kind: answerReached, p: r.p, epoch: r.view.LeaderEpoch, next: next})
		}
	}
}

// checkTable verifies that a replica has the final value of each key and no deleted key, and that replicas with equal clean points have
// equal records.
func (w *plane) checkTable(r *preplica) {
	l, c := &r.log, w.checks[r.p]
	if c.unclean > 0 || l.hw < l.verbatim || l.hw > int64(len(c.committed)) || w.checks[r.p].isTainted(r.m.id) {
		return // a copy of compacted records means something only as a whole
	}
	var have table
	for i := l.start; i < l.hw; i++ {
		have.add(mustAt(l, i))
	}
	if want := c.written(l.start, l.hw); have != want {
		w.fail("K2: node %d shows %v of partition %d between %d and %d (cleaned to %d, purged to %d); expected %v", r.m.id, have, r.p, l.start, l.hw,
			l.clean, l.purge, want)
		return
	}
	if r.leads && l.hw > l.start && l.hw >= r.leading.EpochStart() && mustAt(l, l.hw-1).gap() {
		w.fail("K3: partition %d ends in a gap at %d: consumers cannot reach its end", r.p, l.hw)
		return
	}
	for _, m := range w.machines {
		if o := m.replicas[r.p]; o != nil && o != r && l.clean == l.verbatim && o.log.clean == l.clean && o.log.verbatim == l.clean && o.log.start == l.start {
			if !slices.Equal(w.survivors(l), w.survivors(&o.log)) {
				w.fail("K13: nodes %d and %d differ in partition %d below the clean point %d: %v and %v", r.m.id, m.id, r.p, l.clean, w.survivors(l), w.survivors(&o.log))
				return
			}
		}
	}
}

// survivors returns what the digest of a log covers: the records below the clean point that have a value.
func (w *plane) survivors(l *plog) []rec {
	var all []rec
	for i := l.start; i < l.clean; i++ {
		if r := mustAt(l, i); !r.gap() && (!r.tombstone() || w.o.Bugs&bugDigestTombstones != 0) {
			all = append(all, r)
		}
	}
	return all
}

// tableReader is a consumer that reads a partition from its start to its end.
type tableReader struct {
	at    int64
	began int64
	table table
}

// readTable lets a consumer continue. If it reaches the end within delete.retention.ms, it must have the final value of each key.
func (w *plane) readTable(r *preplica) {
	x, c := w.readers[r.p], w.checks[r.p]
	if c.deleted > 0 || c.unclean > 0 {
		return // some of what was written is gone
	}
	if x == nil || w.now-x.began >= w.retention {
		x = &tableReader{began: w.now}
		w.readers[r.p] = x
	}
	for n := w.rng.IntN(4); n > 0 && x.at < r.log.hw; n-- {
		x.table.add(mustAt(&r.log, x.at))
		x.at++
	}
	if x.at != int64(len(c.committed)) {
		return
	}
	w.Some.TablesRead++
	if want := c.written(0, x.at); x.table != want {
		w.fail("K5: a consumer that has read partition %d up to %d in %d ms has %v; written was %v", r.p, x.at, w.now-x.began, x.table, want)
	}
	w.readers[r.p] = nil
}

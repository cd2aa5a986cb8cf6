package sim

import (
	"slices"

	replicacore "github.com/chronik-io/chronik/internal/cluster/replica/core"
)

// pchecker records the complete history of one partition, which no single node knows.
type pchecker struct {
	committed []commitRec // by offset: every record that was ever below a high watermark
	records   map[epochStart]uint64
	acked     map[int32]ackedEnd // by node: the last end offset reported to a leader
	begun     map[int32]int32    // leader epoch -> node that led in it
	unclean   int32              // leader epoch of the last unclean election in the metadata
	settled   int32              // leader epoch of the last unclean election whose leader has begun
	deleted   int64              // highest log start offset of any leader so far
	values    map[uint64]int64   // committed value -> offset
	alone     map[int64]rec      // by offset: acknowledged with acks=1, with only planned leader changes since
	planned   map[int32]*planned // by leader epoch: leader changes by handover
	original  []int32            // replicas before the reassignment in progress
	cancelled bool               // the reassignment in progress returns to them
	newest    int32              // newest leader epoch that has begun
	tainted   map[int32]uint64   // node -> nonce when its disk lost durable data; removed once the node has left ISR and ELR
	// foreign is where the log of the last unclean leader began. Below it, committed may have the records of another log.
	foreign int64
}

type commitRec struct {
	rec
	by int32 // leader epoch in which it was first committed
}

// ackedEnd is the end offset that a node has acked in a leader epoch, and the process that acked it.
type ackedEnd struct {
	epoch int32
	nonce uint64
	end   int64
	ever  int64 // highest end offset acked by any process of the node
}

func newPchecker() *pchecker {
	return &pchecker{records: map[epochStart]uint64{}, acked: map[int32]ackedEnd{}, begun: map[int32]int32{}, values: map[uint64]int64{}, tainted: map[int32]uint64{},
		alone: map[int64]rec{}, planned: map[int32]*planned{}}
}

func (c *pchecker) isTainted(id int32) bool {
	_, ok := c.tainted[id]
	return ok
}

// checkAppend verifies that all nodes have the same record at the same offset and epoch.
func (w *plane) checkAppend(r *preplica, rc rec) {
	c := w.checks[r.p]
	if rc.gap() {
		return
	}
	k := epochStart{rc.epoch, r.log.End() - 1}
	if v, ok := c.records[k]; !ok {
		c.records[k] = rc.val
	} else if v != rc.val {
		w.fail("R10: node %d has value %d of epoch %d at offset %d of partition %d, another node has %d", r.m.id, rc.val, k.epoch, k.start, r.p, v)
	}
}

// checkSkip verifies that a record that a follower skips as identical equals the leader's.
func (w *plane) checkSkip(r *preplica, offset int64, rc rec) {
	if have, ok := r.log.at(offset); ok && have != rc && (have.epoch != rc.epoch || !have.gap() && !rc.gap()) {
		w.fail("R10: node %d keeps %v at offset %d of partition %d for the leader's %v", r.m.id, have, offset, r.p, rc)
	}
}

// checkBegin verifies that a new leader has every record that was committed in lower epochs, and that each epoch has one leader.
func (w *plane) checkBegin(r *preplica) {
	c, epoch := w.checks[r.p], r.view.LeaderEpoch
	w.Some.Led++
	if by, ok := c.begun[epoch]; ok && by != r.m.id {
		w.fail("nodes %d and %d lead partition %d in epoch %d", by, r.m.id, r.p, epoch)
		return
	}
	c.begun[epoch] = r.m.id
	w.checkPlanned(r)
	if c.unclean > c.settled && epoch >= c.unclean {
		c.settled = c.unclean
		w.cutCommitted(c, r)
	}
	if epoch < c.unclean {
		return
	}
	for i := int64(len(c.committed)); c.unclean > 0 && i < r.log.hw; i++ { // committed after the command, or before another one
		rc, _ := r.log.at(i)
		c.committed = append(c.committed, commitRec{rc, rc.epoch})
		c.values[rc.val] = i
	}
	w.checkTable(r)
	for i := max(c.deleted, 0); i < int64(len(c.committed)); i++ {
		if c.committed[i].by >= epoch {
			break
		}
		if !r.log.has(i, c.committed[i].rec) {
			w.fail("node %d leads partition %d in epoch %d without the acked record %v at offset %d; its log is %d to %d", r.m.id, r.p, epoch,
				c.committed[i].rec, i, r.log.start, r.log.End())
			return
		}
	}
}

// cutCommitted removes records that an unclean election has lost from the committed ones.
func (w *plane) cutCommitted(c *pchecker, r *preplica) {
	c.deleted, c.foreign = r.log.start, r.log.start
	for i := range c.committed {
		if int64(i) >= c.deleted && !r.log.has(int64(i), c.committed[i].rec) {
			for _, lost := range c.committed[i:] {
				delete(c.values, lost.val)
			}
			c.committed = c.committed[:i]
			w.Some.LostUnclean++
			return
		}
	}
}

// checkAdvance checks the records that a rising high watermark commits, and thereby acknowledges.
func (w *plane) checkAdvance(r *preplica, from, to int64) {
	c, epoch := w.checks[r.p], r.view.LeaderEpoch
	if epoch < c.unclean {
		return // lost by an operator's command
	}
	for i := max(from, r.log.start); i < to; i++ {
		rc, ok := r.log.at(i)
		if !ok {
			w.fail("node %d partition %d: high watermark %d, the log ends at %d", r.m.id, r.p, to, r.log.End())
			return
		}
		switch n := int64(len(c.committed)); {
		case i < n && !r.log.has(i, c.committed[i].rec):
			w.fail("acked record %v at offset %d of partition %d is rewritten to %v by node %d in epoch %d", c.committed[i].rec, i, r.p, rc, r.m.id, epoch)
			return
		case i == n:
			if at, ok := c.values[rc.val]; ok && c.unclean == 0 {
				w.fail("R12: value %d of partition %d stands at %d and at %d", rc.val, r.p, at, i)
				return
			}
			c.committed = append(c.committed, commitRec{rc, epoch})
			c.values[rc.val] = i
			w.Some.Committed++
		case i > n:
			w.fail("node %d partition %d commits offset %d, but only %d committed records are known", r.m.id, r.p, i, n)
			return
		}
	}
	w.checkInSync(r, from, to)
}

// checkInSync verifies that everything below the high watermark is on the disk of every member of the ISR, both as the leader sees the ISR
// and as the metadata has it.
func (w *plane) checkInSync(r *preplica, from, to int64) {
	members := r.view.ISR
	_, now := w.history.partition(w.history.head(), r.p)
	if now.LeaderEpoch == r.view.LeaderEpoch {
		for _, id := range now.ISR {
			if !slices.Contains(members, id) {
				members = append(slices.Clone(members), id)
			}
		}
	}
	for _, id := range members {
		m := w.machines[id]
		if m.wiped || w.checks[r.p].isTainted(id) || m.replaced && !now.InISR(id) {
			continue
		}
		d := &m.wal.disk[r.p]
		for i := max(from, d.start); i < to; i++ {
			if i >= w.checks[r.p].deleted && !equalAt(d, &r.log, i) {
				if now.LeaderEpoch > r.view.LeaderEpoch && d.start <= i {
					continue // it follows a later epoch; checkBegin checks that epoch's leader
				}
				w.fail("R4: high watermark %d of partition %d at node %d in epoch %d, and offset %d is not on the disk of node %d, which is in the ISR", to, r.p,
					r.m.id, r.view.LeaderEpoch, i, id)
				return
			}
		}
	}
}

// has reports whether a log has a record at an offset, or a gap where compaction may have removed it (K1).
func (l *plog) has(offset int64, want rec) bool {
	r, ok := l.at(offset)
	return ok && (r == want || r.gap() && r.epoch == want.epoch && offset < l.verbatim)
}

// equalAt reports whether two logs agree about the record at an offset: both have it, or one has a gap that compaction explains.
func equalAt(a, b *plog, offset int64) bool {
	r := mustAt(b, offset)
	if r.gap() && offset < b.verbatim {
		have, ok := a.at(offset)
		return ok && have.epoch == r.epoch
	}
	return a.has(offset, r)
}

func mustAt(l *plog, i int64) rec {
	rc, _ := l.at(i)
	return rc
}

// checkFollowerMark verifies that a follower's high watermark covers only committed records.
func (w *plane) checkFollowerMark(r *preplica) {
	c := w.checks[r.p]
	if r.view.LeaderEpoch < c.unclean {
		return
	}
	n := int64(len(c.committed))
	if r.log.hw > n {
		w.fail("node %d follows partition %d with high watermark %d; %d are committed", r.m.id, r.p, r.log.hw, n)
		return
	}
	if i := r.log.hw - 1; i >= r.log.start && i >= c.deleted && !r.log.has(i, c.committed[i].rec) {
		w.fail("node %d follows partition %d with high watermark %d, and has %v below it for %v", r.m.id, r.p, r.log.hw, mustAt(&r.log, i), c.committed[i].rec)
	}
}

// checkAck verifies that records acked to a leader are on the follower's disk, unless the follower knows a later epoch.
func (w *plane) checkAck(r *preplica, x *stream, epoch int32, end int64) {
	c := w.checks[r.p]
	m := x.to
	if epoch == r.leading.Epoch() && r.shortOf[m.id] <= end {
		delete(r.shortOf, m.id) // it has received the records again
	}
	if epoch != r.leading.Epoch() || m.wiped || c.isTainted(m.id) || m.replaced && m.nonce != x.toNonce {
		return
	}
	before := c.acked[m.id]
	next := ackedEnd{epoch: epoch, nonce: x.toNonce, end: end, ever: end}
	if before.epoch == epoch {
		next.ever = max(end, before.ever)
		if before.nonce == x.toNonce {
			next.end = max(end, before.end)
		}
	}
	c.acked[m.id] = next
	f := m.replicas[r.p]
	if m.up && m.nonce == x.toNonce && f != nil && f.view.LeaderEpoch != epoch {
		return
	}
	d := &m.wal.disk[r.p]
	if i := end - 1; i >= d.start && i >= r.log.start {
		if rc, _ := d.at(i); !equalAt(d, &r.log, i) {
			if _, p := w.history.partition(w.history.head(), r.p); p.LeaderEpoch != epoch {
				return // it may have followed a later epoch and be down now
			}
			w.fail("R3: node %d has acked partition %d up to %d in epoch %d to node %d, and has not %v on its disk but %v", m.id, r.p, end, epoch, r.m.id,
				mustAt(&r.log, i), rc)
		}
	}
}

// checkTruncate verifies that a follower truncates nothing that it has acked in the epoch, and nothing that is materialised.
func (w *plane) checkTruncate(r *preplica, to int64) {
	a := w.checks[r.p].acked[r.m.id]
	if r.following != nil && a.epoch == r.view.LeaderEpoch && a.nonce == r.m.nonce && to < a.end {
		w.fail("R10: node %d cuts partition %d to %d in epoch %d, in which it has acked %d", r.m.id, r.p, to, a.epoch, a.end)
	}
	if to < r.log.mat {
		w.fail("node %d cuts partition %d to %d, materialised up to %d", r.m.id, r.p, to, r.log.mat)
	}
}

// checkReset verifies that a follower drops nothing that it has acked in the epoch, except what the leader has deleted.
func (w *plane) checkReset(r *preplica, to int64) {
	a := w.checks[r.p].acked[r.m.id]
	if r.following != nil && a.epoch == r.view.LeaderEpoch && a.nonce == r.m.nonce && to < a.end && r.log.start < a.end {
		w.fail("R10: node %d resets partition %d to %d in epoch %d, in which it has acked %d", r.m.id, r.p, to, a.epoch, a.end)
	}
}

// reported records that a follower has reported its log end offset to a leader.
func (w *plane) reported(r *preplica, x *stream, ref *replicacore.Refusal) {
	a := w.checks[r.p].acked[x.to.id]
	if !ref.NotReady && a.epoch == r.leading.Epoch() && ref.LogEnd < a.ever {
		if r.shortOf == nil {
			r.shortOf = map[int32]int64{}
		}
		r.shortOf[x.to.id] = a.ever
	}
}

// checkLoss verifies R8: a follower that lacks records that it had acked leaves the ISR before anything else changes.
func (w *plane) checkLoss(r *preplica, hadPending bool, p *replicacore.Proposal) {
	for _, l := range r.links {
		end, short := r.shortOf[l.to]
		if !short {
			continue
		}
		if f := w.machines[l.to].replicas[r.p]; f == nil || f.log.End() >= end || !slices.Contains(r.view.ISR, l.to) || hadPending {
			continue
		}
		w.Some.LossSeen++
		if p == nil || slices.Contains(p.ISR, l.to) {
			w.fail("R8: node %d lacks what it had acked of partition %d up to %d, and its leader %d leaves it in the ISR", l.to, r.p, end, r.m.id)
			return
		}
	}
}

// noteBlocked counts high watermarks that wait for a replica that is only proposed for the ISR.
func (w *plane) noteBlocked(r *preplica) {
	if r.leading.Pending() && r.durable > r.leading.HighWatermark() {
		w.Some.HWBlocked++
	}
}

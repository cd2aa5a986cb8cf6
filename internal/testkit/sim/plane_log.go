package sim

import (
	"slices"
	"sort"

	replicacore "github.com/chronik-io/chronik/internal/cluster/replica/core"
)

// rec is one record of a partition, in its own batch. Every value is unique; 0 is a gap, which compaction has left.
type rec struct {
	epoch int32
	val   uint64
}

type epochStart struct {
	epoch int32
	start int64
}

// plog models a partition's log in package partition: records, lineage, the log start, a high watermark that is a lower bound after a
// restart, and the end of the records in segments.
type plog struct {
	residency int32 // partition epoch in which the replica was added, or noLog
	start     int64
	recs      []rec
	epochs    []epochStart
	hw        int64
	mat       int64
	// The points of compaction that the log has reached.
	clean, purge, verbatim int64
	producers              []appended // by offset
}

var _ replicacore.Lineage = (*plog)(nil)

func (l *plog) Start() int64 { return l.start }
func (l *plog) End() int64   { return l.start + int64(len(l.recs)) }

func (l *plog) at(offset int64) (rec, bool) {
	if offset < l.start || offset >= l.End() {
		return rec{}, false
	}
	return l.recs[offset-l.start], true
}

func (l *plog) EpochAt(offset int64) (int32, bool) {
	r, ok := l.at(offset)
	if !ok {
		return -1, false
	}
	return r.epoch, true
}

func (l *plog) EpochEnd(epoch int32) (int32, int64) {
	n := len(l.epochs)
	if epoch < 0 || n == 0 || epoch > l.epochs[n-1].epoch {
		return -1, -1
	}
	if epoch == l.epochs[n-1].epoch {
		return epoch, l.End()
	}
	i := 0
	for l.epochs[i].epoch <= epoch {
		i++
	}
	if i == 0 {
		return epoch, l.epochs[0].start
	}
	return l.epochs[i-1].epoch, l.epochs[i].start
}

// begin records that an epoch starts at the log end. It replaces epochs without records.
func (l *plog) begin(epoch int32) {
	n := len(l.epochs)
	if n > 0 && l.epochs[n-1].epoch == epoch {
		return
	}
	for n > 0 && l.epochs[n-1].start >= l.End() {
		n--
	}
	l.epochs = l.epochs[:n:n]
	if n > 0 && l.epochs[n-1].epoch >= epoch {
		return
	}
	l.epochs = append(l.epochs, epochStart{epoch, l.End()})
}

// forget removes epochs from the lineage whose records are all below the log start.
func (l *plog) forget() {
	for len(l.epochs) > 1 && l.epochs[1].start <= l.start {
		l.epochs = l.epochs[1:]
	}
	if len(l.epochs) > 0 {
		l.epochs = append([]epochStart{{l.epochs[0].epoch, max(l.epochs[0].start, l.start)}}, l.epochs[1:]...)
	}
}

// find returns the offset of a value, or -1. It models the producer state's answer for a repeated batch.
func (l *plog) find(val uint64) int64 {
	for i := len(l.producers) - 1; i >= 0; i-- {
		if l.producers[i].val == val {
			return l.producers[i].offset
		}
	}
	return -1
}

// producersBelow returns the number of entries of a producer table for records below offset.
func producersBelow(all []appended, offset int64) int {
	return sort.Search(len(all), func(i int) bool { return all[i].offset >= offset })
}

type opKind uint8

const (
	opAppend opKind = iota + 1
	opTruncate
	opReset
	opStart
	opState
	opCreate    // drops the log; off is the residency of the new one, or noLog
	opClean     // compacts the log up to off
	opVerbatim  // raises the verbatim point to off
	opProducers // takes over the leader's producer table up to off
)

// walOp is a record of the node's WAL: one change to one partition's log.
type walOp struct {
	p    int
	kind opKind
	gen  int // generation of the replica's log: truncated records no longer become durable
	off  int64
	hw   int64
	rec  rec

	purge     int64
	producers []appended
}

// apply applies an operation to a log, in memory or in replay.
func (l *plog) apply(op *walOp) {
	switch op.kind {
	case opAppend:
		l.begin(op.rec.epoch)
		if !op.rec.gap() {
			l.producers = append(l.producers, appended{op.rec.val, l.End()})
		}
		l.recs = append(l.recs, op.rec)
	case opTruncate:
		l.recs = l.recs[: op.off-l.start : op.off-l.start]
		n := len(l.epochs)
		for n > 0 && l.epochs[n-1].start >= op.off {
			n--
		}
		l.epochs = l.epochs[:n:n]
		l.hw, l.mat = min(l.hw, op.off), min(l.mat, op.off)
		l.producers = l.producers[:producersBelow(l.producers, op.off)]
	case opReset:
		*l = plog{residency: l.residency, start: op.off, hw: op.off, mat: op.off, clean: op.off, purge: op.off, verbatim: op.off}
	case opCreate:
		*l = plog{residency: int32(op.off)}
	case opStart:
		l.recs = l.recs[op.off-l.start:]
		l.start = op.off
		l.hw, l.mat = max(l.hw, op.off), max(l.mat, op.off)
		l.clean, l.purge, l.verbatim = max(l.clean, op.off), max(l.purge, op.off), max(l.verbatim, op.off)
		l.forget()
	case opState:
		l.hw, l.mat = max(l.hw, op.hw), max(l.mat, op.off)
	case opClean:
		l.compact(op.off, op.purge)
	case opVerbatim:
		l.verbatim = max(l.verbatim, op.off)
	case opProducers:
		own := l.producers[producersBelow(l.producers, op.off):]
		l.producers = slices.Concat(op.producers[:producersBelow(op.producers, op.off)], own)
	}
}

func (l *plog) clone() plog {
	c := *l
	c.recs = append([]rec(nil), l.recs...)
	c.epochs = append([]epochStart(nil), l.epochs...)
	c.producers = slices.Clone(l.producers)
	return c
}

// nodeWAL is the WAL of a node. One commit at a time is being written; later operations wait.
type nodeWAL struct {
	ops     []walOp // not durable yet
	writing int     // number of ops in the commit that is being written
	last    uint64  // sequence number of the last operation
	durable uint64
	disk    []plog // result of replaying the durable part
	lastOps []int  // by partition: number of appends in the last durable commit
}

func (wl *nodeWAL) append(op walOp) {
	wl.ops = append(wl.ops, op)
	wl.last++
}

// log returns the log of a partition with all operations, also those that are not durable.
func (wl *nodeWAL) log(p int) plog {
	l := wl.disk[p].clone()
	for i := range wl.ops {
		if wl.ops[i].p == p {
			l.apply(&wl.ops[i])
		}
	}
	return l
}

// sync completes the write of one commit and begins the next. It returns the operations that became durable.
func (wl *nodeWAL) sync() []walOp {
	done := wl.ops[:wl.writing:wl.writing]
	wl.replay(done)
	wl.ops = append([]walOp(nil), wl.ops[wl.writing:]...)
	wl.durable += uint64(wl.writing)
	wl.writing = len(wl.ops)
	return done
}

func (wl *nodeWAL) replay(ops []walOp) {
	if len(ops) == 0 {
		return
	}
	clear(wl.lastOps)
	for i := range ops {
		wl.disk[ops[i].p].apply(&ops[i])
		switch ops[i].kind {
		case opAppend:
			wl.lastOps[ops[i].p]++
		case opTruncate, opReset, opCreate:
			wl.lastOps[ops[i].p] = 0
		}
	}
}

// crash keeps what is on the disk and, if whole is set, the commit that was being written.
func (wl *nodeWAL) crash(whole bool) {
	if whole {
		wl.replay(wl.ops[:wl.writing])
	}
	wl.durable, wl.ops, wl.writing = wl.last, nil, 0
}

// loseLast removes the last commit from the disk, like a device that falsely reported a sync as complete. It returns the partitions that
// lost records.
func (wl *nodeWAL) loseLast() (lost []int) {
	for p, n := range wl.lastOps {
		d := &wl.disk[p]
		if n == 0 || int64(n) > d.End()-d.mat || int64(n) > int64(len(d.recs)) {
			continue
		}
		d.apply(&walOp{kind: opTruncate, off: d.End() - int64(n)})
		lost = append(lost, p)
	}
	clear(wl.lastOps)
	return lost
}

// Verbatim implements core.FollowerLog.
func (l *plog) Verbatim() int64 { return l.verbatim }

package sharesim

import (
	"cmp"
	"math"
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
)

// batch stays in the log's list when it is removed, so that the checks know its records.
type batch struct {
	queue.Batch
	compacted uint64 // bit i: the record First+i is gone
	removed   bool
	txn       *transaction
}

func (b *batch) holds(offset int64) bool {
	return !b.Control && !b.removed && b.compacted&(1<<(offset-b.First)) == 0
}

type transaction struct {
	first, marker, producer int64
	aborted                 bool
}

// log is the committed part of the partition, on which all leaders agree.
type log struct {
	w          *world
	batches    []*batch
	start, end int64
	open       [2]*transaction // by producer
	aborted    []*transaction  // by first offset
}

func (l *log) append(b queue.Batch, records int64, t *transaction) {
	b.First, b.Last = l.end, l.end+records-1
	l.end += records
	l.batches = append(l.batches, &batch{Batch: b, txn: t})
	l.w.tracef("log: %+v", b)
}

func (l *log) produce() {
	w := l.w
	records, producer := w.between(1, 4), w.between(0, 1)
	switch dice := w.rng.IntN(100); {
	case dice < 4:
		l.end += 1 << w.between(1, 40) // compacted before anybody read it
		w.note("gap in the log")
	case dice < 8:
		records = w.between(10, 40)
	case dice < 25 && l.open[producer] != nil:
		l.endTransaction(producer)
		return
	case dice < 45:
		if l.open[producer] == nil {
			l.open[producer] = &transaction{first: l.end, producer: producer}
		}
		l.append(queue.Batch{Producer: producer, Transactional: true}, records, l.open[producer])
		return
	}
	l.append(queue.Batch{Producer: producer}, records, nil)
}

func (l *log) endTransaction(producer int64) {
	t := l.open[producer]
	l.open[producer], t.marker, t.aborted = nil, l.end, l.w.chance(50)
	l.append(queue.Batch{Producer: producer, Transactional: true, Control: true}, 1, nil)
	if t.aborted {
		l.aborted = append(l.aborted, t)
		slices.SortFunc(l.aborted, func(a, b *transaction) int { return cmp.Compare(a.first, b.first) })
	}
}

func (l *log) endTransactions() {
	for producer, t := range l.open {
		if t != nil {
			l.endTransaction(int64(producer))
		}
	}
}

// visibleEnd is the last stable offset or the high watermark, as the group's isolation level asks.
func (l *log) visibleEnd() int64 {
	end := l.end
	for _, t := range l.open {
		if t != nil && l.w.readCommitted {
			end = min(end, t.first)
		}
	}
	return end
}

// compact removes records from recent batches. A batch without records is removed or stays empty.
func (l *log) compact() {
	for _, b := range l.batches[max(0, len(l.batches)-30):] {
		if b.Control || !l.w.chance(20) {
			continue
		}
		if b.compacted |= l.w.rng.Uint64(); l.w.chance(50) {
			b.compacted, b.Empty, b.removed = math.MaxUint64, true, b.removed || l.w.chance(60)
		}
		l.w.tracef("compacted: %+v", *b)
	}
}

// retain moves the log start, also into a batch.
func (l *log) retain() {
	l.start = max(l.start, l.visibleEnd()-l.w.between(0, 60))
	l.w.tracef("log start %d", l.start)
}

// from returns the batches that end at or above an offset.
func (l *log) from(offset int64) []*batch {
	i, _ := slices.BinarySearchFunc(l.batches, offset, func(b *batch, o int64) int { return cmp.Compare(b.Last, o) })
	return l.batches[i:]
}

// read returns some batches from an offset on, below end.
func (l *log) read(offset, end int64) queue.Read {
	read, most := queue.Read{From: offset, End: end}, int(l.w.between(1, 8))
	for _, b := range l.from(offset) {
		if b.Last >= end || len(read.Batches) == most {
			read.End = min(end, b.First)
			break
		}
		if !b.removed {
			read.Batches = append(read.Batches, b.Batch)
		}
	}
	for _, t := range l.aborted {
		if l.w.readCommitted && t.marker >= offset && t.first < read.End {
			read.Aborted = append(read.Aborted, queue.Aborted{Producer: t.producer, First: t.first})
		}
	}
	return read
}

// batchOf returns the batch that was written with an offset, or nil.
func (l *log) batchOf(offset int64) *batch {
	if rest := l.from(offset); len(rest) > 0 && rest[0].First <= offset {
		return rest[0]
	}
	return nil
}

func (l *log) hidden(b *batch) bool { return l.w.readCommitted && b.txn != nil && b.txn.aborted }

package storesim

import (
	"slices"

	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/remote/tier/upload"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// localLog stands for partition.Log.
type localLog struct {
	// batches are all since the last reset, without holes. Those below the start stand for the table of producers and the aborted index.
	batches        []batch
	start, end, hw int64
	transactions   []transaction // in the order of their first batches
	points         partition.CleanPoints
	generation     int // how often it was cleaned
}

type transaction struct {
	producer, first int64
	marker          int64 // -1 while it is open
	aborted         bool
}

// copied is batch.removedIn for a batch that the leader no longer had.
const copied = -1

func (l *localLog) Start() int64         { return l.start }
func (l *localLog) End() int64           { return l.end }
func (l *localLog) HighWatermark() int64 { return l.hw }

func (l *localLog) clone() localLog {
	c := *l
	c.batches, c.transactions = slices.Clone(l.batches), slices.Clone(l.transactions)
	return c
}

func (l *localLog) reset(offset int64) {
	*l = localLog{start: offset, end: offset, hw: offset, generation: l.generation}
}

func (l *localLog) add(b batch) {
	l.batches, l.end = append(l.batches, b), b.end()
	if b.kind == gap || b.removedIn != 0 {
		l.points.Verbatim = max(l.points.Verbatim, b.end())
	}
	if b.kind == plain || b.kind == gap {
		return
	}
	switch t := l.open(b.producer); {
	case t == nil && !b.isMarker():
		l.transactions = append(l.transactions, transaction{producer: b.producer, first: b.base, marker: -1})
	case t != nil && b.isMarker():
		t.marker, t.aborted = b.base, b.kind == abort
	}
}

// open returns the open transaction of a producer, or nil.
func (l *localLog) open(producer int64) *transaction {
	for i := len(l.transactions) - 1; i >= 0; i-- {
		if t := &l.transactions[i]; t.producer == producer && t.marker < 0 {
			return t
		} else if t.producer == producer {
			break
		}
	}
	return nil
}

func (l *localLog) truncate(end int64) {
	old := *l
	l.batches, l.transactions = nil, nil
	for _, b := range span(old.batches, -1, end) {
		l.add(b)
	}
	l.end, l.hw, l.start = end, min(l.hw, end), min(l.start, end)
	l.points = partition.CleanPoints{Clean: min(old.points.Clean, end), Purge: min(old.points.Purge, end), Verbatim: min(old.points.Verbatim, end)}
}

// live returns the batches from the start on, including gaps and those that the cleaner has removed.
func (l *localLog) live() []batch { return from(l.batches, l.start) }

func (l *localLog) StableOffset() int64 {
	for _, t := range l.transactions {
		if t.marker < 0 || t.marker >= l.hw {
			return max(min(t.first, l.hw), l.start)
		}
	}
	return l.hw
}

func (l *localLog) OpenTransactions() (open []partition.OpenTransaction) {
	for _, t := range l.transactions {
		if t.marker < 0 {
			open = append(open, partition.OpenTransaction{ProducerID: t.producer, FirstOffset: t.first})
		}
	}
	return open
}

func (l *localLog) EpochAt(offset int64) (int32, bool) {
	if offset < l.start || offset >= l.end {
		return -1, false
	}
	return from(l.batches, offset)[0].epoch, true
}

func (l *localLog) EpochEnd(epoch int32) (found int32, end int64) {
	if epoch < 0 {
		return -1, -1
	}
	found = epoch
	for _, b := range l.live() {
		if b.epoch > epoch {
			return found, max(b.base, l.start)
		}
		found = b.epoch
	}
	return found, l.end
}

func (l *localLog) CleanPoints() partition.CleanPoints {
	p := l.points
	return partition.CleanPoints{Clean: max(p.Clean, l.start), Purge: max(p.Purge, l.start), Verbatim: max(p.Verbatim, l.start)}
}

func (l *localLog) SizeFrom(offset, _ int64) (n int64) {
	for _, b := range from(l.batches, offset) {
		if b.removedIn == 0 {
			n += int64(len(b.data))
		}
	}
	return n
}

// expired returns the offset, at most limit, below which all batches are older than a time, or leave at least size bytes; size may be -1.
func (l *localLog) expired(beforeMs, size, limit int64) int64 {
	start, total := l.start, int64(-1)
	if size >= 0 {
		total = l.SizeFrom(l.start, 0)
	}
	for _, b := range l.live() {
		if b.removedIn == 0 {
			total -= int64(len(b.data))
		}
		if b.end() > limit || b.timeMs >= beforeMs && (size < 0 || total < size) {
			break
		}
		start = b.end()
	}
	return start
}

// clean removes the records below the last stable offset whose keys occur again there, and the tombstones that were clean before.
func (l *localLog) clean() {
	to := min(l.StableOffset(), l.end-1)
	if to <= max(l.points.Clean, l.start) {
		return
	}
	l.generation++
	batches, later := span(l.batches, l.start, to), map[int]bool{}
	for i := len(batches) - 1; i >= 0; i-- {
		b := &batches[i]
		if b.key != 0 && b.removedIn == 0 && (later[b.key] || b.tombstone && b.base < l.points.Clean) {
			b.removedIn = l.generation
		}
		later[b.key] = true
	}
	l.points = partition.CleanPoints{Clean: to, Purge: max(l.points.Purge, l.points.Clean), Verbatim: max(l.points.Verbatim, to)}
}

// snapshot is an upload.Snapshot: it does not see what later cleanings remove (K8).
type snapshot struct {
	*replica
	generation int
}

func (r *replica) Snapshot() upload.Snapshot { return snapshot{r, r.generation} }
func (snapshot) Release()                    {}

func (s snapshot) each(offset, limit int64, maxBytes int, minOne bool, visit func(*batch)) error {
	if offset < s.start || offset > s.end {
		return partition.ErrOutOfRange
	}
	batches, size := from(s.batches, offset), 0
	for i := range batches {
		b := &batches[i]
		if b.kind == gap || b.removedIn != 0 && b.removedIn <= s.generation {
			continue
		}
		if b.end() > limit || size+len(b.data) > maxBytes && (size > 0 || !minOne) {
			break
		}
		size += len(b.data)
		visit(b)
	}
	return nil
}

func (s snapshot) Extent(offset, limit int64, maxBytes int, minOne bool) (partition.Extent, error) {
	e := partition.Extent{End: offset}
	err := s.each(offset, limit, maxBytes, minOne, func(b *batch) { e.Bytes, e.End = e.Bytes+int64(len(b.data)), b.end() })
	return e, err
}

func (s snapshot) Read(dst []byte, offset, limit int64, maxBytes int, minOne bool) ([]byte, error) {
	at := len(dst)
	err := s.each(offset, limit, maxBytes, minOne, func(b *batch) { dst = b.appendTo(dst) })
	if len(dst) > at && s.w.fault(s.w.damagePercent) {
		dst[len(dst)-1] ^= 0x40
	}
	return dst, err
}

func (s snapshot) Aborted(offset, end int64) (found []object.Aborted, err error) {
	for _, t := range s.transactions {
		if t.aborted && t.marker >= offset && t.first < end {
			found = append(found, object.Aborted{ProducerID: t.producer, First: t.first, Marker: t.marker})
		}
	}
	return found, nil
}

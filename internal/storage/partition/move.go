package partition

import (
	"fmt"
	"sort"
)

// A batch above the high watermark cannot go to a segment. To free the WAL slot that contains it, it is appended to the
// WAL again, as a Move record, and the view then refers to that record. So it stays a single record that can be read
// alone, however long it has to wait and however large all such batches are together. The next State, which is durable
// before the slot is recycled, refers to Move records like to Append records.

// needed returns the number of view entries up to the last one that a new State must not refer to, because it is
// carried already or in a commit up to sequence last. The caller holds mu.
func (l *Log) needed(last uint64) int {
	k := l.find(l.movedEnd)
	m := k + sort.Search(len(l.view)-k, func(i int) bool { return l.view[k+i].seq > last && !l.view[k+i].carried() })
	if m > k {
		return m
	}
	for k > 0 && l.view[k-1].seq > last && !l.view[k-1].carried() {
		k--
	}
	return k
}

// oldestRef returns the oldest WAL sequence that view entries from index n on refer to, or seq if that is older. The
// caller holds mu.
func (l *Log) oldestRef(n int, seq uint64) uint64 {
	for ; n < len(l.view); n++ {
		seq = min(seq, l.view[n].seq)
		if l.view[n].base >= l.movedEnd {
			break
		}
	}
	return seq
}

// moveTail appends all batches of the view in commits up to sequence last, which is durable, to the WAL again.
// Store.maint is held.
func (s *Store) moveTail(l *Log, last uint64) error {
	l.mu.Lock()
	some := append([]entry(nil), l.view[:l.needed(last)]...)
	l.mu.Unlock()
	buf := s.buffers.take()
	defer func() { s.buffers.put(buf) }()
	for i := range some {
		e := &some[i]
		if e.carried() || e.seq > last {
			continue
		}
		if buf = buf[:0]; !e.placed() {
			var err error
			if buf, err = fetchForWAL(l, buf, some[i:i+1]); err != nil {
				return fmt.Errorf("move batch %d of %s: %w", e.base, l.id, err)
			}
		}
		if !s.fitsWAL(len(buf), 0) {
			return fmt.Errorf("move batch %d of %s: %w", e.base, l.id, ErrWALFull)
		}
		if err := l.moveBatch(e, buf); err != nil {
			return err
		}
	}
	return nil
}

// moveBatch appends one batch again, if the log still contains it.
func (l *Log) moveBatch(e *entry, batch []byte) error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return err
	}
	i := l.find(e.base)
	if i == len(l.view) || l.view[i] != *e {
		return nil
	}
	if e.placed() {
		return l.movePlaced(&l.view[i])
	}
	l.fillPrefix = prefix{id: l.id, epoch: e.epoch, offset: e.base}
	l.fillBatch = batch
	ref, err := l.store.wal.AppendDeferred(kindMove, prefixSize+len(batch), l.fill)
	l.fillBatch = nil
	if err != nil {
		return fmt.Errorf("move batch %d of %s: %w", e.base, l.id, mapWALError(err))
	}
	l.view[i].seq, l.view[i].off, l.view[i].len = ref.Seq, ref.Off, ref.Len
	l.movedEnd = max(l.movedEnd, e.last()+1)
	return nil
}

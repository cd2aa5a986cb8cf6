package segment

import (
	"errors"
	"fmt"
	"sort"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// Indexes have no checksum and are too large to be read whole after each start. So no entry is trusted: each is compared
// with the segment when an answer depends on it, and the indexes are rebuilt from the first one that is found wrong.

// defaultIndexInterval is used when indexes are rebuilt, because a reader does not have the topic's setting.
const defaultIndexInterval = 4096

// confirm returns entry i if it names a batch in the first size bytes of the segment. If timed, its timestamp must also
// follow from that of the entry before it and the batches in between.
func (h *Files) confirm(i int, size int64, timed bool) (e indexed, ok bool) {
	if e, ok = h.entry(i, timed); !ok || e.position >= size {
		return e, false
	}
	from, block := indexed{offset: e.offset, position: e.position, maxTs: NoMaxTs}, int64(recordbatch.HeaderSize)
	if timed && i > 0 {
		if from, ok = h.entry(i-1, true); !ok || from.position >= e.position {
			return e, false
		}
		block = WalkBlock
	}
	largest, matches := from.maxTs, false
	err := h.ScanBy(block, from.position, size, func(hdr *recordbatch.Header, position int64) bool {
		largest = max(largest, hdr.MaxTimestamp)
		matches = position == e.position && hdr.BaseOffset == e.offset
		return position < e.position && (position > from.position || hdr.BaseOffset == from.offset)
	})
	return e, err == nil && matches && (!timed || largest == e.maxTs)
}

// prepare finds the last entry of the indexes within the synced bytes of the segment, and completes them from there. It
// does this once after a start. Unless that entry is wrong, it reads a few entries and about two index intervals.
func (h *Files) prepare() error {
	s := h.Seg
	if s.prepared.Load() {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.prepared.Load() {
		return nil
	}
	if f := s.missing(); f != nil && f.At == 0 {
		return f
	}
	stored, err := h.storedEntries()
	if err != nil {
		return err
	}
	n, size := stored, s.Size.Load()
	outside := func(i int) bool {
		e, ok := h.entry(i, false)
		return !ok || e.position >= size
	}
	if n > 0 && outside(n-1) { // the segment was cut to its synced end
		n = sort.Search(n, outside)
	}
	if n > 0 {
		if last, ok := h.confirm(n-1, size, true); ok {
			return h.resume(n, last, WalkBlock)
		}
	}
	return h.rebuild(stored)
}

// rebuild keeps at most limit leading entries of the indexes, and adds the others from the batch headers. It changes nothing if
// it finds the segment itself damaged. The caller holds Segment.mu.
func (h *Files) rebuild(limit int) error {
	size := h.Seg.Size.Load()
	n, last, err := h.orderedEntries(limit, size)
	if err != nil {
		return err
	}
	if n == 0 {
		return h.resume(0, indexed{}, ScanBlock)
	}
	if _, ok := h.confirm(n-1, size, true); ok {
		return h.resume(n, last, ScanBlock)
	}
	if err = h.resume(0, indexed{}, ScanBlock); errors.Is(err, ErrCorrupt) {
		// The damage is in the segment. If it is before the last entry, the batches around it can still be read.
		if _, ok := h.confirm(n-1, size, false); ok {
			return h.resume(n, last, ScanBlock)
		}
	}
	return err
}

// resume keeps n entries, which end with last, and indexes the batches after that, reading block bytes at a time. The caller
// holds Segment.mu.
func (h *Files) resume(n int, last indexed, block int64) error {
	s := h.Seg
	w := indexWriter{maxTs: NoMaxTs}
	at, next := last.position, s.Base
	passFlaw := func() { // the first position always has an entry, and so does the batch after a flaw
		if at == 0 {
			w.add(s.Base, s.Base, 0, NoMaxTs, 0, 0)
		}
		w.some = false
	}
	err := h.ScanBy(block, last.position, s.Size.Load(), func(hdr *recordbatch.Header, position int64) bool {
		if position > at {
			passFlaw()
		}
		at, next = position+int64(hdr.Size()), hdr.LastOffset()+1
		if n > 0 && position == last.position {
			w = indexWriter{some: true, since: int64(hdr.Size()), maxTs: max(last.maxTs, hdr.MaxTimestamp)}
		} else {
			w.add(hdr.BaseOffset, s.Base, position, hdr.MaxTimestamp, int64(hdr.Size()), defaultIndexInterval)
		}
		return true
	})
	if err != nil {
		return err
	}
	if at < s.Size.Load() {
		passFlaw()
	}
	s.short.Store(next < s.End.Load() && !s.Gaps.Load())
	s.entries.Store(int64(n))
	if err := errors.Join(cutFile(h.index, int64(n)*IndexEntry), cutFile(h.time, int64(n)*TimeEntry)); err != nil {
		return fmt.Errorf("truncate indexes of %s: %w", s.Path, err)
	}
	if err := w.flush(h); err != nil && !vfs.OutOfSpace(err) {
		return err
	}
	// If the disk is full, the entries that could not be written are missing. Lookups then scan from the last one.
	w.offs, w.times = nil, nil
	s.MaxTs.Store(w.maxTs)
	s.w = w
	s.prepared.Store(true)
	return nil
}

// cutFile truncates a file that is longer than size.
func cutFile(f vfs.File, size int64) error {
	was, err := f.Size()
	if err != nil || was <= size {
		return err
	}
	return f.Truncate(size)
}

// storedEntries returns the number of entries that both files have.
func (h *Files) storedEntries() (int, error) {
	offs, err := h.index.Size()
	times, terr := h.time.Size()
	if err := errors.Join(err, terr); err != nil {
		return 0, fmt.Errorf("read size of indexes of %s: %w", h.Seg.Path, unreadable(err))
	}
	return int(min(offs/IndexEntry, times/TimeEntry)), nil
}

// orderedEntries counts the leading entries, up to limit, that agree in both files, ascend, and are within size bytes of the
// segment. It also returns the last of them.
func (h *Files) orderedEntries(limit int, size int64) (n int, last indexed, err error) {
	stored, err := h.storedEntries()
	if err != nil {
		return 0, last, err
	}
	buf := getScanBuffer()
	defer putScanBuffer(buf)
	for limit = min(limit, stored); n < limit; {
		some := min(limit-n, len(*buf)/(IndexEntry+TimeEntry))
		offs, times := (*buf)[:some*IndexEntry], (*buf)[some*IndexEntry:][:some*TimeEntry]
		if err := errors.Join(readEntriesAt(h.index, offs, n*IndexEntry), readEntriesAt(h.time, times, n*TimeEntry)); err != nil {
			return 0, last, err
		}
		for k := range some {
			e, ok := h.Seg.decodeEntry(n, offs[k*IndexEntry:], times[k*TimeEntry:])
			if !ok || e.position >= size || n > 0 && (e.offset <= last.offset || e.position <= last.position || e.maxTs < last.maxTs) {
				return n, last, nil
			}
			n, last = n+1, e
		}
	}
	return n, last, nil
}

package segment

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// Index files are sorted lists of fixed-size, big-endian entries.
//
//	.index      {offset - base 4, position 4}: a batch that begins there; the first, then one every index.interval.bytes
//	.timeindex  {largest timestamp so far 8, offset - base 4}: one for each entry of .index, for the same batch
//
// They are synced when the segment is sealed. Before that, a crash may leave them with any content; see
// index_check.go.
const (
	IndexEntry = 8
	TimeEntry  = 12
)

// indexWriter collects index entries while batches are written.
type indexWriter struct {
	some  bool
	since int64 // bytes since the last entry
	maxTs int64 // of all batches so far
	offs  []byte
	times []byte
}

func (w *indexWriter) add(base, segBase, position, ts, size, interval int64) {
	w.maxTs = max(w.maxTs, ts)
	if w.since += size; w.some && w.since-size < interval {
		return
	}
	w.some, w.since = true, size
	w.offs = binary.BigEndian.AppendUint32(w.offs, uint32(base-segBase))
	w.offs = binary.BigEndian.AppendUint32(w.offs, uint32(position))
	w.times = binary.BigEndian.AppendUint64(w.times, uint64(w.maxTs))
	w.times = binary.BigEndian.AppendUint32(w.times, uint32(base-segBase))
}

// flush writes the collected entries.
func (w *indexWriter) flush(h *Files) error {
	if len(w.offs) == 0 {
		return nil
	}
	s := h.Seg
	if _, err := h.index.WriteAt(w.offs, s.entries.Load()*IndexEntry); err != nil {
		return fmt.Errorf("write index of %s: %w", s.Path, err)
	}
	if _, err := h.time.WriteAt(w.times, s.entries.Load()*TimeEntry); err != nil {
		return fmt.Errorf("write time index of %s: %w", s.Path, err)
	}
	s.entries.Add(int64(len(w.offs) / IndexEntry))
	w.offs, w.times = w.offs[:0], w.times[:0]
	return nil
}

// Index notes the next batch of the segment, which begins at position. Entries are at least interval bytes apart.
func (s *Segment) Index(hdr *recordbatch.Header, position, interval int64) {
	s.w.add(hdr.BaseOffset, s.Base, position, hdr.MaxTimestamp, int64(hdr.Size()), interval)
}

// IndexBatch is Index for a batch whose header is not at hand.
func (s *Segment) IndexBatch(base, maxTs, position, size, interval int64) {
	s.w.add(base, s.Base, position, maxTs, size, interval)
}

// FlushIndexes writes the entries that Segment.Index has collected.
func (h *Files) FlushIndexes() error { return h.Seg.w.flush(h) }

// SyncIndexes syncs both indexes, as is due when the segment is sealed.
func (h *Files) SyncIndexes() error { return errors.Join(h.index.Sync(), h.time.Sync()) }

// indexed is an entry of both indexes.
type indexed struct {
	offset, position int64 // of a batch
	maxTs            int64 // of all batches up to and including it
}

// decodeEntry decodes entry i from the bytes of both files, or without its timestamp if times is nil. It returns false for
// bytes that no writer puts there, such as zeros.
func (s *Segment) decodeEntry(i int, offs, times []byte) (e indexed, ok bool) {
	be := binary.BigEndian
	e = indexed{offset: s.Base + int64(be.Uint32(offs)), position: int64(be.Uint32(offs[4:]))}
	ok = (i == 0) == (e.position == 0)
	if times != nil {
		e.maxTs, ok = int64(be.Uint64(times)), ok && be.Uint32(times[8:]) == be.Uint32(offs)
	}
	return e, ok
}

// entry reads entry i, with its timestamp if timed. It returns false if the entry is malformed or cannot be read.
func (h *Files) entry(i int, timed bool) (indexed, bool) {
	var buf [IndexEntry + TimeEntry]byte
	offs, times := buf[:IndexEntry], []byte(nil)
	err := readEntriesAt(h.index, offs, i*IndexEntry)
	if timed && err == nil {
		times = buf[IndexEntry:]
		err = readEntriesAt(h.time, times, i*TimeEntry)
	}
	e, ok := h.Seg.decodeEntry(i, offs, times)
	return e, ok && err == nil
}

func readEntriesAt(f vfs.File, p []byte, at int) error {
	if n, err := f.ReadAt(p, int64(at)); n < len(p) {
		return fmt.Errorf("read index %s: %w", f.Name(), unreadable(err))
	}
	return nil
}

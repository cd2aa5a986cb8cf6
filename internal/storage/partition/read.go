package partition

import (
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
	"github.com/chronik-io/chronik/internal/storage/wal"
)

const (
	// readAttempts limits how often a read restarts because batches moved from the WAL to a segment, or below the log
	// start.
	readAttempts = 16
	// readEntries is the number of batches of the view that a read copies under the lock at once.
	readEntries = 64
	// MaxReadBytes limits one Read, whatever the caller requests, except for a larger first batch.
	MaxReadBytes = 64 << 20
)

// errMoved is returned when the batches are now elsewhere and the read must restart.
var errMoved = errors.New("partition: batches moved")

// Read appends complete batches to dst. The first one contains from, all end below limit (a high watermark), and all
// fit into maxBytes, except the first if minOne. Nothing is appended if from is the end or limit. It may return less
// than is available, because a read does not continue from segments into the WAL. Where compaction has left gaps, the
// first batch may begin after from; empty batches are never returned (K1). It returns ErrOutOfRange or ErrCorrupt.
func (l *Log) Read(dst []byte, from, limit int64, maxBytes int, minOne bool) ([]byte, error) {
	return l.read(nil, dst, from, limit, maxBytes, minOne)
}

// read implements Read for a snapshot of version v, or without one if v is nil.
func (l *Log) read(v *version, dst []byte, from, limit int64, maxBytes int, minOne bool) ([]byte, error) {
	maxBytes = min(maxBytes, MaxReadBytes)
	for range readAttempts {
		out, err := l.readOnce(v, dst, from, limit, maxBytes, minOne)
		if !errors.Is(err, errMoved) {
			return out, err
		}
	}
	return dst, fmt.Errorf("read %s at %d: batches moved on every attempt", l.id, from)
}

func (l *Log) readOnce(v *version, dst []byte, from, limit int64, maxBytes int, minOne bool) ([]byte, error) {
	if start, end := l.Start(), l.End(); from < start || from > end {
		return dst, fmt.Errorf("read %s at %d, log is %d to %d: %w", l.id, from, start, end, ErrOutOfRange)
	}
	if from >= limit {
		return dst, nil
	}
	if from < l.segEnd.Load() {
		return l.readSegments(v, dst, from, limit, maxBytes, minOne)
	}
	return l.readView(dst, from, limit, maxBytes, minOne)
}

// readView reads from the WAL. It copies entries under the lock and reads their bytes without it.
func (l *Log) readView(dst []byte, from, limit int64, maxBytes int, minOne bool) ([]byte, error) {
	var some [readEntries]entry
	begin := len(dst)
	for {
		batch, err := l.pick(some[:0], from, limit, maxBytes-(len(dst)-begin), minOne && len(dst) == begin)
		if err != nil {
			if len(dst) > begin && !errors.Is(err, ErrDropped) {
				return dst, nil
			}
			return dst[:begin], err
		}
		if len(batch) == 0 {
			return dst, nil
		}
		dst, err = fetch(l, dst, batch)
		if err != nil {
			if batch[0].carried() && len(dst)-begin > maxBytes { // the intact batches are enough
				return l.trim(dst, begin, maxBytes, minOne), nil
			}
			if errors.Is(err, wal.ErrNotFound) || errors.Is(err, errMoved) {
				if len(dst) > begin { // return the complete batches read so far
					return dst, nil
				}
				return dst, errMoved
			}
			if len(dst) > begin && errors.Is(err, ErrCorrupt) { // the next read reports it
				return dst, nil
			}
			return dst[:begin], fmt.Errorf("read %s at %d: %w", l.id, from, err)
		}
		if batch[0].carried() && len(dst)-begin > maxBytes {
			return l.trim(dst, begin, maxBytes, minOne), nil
		}
		from = batch[len(batch)-1].last() + 1
		if from >= limit {
			return dst, nil
		}
	}
}

// pick copies the entries of the next batches to read. Either all or none of them are carried in one State.
func (l *Log) pick(some []entry, from, limit int64, maxBytes int, minOne bool) ([]entry, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if err := l.usable(); err != nil {
		return nil, err
	}
	if from < l.segEnd.Load() || from < l.start.Load() {
		return nil, errMoved
	}
	for i := l.find(from); i < len(l.view) && len(some) < cap(some); i++ {
		e := l.view[i]
		if e.gap() && e.last() < limit {
			continue
		}
		if e.last() >= limit || len(some) > 0 && some[0].carried() != e.carried() {
			break
		}
		if maxBytes -= int(e.size()); maxBytes < 0 && !(minOne && len(some) == 0) {
			break
		}
		some = append(some, e)
	}
	return some, nil
}

// fetch appends the bytes of the given batches to dst, up to the first one that is damaged.
func fetch(l *Log, dst []byte, entries []entry) ([]byte, error) {
	at := len(dst)
	dst, failed := l.fetchStored(dst, entries)
	for b, err := range recordbatch.Batches(dst[at:]) {
		if err != nil || b.Placeholder() {
			return dst[:at], placeholderError(l.id, &entries[0])
		}
		at += len(b.Bytes)
		entries = entries[1:]
	}
	return dst, failed
}

// fetchStored is fetch that returns placeholders like other batches.
func (l *Log) fetchStored(dst []byte, entries []entry) ([]byte, error) {
	if entries[0].carried() {
		return l.fetchCarried(dst, entries)
	}
	for i := range entries {
		e := &entries[i]
		n := len(dst)
		var err error
		if dst, err = l.readPayload(dst, e); err != nil {
			return dst, err
		}
		if err := l.checkBatch(dst[n:], e); err != nil {
			return dst[:n], err
		}
	}
	return dst, nil
}

// readPayload appends the batch of a WAL record to dst. The record's prefix temporarily overwrites the last bytes of
// dst, which are then restored. This avoids a second copy of the batch.
func (l *Log) readPayload(dst []byte, e *entry) ([]byte, error) {
	if e.placed() {
		return l.readPlaced(dst, e)
	}
	if e.len < prefixSize+recordbatch.HeaderSize {
		return dst, fmt.Errorf("read batch %d of %s: %w", e.base, l.id, ErrCorrupt)
	}
	n := len(dst)
	if n < prefixSize {
		out, err := l.store.wal.Read(e.ref(), dst)
		if err != nil {
			return dst, mapWALError(err)
		}
		return append(out[:n], out[n+prefixSize:]...), nil
	}
	var saved [prefixSize]byte
	copy(saved[:], dst[n-prefixSize:])
	out, err := l.store.wal.Read(e.ref(), dst[:n-prefixSize])
	if err != nil {
		copy(dst[n-prefixSize:], saved[:])
		return dst, mapWALError(err)
	}
	copy(out[n-prefixSize:], saved[:])
	return out, nil
}

func (l *Log) checkBatch(b []byte, e *entry) error {
	h, err := recordbatch.ParseHeader(b)
	if err != nil || h.Size() != len(b) || h.BaseOffset != e.base || h.LastOffset() != e.last() {
		return fmt.Errorf("read batch %d of %s: %w", e.base, l.id, ErrCorrupt)
	}
	return nil
}

// fetchCarried appends batches that are inside one State record.
func (l *Log) fetchCarried(dst []byte, entries []entry) ([]byte, error) {
	buf, err := l.store.wal.Read(entries[0].ref(), nil)
	if err != nil {
		return dst, mapWALError(err)
	}
	p, rest, err := parsePrefix(buf)
	if err != nil {
		return dst, err
	}
	st, _, err := decodeState(p, rest)
	if err != nil {
		return dst, err
	}
	for b, err := range recordbatch.Batches(st.carried) {
		if err != nil || b.BaseOffset > entries[0].base {
			break
		}
		if b.BaseOffset == entries[0].base {
			dst = append(dst, b.Bytes...)
			if entries = entries[1:]; len(entries) == 0 {
				return dst, nil
			}
		}
	}
	return dst, fmt.Errorf("read carried batch %d of %s: %w", entries[0].base, l.id, ErrCorrupt)
}

// trim truncates dst to complete batches of at most maxBytes from begin on, except for the first one if minOne.
func (l *Log) trim(dst []byte, begin, maxBytes int, minOne bool) []byte {
	at := begin
	for b, err := range recordbatch.Batches(dst[begin:]) {
		if err != nil || at+b.Size()-begin > maxBytes && !(minOne && at == begin) {
			break
		}
		at += b.Size()
	}
	return dst[:at]
}

// readSegments reads from the segment that has the first batch from offset from on, or from the WAL if there are only
// gaps before it.
func (l *Log) readSegments(v *version, dst []byte, from, limit int64, maxBytes int, minOne bool) ([]byte, error) {
	segs, err := l.segmentsAt(v, from)
	if err != nil {
		return dst, err
	}
	i, segEnd := segment.Find(segs, from), l.segEnd.Load()
	if i < 0 {
		return dst, l.segmentError(segs, from, fmt.Errorf("no segment holds it: %w", ErrCorrupt))
	}
	for at := from; at < limit; i++ {
		if i == len(segs) {
			return l.readOnce(v, dst, at, limit, maxBytes, minOne)
		}
		dst, err = l.readSegment(segs[i], dst, at, min(limit, segEnd), maxBytes, minOne)
		if err == nil {
			return dst, nil
		}
		if !errors.Is(err, errGap) {
			return dst, l.segmentError(segs, from, err)
		}
		at = segs[i].End.Load()
	}
	return dst, nil
}

// segmentError returns the error for a failed read of segs at from.
func (l *Log) segmentError(segs []*segment.Segment, from int64, err error) error {
	l.mu.Lock()
	gone := l.gone
	l.mu.Unlock()
	if gone != nil { // its files are removed
		return gone
	}
	if now := l.segs.Load(); l.Start() > from || l.segEnd.Load() <= from || now == nil || !slices.Equal(*now, segs) {
		return errMoved // this may have caused the error
	}
	return fmt.Errorf("read %s at %d: %w", l.id, from, err)
}

package partition

import (
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
)

// errGap is returned when compaction has removed all batches from an offset to the end of the segment. The next segment, or
// the WAL, has the next batch.
var errGap = errors.New("partition: compaction removed the remaining batches of the segment")

// first finds the first batch whose last offset is >= from. It returns errGap if compaction left none in this segment,
// and ErrCorrupt if records are missing that compaction cannot have removed (K1).
func (l *Log) first(h *segment.Files, from int64) (hdr recordbatch.Header, position int64, err error) {
	hdr, position, err = h.Locate(from)
	if f := h.Seg.FlawFrom(from); err == nil && f != nil && (position < 0 || hdr.LastOffset() >= f.From) { // it is no gap
		return hdr, -1, f
	}
	if err == nil && position >= 0 && hdr.LastOffset() >= h.Seg.End.Load() { // a reader would wait for the rest of it
		err = fmt.Errorf("segment %s has a batch up to offset %d, but the segment ends at %d: %w",
			h.Seg.Path, hdr.LastOffset(), h.Seg.End.Load(), ErrCorrupt)
	}
	if err != nil || position >= 0 && hdr.BaseOffset <= from {
		return hdr, position, err
	}
	next := hdr.BaseOffset
	if position < 0 {
		next = h.Seg.End.Load()
	}
	switch {
	case position < 0 && next <= from: // the segment before had only a gap, and this one is still empty
		return hdr, -1, errGap
	case !h.Seg.Gaps.Load() || next > l.verbatim.Load():
		return hdr, -1, fmt.Errorf("segment %s has no batch with offset %d: %w", h.Seg.Path, from, ErrCorrupt)
	case position < 0:
		return hdr, -1, errGap
	}
	return hdr, position, nil
}

// readSegment implements Read within one segment.
func (l *Log) readSegment(s *segment.Segment, dst []byte, from, limit int64, maxBytes int, minOne bool) ([]byte, error) {
	limit, err := s.Readable(from, limit)
	if err != nil {
		return dst, err
	}
	h, err := l.store.files.Open(s)
	if err != nil {
		return dst, err
	}
	defer l.store.files.Release(h)
	first, pos, err := l.first(h, from)
	if err != nil {
		return dst, err
	}
	if first.LastOffset() >= limit || first.Size() > maxBytes && !minOne {
		return dst, nil
	}
	room := int(min(int64(max(maxBytes, first.Size())), s.Size.Load()-pos, s.IntactBytes(pos)))
	out := grow(dst, room)
	r := segmentReader{files: h, position: pos, buf: out[len(dst):], next: first.BaseOffset, limit: limit, gapsTo: -1}
	if s.Gaps.Load() {
		r.gapsTo = l.verbatim.Load()
	}
	// The batches before an error are good, and the next read reports it.
	if err := r.run(first.Size()); err != nil && r.verified == 0 {
		return dst, err
	}
	s.Hint(r.next, pos+int64(r.verified))
	return out[:len(dst)+r.verified], nil
}

// readStep is the number of bytes that are read at once, unless a batch is larger. They are verified while they are in the CPU cache.
const readStep = 256 << 10

// segmentReader fills a buffer with verified batches.
type segmentReader struct {
	files    *segment.Files
	position int64 // of buf in the file
	buf      []byte
	limit    int64 // all batches end below this offset
	gapsTo   int64 // batches may be missing below this offset

	read, verified int   // bytes of buf
	next           int64 // the offset after the verified batches
}

// run reads until the next batch does not fit or reaches the limit. size is that of the first one. Each step expects more batches of
// the size of the last one seen, and ends with the header after them. So little is read that is not returned.
func (r *segmentReader) run(size int) (err error) {
	for err == nil && size > 0 && size <= len(r.buf)-r.verified {
		batches := max(min(readStep, len(r.buf)-r.verified)/size, 1)
		to := min(r.verified+batches*size+recordbatch.HeaderSize, len(r.buf))
		if err = r.files.ReadAt(r.buf[r.read:to], r.position+int64(r.read)); err == nil {
			r.read = to
			size, err = r.verify()
		}
	}
	return err
}

// verify verifies the batches that have been read completely. It returns the size of the next one, at least that of a header, or 0 if
// the limit is reached.
func (r *segmentReader) verify() (size int, err error) {
	for r.read-r.verified >= recordbatch.HeaderSize {
		b := r.buf[r.verified:r.read]
		hdr, err := recordbatch.ParseHeader(b)
		switch {
		case err != nil:
			return 0, r.damaged(err)
		case hdr.BaseOffset < r.next || hdr.BaseOffset > r.next && hdr.BaseOffset > r.gapsTo:
			return 0, r.damaged(fmt.Errorf("batch %d where %d was expected", hdr.BaseOffset, r.next))
		case hdr.LastOffset() >= r.limit:
			return 0, nil
		case hdr.Size() > len(b):
			return hdr.Size(), nil
		case recordbatch.Checksum(b[:hdr.Size()]) != hdr.CRC:
			return 0, r.damaged(fmt.Errorf("verify batch at offset %d: %w", hdr.BaseOffset, recordbatch.ErrCRC))
		}
		r.verified, r.next = r.verified+hdr.Size(), hdr.LastOffset()+1
	}
	if r.next >= r.limit {
		return 0, nil
	}
	return recordbatch.HeaderSize, nil
}

func (r *segmentReader) damaged(err error) error {
	return fmt.Errorf("read segment %s at position %d: %w: %w", r.files.Seg.Path, r.position+int64(r.verified), ErrCorrupt, err)
}

// grow extends b by n bytes with undefined content.
func grow(b []byte, n int) []byte {
	if cap(b)-len(b) >= n {
		return b[:len(b)+n]
	}
	out := make([]byte, len(b)+n, max(len(b)+n, 2*cap(b)))
	copy(out, b)
	return out
}

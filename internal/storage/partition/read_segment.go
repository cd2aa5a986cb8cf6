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
	h, err := l.store.files.Open(s)
	if err != nil {
		return dst, err
	}
	defer l.store.files.Release(h)
	first, pos, err := l.first(h, from)
	if err != nil {
		return dst, err
	}
	if first.LastOffset() >= limit {
		return dst, nil
	}
	n := int64(maxBytes)
	if int64(first.Size()) > n {
		if !minOne {
			return dst, nil
		}
		n = int64(first.Size())
	}
	if int64(first.Size()) > n/2 {
		n = int64(first.Size()) // a second batch is unlikely to fit, so do not read part of it
	}
	n = min(n, s.Size.Load()-pos)
	begin := len(dst)
	dst = grow(dst, int(n))
	if err := h.ReadAt(dst[begin:], pos); err != nil {
		return dst[:begin], err
	}
	end, next, err := l.complete(s, dst, begin, first.BaseOffset, limit)
	if err != nil {
		return dst[:begin], fmt.Errorf("read segment %s at position %d: %w", s.Path, pos, err)
	}
	s.Hint(next, pos+int64(end-begin))
	return dst[:end], nil
}

// complete verifies the batches in b from position at on, where the batch with offset next begins. It returns the end of
// the last complete one below limit, and the offset after it. It returns ErrCorrupt if the first one is damaged.
func (l *Log) complete(s *segment.Segment, b []byte, at int, next, limit int64) (end int, nextOffset int64, err error) {
	gapsTo := int64(-1)
	if s.Gaps.Load() {
		gapsTo = l.verbatim.Load()
	}
	for begin := at; len(b)-at >= recordbatch.HeaderSize; {
		hdr, err := recordbatch.ParseHeader(b[at:])
		if err == nil && (hdr.BaseOffset < next || hdr.BaseOffset > next && hdr.BaseOffset > gapsTo) {
			err = fmt.Errorf("batch %d where %d was expected", hdr.BaseOffset, next)
		}
		if err == nil {
			if at+hdr.Size() > len(b) || hdr.LastOffset() >= limit {
				break
			}
			_, err = recordbatch.VerifyCRC(b[at:]) // the bytes are in the CPU cache, so this is cheap
		}
		if err != nil && at > begin {
			break // the batches before it are good; the next read reports this one
		}
		if err != nil {
			return begin, next, fmt.Errorf("%w: %w", ErrCorrupt, err)
		}
		at += hdr.Size()
		next = hdr.LastOffset() + 1
	}
	return at, next, nil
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

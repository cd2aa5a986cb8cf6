package segment

import (
	"errors"
	"fmt"
	"io"
	"sync"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// Bytes read at once when walking headers.
const (
	ScanBlock = 64 << 10 // the default and the limit
	WalkBlock = 4 << 10  // where few headers are expected
)

var scanBuffers = sync.Pool{New: func() any { b := make([]byte, ScanBlock); return &b }}

func getScanBuffer() *[]byte { return scanBuffers.Get().(*[]byte) }

func putScanBuffer(b *[]byte) { scanBuffers.Put(b) }

// Scan reads the batch headers in [from, to) of the segment and calls fn for each until it returns false. from and to
// are positions of batches. It skips known flaws.
func (h *Files) Scan(from, to int64, fn func(hdr *recordbatch.Header, position int64) bool) error {
	return h.ScanBy(ScanBlock, from, to, fn)
}

// ScanBy is Scan with reads of at most size bytes.
func (h *Files) ScanBy(size, from, to int64, fn func(hdr *recordbatch.Header, position int64) bool) error {
	buf := getScanBuffer()
	defer putScanBuffer(buf)
	var block []byte
	var blockAt int64
	next, flaws := int64(-1), h.Seg.Flaws()
	for pos := skip(flaws, from); pos < to; pos = skip(flaws, pos) {
		if pos < blockAt || pos+recordbatch.HeaderSize > blockAt+int64(len(block)) {
			if to-pos < recordbatch.HeaderSize {
				return fmt.Errorf("read segment %s at position %d of %d: %w", h.Seg.Path, pos, to, ErrCorrupt)
			}
			block, blockAt = (*buf)[:min(size, to-pos, max(h.Seg.IntactBytes(pos), recordbatch.HeaderSize))], pos
			if err := h.ReadAt(block, pos); err != nil {
				return err
			}
		}
		hdr, err := recordbatch.ParseHeader(block[pos-blockAt:])
		if err != nil || hdr.BaseOffset < next || hdr.BaseOffset < h.Seg.Base || pos+int64(hdr.Size()) > to {
			return fmt.Errorf("read segment %s at position %d: %w", h.Seg.Path, pos, ErrCorrupt)
		}
		if !fn(&hdr, pos) {
			return nil
		}
		next = hdr.LastOffset() + 1
		pos += int64(hdr.Size())
	}
	return nil
}

// ReadAt fills p from a position of the log file. Missing bytes are ErrCorrupt.
func (h *Files) ReadAt(p []byte, pos int64) error {
	n, err := h.Log.ReadAt(p, pos)
	if n == len(p) {
		return nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		err = io.ErrUnexpectedEOF
	}
	return fmt.Errorf("read segment %s at position %d: %w", h.Seg.Path, pos, unreadable(err))
}

// Locate finds the first batch whose last offset is >= offset. The position is -1 if there is none.
func (h *Files) Locate(offset int64) (hdr recordbatch.Header, position int64, err error) {
	to := h.Seg.Size.Load()
	from, hinted := h.Seg.hinted(offset)
	if hinted = hinted && from < to; !hinted {
		if from, err = h.LookupOffset(offset); err != nil {
			return hdr, -1, err
		}
	}
	position = -1
	err = h.ScanBy(WalkBlock, from, to, func(x *recordbatch.Header, pos int64) bool {
		if x.LastOffset() < offset && !hinted {
			return true
		}
		hdr, position = *x, pos
		return false
	})
	if hinted && position >= 0 && hdr.BaseOffset < offset { // no CRC covers the base offset
		return hdr, -1, fmt.Errorf("read segment %s at position %d: %w: %w", h.Seg.Path, position, ErrCorrupt, errOrder)
	}
	if position >= 0 && hdr.BaseOffset == offset {
		h.Seg.Hint(offset, position) // a fetch measures from here, and then reads from here
	}
	return hdr, position, err
}

// PositionOf returns the position of the first batch that ends at or after offset, or the end of the segment.
func (h *Files) PositionOf(offset int64) (int64, error) {
	_, at, err := h.Locate(offset)
	if at < 0 {
		at = h.Seg.Size.Load()
	}
	return at, err
}

// Measure returns the size of the batches from position pos on, where the one with offset base begins, that end at or before
// position stop and below offset limit, and the offset after them. It uses the index up to the last entry within the bounds.
func (h *Files) Measure(pos, base, stop, limit int64) (bytes, end int64, err error) {
	if at, from := h.lookupBefore(stop, limit); at > pos {
		if bytes, end, err = h.measure(pos, at, from, stop, limit); err == nil {
			return bytes, end, nil
		}
		// The index is wrong. Continue without it.
	}
	return h.measure(pos, pos, base, stop, limit)
}

// measure walks the batches from position at, where a batch with offset base begins, up to stop and limit. The bytes
// from pos to at are known to be complete batches.
func (h *Files) measure(pos, at, base, stop, limit int64) (bytes, end int64, err error) {
	bytes, end = at-pos, base
	seen := false
	err = h.ScanBy(WalkBlock, at, h.Seg.Size.Load(), func(hdr *recordbatch.Header, p int64) bool {
		if !seen && hdr.BaseOffset != base {
			return false
		}
		seen = true
		if hdr.LastOffset() >= limit || p+int64(hdr.Size()) > stop {
			return false
		}
		bytes += int64(hdr.Size())
		end = hdr.LastOffset() + 1
		return true
	})
	switch {
	case err == nil && !seen && at < h.Seg.Size.Load():
		return 0, 0, fmt.Errorf("measure segment %s at position %d: %w", h.Seg.Path, at, ErrCorrupt)
	case err != nil && (!seen || bytes == 0):
		return 0, 0, err
	}
	return bytes, end, nil // the batches before the damage are good; the next read reports it
}

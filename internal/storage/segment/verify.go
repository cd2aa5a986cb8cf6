package segment

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"sort"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// maxFlaws bounds the flaws of a segment. The last one then reaches to its end.
const maxFlaws = 256

var (
	castagnoli = crc32.MakeTable(crc32.Castagnoli)
	errOrder   = errors.New("offsets out of order")
)

// Verifier reads a segment to find its flaws.
type Verifier struct {
	Files     *Files
	Size, End int64 // as published together
	GapsTo    int64 // batches may be missing below this offset
	Sealed    bool
	// Check verifies what neither the CRC nor the order of batches covers. It returns ErrCorrupt.
	Check func(*recordbatch.Header) error

	block   []byte
	blockAt int64
	failed  error // of a read that says nothing about the file
}

// Run returns the flaws, each as narrow as can be proved, and calls intact for the other batches. After an error nothing is known.
func (v *Verifier) Run(ctx context.Context, intact func(h *recordbatch.Header, position int64)) (flaws []Flaw, _ error) {
	s := v.Files.Seg
	at, next := int64(0), s.Base
	var previous Flaw // where the batch before this one begins
	for at < v.Size && v.failed == nil && ctx.Err() == nil {
		h, err := v.batch(at, next, max(next, v.GapsTo))
		if err == nil {
			intact(&h, at)
			previous = Flaw{From: next, At: at}
			at, next = at+int64(h.Size()), h.LastOffset()+1
			continue
		}
		f := Flaw{From: next, At: at, To: v.End, End: v.Size, Err: err}
		if errors.Is(err, errOrder) && at > 0 && previous.From < h.BaseOffset && h.BaseOffset < min(next, v.GapsTo) {
			f.From, f.At = previous.From, previous.At // among gaps, either of the two may have the wrong offset
		}
		first := h
		if len(flaws) < maxFlaws-1 {
			v.narrow(&f, &h, at)
		}
		if h != first { // the flaw has several batches
			next = h.BaseOffset
		}
		wasLast := next+int64(h.Count) == v.End || next+int64(h.LastOffsetDelta)+1 == v.End
		f.Missing = f.To == v.End && f.From < f.To && v.inferredEnd() && !wasLast
		flaws, at, next = append(flaws, f), f.End, f.To
	}
	if next < v.End && v.GapsTo < v.End {
		err := fmt.Errorf("segment %s ends at offset %d instead of %d, or the next one is missing: %w", s.Path, next, v.End, ErrCorrupt)
		flaws = append(flaws, Flaw{From: next, To: v.End, At: at, End: at, Missing: v.inferredEnd(), Err: err})
	}
	return flaws, errors.Join(v.failed, ctx.Err())
}

// inferredEnd reports whether End is only known from the name of the next file, so that a whole segment may be missing before it.
func (v *Verifier) inferredEnd() bool { return v.Sealed && !v.Files.Seg.Gaps.Load() }

// Persists reports whether the known flaws still begin with a damaged batch. It reads only those.
func (v *Verifier) Persists() bool {
	flaws := v.Files.Seg.Flaws()
	for _, f := range flaws {
		if _, err := v.batch(f.At, f.From, max(f.From, v.GapsTo)); err == nil || f.Missing && f.At == 0 {
			return false
		}
	}
	return len(flaws) > 0
}

// narrow ends a flaw at the first intact batch after the damaged one, which has header bad and position at. It never searches
// the bytes for one, because a record's value may look like a batch. It sets bad to the last header that it has followed.
func (v *Verifier) narrow(f *Flaw, bad *recordbatch.Header, at int64) {
	endsAt := func(position int64, proof func(base int64) bool) bool {
		if position < at+recordbatch.HeaderSize || position >= v.Size {
			return false
		}
		h, err := v.batch(position, f.From+1, v.End)
		if err != nil || !proof(h.BaseOffset) {
			return false
		}
		f.To, f.End = h.BaseOffset, position
		return true
	}
	for bit := range 32 { // the CRC does not cover the length, so it confirms a corrected one
		h := *bad
		h.Length ^= 1 << bit
		if endsAt(at+int64(h.Size()), func(int64) bool { return v.verifyCRC(&h, at) == nil }) {
			return
		}
	}
	for position := at + int64(bad.Size()); ; position += int64(bad.Size()) {
		if endsAt(position, func(int64) bool { return true }) {
			return
		}
		next, ok := v.successor(bad, position)
		if !ok {
			break
		}
		*bad = next
	}
	n, err := v.Files.storedEntries()
	v.note(err)
	for i := sort.Search(n, func(i int) bool { e, _ := v.Files.entry(i, false); return e.position > at }); i < n; i++ {
		if e, ok := v.Files.entry(i, false); ok && endsAt(e.position, func(base int64) bool { return base == e.offset }) {
			return
		}
	}
}

// successor returns the header at a position, if its offsets follow those of the batch before it. A lost sector may have
// damaged the records of several small batches in a row.
func (v *Verifier) successor(before *recordbatch.Header, position int64) (recordbatch.Header, bool) {
	if before.Size() < recordbatch.HeaderSize || position+recordbatch.HeaderSize > v.Size {
		return recordbatch.Header{}, false
	}
	b, err := v.read(position, recordbatch.HeaderSize)
	if err != nil {
		return recordbatch.Header{}, false
	}
	h, err := recordbatch.ParseHeader(b)
	next := before.LastOffset() + 1
	return h, err == nil && next <= h.BaseOffset && h.BaseOffset <= max(next, v.GapsTo)
}

// batch verifies the batch at a position, whose base offset must be from lowest to highest. It returns the header even if that is wrong.
func (v *Verifier) batch(at, lowest, highest int64) (h recordbatch.Header, _ error) {
	b, err := v.read(at, recordbatch.HeaderSize)
	if err != nil {
		return h, err
	}
	switch h, err = recordbatch.ParseHeader(b); {
	case err != nil:
	case at+int64(h.Size()) > v.Size:
		err = fmt.Errorf("a batch of %d bytes exceeds the segment", h.Size())
	case h.BaseOffset < lowest || h.BaseOffset > highest || h.LastOffset() >= v.End:
		err = errOrder
	default:
		if err = v.verifyCRC(&h, at); err == nil {
			err = v.Check(&h)
		}
	}
	if err != nil && !errors.Is(err, ErrCorrupt) {
		err = fmt.Errorf("read segment %s at position %d: %w: %w", v.Files.Seg.Path, at, ErrCorrupt, err)
	}
	return h, err
}

// verifyCRC reads a batch in blocks, because a damaged length may be that of the whole file.
func (v *Verifier) verifyCRC(h *recordbatch.Header, at int64) error {
	var crc uint32
	for from, end := at, at+int64(h.Size()); from < end; from += ScanBlock {
		b, err := v.read(from, min(end-from, ScanBlock))
		switch {
		case err != nil:
			return err
		case from == at:
			crc = recordbatch.Checksum(b)
		default:
			crc = crc32.Update(crc, castagnoli, b)
		}
	}
	if crc != h.CRC {
		return recordbatch.ErrCRC
	}
	return nil
}

// read returns n bytes, at most ScanBlock. They are valid until the next call.
func (v *Verifier) read(at, n int64) ([]byte, error) {
	if v.block == nil {
		v.block = make([]byte, 0, ScanBlock)
	}
	if at < v.blockAt || at+n > v.blockAt+int64(len(v.block)) {
		v.block, v.blockAt = v.block[:max(n, min(ScanBlock, v.Size-at))], at
		if v.Files.ReadAt(v.block, at) != nil { // a bad sector may lie after the n bytes
			v.block = v.block[:n]
			if err := v.Files.ReadAt(v.block, at); err != nil {
				v.block = v.block[:0]
				v.note(err)
				return nil, err
			}
		}
	}
	return v.block[at-v.blockAt:][:n], nil
}

func (v *Verifier) note(err error) {
	if err != nil && !errors.Is(err, ErrCorrupt) {
		v.failed = err
	}
}

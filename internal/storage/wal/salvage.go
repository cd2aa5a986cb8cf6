package wal

import (
	"fmt"
	"slices"
)

// This file reads damaged commits for logs with Options.Salvage. It changes only copies in memory.
// The slot is marked, so that the caller recycles it.

// DamagedRecord is a record whose payload does not match its checksum.
type DamagedRecord struct {
	Kind uint8
	// Payload has the bytes that were found, with the bit at Flipped already corrected.
	Payload []byte
	// Flipped is the position of the one bit that explains the mismatch, or NoBit. Position 8 is the
	// lowest bit of the second byte.
	Flipped int
	// Sum is the CRC-32C of the payload as it was written.
	Sum uint32
}

// Uncorrect gives Payload the bytes that were found.
func (d *DamagedRecord) Uncorrect() { flipBit(d.Payload, d.Flipped) }

// salvagePayload makes a payload usable in place, and reports whether it could.
func (o *Options) salvagePayload(f frameHeader, payload []byte) bool {
	if intactButForSum(payload, f.CRC) {
		return true
	}
	d := DamagedRecord{Kind: f.Kind, Payload: payload, Flipped: flippedBit(payload, f.CRC), Sum: f.CRC}
	if d.Flipped != NoBit {
		flipBit(payload, d.Flipped)
	}
	if f.Kind < FirstUserKind {
		return d.Flipped != NoBit
	}
	return o.Salvage(&d)
}

// salvageBody makes all frames of a commit usable in place, and reports whether it could.
func (o *Options) salvageBody(h commitHeader, body []byte) bool {
	if !correctFrameHeaders(h, body) {
		return false
	}
	starts, _, _ := frameHeaders(h, body)
	for _, start := range starts {
		f, ok := getFrameHeader(body[start:])
		if !ok || !o.salvagePayload(f, body[start+frameHeaderSize:][:f.Len]) {
			return false
		}
	}
	return true
}

// examine is slot.examine for the commit at the tail. It returns a usable copy of a damaged commit as
// valid, unless the commit may be a torn write.
func (r *recovery) examine(f, next *slotFile, rd *reader, t tail) (verdict, commitHeader, []byte, string, error) {
	v, h, data, why, err := f.examine(rd, t.pos, t.seq)
	if err != nil || v == commitValid || v == commitNone || r.w.o.Salvage == nil {
		return v, h, data, why, err
	}
	sector, err := rd.view(t.pos, sectorSize)
	if err != nil {
		return v, h, nil, why, err
	}
	if hasOneBit(sector) { // it has flipped in the zeros after the last commit
		return commitNone, h, nil, "", nil
	}
	header := slices.Clone(sector[:commitHeaderSize])
	correctHeader(header)
	corrected, ok := decodeCommitHeader(header, f.salt)
	if !ok || corrected.Seq != t.seq || t.pos+corrected.size() > f.size {
		return v, h, nil, why, nil
	}
	if v == commitTorn {
		if followed, err := isFollowed(f, next, rd, t.pos, corrected); !followed {
			return v, h, nil, why, err
		}
	}
	found, err := rd.view(t.pos, int(corrected.size()))
	if err != nil {
		return v, h, nil, why, err
	}
	data = slices.Clone(found)
	if !r.w.o.salvageBody(corrected, data[commitHeaderSize:][:corrected.BodyLen]) {
		return v, h, nil, why, nil
	}
	r.salvaged(f, t.pos)
	return commitValid, corrected, data, "", nil
}

// salvaged records damage that the recovery has passed over.
func (r *recovery) salvaged(f *slotFile, position int64) {
	r.rec.Salvaged = true
	r.w.markDamaged(&f.slot, position)
}

// isFollowed reports whether the successor of the commit at pos exists. That proves that the commit
// was synced completely.
func isFollowed(f, next *slotFile, rd *reader, pos int64, h commitHeader) (bool, error) {
	at := pos + h.size()
	if next != nil && next.firstSeq == h.Seq+1 { // the commit is the Roll
		f, at = next, blockSize
		rd = &reader{f: f.f, path: f.path, size: 2 * blockSize, end: f.fileSize}
	}
	if at+blockSize > rd.size {
		return false, nil
	}
	block, err := rd.view(at, commitHeaderSize)
	if err != nil {
		return false, err
	}
	header := slices.Clone(block)
	correctHeader(header)
	successor, ok := decodeCommitHeader(header, f.salt)
	return ok && successor.Seq == h.Seq+1, nil
}

// readDamaged is Read for a record that has failed its checks with the error cause.
func (w *WAL) readDamaged(s *slot, pos int64, ref Ref, dst []byte, cause error) ([]byte, error) {
	w.markDamaged(s, pos)
	frame := make([]byte, frameHeaderSize+int(ref.Len))
	if n, err := s.f.ReadAt(frame, pos+int64(ref.Off)-frameHeaderSize); n < len(frame) {
		return dst, fmt.Errorf("read commit %d from %s again: %w", ref.Seq, s.path, err)
	}
	f, ok := getFrameHeader(frame)
	payload := frame[frameHeaderSize:]
	if intactButForSum(payload, f.CRC) {
		return append(dst, payload...), nil
	}
	// With a damaged header, the checksum would point to a bit that is intact.
	headerIntact := ok && f.Len == ref.Len && f.Kind >= FirstUserKind
	if !headerIntact || !w.o.salvagePayload(f, payload) {
		return dst, cause
	}
	return append(dst, payload...), nil
}

// markDamaged records damage at a position of a live slot. It logs the first one of each slot.
func (w *WAL) markDamaged(s *slot, position int64) {
	if !s.damaged.Swap(true) {
		w.log.Error("write-ahead log is damaged: using what is intact",
			"dir", w.o.Dir, "slot", s.number, "position", position, "error", ErrCorrupt)
	}
}

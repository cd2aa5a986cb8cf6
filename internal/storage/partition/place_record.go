package partition

import (
	"encoding/binary"
	"fmt"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
)

// Sizes of the payloads of Placed and MovePlaced records; see README.md.
const (
	placementSize  = 12
	placedSize     = prefixSize + placementSize + recordbatch.HeaderSize
	movePlacedSize = prefixSize + placementSize + 16
)

// placement is where a batch was placed.
type placement struct {
	segment  int64 // base offset
	position uint32
}

// putPlacement writes what both records begin with, and returns the rest of dst.
func putPlacement(dst []byte, id ID, e *entry, at placement) []byte {
	p := prefix{id: id, epoch: e.epoch, offset: e.base}
	p.put(dst)
	binary.BigEndian.PutUint64(dst[prefixSize:], uint64(at.segment))
	binary.BigEndian.PutUint32(dst[prefixSize+8:], at.position)
	return dst[prefixSize+placementSize:]
}

func parsePlacement(b []byte) placement {
	return placement{segment: int64(binary.BigEndian.Uint64(b)), position: binary.BigEndian.Uint32(b[8:])}
}

// putPlaced writes a Placed record. It has the batch's header, so that a replay reads no segment (W4).
func putPlaced(dst []byte, id ID, e *entry, at placement, batch []byte) {
	copy(putPlacement(dst, id, e, at), batch[:recordbatch.HeaderSize])
}

// movePlaced repeats the reference to a placed batch in the WAL, without reading anything (W12). The caller holds mu.
func (l *Log) movePlaced(e *entry) error {
	ref, err := l.store.wal.AppendDeferred(kindMovePlaced, movePlacedSize, func(dst []byte) {
		rest := putPlacement(dst, l.id, e, placement{segment: l.active.base, position: e.off})
		binary.BigEndian.PutUint32(rest, uint32(e.size()))
		binary.BigEndian.PutUint32(rest[4:], e.delta)
		binary.BigEndian.PutUint64(rest[8:], uint64(e.maxTs))
	})
	if err != nil {
		return fmt.Errorf("move batch %d of %s: %w", e.base, l.id, mapWALError(err))
	}
	e.seq = ref.Seq
	l.movedEnd = max(l.movedEnd, e.last()+1)
	return nil
}

func (r *replayer) placed(l *Log, p prefix, rest []byte, seq uint64) error {
	if len(rest) != placedSize-prefixSize {
		return fmt.Errorf("replay placed batch of %s at %d: %w", p.id, p.offset, ErrCorrupt)
	}
	h, err := recordbatch.ParseHeader(rest[placementSize:])
	if err != nil || h.BaseOffset != p.offset || h.Control() || h.Size() > segment.MaxBytes-prefixSize {
		return fmt.Errorf("replay placed batch of %s at %d: %w", p.id, p.offset, ErrCorrupt)
	}
	at := parsePlacement(rest)
	l.expectActive(at, p.offset)
	r.add(l, nil, &h, sizedEntry(&h, p.epoch).placedAt(at, seq))
	return nil
}

func (r *replayer) movePlaced(l *Log, p prefix, rest []byte, seq uint64) error {
	if len(rest) != movePlacedSize-prefixSize {
		return fmt.Errorf("replay move in %s at %d: %w", p.id, p.offset, ErrCorrupt)
	}
	at, rest := parsePlacement(rest), rest[placementSize:]
	size, delta := binary.BigEndian.Uint32(rest), binary.BigEndian.Uint32(rest[4:])
	if size < recordbatch.HeaderSize || size > segment.MaxBytes-prefixSize || delta&inState != 0 {
		return fmt.Errorf("replay move in %s at %d: %w", p.id, p.offset, ErrCorrupt)
	}
	l.expectActive(at, p.offset)
	e := entry{base: p.offset, maxTs: int64(binary.BigEndian.Uint64(rest[8:])), len: prefixSize + size, delta: delta, epoch: p.epoch}
	r.replace(l, e.placedAt(at, seq))
	return nil
}

// expectActive gives the log a fault if a replayed batch was placed anywhere but in its active segment (W5).
func (l *Log) expectActive(at placement, offset int64) {
	if l.fault == nil && at.segment != l.active.base {
		l.fault = fmt.Errorf("batch %d is in segment %d, the active one is %d: %w", offset, at.segment, l.active.base, ErrCorrupt)
	}
}

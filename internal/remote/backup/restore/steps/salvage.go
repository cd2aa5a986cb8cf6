package steps

import (
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// salvaged has the batches at both ends of a damaged block that verify by themselves.
type salvaged struct {
	front, back []byte
	// The offsets in [from, to) lie between them.
	from, to     int64
	transactions bool // one of the batches belongs to a transaction
}

// salvage finds the intact batches of a block that has no gaps. A batch's CRC does not cover its offset
// and epoch, so the offsets must continue without a gap from an end of the block, and the epoch must not
// be above lastEpoch, unless that is negative.
func salvage(b object.Block, data []byte, lastEpoch int32) salvaged {
	var batches [][]byte
	rest := data
	for {
		h, err := recordbatch.ParseHeader(rest)
		if err != nil || h.Size() > len(rest) {
			break
		}
		batches = append(batches, rest[:h.Size()])
		rest = rest[h.Size():]
	}
	verify := func(batch []byte) (recordbatch.Header, bool) {
		h, err := recordbatch.VerifyCRC(batch)
		possible := h.LeaderEpoch >= -1 && (lastEpoch < 0 || h.LeaderEpoch <= lastEpoch)
		return h, err == nil && possible
	}

	s := salvaged{from: b.Base, to: b.End}
	for _, batch := range batches {
		h, ok := verify(batch)
		if !ok || h.BaseOffset != s.from {
			break
		}
		s.front = data[:len(s.front)+len(batch)]
		s.from = h.LastOffset() + 1
		s.transactions = s.transactions || h.Transactional() || h.Control()
	}
	if len(rest) > 0 { // a damaged header hides where the later batches begin
		return s
	}
	for _, batch := range slices.Backward(batches) {
		h, ok := verify(batch)
		if !ok || h.LastOffset()+1 != s.to {
			break
		}
		s.back = data[len(data)-len(s.back)-len(batch):]
		s.to = h.BaseOffset
		s.transactions = s.transactions || h.Transactional() || h.Control()
	}
	return s
}

// maySalvage reports whether the intact batches of a block may be restored, after its read has failed.
func (d *downloader) maySalvage(b object.Block, err error) bool {
	lost, ok := errors.AsType[*lostError](err)
	gapless := d.manifest.Verbatim <= b.Base
	return ok && errors.Is(lost.err, object.ErrDamaged) && gapless && d.Image.Restore().SkipMissing && d.mayHaveGaps()
}

// intactPart returns the batches of a damaged piece that the log needs next. If some of those are
// damaged, it returns their loss, and the next attempt appends the batches on both sides of that gap.
//
// In two cases the rest of the chunk is lost, as if no batch were intact. Near transactions, a narrow
// gap may be too small for their markers, which would cost all earlier records. And a log without a gap
// gets a head with copies of its chunks, which must not be damaged.
func (d *downloader) intactPart(p piece) ([]byte, error) {
	s := salvage(p.block, p.data, d.manifest.EndEpoch)
	if s.from >= s.to || s.transactions || len(d.Log.OpenTransactions()) > 0 {
		return nil, p.damage
	}
	needsDamage := max(d.start, d.Log.End()) < s.to && s.from < d.to
	switch {
	case needsDamage && s.from > d.start:
		return nil, &lostError{s.from, s.to, fmt.Errorf("offsets %d to %d are damaged", s.from, s.to-1)}
	case needsDamage || !d.state.Altered():
		return nil, p.damage
	case d.to <= s.from:
		return s.front, nil
	}
	return s.back, nil
}

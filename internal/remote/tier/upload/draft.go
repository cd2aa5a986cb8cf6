package upload

import (
	"context"
	"fmt"

	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// draft is the next manifest while its chunks are uploaded.
type draft struct {
	sequence        int64 // of the head that it follows
	keeps           bool  // it continues that head's manifest
	compact, delete bool  // the cleanup policy
	start           int64 // the log start is at least this
	chunks          []object.Entry
	replacesFrom    int64 // if it is set, the draft keeps only the chunks below it
	merged          bool  // its first chunk replaces the head's last one

	end          int64 // of the last chunk
	endEpoch     int32
	transactions []object.Transaction // that span end
	scanned      int64                // the log has no batch from end up to this offset
	atLeast      int64                // scanned must reach it before the draft is proposed

	verbatim, clean int64    // see object.State
	inherited       bool     // they come from another leader epoch
	snapshot        Snapshot // set if all chunks must come from it (S5)
}

func (p *Partition) dropDraft() {
	if d := p.draft; d != nil && d.snapshot != nil {
		d.snapshot.Release()
	}
	p.draft = nil
}

// plan makes sure that there is a draft which fits the head and the log.
func (p *Partition) plan(ctx context.Context, v View) error {
	if p.draft != nil && p.follows(v) && !p.rewritten(v, p.draft, p.log.CleanPoints()) {
		return nil
	}
	p.dropDraft()
	var err error
	if v.Head.IsTiered() {
		p.draft, err = p.planTiered(ctx, v)
	} else {
		p.draft, err = p.planBackup(ctx, v)
	}
	return err
}

// follows reports whether the draft can still become the next head.
func (p *Partition) follows(v View) bool {
	d, h := p.draft, v.head()
	switch {
	case d.sequence != h.Sequence || d.compact != v.Compact || d.delete != v.Delete:
		return false
	case h.Tiered && d.end < h.End && p.log.Start() > d.end: // it was to replace chunks whose records are now only in the store
		return false
	}
	return p.logStart(v, d) <= d.end // S3
}

// logStart returns the log start of the next head, before retention (S8).
func (p *Partition) logStart(v View, d *draft) int64 {
	h := v.head()
	if h.Tiered {
		return h.LogStart
	}
	start := max(d.start, p.log.Start())
	if h.StartMoved && h.LeaderEpoch == p.epoch {
		start = max(start, h.LogStart)
	}
	return start
}

// planTiered continues the head's manifest. Compaction does not concern a tiered log, and a conflict has reset it.
func (p *Partition) planTiered(ctx context.Context, v View) (*draft, error) {
	h := v.head()
	if epoch, ok := p.log.EpochAt(h.End - 1); ok && h.LogStart < h.End && h.EndEpoch >= 0 && epoch != h.EndEpoch {
		return nil, fmt.Errorf("%w: offset %d has leader epoch %d instead of %d", ErrConflict, h.End-1, epoch, h.EndEpoch)
	}
	d, err := p.continued(ctx, v)
	if p.lost && p.log.Start() <= h.LogStart {
		d, err = p.anew(v, h.LogStart), nil
		d.atLeast = h.End
	} else if err == nil && p.reported {
		return p.repairing(ctx, v, d)
	}
	return d, err
}

// planBackup continues the head's manifest if the log is still what that lists. Otherwise the log is uploaded again.
func (p *Partition) planBackup(ctx context.Context, v View) (*draft, error) {
	h, start := v.head(), p.log.Start()
	epoch, contained := p.log.EpochAt(h.End - 1)
	same := contained && epoch == h.EndEpoch && h.LogStart < h.End
	conflict := v.Conflict && p.replacedIn == 0 || p.log.End() < max(h.End, h.LogStart) || contained && h.EndEpoch >= 0 && epoch != h.EndEpoch
	if conflict || !same && v.UncleanEpoch > h.LeaderEpoch { // S11; the head's log start may be about other records
		return p.whole(v, start), nil
	}
	if same && !p.lost {
		d, err := p.continued(ctx, v)
		if err != nil && !p.lost {
			return nil, err
		}
		if err == nil && d.compact == v.Compact && d.delete == v.Delete && !p.rewritten(v, d, p.log.CleanPoints()) {
			return d, nil
		}
	}
	d := p.whole(v, max(start, h.LogStart))
	d.atLeast = max(d.atLeast, min(h.End, p.log.StableOffset()))
	return d, nil
}

// continued returns a draft that continues the head, or begins at its log start if that has passed all chunks (S3).
func (p *Partition) continued(ctx context.Context, v View) (*draft, error) {
	h := v.head()
	if h.LogStart >= h.End {
		return p.anew(v, h.LogStart), nil
	}
	if err := p.recall(ctx, v); err != nil {
		return nil, err
	}
	s := &p.stored.State
	d := &draft{sequence: h.Sequence, keeps: true, compact: s.Compact, delete: s.Delete, start: h.LogStart, end: h.End, endEpoch: h.EndEpoch,
		transactions: s.Transactions, scanned: h.End, verbatim: s.Verbatim, clean: s.Clean, inherited: h.Manifest.Epoch != p.epoch}
	if h.Tiered {
		d.compact, d.delete = v.Compact, v.Delete
	}
	return d, nil
}

// anew returns a draft without chunks.
func (p *Partition) anew(v View, start int64) *draft {
	return &draft{sequence: v.head().Sequence, compact: v.Compact, delete: v.Delete, start: start, end: start, endEpoch: -1, scanned: start}
}

// whole returns a draft for all of a log that is not tiered. A log that was compacted is read from one snapshot, at least up to its verbatim
// point (S5). Only the gaps of a mirror can put that above the last stable offset.
func (p *Partition) whole(v View, start int64) *draft {
	d := p.anew(v, start)
	snapshot := p.log.Snapshot()
	stable := p.log.StableOffset()
	points := p.log.CleanPoints()
	d.verbatim, d.clean = min(points.Verbatim, stable), points.Clean
	if start = max(start, p.log.Start()); v.Compact || points.Clean > start || points.Verbatim > start && !v.Mirror {
		d.snapshot, d.atLeast = snapshot, d.verbatim
	} else {
		snapshot.Release()
	}
	return d
}

// rewritten reports whether compaction has changed the log since the draft's chunks were read. Appending could then miss a purged tombstone
// (S5). The verbatim point also rises for gaps, which change nothing.
func (p *Partition) rewritten(v View, d *draft, points partition.CleanPoints) bool {
	start := p.log.Start() // no point is below it
	if v.Head.IsTiered() || d.snapshot != nil || points.Verbatim <= max(d.verbatim, start) {
		return false
	}
	switch {
	case points.Clean > max(d.clean, start):
		return true
	case v.Mirror:
		// Tombstones are purged only below a clean point that this replica has reached (K5), unless it has copied the log since.
		return v.Compact && d.inherited
	}
	return v.Compact || points.Verbatim > d.end // otherwise the gaps are those of the chunks, as after a restore
}

package steps

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
)

// cut commits where Restore.UntilMs ends the log, unless that is done. A lost object that may hold the first later batch ends the log
// before it.
func (f *Filling) cut(ctx context.Context) error {
	r := f.Image.Restore()
	if r.UntilMs == 0 || f.state.Cut != nil {
		return nil
	}
	at, err := f.saved.findCut(ctx, r.UntilMs)
	if lost, ok := errors.AsType[*lostError](err); ok && r.SkipMissing {
		at, err = max(lost.base, f.state.From.LogStart), f.skip(ctx, lost)
	}
	if err == nil {
		err = f.report(ctx, metadata.FillReport{Outcome: metadata.FillCut, Offset: at})
	}
	if err == nil {
		f.state.Cut = &at
	}
	return err
}

// mayHaveGaps reports whether the log keeps the records before a loss. In a compacted log, deleted keys would return with them.
func (f *Filling) mayHaveGaps() bool {
	return !f.state.From.Tiered && !f.compacted && f.Image.Cluster().MetadataVersion >= metadata.RestoreGapVersion
}

// skip commits a loss, as a gap or as the new start of the log.
func (f *Filling) skip(ctx context.Context, lost *lostError) error {
	r := metadata.FillReport{Outcome: metadata.FillSkipped, Offset: max(min(lost.end, f.state.From.End), f.state.SkippedTo)}
	if lost.base > f.start && f.mayHaveGaps() {
		r.Outcome, r.GapFrom = metadata.FillGap, lost.base
	}
	if err := f.report(ctx, r); err != nil {
		return err
	}
	f.state.Lose(r.GapFrom, r.Offset)
	f.start = max(f.start, f.state.SkippedTo)
	return nil
}

// download appends what the log lacks below the stored end: records, and the markers in its gaps.
func (f *Filling) download(ctx context.Context, m *object.Manifest) error {
	end := f.state.StoredEnd()
	for _, g := range f.state.Gaps {
		if g.From >= end {
			break
		}
		if err := f.downloadTo(ctx, m, g.From); err != nil {
			return err
		}
		if err := f.crossGap(ctx, m, metadata.RestoreGap{From: g.From, To: min(g.To, end)}); err != nil {
			return err
		}
	}
	return f.downloadTo(ctx, m, end)
}

// crossGap ends the open transactions in the first offsets of a gap, and moves the log to its end. Their own markers may be lost, and the
// producer's next marker would then decide them. The chunk before the gap lists those that were aborted (S4). If they cannot be ended, it
// returns the loss of all earlier records.
func (f *Filling) crossGap(ctx context.Context, m *object.Manifest, g metadata.RestoreGap) error {
	if f.Log.End() >= g.To {
		return nil
	}
	if err := f.extendTo(ctx, g.From); err != nil {
		return err
	}
	open := f.Log.OpenTransactions()
	if len(open) == 0 {
		return f.extendTo(ctx, g.To)
	}
	giveUp := &lostError{0, g.To, fmt.Errorf("the transactions that are open at offset %d cannot be ended", g.From)}
	// An earlier leader may have read a part of the gap before it was lost. The chunk before it does not know those transactions.
	if int64(len(open)) > g.To-f.Log.End() || open[len(open)-1].FirstOffset >= g.From {
		return giveUp
	}
	var footer *object.Footer
	e, _, err := m.Find(f.saved.pages(ctx), g.From-1) // it exists, because the gap is below the end
	if err == nil {
		footer, err = f.saved.footer(ctx, e)
	}
	if _, lost := errors.AsType[*lostError](err); lost {
		return giveUp
	} else if err != nil {
		return err
	}
	aborted := footer.AbortedIn(g.From, g.From)
	for _, t := range open {
		commit := !slices.ContainsFunc(aborted, func(a object.Aborted) bool { return a.ProducerID == t.ProducerID })
		if err := f.appendMarker(ctx, t.ProducerID, t.ProducerEpoch, commit); err != nil {
			return err
		}
	}
	return f.extendTo(ctx, g.To)
}

// extendTo moves the end of the log up to an offset, if it is below.
func (f *Filling) extendTo(ctx context.Context, offset int64) error {
	if f.Log.End() >= offset {
		return nil
	}
	return f.Log.AppendGap(ctx, offset)
}

// fillAltered downloads a log with a cut or gaps. Nothing is copied: the next backup uploads it.
func (f *Filling) fillAltered(ctx context.Context, m *object.Manifest) error {
	var spanning []object.Transaction
	if m != nil {
		if err := f.download(ctx, m); err != nil {
			return err
		}
		if f.state.Cut == nil { // what is open at a cut had not committed by then
			spanning = m.Transactions
		}
	}
	end := f.state.StoredEnd()
	if err := f.extendTo(ctx, end); err != nil {
		return err
	}
	if err := f.close(ctx, end, spanning); err != nil {
		return err
	}
	return f.report(ctx, metadata.FillReport{Outcome: metadata.FillComplete, Offset: f.Log.End()})
}

package partition

import (
	"context"
	"errors"
	"fmt"
	"math"
	"path/filepath"
	"slices"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
)

// replacement writes the segments that take the place of a damaged one. There may be several, because one segment stands for all
// missing files next to it.
type replacement struct {
	*mender
	old     *segment.Segment
	from    int64 // the first offset of old that the log needs
	next    int64 // the offset after the last batch
	done    []*segment.Segment
	w       *cleanedSegment   // nil between segments
	aborted []segment.Aborted // of w

	// The aborted transactions come from the old list, or else are derived from the batches. A donor's list would not do: it lacks
	// the transactions whose records the donor never copied.
	listed map[int64]segment.Aborted // by marker; nil if they are derived
	open   openTransactions          // nil until the first transaction needs it
}

// rewrite replaces a sealed segment.
func (m *mender) rewrite(ctx context.Context, old *segment.Segment, holes []Span) (err error) {
	s := m.l.store
	r := &replacement{mender: m, old: old, from: max(old.Base, m.l.Start())}
	all := Span{r.from, old.End.Load()}
	if err := m.prepareDir(old.Size.Load()); err != nil {
		return err
	}
	if !old.ListLost() && !slices.ContainsFunc(m.loss.markersIn(all), func(k gapMarker) bool { return k.guessed }) {
		list, err := old.AbortedFrom(s.fs, r.from)
		if err != nil {
			return fmt.Errorf("read aborted transactions: %w", err)
		}
		r.listed = map[int64]segment.Aborted{}
		for _, a := range list {
			r.listed[a.Marker] = a
		}
	}
	defer func() { err = errors.Join(err, r.removeUnpublished()) }()
	if err := m.walk(ctx, all, holes, r); err != nil {
		return err
	}
	if err := r.reach(all.To, all.To); err != nil {
		return err
	}
	if err := r.finish(all.To); err != nil {
		return err
	}
	if err := m.loss.confirm(); err != nil {
		return err
	}
	s.maint.Lock()
	defer s.maint.Unlock()
	if err := m.raiseVerbatim(); err != nil {
		return err
	}
	if err := m.syncDir(); err != nil {
		return err
	}
	if !m.l.exchange([]*segment.Segment{old}, r.done...) {
		return errAbandoned
	}
	r.done = nil
	return s.saveState(m.l)
}

// MendLacksBytes returns how much more free space Mend needs for the largest damaged segment, or 0.
func MendLacksBytes(l *Log) int64 {
	var largest int64
	if segs := l.segs.Load(); segs != nil {
		for _, seg := range *segs {
			if slices.ContainsFunc(seg.Flaws(), func(f segment.Flaw) bool { return f.To > l.Start() }) {
				largest = max(largest, seg.Size.Load())
			}
		}
	}
	return max(largest-l.store.room(), 0)
}

// prepareDir checks that the disk has room for some bytes, and creates the log's directory, which may have been removed.
func (m *mender) prepareDir(bytes int64) error {
	if err := m.l.store.requireRoom(bytes); err != nil {
		return err
	}
	return m.l.CheckDir()
}

func (m *mender) syncDir() error {
	s, dir := m.l.store, m.l.dir()
	return m.wrote(s.syncDirs([]string{dir, filepath.Dir(dir), s.topicsDir, s.opts.Dir}))
}

func (r *replacement) batch(ctx context.Context, b *recordbatch.Batch) error {
	if b.BaseOffset < r.next || b.BaseOffset < r.from && r.from > r.l.Start() { // only the log start lies within a batch
		return fmt.Errorf("batch %d overlaps the one before it: %w", b.BaseOffset, ErrBadBatch)
	}
	if err := r.reach(b.BaseOffset, b.LastOffset()+1); err != nil {
		return err
	}
	limit := min(max(r.run.cfg.SegmentBytes, r.old.Size.Load()), segment.MaxBytes)
	if size := r.w.end(); size > 0 && size+int64(len(b.Bytes)) > limit {
		if err := r.begin(b.BaseOffset); err != nil {
			return err
		}
	}
	if err := r.noteAborted(ctx, b); err != nil {
		return err
	}
	r.next = b.LastOffset() + 1
	return r.wrote(r.w.add(b.Bytes))
}

// lost leaves a gap, with the markers that the plan has for it.
func (r *replacement) lost(ctx context.Context, s Span) error {
	if err := r.giveUp(s); err != nil {
		return err
	}
	for _, k := range r.loss.markersIn(s) {
		b, err := k.build(r.l)
		if err != nil {
			return err
		}
		if _, err := visitBatches(ctx, b, r.batch); err != nil {
			return err
		}
	}
	return nil
}

// reach opens a segment that can hold the offsets from base to end. A segment spans at most 2^31 offsets.
func (r *replacement) reach(base, end int64) (err error) {
	if r.w == nil {
		err = r.begin(min(base, r.old.Base))
	}
	for err == nil && end-1-r.w.Seg.Base > math.MaxInt32 {
		err = r.begin(min(base, max(r.next, r.w.Seg.Base+math.MaxInt32)))
	}
	return err
}

// begin finishes the open segment, and creates the next one at offset base.
func (r *replacement) begin(base int64) (err error) {
	if r.w != nil {
		err = r.finish(base)
	}
	if err == nil {
		r.w, err = r.run.create(&segment.Segment{Name: segment.Name{Base: base, Gen: r.old.Gen}, OpenedMs: r.old.OpenedMs})
	}
	return err
}

// finish makes the open segment durable. It ends at offset end.
func (r *replacement) finish(end int64) error {
	if len(r.aborted) > 0 {
		s := r.l.store
		s.maint.Lock()
		err := r.run.setPoints(func() {})
		if err == nil {
			err = r.wrote(r.w.Seg.WriteAborted(s.fs, r.aborted))
		}
		s.maint.Unlock()
		if err != nil {
			return fmt.Errorf("write aborted transactions of %s: %w", r.w.Seg.Path, err)
		}
	}
	if err := r.wrote(r.w.finish(end)); err != nil {
		return err
	}
	r.done, r.w, r.aborted = append(r.done, r.w.Seg), nil, nil
	return nil
}

func (r *replacement) removeUnpublished() (err error) {
	if r.w != nil {
		err = r.w.discard()
	}
	for _, seg := range r.done {
		err = errors.Join(err, segment.Remove(r.l.store.fs, seg.Path))
	}
	return err
}

// noteAborted lists the transaction that a batch aborts. An old entry whose marker the donor has purged is dropped (K2).
func (r *replacement) noteAborted(ctx context.Context, b *recordbatch.Batch) (err error) {
	if !b.Transactional() && !b.Control() {
		return nil
	}
	if r.listed == nil && r.open == nil {
		r.open = openTransactions{}
		err := r.walkOwn(ctx, Span{r.l.CleanPoints().Clean, r.from}, func(_ context.Context, b *recordbatch.Batch) error {
			_, _, err := r.open.follow(b)
			return err
		})
		if err != nil {
			return fmt.Errorf("find open transactions: %w", err)
		}
	}
	a, aborts := r.listed[b.BaseOffset]
	if r.listed == nil {
		a, aborts, err = r.open.follow(b)
	}
	if aborts {
		r.aborted = append(r.aborted, a)
	}
	return err
}

// openTransactions are the first offsets of the transactions that are open at some offset, by producer.
type openTransactions map[int64]int64

// follow applies the next batch, and returns the transaction that it aborts.
func (o openTransactions) follow(b *recordbatch.Batch) (a segment.Aborted, aborts bool, _ error) {
	first, open := o[b.ProducerID]
	if !open && b.Transactional() && !b.Control() {
		o[b.ProducerID] = b.BaseOffset
	}
	if !open || !b.Control() {
		return a, false, nil
	}
	delete(o, b.ProducerID)
	if m, err := recordbatch.ParseMarker(b.Bytes); err != nil || m.Commit {
		return a, false, err
	}
	a = segment.Aborted{Producer: b.ProducerID, First: first, Marker: b.BaseOffset, Stable: b.BaseOffset + 1}
	for _, first := range o {
		a.Stable = min(a.Stable, first)
	}
	return a, true, nil
}

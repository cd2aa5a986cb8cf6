package partition

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
)

// sealActive ends a damaged active segment at its published size, even if its file is gone, so that it can be replaced like any other.
// First the damaged batches of the view are replaced, and placed batches move to the WAL.
func (m *mender) sealActive(ctx context.Context) error {
	l, s := m.l, m.l.store
	segs, err := l.segments()
	if err != nil {
		return err
	}
	l.mu.Lock()
	writable, segEnd := l.damaged == nil, l.segEnd.Load()
	l.mu.Unlock()
	placed := &placedPatches{mender: m, holes: m.holesFrom(segEnd), batches: map[int64][]byte{}}
	activeDamaged := len(segs) > 0 && (!writable || len(m.holesOf(segs[len(segs)-1])) > 0)
	if !activeDamaged && len(placed.holes) == 0 {
		return nil
	}
	for _, h := range placed.holes {
		if err := m.walk(ctx, h, []Span{h}, placed); err != nil {
			return err
		}
	}
	if err := m.prepareDir(0); err != nil {
		return err
	}
	if len(placed.holes) > 0 {
		if err := m.loss.confirm(); err != nil {
			return err
		}
	}
	s.maint.Lock()
	defer s.maint.Unlock()
	if err := placed.moveToWAL(); err != nil {
		return fmt.Errorf("move placed batches of %s: %w", l.id, err)
	}
	if activeDamaged || placed.leftSegment {
		if err := m.roll(); err != nil {
			return fmt.Errorf("seal the active segment of %s: %w", l.id, err)
		}
	}
	return s.saveState(l)
}

// roll creates an empty active segment. It takes the place of an old one without offsets. Store.maint is held.
func (m *mender) roll() error {
	l, s := m.l, m.l.store
	segs, err := l.segments()
	if err != nil || len(segs) == 0 {
		return err
	}
	last := segs[len(segs)-1]
	next := segment.New(l.dir(), last.End.Load())
	next.OpenedMs = s.opts.Now().UnixMilli()
	if next.Base == last.Base {
		s.files.Forget(last)
		segs = segs[:len(segs)-1]
	} else if err := m.cutTail(last); err != nil {
		return err
	}
	if err := s.clearOffsets(l.id, last.Base, next.Base); err != nil {
		return err
	}
	if err := segment.Remove(s.fs, next.Path); err != nil {
		return err
	}
	h, err := segment.Create(s.fs, next)
	if err != nil {
		return err
	}
	defer h.Close()
	if err = m.wrote(h.Log.Sync()); err == nil {
		err = m.syncDir()
	}
	if err != nil {
		return errors.Join(err, segment.Remove(s.fs, next.Path))
	}
	next.Publish(0, next.Base, false)
	segs = append(slices.Clip(segs), next)
	l.segMu.Lock()
	defer l.segMu.Unlock()
	return m.run.setPoints(func() {
		l.segs.Store(&segs)
		l.active = activeMark{base: next.Base}
	})
}

// cutTail removes the bytes after the published ones (W7). If it cannot, States record the size, so that a start notices them.
func (m *mender) cutTail(seg *segment.Segment) error {
	f, err := m.l.store.fs.OpenFile(seg.Path+segment.LogSuffix, os.O_RDWR, 0)
	if err != nil && !isDamage(err) {
		return err
	}
	if err != nil {
		seg.Gaps.Store(true)
		return nil
	}
	defer f.Close()
	size, err := f.Size()
	if err != nil || size <= seg.Size.Load() {
		return err
	}
	if err := f.Truncate(seg.Size.Load()); err != nil {
		return m.wrote(err)
	}
	return m.wrote(f.Sync())
}

// placedPatches collects the replacements of the damaged batches of the view, placed or not. They are limited like the view.
type placedPatches struct {
	*mender
	holes   []Span
	batches map[int64][]byte // by base offset

	leftSegment bool // the active segment has bytes that nothing refers to any more
}

func (p *placedPatches) batch(_ context.Context, b *recordbatch.Batch) error {
	p.batches[b.BaseOffset] = slices.Clone(b.Bytes)
	return nil
}

func (p *placedPatches) lost(_ context.Context, s Span) error { return p.giveUp(s) }

// moveToWAL durably replaces each placed or damaged batch by a Move record. It begins with the newest, because a batch of another size
// shifts the positions of all later ones. Store.maint is held.
func (p *placedPatches) moveToWAL() error {
	l, s := p.l, p.l.store
	if _, _, err := l.settlePlaced(); err != nil {
		return err
	}
	if err := p.raiseVerbatim(); err != nil {
		return err
	}
	if err := s.syncWAL(); err != nil { // only durable batches may move
		return err
	}
	l.mu.Lock()
	view := slices.Clone(l.view)
	l.mu.Unlock()
	for _, e := range slices.Backward(view) {
		patched := slices.ContainsFunc(p.holes, Span{e.base, e.last() + 1}.overlaps)
		if !e.placed() && !patched {
			continue
		}
		p.leftSegment = p.leftSegment || e.placed()
		batch, err := fetch(l, nil, []entry{e})
		if patched || (err != nil && e.last() < l.Start()) {
			batch, err = p.replacementFor(&e)
		}
		if err == nil {
			err = p.move(&e, batch)
		}
		if err != nil {
			return err
		}
	}
	return s.syncWAL()
}

// replacementFor returns a donor's batch, a new marker, or a gap. Consumers reach the end offset only by a batch (K3), so the last
// gap becomes a filler.
func (p *placedPatches) replacementFor(e *entry) ([]byte, error) {
	if batch := p.batches[e.base]; batch != nil {
		return batch, nil
	}
	if err := p.l.RaiseVerbatim(e.last() + 1); err != nil {
		return nil, err
	}
	if markers := p.loss.markersIn(Span{e.base, e.last() + 1}); len(markers) > 0 {
		return markers[0].build(p.l)
	}
	if e.last()+1 < p.l.End() {
		return recordbatch.AppendGap(nil, e.base, e.last(), e.epoch), nil
	}
	return recordbatch.BuildFiller(e.base, e.last(), e.epoch, e.maxTs)
}

func (p *placedPatches) move(e *entry, batch []byte) error {
	l := p.l
	h, err := recordbatch.ParseHeader(batch)
	if err != nil || h.LastOffset() != e.last() {
		return fmt.Errorf("batch %d: %w", e.base, ErrBadBatch)
	}
	if !l.store.fitsWAL(len(batch), 0) {
		return ErrWALFull
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	i := l.find(e.base)
	if l.usable() != nil || i == len(l.view) || l.view[i] != *e {
		return errAbandoned
	}
	ref, err := l.store.appendSmall(kindMove, prefix{id: l.id, epoch: e.epoch, offset: e.base}, batch, nil, 0)
	if err != nil {
		return mapWALError(err)
	}
	l.beforeRemoval()
	l.forgetSizes(l.view[i : i+1])
	l.view[i] = viewEntry(&h, e.epoch, ref)
	l.countSizes(l.view[i : i+1])
	l.movedEnd = max(l.movedEnd, e.last()+1)
	l.rewrites.Add(1)
	return nil
}

package partition

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
)

// This file replaces damaged ranges by another replica's batches (F8) or by gaps (F9). README.md has the rules.

// ErrNoDonor is returned when a damaged range stays, because no replica supplies it and no plan gives it up.
var ErrNoDonor = errors.New("no replica can supply the damaged range")

// Span is the offsets from From to To, excluding To.
type Span struct{ From, To int64 }

func (s Span) overlaps(o Span) bool { return s.From < o.To && o.From < s.To }
func (s Span) covers(o Span) bool   { return s.From <= o.From && o.To <= s.To }

// Patch replaces the beginning of a damaged span.
type Patch struct {
	Batches  []byte
	Next     int64 // the offset after the patch
	Verbatim int64 // the log's verbatim point must rise to it
	Lost     bool  // no replica has the offsets up to Next
}

// Donors are the other replicas of a damaged log.
type Donors interface {
	// Offer reports whether Fetch is expected to supply all of a span. It does not block.
	Offer(Span) bool
	// Fetch returns a patch for the beginning of a span.
	Fetch(context.Context, Span) (Patch, error)
}

// mender is one attempt to replace the damaged ranges of a log. It holds Log.rewriting.
type mender struct {
	run      cleanRun // creates segments, and notices a reset
	l        *Log
	donors   Donors
	loss     *Loss // what may be given up
	verbatim int64 // that the patches so far need
}

// newMender waits for a run of the cleaner to end. The caller must call close.
func newMender(ctx context.Context, l *Log, donors Donors, loss *Loss) (*mender, error) {
	for ; !l.rewriting.TryLock(); time.Sleep(tick) {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	return &mender{run: cleanRun{s: l.store, l: l, gen: l.viewGen, cfg: *l.cfg}, l: l, donors: donors, loss: loss}, nil
}

func (m *mender) close() { m.l.rewriting.Unlock() }

// Mend replaces the known damage of a log by what donors supply, and gives up the ranges of loss, which may be nil. Each segment is
// replaced atomically (K8), and only if all its ranges can be. It returns how many were, also with an error such as ErrNoDonor.
func Mend(ctx context.Context, l *Log, donors Donors, loss *Loss) (replaced int, err error) {
	if loss == nil {
		loss = new(Loss)
	}
	if err := moveWALDamageToSegments(ctx, l); err != nil {
		return 0, err
	}
	m, err := newMender(ctx, l, donors, loss)
	if err != nil {
		return 0, err
	}
	defer m.close()
	// Without placeholders, no State can be written until sealActive has replaced the damage of the view.
	if err := l.SyncMended(); err != nil && !errors.Is(err, errNoPlaceholders) {
		return 0, err
	}
	unsealed := m.sealActive(ctx)
	segs, err := l.segments()
	if err != nil {
		return 0, err
	}
	discards := len(loss.Ranges) > 0
	for _, seg := range segs[:max(len(segs)-1, 0)] {
		holes := m.holesOf(seg)
		if len(holes) == 0 {
			continue
		}
		failed := ErrNoDonor
		if discards || !slices.ContainsFunc(holes, func(h Span) bool { return !donors.Offer(h) }) {
			failed = m.rewrite(ctx, seg, holes)
		}
		if failed == nil {
			replaced++
			l.store.needClean(l) // which also removes the old files after their last reader
			continue
		}
		if err == nil || errors.Is(err, ErrNoDonor) {
			err = fmt.Errorf("replace segment %s: %w", seg.Path, failed)
		}
		if discards { // the markers of later segments rely on those of this one
			break
		}
	}
	return replaced, errors.Join(unsealed, err)
}

// SyncMended makes all replacements of segments durable. It must succeed before a donor's copy is erased.
func (l *Log) SyncMended() error {
	s := l.store
	s.maint.Lock()
	defer s.maint.Unlock()
	l.mu.Lock()
	saved := l.points == l.reached
	l.mu.Unlock()
	if n := len(l.replaced); saved && (n == 0 || l.replaced[n-1].durable) {
		return s.syncWAL()
	}
	if err := s.saveState(l); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.reached = l.points // donors are judged by it
	return nil
}

// Unrecovered reports whether the start found the log's records in the WAL incomplete, so that nothing can be read.
func (l *Log) Unrecovered() bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.fault != nil
}

// sectionWithdrawn is the tag of an empty section in the States of a withdrawn log.
const sectionWithdrawn = 3

// Withdraw durably marks the log as one that has to be rebuilt, because its leader discards a range (F9). Only a Reset ends the mark.
func (l *Log) Withdraw() error {
	if l.withdrawn.Store(true); l.Unrecovered() { // which lasts until a Reset too
		return nil
	}
	l.store.maint.Lock()
	defer l.store.maint.Unlock()
	return l.store.saveState(l)
}

// Withdrawn reports whether the log has the mark of Withdraw.
func (l *Log) Withdrawn() bool { return l.withdrawn.Load() }

// holesOf returns the spans of a segment that are to be replaced, in order.
func (m *mender) holesOf(seg *segment.Segment) []Span {
	holes := slices.Clone(m.loss.yielded)
	for _, f := range seg.Flaws() {
		holes = append(holes, Span{f.From, f.To})
	}
	return clipSpans(holes, Span{max(seg.Base, m.l.Start()), seg.End.Load()})
}

// holesFrom returns the damaged spans from an offset on.
func (m *mender) holesFrom(from int64) (holes []Span) {
	for _, d := range m.l.Damage() {
		holes = append(holes, Span{d.From, d.To})
	}
	return clipSpans(holes, Span{from, m.l.End()})
}

// clipSpans sorts spans, and returns their union within bounds.
func clipSpans(spans []Span, bounds Span) (out []Span) {
	slices.SortFunc(spans, func(a, b Span) int { return cmp.Compare(a.From, b.From) })
	for _, s := range spans {
		s = Span{max(s.From, bounds.From), min(s.To, bounds.To)}
		switch n := len(out) - 1; {
		case s.From >= s.To:
		case n >= 0 && s.From <= out[n].To:
			out[n].To = max(out[n].To, s.To)
		default:
			out = append(out, s)
		}
	}
	return out
}

// visitor receives the content of a log in the order of its offsets.
type visitor interface {
	batch(context.Context, *recordbatch.Batch) error
	lost(context.Context, Span) error
}

// walk visits a span as it will be: with the donors' batches in the holes, and the log's own elsewhere.
func (m *mender) walk(ctx context.Context, all Span, holes []Span, v visitor) error {
	at := all.From
	for _, h := range holes {
		if err := m.walkOwn(ctx, Span{at, h.From}, v.batch); err != nil {
			return err
		}
		for at = h.From; at < h.To; {
			p, err := m.fetch(ctx, Span{at, h.To})
			switch {
			case err != nil:
			case p.Lost:
				err = v.lost(ctx, Span{at, p.Next})
			default:
				_, err = visitBatches(ctx, p.Batches, v.batch)
			}
			if err != nil {
				return err
			}
			at = p.Next
		}
	}
	return m.walkOwn(ctx, Span{at, all.To}, v.batch)
}

// walkOwn visits the log's batches in a span. It records the damage that it finds, for the next attempt.
func (m *mender) walkOwn(ctx context.Context, s Span, visit func(context.Context, *recordbatch.Batch) error) (err error) {
	var buf []byte
	for at := s.From; at < s.To; {
		buf, err = m.l.Read(buf[:0], at, s.To, cleanBytes, true)
		if err == nil && len(buf) == 0 && s.To > m.l.verbatim.Load() {
			err = fmt.Errorf("read %s: no batch from %d to %d: %w", m.l.id, at, s.To, ErrCorrupt)
		}
		if isDamage(err) {
			_, unchecked := m.l.FindDamage(ctx, at, s.To)
			return errors.Join(err, unchecked)
		}
		if err != nil || len(buf) == 0 {
			return err
		}
		if at, err = visitBatches(ctx, buf, visit); err != nil {
			return err
		}
	}
	return nil
}

// visitBatches visits each of some batches, and returns the offset after them.
func visitBatches(ctx context.Context, batches []byte, visit func(context.Context, *recordbatch.Batch) error) (next int64, _ error) {
	for b, err := range recordbatch.Batches(batches) {
		if err == nil {
			err = visit(ctx, &b)
		}
		if err != nil {
			return next, err
		}
		next = b.LastOffset() + 1
	}
	return next, ctx.Err()
}

// fetch returns a verified patch for the beginning of a span. What the plan gives up is not asked for again.
func (m *mender) fetch(ctx context.Context, s Span) (Patch, error) {
	if i := slices.IndexFunc(m.loss.Ranges, s.overlaps); i >= 0 {
		given := m.loss.Ranges[i]
		if given.From <= s.From {
			return Patch{Next: min(s.To, given.To), Lost: true}, nil
		}
		s.To = given.From
	}
	p, err := m.donors.Fetch(ctx, s)
	if err == nil {
		err = m.check(ctx, &p, s)
	}
	if err != nil {
		return p, fmt.Errorf("fetch offsets %d to %d: %w", s.From, s.To-1, err)
	}
	return p, nil
}

// check returns ErrBadBatch unless a patch is within the span, has gaps only below the verbatim point, and has batches with valid
// checksums and the leader epochs of this log.
func (m *mender) check(ctx context.Context, p *Patch, s Span) error {
	if p.Next <= s.From || p.Next > s.To {
		return fmt.Errorf("the answer ends at %d: %w", p.Next, ErrBadBatch)
	}
	if p.Lost {
		return nil
	}
	at, gapsTo := s.From, max(p.Verbatim, m.l.verbatim.Load())
	_, err := visitBatches(ctx, p.Batches, func(_ context.Context, b *recordbatch.Batch) error {
		epoch, _ := m.l.EpochAt(b.LastOffset())
		fits := b.BaseOffset <= max(at, gapsTo) && b.LastOffset() >= at && b.LastOffset() < p.Next
		if !fits || b.Gap() || b.LeaderEpoch != epoch || recordbatch.Checksum(b.Bytes) != b.CRC {
			return fmt.Errorf("batch %d of epoch %d: %w", b.BaseOffset, b.LeaderEpoch, ErrBadBatch)
		}
		at = b.LastOffset() + 1
		return nil
	})
	if err == nil && p.Next > max(at, gapsTo) {
		err = fmt.Errorf("no batch from offset %d on: %w", at, ErrBadBatch)
	}
	if err == nil {
		m.verbatim = max(m.verbatim, p.Verbatim)
	}
	return err
}

// giveUp returns ErrNoDonor unless the plan has a span.
func (m *mender) giveUp(s Span) error {
	if !slices.ContainsFunc(m.loss.Ranges, func(r Span) bool { return r.covers(s) }) {
		return ErrNoDonor
	}
	m.verbatim = max(m.verbatim, s.To)
	return nil
}

// raiseVerbatim covers the gaps of the patches before anyone can read them (K1).
func (m *mender) raiseVerbatim() (err error) {
	changed := m.run.setPoints(func() { err = m.l.recordVerbatim(m.verbatim) })
	return cmp.Or(changed, err)
}

// wrote passes on the result of a write or sync, whose failure ends the process.
func (m *mender) wrote(err error) error {
	m.l.store.stopIfFailed(err)
	return err
}

// SkipStoredDamage moves the start of a tiered log past the damage that the object store has for good, and reports whether it moved.
func (l *Log) SkipStoredDamage() (moved bool, err error) {
	damage := l.Damage()
	var notify func()
	l.mu.Lock()
	if t := l.tier; t != nil && t.tiered {
		start, limit := int64(0), min(t.limit, l.hw.Load())
		for _, d := range damage {
			if d.From < limit {
				start = min(d.To, limit)
			}
		}
		notify = t.moved
		moved, err = l.recordStart(start)
	}
	l.mu.Unlock()
	if moved {
		l.store.needTrim(l)
	}
	if moved && notify != nil {
		notify()
	}
	return moved, err
}

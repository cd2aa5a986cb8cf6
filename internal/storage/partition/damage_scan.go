package partition

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"sort"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
)

// FindDamage reopens and reads every segment with offsets in [from, to), and the batches above the segments if to reaches
// them. Its findings replace what Damage had for those. next is the end of what it has read. It also rebuilds wrong lists
// of aborted transactions. An error means that something could not be checked.
func (l *Log) FindDamage(ctx context.Context, from, to int64) (next int64, err error) {
	for range readAttempts {
		segEnd := l.segEnd.Load()
		segs, err := l.segments()
		if err != nil && !isDamage(err) {
			return from, err
		}
		next = segEnd
		for _, seg := range segs {
			if end := seg.End.Load(); end > from && seg.Base < to {
				if err := l.scanSegment(ctx, seg, false); err != nil {
					return from, err
				}
				next = end
			}
		}
		if err := l.rebuildLists(ctx); err != nil {
			return from, err
		}
		if to <= segEnd {
			return next, nil
		}
		if next, err = l.scanView(from, segEnd); !errors.Is(err, errMoved) {
			return next, err
		}
	}
	return from, fmt.Errorf("scan %s: %w on every attempt", l.id, errMoved)
}

// scanSegment sets the flaws of a segment. If quick, it reads no more than the known ones while those persist.
func (l *Log) scanSegment(ctx context.Context, seg *segment.Segment, quick bool) error {
	l.damage.scanning.Lock()
	defer l.damage.scanning.Unlock()
	v := l.verifier(seg)
	was := len(seg.Flaws())
	err := l.store.verifySegment(ctx, seg, &v, quick)
	if isDamage(err) {
		seg.Lose(err)
		err = nil
	}
	if len(seg.Flaws()) > 0 {
		l.damage.seen.Store(true)
	}
	if len(seg.Flaws()) < was && v.Sealed {
		seg.Unprepare() // its largest timestamp may have been unreadable
	}
	return err
}

// verifier returns a Verifier for what a segment has now. The caller opens its Files.
func (l *Log) verifier(seg *segment.Segment) segment.Verifier {
	l.mu.Lock()
	v := segment.Verifier{Size: seg.Size.Load(), End: seg.End.Load(), Sealed: seg.Base != l.active.base}
	if seg.Gaps.Load() {
		v.GapsTo = l.verbatim.Load()
	}
	l.mu.Unlock()
	v.Check = l.epochCheck()
	return v
}

// verifySegment is scanSegment for a segment that can be opened.
func (s *Store) verifySegment(ctx context.Context, seg *segment.Segment, v *segment.Verifier, quick bool) (err error) {
	wrongList := seg.CheckList(s.fs)
	if wrongList == nil {
		_, _, wrongList = seg.ListedIn(s.fs, seg.Base, v.End+1)
	}
	if wrongList != nil && !errors.Is(wrongList, segment.ErrWrongList) {
		return wrongList
	}
	s.files.Forget(seg)
	if v.Files, err = s.files.OpenUnchecked(seg); err != nil {
		return err
	}
	defer s.files.Release(v.Files)
	if size, err := v.Files.Log.Size(); err == nil && size > v.Size && v.Sealed && !seg.Gaps.Load() { // the file was put back
		v.Size = size
		seg.Size.Store(size)
	}
	if quick && wrongList == nil && v.Persists() {
		return nil
	}
	var sum uint32
	flaws, err := v.Run(ctx, func(h *recordbatch.Header, _ int64) {
		batch := sumOf(h)
		sum = batch.Extend(sum)
	})
	if err != nil {
		return err
	}
	if err := checkSum(seg.Path, seg.Sum, sum); err != nil && len(flaws) == 0 {
		flaws = []segment.Flaw{{From: seg.Base, To: v.End, End: v.Size, Err: err}}
	}
	if wrongList == nil {
		seg.SetFlaws(flaws)
	} else if len(flaws) > 0 { // so the list cannot be rebuilt
		return flaws[0].Err
	}
	return wrongList
}

// scanView reads the batches of the view, after the segments were scanned from offset from to segEnd.
func (l *Log) scanView(from, segEnd int64) (next int64, err error) {
	l.mu.Lock()
	view, gen, next := slices.Clone(l.view), l.viewGen, l.end.Load()
	now := l.segEnd.Load()
	// Known ranges that have moved to a segment stay until that is scanned.
	unscanned := slices.DeleteFunc(slices.Clone(l.damage.view), func(d Damage) bool { return d.From >= now || d.From >= from && min(d.To, now) <= segEnd })
	l.mu.Unlock()
	var buf []byte
	var found []Damage
	for i := range view {
		e := &view[i]
		switch buf, err = fetch(l, buf[:0], view[i:i+1]); {
		case err == nil:
		case !l.holds(e):
			return from, errMoved
		case !isDamage(err):
			return from, err
		case len(found) > 0 && found[len(found)-1].To == e.base:
			found[len(found)-1].To = e.last() + 1
		case len(found) < MaxDamage:
			found = append(found, Damage{e.base, e.last() + 1, err})
			l.damage.seen.Store(true)
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if gen != l.viewGen {
		return from, errMoved
	}
	l.damage.view = append(unscanned, found...)
	return next, nil
}

// confirmDamage finds the cause of an error that names no offset.
func (l *Log) confirmDamage() error {
	_, err := l.FindDamage(l.store.context(), l.Start(), l.End())
	if err == nil && l.Fault() == nil {
		if err = l.CheckDir(); isDamage(err) {
			l.setDamaged(err)
		}
	}
	return err
}

// examine is segmentMaxTs that scans a segment whose end is not as expected.
func (l *Log) examine(seg *segment.Segment) (maxTs int64, err error) {
	if maxTs, err = l.segmentMaxTs(seg); !isDamage(err) && !seg.Short() || len(seg.Flaws()) > 0 {
		return maxTs, err
	}
	if err := l.scanSegment(l.store.context(), seg, true); err != nil {
		return 0, err
	}
	return l.segmentMaxTs(seg)
}

// epochCheck returns a function that compares the leader epoch of a batch in a segment with the lineage. No CRC covers it.
func (l *Log) epochCheck() func(*recordbatch.Header) error {
	segEnd := l.segEnd.Load()
	lineage := l.Lineage()
	return func(h *recordbatch.Header) error {
		i := sort.Search(len(lineage), func(i int) bool { return lineage[i].Start > h.LastOffset() })
		if i == 0 || h.LastOffset() >= segEnd || lineage[i-1].Epoch == h.LeaderEpoch {
			return nil
		}
		return fmt.Errorf("batch %d of %s has leader epoch %d instead of %d: %w", h.BaseOffset, l.id, h.LeaderEpoch, lineage[i-1].Epoch, ErrCorrupt)
	}
}

// checkEpochs applies epochCheck to batches that Read has returned.
func (l *Log) checkEpochs(batches []byte) error {
	check := l.epochCheck()
	for b := range recordbatch.Batches(batches) {
		if err := check(&b.Header); err != nil {
			return err
		}
	}
	return nil
}

// audit is a reader for comparisons. It also checks what reads for clients do not: leader epochs, and that open files still
// have their paths.
type audit struct {
	l       *Log
	epoch   func(*recordbatch.Header) error
	checked *segment.Segment
}

// read returns the next batches in buf.
func (a *audit) read(buf []byte, from, to int64) (_ []byte, err error) {
	l := a.l
	if buf, err = l.Read(buf[:0], from, to, checksumBytes, true); err != nil {
		return buf, err
	}
	last := from
	for b := range recordbatch.Batches(buf) { // verified by Read
		if err := a.epoch(&b.Header); err != nil {
			return buf, err
		}
		last = b.LastOffset()
	}
	segs := l.segs.Load()
	if segs == nil {
		return buf, nil
	}
	i := segment.Find(*segs, last)
	if i < 0 || (*segs)[i] == a.checked || last >= (*segs)[i].End.Load() {
		return buf, nil
	}
	a.checked = (*segs)[i]
	f, err := l.store.fs.OpenFile(a.checked.Path+segment.LogSuffix, os.O_RDWR, 0)
	if err == nil {
		err = f.Close()
	}
	if err == nil && from <= max(a.checked.Base, l.Start()) { // once in each pass over the log
		err = a.checked.CheckList(l.store.fs)
	}
	if err == nil {
		return buf, nil
	}
	if err = l.segmentError(*segs, from, err); errors.Is(err, errMoved) { // trimmed or replaced since the read
		return buf, nil
	}
	return buf, err
}

// hasTransactions reports whether a batch in [from, end) belongs to a transaction, or may.
func (s *Snapshot) hasTransactions(from, end int64) bool {
	for from < end {
		buf, err := s.Read(nil, from, end, checksumBytes, true)
		if len(buf) == 0 {
			return err != nil
		}
		for b := range recordbatch.Batches(buf) { // verified by Read
			if from = b.LastOffset() + 1; b.Transactional() {
				return true
			}
		}
	}
	return false
}

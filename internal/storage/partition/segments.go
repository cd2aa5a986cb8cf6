package partition

import (
	"errors"
	"fmt"
	"slices"
	"sort"

	"github.com/chronik-io/chronik/internal/storage/segment"
)

// dir returns the directory of the partition's segments.
func (l *Log) dir() string { return l.store.partitionDir(l.id) }

// segments returns the segments, oldest first. The first call reads them from the directory.
func (l *Log) segments() ([]*segment.Segment, error) {
	if p := l.segs.Load(); p != nil {
		return *p, nil
	}
	l.segMu.Lock()
	defer l.segMu.Unlock()
	if p := l.segs.Load(); p != nil {
		return *p, nil
	}
	for range readAttempts {
		l.mu.Lock()
		start, segEnd, active, gen, recorded, err := l.start.Load(), l.segEnd.Load(), l.active, l.viewGen, l.recorded, l.usable()
		l.mu.Unlock()
		if err != nil {
			return nil, err
		}
		segs, err := l.listSegments(start, segEnd, active, recorded)
		l.mu.Lock()
		same := gen == l.viewGen
		if same && err == nil {
			l.segs.Store(&segs)
		} else if same && isDamage(err) {
			l.damage.unlisted = err
			l.damage.seen.Store(true)
		}
		l.mu.Unlock()
		if !same { // the list is from before a Reset
			continue
		}
		if err != nil {
			return nil, fmt.Errorf("open segments of %s: %w", l.id, err)
		}
		return segs, nil
	}
	return nil, fmt.Errorf("open segments of %s: the log changed on every attempt", l.id)
}

// listSegments reads the directory, hands obsolete segments to the background removal, and truncates the last segment to
// the synced end or the last placed batch (W6).
func (l *Log) listSegments(start, segEnd int64, active activeMark, recorded []sealedFile) ([]*segment.Segment, error) {
	names, err := segment.Names(l.store.fs, l.dir())
	if err != nil {
		return nil, err
	}
	names, old := currentSegments(names, recorded, start, active.base)
	if len(old) > 0 {
		// The record that made them obsolete must be durable first.
		if err := l.store.syncWAL(); err != nil {
			return nil, err
		}
		obsolete := segmentsIn(l.dir(), old)
		l.mu.Lock()
		if l.gone == nil { // otherwise the files may belong to a recreated log
			l.store.removeLater(l.id, obsolete)
		}
		l.mu.Unlock()
	}
	if active.base < 0 {
		return nil, checkCover(names, start, segEnd, active)
	}
	names = withMissing(names, recorded, start, active.base)
	segs, lists := make([]*segment.Segment, len(names)), l.recordedLists()
	for i, name := range names {
		seg := name.In(l.dir())
		if i+1 < len(names) {
			err = l.findSealedFile(seg, names[i+1].Base, findSealed(recorded, name.Base))
		} else {
			err = l.findActiveFile(seg, segEnd, active)
		}
		if seg.ExpectList(lists[seg.Base]); err == nil {
			err = seg.AdoptList(l.store.fs)
		}
		if isDamage(err) { // a scan may narrow it
			seg.Lose(err)
			l.damage.seen.Store(true)
		} else if err != nil {
			return nil, err
		}
		segs[i] = seg
	}
	return segs, nil
}

// withMissing adds names for the offsets from start on that no file covers, so that they can be reported as damaged and replaced. A
// segment that is not recorded seems to reach to the next file; see segment.Segment.Short.
func withMissing(names []segment.Name, recorded []sealedFile, start, active int64) []segment.Name {
	add := func(name segment.Name) {
		i := sort.Search(len(names), func(i int) bool { return names[i].Base >= name.Base })
		if name.Base <= active && (i == len(names) || names[i].Base > name.Base) {
			names = slices.Insert(names, i, name)
		}
	}
	for _, f := range slices.Backward(recorded) {
		if f.end > start {
			add(segment.Name{Base: f.end})
			add(f.Name)
		}
	}
	if add(segment.Name{Base: active}); names[0].Base > start {
		add(segment.Name{Base: start})
	}
	return names
}

// findSealedFile describes a segment that ends at offset end. f is its record, or nil.
func (l *Log) findSealedFile(seg *segment.Segment, end int64, f *sealedFile) error {
	seg.End.Store(end)
	if f != nil {
		seg.Size.Store(f.bytes)
		seg.Gaps.Store(true)
		seg.Sum = f.sum
	}
	info, err := l.store.fs.Stat(seg.Path + segment.LogSuffix)
	switch {
	case err != nil:
		return err
	case f != nil && (f.bytes != info.Size() || f.end != end):
		return fmt.Errorf("segment %s has %d bytes, %d were recorded up to offset %d: %w", seg.Path, info.Size(), f.bytes, f.end, ErrCorrupt)
	case f == nil && info.Size() == 0:
		return fmt.Errorf("segment %s is empty: %w", seg.Path, ErrCorrupt)
	}
	seg.Size.Store(info.Size())
	return nil
}

// findActiveFile describes the last segment, and truncates it to the synced end or the last placed batch (W6).
func (l *Log) findActiveFile(last *segment.Segment, segEnd int64, active activeMark) error {
	last.OpenedMs = l.store.opts.Now().UnixMilli()
	last.End.Store(segEnd)
	last.Size.Store(active.bytes)
	last.Gaps.Store(last.Base < l.verbatim.Load())
	info, err := l.store.fs.Stat(last.Path + segment.LogSuffix)
	if err != nil {
		return err
	}
	_, placed, err := l.settlePlaced()
	if err != nil {
		return err
	}
	last.Size.Store(info.Size())
	return errors.Join(last.Cut(l.store.fs, active.bytes, placed), last.CutAborted(l.store.fs, segEnd))
}

// checkCover returns ErrCorrupt if the segments do not reach from the log start to the active one.
func checkCover(names []segment.Name, start, segEnd int64, active activeMark) error {
	if active.base < 0 {
		if start < segEnd {
			return fmt.Errorf("log starts at %d, but no segment is recorded: %w", start, ErrCorrupt)
		}
		return nil
	}
	if n := len(names); n == 0 || names[n-1].Base != active.base || names[0].Base > start {
		return fmt.Errorf("segments do not cover %d to %d: %w", start, active.base, ErrCorrupt)
	}
	return nil
}

// currentSegments separates the segments of a log whose last one begins at active from old ones: those after the last
// one, those that the cleaner has replaced or not finished, and those that end at or below start.
func currentSegments(names []segment.Name, recorded []sealedFile, start, active int64) (current, old []segment.Name) {
	for _, name := range names {
		f := findSealed(recorded, name.Base)
		if name.Base <= active && (f == nil && name.Gen == 0 || f != nil && f.Name == name) {
			current = append(current, name)
		} else {
			old = append(old, name)
		}
	}
	for len(current) > 1 && current[1].Base <= start {
		old = append(old, current[0])
		current = current[1:]
	}
	return current, old
}

// findSealed returns the recorded segment that covers offset, or nil.
func findSealed(recorded []sealedFile, offset int64) *sealedFile {
	i := sort.Search(len(recorded), func(i int) bool { return recorded[i].end > offset })
	if i == len(recorded) || recorded[i].Base > offset {
		return nil
	}
	return &recorded[i]
}

package partition

import (
	"errors"
	"fmt"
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

// listSegments reads the directory, removes segments above the synced end and leftovers of the cleaner, and truncates the
// last segment to the synced end or the last placed batch (W6).
func (l *Log) listSegments(start, segEnd int64, active activeMark, recorded []sealedFile) ([]*segment.Segment, error) {
	names, err := segment.Names(l.store.fs, l.dir())
	if err != nil {
		return nil, err
	}
	names, old := currentSegments(names, recorded, active.base)
	if len(old) > 0 {
		// The record that made them obsolete must be durable first.
		if err := l.store.syncWAL(); err != nil {
			return nil, err
		}
		for _, name := range old {
			if err := segment.Remove(l.store.fs, name.In(l.dir()).Path); err != nil {
				return nil, err
			}
		}
	}
	if err := checkCover(names, start, segEnd, active); err != nil || active.base < 0 {
		return nil, err
	}
	segs := make([]*segment.Segment, len(names))
	for i, name := range names {
		segs[i] = name.In(l.dir())
		info, err := l.store.fs.Stat(segs[i].Path + segment.LogSuffix)
		if err != nil {
			return nil, err
		}
		segs[i].Size.Store(info.Size())
		if i+1 == len(names) {
			break
		}
		segs[i].End.Store(names[i+1].Base)
		if f := findSealed(recorded, name.Base); f != nil {
			if f.bytes != info.Size() || f.end != names[i+1].Base {
				return nil, fmt.Errorf("segment %s has %d bytes, %d were recorded up to offset %d: %w", segs[i].Path, info.Size(), f.bytes, f.end, ErrCorrupt)
			}
			segs[i].Gaps.Store(true)
			segs[i].Sum = f.sum
		}
	}
	last := segs[len(segs)-1]
	last.OpenedMs = l.store.opts.Now().UnixMilli()
	last.End.Store(segEnd)
	last.Gaps.Store(last.Base < l.verbatim.Load())
	_, placed, err := l.settlePlaced()
	if err != nil {
		return nil, err
	}
	return segs, errors.Join(last.Cut(l.store.fs, active.bytes, placed), last.CutAborted(l.store.fs, segEnd))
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
// one, and those that the cleaner has replaced or not finished.
func currentSegments(names []segment.Name, recorded []sealedFile, active int64) (current, old []segment.Name) {
	for _, name := range names {
		f := findSealed(recorded, name.Base)
		if name.Base <= active && (f == nil && name.Gen == 0 || f != nil && f.Name == name) {
			current = append(current, name)
		} else {
			old = append(old, name)
		}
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

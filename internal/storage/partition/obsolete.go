package partition

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"sort"
	"sync"

	"github.com/chronik-io/chronik/internal/storage/segment"
)

// This file removes the files of segments without Store.maint, because a log may lose any number
// of segments at once. See "Removing segments" in README.md.

// obsoleteSegment is a segment that no log uses and that may still have files. The record that
// made it obsolete is durable.
type obsoleteSegment struct {
	*segment.Segment
	id ID

	mu      sync.Mutex // held while the files are removed
	removed bool       // the name may belong to a new segment now
}

// obsoleteSet holds the obsolete segments of a store. It has at most one entry for each segment on
// the disk. Entries belong to a directory and not to a Log, so a recreated log finds them too.
type obsoleteSet struct {
	mu    sync.Mutex                // guards the fields below; a leaf
	byDir map[ID][]*obsoleteSegment // ordered by compareNames
	due   map[ID]struct{}           // directories that the background removal has to visit
}

func compareNames(a, b segment.Name) int {
	return cmp.Or(cmp.Compare(a.Base, b.Base), cmp.Compare(a.Gen, b.Gen))
}

func findObsolete(list []*obsoleteSegment, name segment.Name) (index int, found bool) {
	return slices.BinarySearchFunc(list, name, func(o *obsoleteSegment, name segment.Name) int {
		return compareNames(o.Name, name)
	})
}

// add adds the segments of a partition that the set does not have yet.
func (set *obsoleteSet) add(id ID, segs []*segment.Segment) {
	set.mu.Lock()
	defer set.mu.Unlock()
	known := set.byDir[id]
	list := known
	for _, seg := range segs {
		if _, found := findObsolete(known, seg.Name); !found {
			list = append(list, &obsoleteSegment{Segment: seg, id: id})
		}
	}
	if len(list) == len(known) {
		return
	}
	slices.SortFunc(list, func(a, b *obsoleteSegment) int { return compareNames(a.Name, b.Name) })
	if set.byDir == nil {
		set.byDir = map[ID][]*obsoleteSegment{}
	}
	set.byDir[id] = list
}

// delete deletes an entry of the set. That is cheapest for the first one of a directory.
func (set *obsoleteSet) delete(o *obsoleteSegment) {
	set.mu.Lock()
	defer set.mu.Unlock()
	list := set.byDir[o.id]
	if len(list) == 1 {
		delete(set.byDir, o.id)
		delete(set.due, o.id)
		return
	}
	i, _ := findObsolete(list, o.Name)
	copy(list[1:], list[:i])
	list[0] = nil
	set.byDir[o.id] = list[1:]
}

// between returns the segments of a partition whose base offsets are in [first, last].
func (set *obsoleteSet) between(id ID, first, last int64) []*obsoleteSegment {
	set.mu.Lock()
	defer set.mu.Unlock()
	list := set.byDir[id]
	from := sort.Search(len(list), func(i int) bool { return list[i].Base >= first })
	to := sort.Search(len(list), func(i int) bool { return list[i].Base > last })
	return slices.Clone(list[from:to])
}

// all returns the segments of a partition.
func (set *obsoleteSet) all(id ID) []*obsoleteSegment { return set.between(id, 0, math.MaxInt64) }

// markDue leaves the segments of a partition to the background removal. It reports whether there
// are any.
func (set *obsoleteSet) markDue(id ID) bool {
	set.mu.Lock()
	defer set.mu.Unlock()
	if len(set.byDir[id]) == 0 {
		return false
	}
	if set.due == nil {
		set.due = map[ID]struct{}{}
	}
	set.due[id] = struct{}{}
	return true
}

// dueIDs returns the partitions that markDue has marked and that still have obsolete segments.
func (set *obsoleteSet) dueIDs() []ID {
	set.mu.Lock()
	defer set.mu.Unlock()
	return slices.Collect(maps.Keys(set.due))
}

// segmentsIn returns the segments that have these names in dir.
func segmentsIn(dir string, names []segment.Name) []*segment.Segment {
	segs := make([]*segment.Segment, len(names))
	for i, name := range names {
		segs[i] = name.In(dir)
	}
	return segs
}

// removeLater hands segments to the background removal. The record that made them obsolete must be
// durable, and the caller must exclude that a segment is created in the directory meanwhile.
func (s *Store) removeLater(id ID, segs []*segment.Segment) {
	s.obsolete.add(id, segs)
	if s.obsolete.markDue(id) {
		signal(s.cleanup)
	}
}

// removeNow removes the files of obsolete segments, and stops at the first error. It waits for a
// segment that another goroutine is removing.
func (s *Store) removeNow(list ...*obsoleteSegment) error {
	for _, o := range list {
		if err := s.removeSegment(o); err != nil {
			return fmt.Errorf("remove segment of %s: %w", o.id, err)
		}
	}
	return nil
}

func (s *Store) removeSegment(o *obsoleteSegment) error {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.removed {
		return nil
	}
	s.files.Forget(o.Segment) // a reader may have opened it again, which would keep its space
	if err := segment.Remove(s.fs, o.Path); err != nil {
		return err
	}
	o.removed = true
	s.obsolete.delete(o)
	return nil
}

// removeObsolete removes the obsolete segments of partitions, oldest first. A damaged file does not
// keep the others. What is left after an error is retried in the background. Store.maint is not held.
func (s *Store) removeObsolete(ids ...ID) (damage error) {
	for _, id := range ids {
		for _, o := range s.obsolete.all(id) {
			if err := s.ending(); err != nil {
				return err
			}
			err := s.removeNow(o)
			if err != nil && !isDamage(err) {
				return err
			}
			damage = cmp.Or(damage, err)
		}
	}
	return damage
}

// clearOffsets removes the obsolete segments whose base offsets are in [first, last], before a new
// active segment is created at last. A start would take them for segments of the log otherwise. The
// sync of the directory that follows the creation makes the removals durable. Store.maint is held.
func (s *Store) clearOffsets(id ID, first, last int64) error {
	return s.removeNow(s.obsolete.between(id, first, last)...)
}

// clearName removes the obsolete segment with a name, if there is one. Store.maint is held.
func (s *Store) clearName(id ID, name segment.Name) error {
	list := s.obsolete.between(id, name.Base, name.Base)
	if i, found := findObsolete(list, name); found {
		return s.removeNow(list[i])
	}
	return nil
}

// resumeRemovals finds the segments whose removal a stop or a crash has interrupted, in the logs
// that have not read their directories since the start.
func (s *Store) resumeRemovals() {
	var failed error
	for _, l := range s.All() {
		if s.ending() != nil {
			return
		}
		if err := s.resumeRemoval(l); err != nil && !errors.Is(err, ErrDropped) {
			s.stopIfFailed(err)
			failed = cmp.Or(failed, err)
		}
	}
	if failed != nil {
		s.logger.Warn("cannot look for obsolete segments", "error", failed)
	}
}

// resumeRemoval reads the list of segments, which finds the obsolete ones, but only if there are
// any: reading it touches every segment.
func (s *Store) resumeRemoval(l *Log) error {
	l.mu.Lock()
	start, active, recorded := l.start.Load(), l.active, l.recorded
	skip := l.usable() != nil || l.segs.Load() != nil
	l.mu.Unlock()
	if skip {
		return nil
	}
	names, err := segment.Names(s.fs, l.dir())
	if err != nil {
		return fmt.Errorf("list directory of %s: %w", l.id, err)
	}
	if _, old := currentSegments(names, recorded, start, active.base); len(old) > 0 {
		_, err = l.segments()
	}
	return err
}

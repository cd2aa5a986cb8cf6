package partition

import (
	"cmp"
	"container/heap"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/chronik-io/chronik/internal/uuid"
)

// Drop durably removes partitions, then their directories. It skips IDs that do not exist. One sync of the WAL covers
// all of them, and the maintenance continues while their segments are removed.
func (s *Store) Drop(ids ...ID) error {
	var errs []error
	var dropped []*Log
	for _, id := range ids {
		l, err := s.forget(id)
		if err != nil {
			errs = append(errs, err)
		} else if l != nil {
			dropped = append(dropped, l)
		}
	}
	if len(dropped) == 0 {
		return errors.Join(errs...)
	}
	s.mu.Lock()
	s.ready = slices.DeleteFunc(s.ready, func(l *Log) bool { return s.logs[l.id] != l })
	s.mu.Unlock()
	if err := s.syncWAL(); err != nil {
		return fmt.Errorf("drop %d partitions: %w", len(dropped), errors.Join(append(errs, err)...))
	}
	var withFiles []ID
	for _, l := range dropped {
		if s.closeSegments(l) {
			withFiles = append(withFiles, l.id)
		} else {
			s.finishDrops(l.id)
		}
	}
	return errors.Join(append(errs, s.removeOrRetry(withFiles))...)
}

// removeOrRetry is removeDirs, which removeLeftovers repeats after an error.
func (s *Store) removeOrRetry(ids []ID) error {
	err := s.removeDirs(ids)
	if err == nil {
		s.finishDrops(ids...)
		return nil
	}
	s.space.mu.Lock()
	defer s.space.mu.Unlock()
	s.space.leftovers = append(s.space.leftovers, ids...)
	return err
}

// removeLeftovers retries each directory alone, so that one that cannot be removed does not keep the others.
func (s *Store) removeLeftovers() {
	s.space.mu.Lock()
	ids := s.space.leftovers
	s.space.leftovers = nil
	s.space.mu.Unlock()
	var failed error
	for i := 0; i < len(ids) && s.ending() == nil; i++ {
		failed = cmp.Or(failed, s.removeOrRetry(ids[i:i+1]))
	}
	if failed != nil {
		s.logger.Warn("cannot remove the files of dropped partitions", "error", failed)
	}
}

// forget records the drop of a partition and removes it from the table. It returns nil if the partition does not exist.
func (s *Store) forget(id ID) (*Log, error) {
	s.maint.Lock() // nothing may write to its files from now on
	defer s.maint.Unlock()
	l := s.Get(id)
	if l == nil {
		return nil, nil
	}
	if err := l.retire(); err != nil {
		return nil, err
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.logs, id)
	s.beginDrop(l)
	if l.heapIndex >= 0 {
		heap.Remove(&s.byNeed, l.heapIndex)
	}
	return l, nil
}

// retire records the drop and makes the log unusable.
func (l *Log) retire() error {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.gone != nil {
		return nil
	}
	p := prefix{id: l.id, epoch: l.leaderEpoch, offset: l.end.Load()}
	// Drop syncs this record together with the others.
	_, err := l.store.wal.AppendDeferred(kindDrop, prefixSize+4, func(dst []byte) {
		p.put(dst)
		copy(dst[prefixSize:], residencyBytes(l.residency))
	})
	if err != nil {
		return fmt.Errorf("drop %s: %w", l.id, mapWALError(err))
	}
	l.gone = fmt.Errorf("use %s: %w", l.id, ErrDropped)
	l.beforeRemoval()
	l.dropViewBack(0)
	l.setProducers(nil)
	l.epochs = nil
	return nil
}

// closeSegments closes the files of a dropped log and reports whether it may have any.
func (s *Store) closeSegments(l *Log) bool {
	segs := l.segs.Load()
	if segs == nil {
		return true
	}
	for _, seg := range *segs {
		s.files.Forget(seg)
	}
	s.maint.Lock()
	for _, seg := range l.stale {
		s.files.Forget(seg)
	}
	for _, v := range l.replaced {
		for _, seg := range v.old {
			s.files.Forget(seg)
		}
	}
	s.maint.Unlock()
	return len(*segs) > 0 || l.segEnd.Load() > 0 || l.hadFiles
}

// removeDirs durably removes the directories of dropped partitions, and those of topics without other partitions on
// this node.
func (s *Store) removeDirs(ids []ID) error {
	changed := map[uuid.UUID]bool{}
	for _, id := range ids {
		if err := s.reclaim(id); err != nil {
			return err
		}
		removed, err := s.removeDir(id)
		if err != nil {
			return err
		}
		if removed {
			changed[id.Topic] = true
		}
	}
	return s.removeTopics(changed)
}

// topicsOnDisk returns the topics that have a directory.
func (s *Store) topicsOnDisk() (map[uuid.UUID]bool, error) {
	entries, err := s.fs.ReadDir(s.topicsDir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list topics: %w", err)
	}
	topics := make(map[uuid.UUID]bool, len(entries))
	for _, e := range entries {
		if id, err := uuid.Parse(e.Name()); err == nil {
			topics[id] = true
		}
	}
	return topics, nil
}

// usesDir reports whether a dropped partition was recreated and uses its directory again. Its first segment has then
// made the old ones obsolete. Store.maint is held.
func (s *Store) usesDir(id ID) bool {
	l := s.Get(id)
	if l == nil {
		return false
	}
	segs := l.segs.Load()
	return segs == nil || len(*segs) > 0
}

// removeDir removes a dropped partition's directory after its segments, unless it is in use again.
func (s *Store) removeDir(id ID) (removed bool, err error) {
	s.maint.Lock()
	defer s.maint.Unlock()
	if s.usesDir(id) {
		return false, nil
	}
	dir := s.partitionDir(id)
	if _, err := s.fs.Stat(dir); errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	if err := s.fs.RemoveAll(dir); err != nil {
		return false, fmt.Errorf("remove directory of %s: %w", id, err)
	}
	return true, nil
}

// removeTopics makes the removals in the directories of topics durable, with one sync for all topic directories that
// are now empty and removed.
func (s *Store) removeTopics(changed map[uuid.UUID]bool) error {
	gone := false
	for topic := range changed {
		dir := filepath.Join(s.topicsDir, topic.String())
		s.maint.Lock()
		err := s.fs.Remove(dir) // fails while the topic has other partitions on this node
		s.maint.Unlock()
		if err == nil {
			gone = true
			continue
		}
		if err := s.fs.SyncDir(dir); err != nil && !errors.Is(err, fs.ErrNotExist) {
			return fmt.Errorf("sync directory %s: %w", dir, err)
		}
	}
	if !gone {
		return nil
	}
	if err := s.fs.SyncDir(s.topicsDir); err != nil {
		return fmt.Errorf("sync directory %s: %w", s.topicsDir, err)
	}
	return nil
}

// partitionDir returns the directory of a partition's segments.
func (s *Store) partitionDir(id ID) string {
	return filepath.Join(s.topicsDir, id.Topic.String(), strconv.Itoa(int(id.Partition)))
}

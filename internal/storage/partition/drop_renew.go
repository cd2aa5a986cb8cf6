package partition

import "fmt"

// Only its Drop record tells a start that a directory has to be removed. The WAL may be recycled
// many times while the segments are removed, so recycling writes that record again.

// unfinishedDrop is a dropped partition whose directory may still exist.
type unfinishedDrop struct {
	residency int32
	oldest    uint64 // lower bound of the WAL sequence of its newest Drop record
	drops     int    // more than 1 if the partition was recreated and dropped again
}

// beginDrop keeps a Drop record of the log in the WAL until finishDrops. The caller holds Store.mu.
func (s *Store) beginDrop(l *Log) {
	if s.dropping == nil {
		s.dropping = map[ID]unfinishedDrop{}
	}
	s.dropping[l.id] = unfinishedDrop{
		residency: l.residency,
		oldest:    l.oldest,
		drops:     s.dropping[l.id].drops + 1,
	}
}

// finishDrops records that the directories of dropped partitions are durably removed.
func (s *Store) finishDrops(ids ...ID) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, id := range ids {
		d := s.dropping[id]
		d.drops--
		if d.drops > 0 {
			s.dropping[id] = d
		} else {
			delete(s.dropping, id)
		}
	}
	if len(s.dropping) == 0 {
		s.dropping = nil // a map does not shrink
	}
}

// renewDrops enqueues another Drop record for the unfinished drops whose record may be at or below
// sequence last. It skips recreated partitions; Store.mu excludes Create.
func (s *Store) renewDrops(last uint64) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	for id, d := range s.dropping {
		if d.oldest > last || s.logs[id] != nil {
			continue
		}
		ref, err := s.wal.AppendDeferred(kindDrop, prefixSize+4, func(dst []byte) {
			p := prefix{id: id, epoch: -1}
			p.put(dst)
			copy(dst[prefixSize:], residencyBytes(d.residency))
		})
		if err != nil {
			return fmt.Errorf("renew drop of %s: %w", id, mapWALError(err))
		}
		d.oldest = ref.Seq
		s.dropping[id] = d
	}
	return nil
}

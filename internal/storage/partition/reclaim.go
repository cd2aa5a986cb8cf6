package partition

import (
	"fmt"
	"os"
	"time"

	"github.com/chronik-io/chronik/internal/storage/segment"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

const (
	// reclaimBytes is how much of a removed segment is freed at once. On a file system that discards freed blocks, the syncs
	// of all files wait for that: about 1 ms per MiB on a virtual disk.
	reclaimBytes = 4 << 20
	// smallSegment is the size up to which a segment is freed at once anyway. Producers did not gain from steps there.
	smallSegment = 64 << 20
)

// reclaim removes the segments of a dropped partition. It frees the space of large ones in steps, so that commits are not
// held up.
func (s *Store) reclaim(id ID) error {
	dir := s.partitionDir(id)
	names, err := segment.Names(s.fs, dir)
	if err != nil {
		return fmt.Errorf("list directory of %s: %w", id, err)
	}
	for _, name := range names {
		f, size, err := s.detach(id, name.In(dir).Path)
		if err != nil {
			return fmt.Errorf("remove segment of %s: %w", id, err)
		}
		if f != nil {
			s.shrink(f, size)
		}
	}
	segs := segmentsIn(dir, names)
	s.maint.Lock()
	unused := !s.usesDir(id)
	if unused {
		s.obsolete.add(id, segs)
	}
	s.maint.Unlock()
	if !unused {
		return nil
	}
	return s.removeNow(s.obsolete.all(id)...)
}

// detach removes a segment and returns its open file, which still occupies its space. It leaves the segment alone, and
// returns nil, if it is small or must not be truncated: a reader may still use it, or a backup may have a hard link to it.
func (s *Store) detach(id ID, path string) (f vfs.File, size int64, err error) {
	info, err := s.fs.Stat(path + segment.LogSuffix)
	if err != nil || info.Size() <= smallSegment || vfs.Linked(info) {
		return nil, 0, nil // the removal of the directory reports errors
	}
	s.maint.Lock() // unlinking an open file frees nothing, so this is short
	defer s.maint.Unlock()
	if s.usesDir(id) {
		return nil, 0, nil
	}
	if f, err = s.fs.OpenFile(path+segment.LogSuffix, os.O_RDWR, 0); err != nil {
		return nil, 0, nil
	}
	if err = segment.Remove(s.fs, path); err != nil || s.files.IsOpen(path) { // in this order: nobody can open it afterwards
		_ = f.Close() // nothing was written
		return nil, 0, err
	}
	return f, info.Size(), nil
}

// shrink truncates a removed file step by step, and leaves the disk to others for half of the time. It frees the rest at
// once if space is short or the store is closing.
func (s *Store) shrink(f vfs.File, size int64) {
	defer func() { _ = f.Close() }() // nothing was written
	for size -= reclaimBytes; size > 0 && !s.NoSpace() && s.ending() == nil; size -= reclaimBytes {
		began := time.Now()
		if f.Truncate(size) != nil {
			return
		}
		time.Sleep(time.Since(began))
	}
}

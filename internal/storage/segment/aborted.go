package segment

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sort"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// A segment with markers of aborted transactions has a file that lists them, in the order of the markers: fixed-size, big-endian entries
//
//	{producer id 8, first offset 8, offset of the marker 8, stable 8}
//
// where no transaction that is open after the marker begins below stable. An entry is synced before the segment end passes its marker. Entries
// above the segment end are left over from an attempt that a crash interrupted; the next start removes them.
const abortedEntry = 32

// Aborted is an aborted transaction.
type Aborted struct {
	Producer int64
	First    int64 // offset of its first batch
	Marker   int64 // offset of the marker
	Stable   int64 // no transaction that is open after the marker begins below it
}

func encodeAborted(all []Aborted) (b []byte) {
	for _, e := range all {
		for _, v := range [...]int64{e.Producer, e.First, e.Marker, e.Stable} {
			b = binary.BigEndian.AppendUint64(b, uint64(v))
		}
	}
	return b
}

// readAborted returns entry i of a file.
func readAborted(f vfs.File, i int) (e Aborted, err error) {
	var b [abortedEntry]byte
	if _, err := f.ReadAt(b[:], int64(i)*abortedEntry); err != nil {
		return e, fmt.Errorf("read %s: %w", f.Name(), unreadable(err))
	}
	for k, v := range []*int64{&e.Producer, &e.First, &e.Marker, &e.Stable} {
		*v = int64(binary.BigEndian.Uint64(b[8*k:]))
	}
	return e, nil
}

// searchAborted returns the index of the first entry whose marker is at or above offset, and the number of entries.
func searchAborted(f vfs.File, offset int64) (i, n int, err error) {
	size, err := f.Size()
	if err != nil {
		return 0, 0, fmt.Errorf("read size of %s: %w", f.Name(), unreadable(err))
	}
	n = int(size / abortedEntry)
	i = sort.Search(n, func(i int) bool {
		e, rerr := readAborted(f, i)
		err = errors.Join(err, rerr)
		return err != nil || e.Marker >= offset
	})
	return i, n, err
}

// AbortedIn returns the aborted transactions in a segment that begin below end and whose marker is at or above from. done is set if no later
// segment has any.
func (s *Segment) AbortedIn(fsys vfs.FS, from, end int64) (found []Aborted, done bool, err error) {
	if f := s.missing(); f != nil && f.To > from {
		return nil, false, f
	}
	return s.ListedIn(fsys, from, end)
}

// ListedIn is AbortedIn that ignores known flaws.
func (s *Segment) ListedIn(fsys vfs.FS, from, end int64) (found []Aborted, done bool, err error) {
	size := s.ListSum().Bytes
	if size == 0 && s.noList.Load() {
		return nil, false, nil
	}
	f, err := fsys.OpenFile(s.Path+AbortedSuffix, os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) && size == 0 {
		if _, err := fsys.Stat(s.Path + LogSuffix); err != nil { // the list may have been removed with it
			return nil, false, err
		}
		s.noList.Store(true)
		return nil, false, nil
	}
	if err != nil {
		return nil, false, fmt.Errorf("open aborted transactions of %s: %w", s.Path, err)
	}
	defer f.Close()
	i, n, err := searchAborted(f, from)
	if err == nil && int64(n)*abortedEntry < size {
		return nil, false, s.wrongList()
	}
	for ; i < n && err == nil; i++ {
		var e Aborted
		if e, err = readAborted(f, i); err != nil || e.Marker >= s.End.Load() {
			break
		}
		if e.First < end {
			found = append(found, e)
		}
		if e.Stable >= end {
			return found, true, nil
		}
	}
	return found, false, err
}

// WriteAborted adds transactions to the file of a segment.
func (s *Segment) WriteAborted(fsys vfs.FS, ended []Aborted) error {
	f, err := fsys.OpenFile(s.Path+AbortedSuffix, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	size, err := f.Size()
	b, sum := encodeAborted(ended), s.ListSum()
	if err == nil && (size < sum.Bytes || s.ListWrong()) { // new entries would hide the loss, or outdate the rebuild
		err = s.wrongList()
	}
	if err == nil {
		sum, err = sum.upTo(f, size)
	}
	if err == nil {
		_, err = f.WriteAt(b, size)
	}
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	if size == 0 {
		err = fsys.SyncDir(filepath.Dir(s.Path))
	}
	s.unpublished = new(sum.with(b))
	return err
}

// AbortedFrom returns the aborted transactions of a segment whose markers are at or above offset from.
func (s *Segment) AbortedFrom(fsys vfs.FS, from int64) (all []Aborted, err error) {
	if err := s.CheckList(fsys); err != nil {
		return nil, err
	}
	f, err := fsys.OpenFile(s.Path+AbortedSuffix, os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	i, n, err := searchAborted(f, from)
	for ; i < n && err == nil; i++ {
		var e Aborted
		if e, err = readAborted(f, i); err == nil && e.Marker < s.End.Load() {
			all = append(all, e)
		}
	}
	return all, err
}

// CutAborted removes the entries from offset end on, which are left over from an interrupted attempt.
func (s *Segment) CutAborted(fsys vfs.FS, end int64) error {
	s.unpublished = nil
	f, err := fsys.OpenFile(s.Path+AbortedSuffix, os.O_RDWR, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	i, _, err := searchAborted(f, end)
	if err == nil {
		err = f.Truncate(int64(i) * abortedEntry)
	}
	return errors.Join(err, f.Close())
}

package segment

import (
	"errors"
	"fmt"
	"hash/crc32"
	"io/fs"
	"os"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// ErrWrongList is returned when a list of aborted transactions does not match its ListSum.
var ErrWrongList = fmt.Errorf("the list of aborted transactions is missing or has changed: %w", ErrCorrupt)

// ListSum is the size and the CRC-32C of a list of aborted transactions. The file has no checksum, and most segments need no such file.
type ListSum struct {
	Bytes int64
	CRC   uint32
}

func (x ListSum) with(b []byte) ListSum {
	return ListSum{x.Bytes + int64(len(b)), crc32.Update(x.CRC, castagnoli, b)}
}

// upTo extends the sum to the first size bytes of a file.
func (x ListSum) upTo(f vfs.File, size int64) (ListSum, error) {
	buf := getScanBuffer()
	defer putScanBuffer(buf)
	for x.Bytes < size {
		b := (*buf)[:min(ScanBlock, size-x.Bytes)]
		if _, err := f.ReadAt(b, x.Bytes); err != nil {
			return x, fmt.Errorf("read %s: %w", f.Name(), unreadable(err))
		}
		x = x.with(b)
	}
	return x, nil
}

// ListSum describes the published part of the list.
func (s *Segment) ListSum() ListSum {
	if p := s.listed.Load(); p != nil {
		return *p
	}
	return ListSum{}
}

// ExpectList sets the ListSum of a segment that was found on disk.
func (s *Segment) ExpectList(x ListSum) { s.listed.Store(&x) }

func (s *Segment) wrongList() error { return fmt.Errorf("segment %s: %w", s.Path, ErrWrongList) }

// CheckList reads the published part of the list, and returns ErrWrongList unless it matches the ListSum.
func (s *Segment) CheckList(fsys vfs.FS) error {
	want := s.ListSum()
	if want.Bytes == 0 {
		return nil
	}
	found, err := s.sumList(fsys, want.Bytes)
	if err == nil && found != want {
		return s.wrongList()
	}
	return err
}

// AdoptList is CheckList for a segment that was found on disk. Without an expected sum, it trusts the file.
func (s *Segment) AdoptList(fsys vfs.FS) error {
	if s.ListSum().Bytes > 0 {
		return s.CheckList(fsys)
	}
	found, err := s.sumList(fsys, MaxBytes)
	s.ExpectList(found)
	return err
}

// sumList returns the sum of at most limit bytes of the file. A missing one is empty.
func (s *Segment) sumList(fsys vfs.FS, limit int64) (x ListSum, _ error) {
	info, err := fsys.Stat(s.Path + AbortedSuffix)
	if errors.Is(err, fs.ErrNotExist) {
		return x, nil
	}
	if err != nil {
		return x, err
	}
	f, err := fsys.OpenFile(s.Path+AbortedSuffix, os.O_RDONLY, 0)
	if err != nil {
		return x, err
	}
	defer f.Close()
	return x.upTo(f, min(info.Size(), limit))
}

// ReplaceList replaces the list durably. The segment must have no other writer.
func (s *Segment) ReplaceList(fsys vfs.FS, all []Aborted) error {
	b := encodeAborted(all)
	if err := vfs.WriteFileAtomic(fsys, s.Path+AbortedSuffix, b, 0o644); err != nil {
		return err
	}
	s.ExpectList(ListSum{}.with(b))
	return nil
}

// ListWrong reports whether a wrong list is all the known damage of the segment.
func (s *Segment) ListWrong() bool {
	flaws := s.Flaws()
	return len(flaws) == 1 && errors.Is(flaws[0].Err, ErrWrongList)
}

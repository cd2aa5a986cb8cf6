package partition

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
const (
	abortedSuffix = ".txnindex"
	abortedEntry  = 32
)

// States of segment.aborts.
const (
	abortsUnknown = iota
	abortsNone
	abortsSome
)

func (e *endedTxn) append(b []byte) []byte {
	for _, v := range [...]int64{e.producer, e.first, e.marker, e.stable} {
		b = binary.BigEndian.AppendUint64(b, uint64(v))
	}
	return b
}

// readAborted returns entry i of a file.
func readAborted(f vfs.File, i int) (e endedTxn, err error) {
	var b [abortedEntry]byte
	if _, err := f.ReadAt(b[:], int64(i)*abortedEntry); err != nil {
		return e, fmt.Errorf("read %s: %w: %w", f.Name(), ErrCorrupt, err)
	}
	for k, v := range []*int64{&e.producer, &e.first, &e.marker, &e.stable} {
		*v = int64(binary.BigEndian.Uint64(b[8*k:]))
	}
	return e, nil
}

// searchAborted returns the index of the first entry whose marker is at or above offset, and the number of entries.
func searchAborted(f vfs.File, offset int64) (i, n int, err error) {
	size, err := f.Size()
	if err != nil {
		return 0, 0, fmt.Errorf("read size of %s: %w", f.Name(), err)
	}
	n = int(size / abortedEntry)
	i = sort.Search(n, func(i int) bool {
		e, rerr := readAborted(f, i)
		err = errors.Join(err, rerr)
		return err != nil || e.marker >= offset
	})
	return i, n, err
}

// abortedIn returns the aborted transactions in a segment that begin below end and whose marker is at or above from. done is set if no later
// segment has any.
func (l *Log) abortedIn(s *segment, from, end int64) (found []AbortedTransaction, done bool, err error) {
	if s.aborts.Load() == abortsNone {
		return nil, false, nil
	}
	f, err := l.store.fs.OpenFile(s.path+abortedSuffix, os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		s.aborts.CompareAndSwap(abortsUnknown, abortsNone)
		return nil, false, nil
	}
	if err != nil {
		return nil, false, fmt.Errorf("open aborted transactions of %s: %w", s.path, err)
	}
	defer f.Close()
	i, n, err := searchAborted(f, from)
	for ; i < n && err == nil; i++ {
		var e endedTxn
		if e, err = readAborted(f, i); err != nil || e.marker >= s.end.Load() {
			break
		}
		if e.first < end {
			found = append(found, AbortedTransaction{ProducerID: e.producer, FirstOffset: e.first, marker: e.marker})
		}
		if e.stable >= end {
			return found, true, nil
		}
	}
	return found, false, err
}

// indexAborted writes the aborted transactions whose markers are about to move to segments, and syncs them. segs are all segments, and from is
// the segment end so far. Store.maint is held.
func (l *Log) indexAborted(segs []*segment, from, to int64) error {
	l.mu.Lock()
	var ended []endedTxn
	if t := l.producers; t != nil {
		for _, e := range t.ended[t.endedBelow(from):t.endedBelow(to)] {
			if e.aborted && e.first >= 0 {
				ended = append(ended, e)
			}
		}
	}
	l.mu.Unlock()
	for len(ended) > 0 {
		i := segmentOf(segs, ended[0].marker)
		n := len(ended)
		if i+1 < len(segs) {
			n = sort.Search(n, func(k int) bool { return ended[k].marker >= segs[i+1].base })
		}
		if err := writeAborted(l.store.fs, segs[i], ended[:n]); err != nil {
			return fmt.Errorf("write aborted transactions of %s: %w", segs[i].path, err)
		}
		ended = ended[n:]
	}
	return nil
}

// writeAborted adds transactions to the file of a segment.
func writeAborted(fsys vfs.FS, s *segment, ended []endedTxn) error {
	f, err := fsys.OpenFile(s.path+abortedSuffix, os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	size, err := f.Size()
	var b []byte
	for k := range ended {
		b = ended[k].append(b)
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
		err = fsys.SyncDir(filepath.Dir(s.path))
	}
	s.aborts.Store(abortsSome)
	return err
}

// abortedFrom returns the aborted transactions of a segment whose markers are at or above offset from.
func abortedFrom(fsys vfs.FS, s *segment, from int64) (all []endedTxn, err error) {
	f, err := fsys.OpenFile(s.path+abortedSuffix, os.O_RDONLY, 0)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer func() { _ = f.Close() }()
	i, n, err := searchAborted(f, from)
	for ; i < n && err == nil; i++ {
		var e endedTxn
		if e, err = readAborted(f, i); err == nil && e.marker < s.end.Load() {
			all = append(all, e)
		}
	}
	return all, err
}

// cutAborted removes the entries from offset end on, which are left over from an interrupted attempt.
func cutAborted(fsys vfs.FS, s *segment, end int64) error {
	f, err := fsys.OpenFile(s.path+abortedSuffix, os.O_RDWR, 0)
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

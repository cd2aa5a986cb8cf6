package vfs

import (
	"os"

	"golang.org/x/sys/unix"
)

// dataSync calls fdatasync, which syncs the data and only the metadata needed to read it back, such as the size.
func dataSync(f *osFile) error {
	return f.call("fdatasync", func(fd uintptr) error {
		for {
			// An interrupted call has not reported a disk error, so this is the only case in which a retry is safe.
			if err := unix.Fdatasync(int(fd)); err != unix.EINTR {
				return err
			}
		}
	})
}

func syncRange(f *osFile, off, n int64) error {
	return f.call("sync_file_range", func(fd uintptr) error {
		return unix.SyncFileRange(int(fd), off, n, unix.SYNC_FILE_RANGE_WRITE)
	})
}

func (f *osFile) Evict(off, n int64) {
	_ = f.call("fadvise", func(fd uintptr) error { return unix.Fadvise(int(fd), off, n, unix.FADV_DONTNEED) }) // only a hint
}

func (f *osFile) call(op string, fn func(fd uintptr) error) error {
	var callErr error
	err := f.raw.Control(func(fd uintptr) { callErr = fn(fd) })
	if err == nil {
		err = callErr
	}
	if err != nil {
		return &os.PathError{Op: op, Path: f.Name(), Err: err}
	}
	return nil
}

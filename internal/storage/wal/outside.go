package wal

import (
	"errors"
	"fmt"
	"slices"
	"sync"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// maxOutsideFiles limits the files that one commit depends on.
const maxOutsideFiles = 16

// Outside describes bytes that were written to another file, and not synced yet.
type Outside struct {
	// File must stay open until the record is durable or the log is closed. Nobody else may sync it: the kernel reports a
	// failed write only once for each open file.
	File  vfs.File
	Bytes int64 // count toward MaxPendingBytes
}

// AppendAfter is Append for a record that refers to bytes in another file. That file is synced before the record is
// written, so a record that survives a crash never refers to lost bytes. A failure of that sync is fatal.
func (w *WAL) AppendAfter(out Outside, kind uint8, size int, fill func(dst []byte), sub *Sub, mark int64) (Ref, error) {
	return w.add(kind, size, fill, sub, mark, false, out)
}

// admits reports whether the commit may depend on f, which may be nil.
func (c *commit) admits(f vfs.File) bool {
	return f == nil || len(c.after) < maxOutsideFiles || slices.Contains(c.after, f)
}

func (c *commit) dependOn(f vfs.File) {
	if f != nil && !slices.Contains(c.after, f) {
		c.after = append(c.after, f)
	}
}

// syncOutside syncs the files that the commit depends on, in parallel (invariant 9).
func (c *commit) syncOutside() error {
	if len(c.after) == 0 {
		return nil
	}
	defer clear(c.after)
	errs := make([]error, len(c.after))
	var others sync.WaitGroup
	for i, f := range c.after[1:] {
		others.Go(func() { errs[i+1] = f.Sync() })
	}
	errs[0] = c.after[0].Sync()
	others.Wait()
	if err := errors.Join(errs...); err != nil {
		return fmt.Errorf("sync the files that commit %d refers to: %w", c.seq, err)
	}
	return nil
}

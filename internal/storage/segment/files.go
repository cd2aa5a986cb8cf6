package segment

import (
	"container/list"
	"errors"
	"fmt"
	"io/fs"
	"os"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// Files are the open files of a segment. They stay open while in use, and afterwards until Cache evicts
// them.
type Files struct {
	Seg   *Segment
	Log   vfs.File // the batches
	index vfs.File
	time  vfs.File

	opening bool // the files are not there yet; guarded by Cache.mu, like the following fields
	refs    int
	elem    *list.Element // in Cache.idle while refs is 0; nil once forgotten
}

// openFiles opens all three files of a segment, or none.
func openFiles(fsys vfs.FS, s *Segment, flag int) (*Files, error) {
	h := &Files{Seg: s, refs: 1}
	var err error
	if h.Log, err = fsys.OpenFile(s.Path+LogSuffix, flag, 0o644); err == nil {
		if h.index, err = fsys.OpenFile(s.Path+IndexSuffix, flag|os.O_CREATE, 0o644); err == nil {
			h.time, err = fsys.OpenFile(s.Path+TimeSuffix, flag|os.O_CREATE, 0o644)
		}
	}
	if err != nil {
		h.Close()
		if errors.Is(err, fs.ErrNotExist) {
			err = fmt.Errorf("%w: %w", ErrGone, err)
		}
		return nil, fmt.Errorf("open segment %s: %w", s.Path, err)
	}
	return h, nil
}

// Close closes files that Create returned.
func (h *Files) Close() {
	for _, f := range []vfs.File{h.Log, h.index, h.time} {
		if f != nil {
			_ = f.Close() // everything important was synced
		}
	}
}

// Create creates the files of a new, empty segment outside any Cache. The caller must close them.
func Create(fsys vfs.FS, s *Segment) (*Files, error) {
	s.prepared.Store(true)
	return openFiles(fsys, s, createFlags)
}

const createFlags = os.O_RDWR | os.O_CREATE | os.O_TRUNC

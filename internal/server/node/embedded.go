package node

import (
	"bytes"
	"errors"
	"io"
	"io/fs"
	"path/filepath"
	"runtime"
	"sync/atomic"

	"github.com/chronik-io/chronik/internal/server/monitoring"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

var errStepEnded = errors.New("start ended by a fatal error")

// electionFatal is fatal for Raft, which panics if it learns that its term was not stored. If Exit returns, the calling goroutine ends.
func (n *Node) electionFatal(err error) {
	n.fatal(err)
	if n.o.Embedded {
		runtime.Goexit()
	}
}

// InSync returns nil if the replicas of a serving node have joined their ISRs.
func (n *Node) InSync() error { return monitoring.InSync(n.c.NodeID, n.meta.Image)() }

// sparseFS turns the zeros with which the logs fill their files into holes, which saves 24 MiB for each node. In return, a full disk is a
// fatal error.
type sparseFS struct{ vfs.FS }

// OpenFile implements vfs.FS.
func (s sparseFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := s.FS.OpenFile(name, flag, perm)
	if err != nil || filepath.Ext(name) != ".wal" {
		return f, err
	}
	return &sparseFile{File: f}, nil
}

// sparseFile relies on the WAL's rule that only one goroutine extends a file.
type sparseFile struct {
	vfs.File
	extended, written atomic.Bool
}

// WriteAt implements vfs.File.
func (f *sparseFile) WriteAt(p []byte, position int64) (int, error) {
	if bytes.Count(p, []byte{0}) == len(p) {
		old := make([]byte, len(p))
		switch n, err := f.ReadAt(old, position); {
		case !bytes.Equal(old, p):
		case n == len(p): // recovery clears what follows the last commit
			return len(p), nil
		case errors.Is(err, io.EOF):
			f.extended.Store(true)
			return len(p), f.Truncate(position + int64(len(p)))
		}
	}
	f.written.Store(true)
	return f.File.WriteAt(p, position)
}

// Sync skips a descriptor that has only added holes. The sync of the first commit in them makes the size durable.
func (f *sparseFile) Sync() error {
	if f.extended.Load() && !f.written.Load() {
		return nil
	}
	return f.File.Sync()
}

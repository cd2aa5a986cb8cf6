package partition

import (
	"context"
	"io/fs"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/storage/segment"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// createHook is a file system that calls created when a segment is created.
type createHook struct {
	vfs.FS
	created func()
}

func (h *createHook) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	if flag&os.O_CREATE != 0 && strings.HasSuffix(name, segment.LogSuffix) && !strings.Contains(name, "/wal/") {
		h.created()
	}
	return h.FS.OpenFile(name, flag, perm)
}

// Run must return without writing the remaining partitions to segments: a graceful stop has little time.
func TestRunEndsBetweenPartitions(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	var created atomic.Int32
	disk := &createHook{FS: vfs.NewMem(), created: func() {
		created.Add(1)
		cancel()
	}}
	f := newFixture(t, disk, func(o *StoreOptions) {
		o.WAL.SlotBytes, o.WAL.MaxBytes, o.MaxOpenSegments = 1<<20, 8<<20, 2*writersShare
	})
	logs := make([]*Log, 8)
	for i := range logs {
		logs[i] = f.create(testID(1, int32(i)))
		f.append(logs[i], makeBatch(1, readyBytes, testTime, nil))
	}
	f.settle(logs...)
	done := make(chan error, 1)
	go func() { done <- f.s.Run(ctx) }()
	select {
	case err := <-done:
		if err != nil || created.Load() > 2 { // one for each writer
			t.Errorf("%d segments created, %v", created.Load(), err)
		}
	case <-time.After(30 * time.Second):
		t.Fatal("no segment was created, or Run does not return")
	}
	f.reopen()
	for _, l := range f.s.All() {
		if l.End() != 1 {
			t.Errorf("%s ends at %d", l.ID(), l.End())
		}
	}
}

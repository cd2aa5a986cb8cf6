package wal

import (
	"bytes"
	"io/fs"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/testkit/poll"
)

// stepsFS records the steps of the filler, which opens the file for each one.
type stepsFS struct {
	vfs.FS
	mu      sync.Mutex
	largest int64 // bytes of zeros written through one descriptor
	cached  int64 // bytes of zeros that were not evicted
}

type stepFile struct {
	vfs.File
	fs    *stepsFS
	zeros int64
}

func (s *stepsFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := s.FS.OpenFile(name, flag, perm)
	return &stepFile{File: f, fs: s}, err
}

func (f *stepFile) WriteAt(b []byte, off int64) (int, error) {
	if len(b) <= len(zeros) && bytes.Equal(b, zeros[:len(b)]) {
		f.fs.mu.Lock()
		f.zeros += int64(len(b))
		f.fs.largest, f.fs.cached = max(f.fs.largest, f.zeros), f.fs.cached+int64(len(b))
		f.fs.mu.Unlock()
	}
	return f.File.WriteAt(b, off)
}

func (f *stepFile) Evict(_, n int64) {
	f.fs.mu.Lock()
	defer f.fs.mu.Unlock()
	f.fs.cached -= n
}

// openFilling opens a log with the default step on a disk whose syncs take delay.
func openFilling(t *testing.T, delay time.Duration) (*WAL, *stepsFS) {
	faulty := vfs.NewFaulty(vfs.NewMem())
	faulty.Inject(vfs.Rule{Ops: vfs.OpSync, Delay: delay})
	steps := &stepsFS{FS: faulty}
	o := testOptions(steps)
	o.SlotBytes, o.MaxBytes, o.ZeroStep, o.RingBytes, o.ChunkBytes, o.MaxPendingBytes = 16<<20, 0, 0, 0, 0, 0
	w, _ := mustOpen(t, o, nil)
	return w, steps
}

// awaitFiller waits until the filler has nothing to do.
func awaitFiller(t *testing.T, w *WAL) {
	t.Helper()
	poll.True(t, 20*time.Second, "the filler to get ahead of the writer", func() bool {
		w.mu.Lock()
		defer w.mu.Unlock()
		job, _ := w.pickJob(time.Now())
		return job == jobNone
	})
}

// Large steps would delay the commits of a slow writer, which does not need them. That includes the first steps of a new log.
func TestFillAheadOfASlowWriter(t *testing.T) {
	w, steps := openFilling(t, 0)
	for i := range uint64(48) { // beyond half of the slot, where the next one is filled too
		awaitFiller(t, w)
		appendRecord(t, w, payload(i, leastStep), nil, 0)
		mustSync(t, w)
	}
	mustClose(t, w)
	if steps.largest != leastStep || steps.cached > leastStep { // Close may interrupt a step
		t.Errorf("steps of up to %d bytes have left %d in the cache, want %d and none", steps.largest, steps.cached, leastStep)
	}
}

// Small steps would limit a fast writer to one of them per sync.
func TestFillAheadOfAFastWriter(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, steps := openFilling(t, 5*time.Millisecond)
		b := payload(0, 1<<20)
		for range 40 {
			appendRecord(t, w, b, nil, 0)
		}
		mustClose(t, w)
		if steps.largest != defaultZeroStep || steps.cached < defaultZeroStep {
			t.Errorf("steps of up to %d bytes have left %d in the cache, want steps of %d that stay there", steps.largest, steps.cached, defaultZeroStep)
		}
	})
}

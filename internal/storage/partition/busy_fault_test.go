package partition

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"math"
	"os"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// W10
func TestDamagedPlacedBatchIsReportedNeverCut(t *testing.T) {
	flip := func(at int64) func(*testing.T, *busyStore, string, int64) {
		return func(t *testing.T, b *busyStore, path string, position int64) { flipBit(t, b.mem, path, position+at) }
	}
	damages := map[string]func(t *testing.T, b *busyStore, path string, position int64){
		"offset": flip(7), "length": flip(10), "epoch": flip(15), "checksum": flip(18), "record": flip(500),
		"zeros": func(t *testing.T, b *busyStore, path string, position int64) {
			damage(t, b.mem, path, position, make([]byte, 600))
		},
		"short file": func(t *testing.T, b *busyStore, path string, position int64) {
			f, err := b.mem.OpenFile(path, os.O_RDWR, 0)
			if err != nil {
				t.Fatal(err)
			}
			if err := errors.Join(f.Truncate(position+300), f.Close()); err != nil {
				t.Fatal(err)
			}
		},
	}
	for name, apply := range damages {
		for _, restart := range []bool{false, true} {
			t.Run(fmt.Sprintf("%s, restart %v", name, restart), func(t *testing.T) {
				withBusyStore(t, tinyThresholds, func(t *testing.T, b *busyStore) {
					b.begin()
					path, position := b.tail(3)
					apply(t, b, path, position)
					end, size := b.l.End(), b.fileSize(path)
					if restart {
						b.restart()
						b.inspectionFails()
					}
					if b.readFails(end - 3); name == "epoch" { // no checksum covers it once the batch is published
						return
					}
					b.settle(b.l)
					if err := b.s.writeTails([]*Log{b.l}); err != nil && !errors.Is(err, ErrCorrupt) {
						t.Fatal(err)
					}
					b.readFails(end - 3)
					if _, err := b.s.SaveHighWatermarks([]*Log{b.l}, allBytes); err != nil {
						t.Fatal(err)
					}
					b.restart()
					b.readFails(end - 3)
					if b.l.End() != end || b.fileSize(path) < size {
						t.Fatalf("the log ends at %d and the file at %d, they ended at %d and %d", b.l.End(), b.fileSize(path), end, size)
					}
				})
			})
		}
	}
}

// readFails requires that a consumer gets an error for a batch, and not the batch.
func (b *busyStore) readFails(offset int64) {
	b.t.Helper()
	if got, err := b.l.Read(nil, offset, b.l.End(), 1<<20, true); !errors.Is(err, ErrCorrupt) || len(got) > 0 {
		b.t.Fatalf("read %d bytes at %d: %v", len(got), offset, err)
	}
	got, _ := b.l.Read(nil, offset-1, b.l.End(), 1<<20, true)
	if len(got) > smallBatchBytes {
		b.t.Fatalf("a read from the batch before it gave %d bytes", len(got))
	}
}

func (b *busyStore) inspectionFails() {
	b.t.Helper()
	in, err := Inspect(b.mem.CrashWith(func(n int) int { return n - 1 }), b.opts.Dir)
	if err == nil {
		err = in.Logs[0].Batches(func(BatchSum) error { return nil })
	}
	if !errors.Is(err, ErrCorrupt) {
		b.t.Fatalf("the inspection found: %v", err)
	}
}

// W10
func TestBytesAfterTheLastPlacedBatchAreATornTail(t *testing.T) {
	withBusyStore(t, tinyThresholds, func(t *testing.T, b *busyStore) {
		b.begin()
		path, _ := b.tail(3)
		damage(t, b.mem, path, b.fileSize(path), bytes.Repeat([]byte{0xee}, 5000))
		b.restart()
		cfg := DefaultLogConfig()
		cfg.SegmentBytes = 2000
		b.l.SetConfig(cfg)
		b.add(b.l, 2, 1000)
		if b.verify(); b.files(b.l) < 2 {
			t.Fatal("the segment was not sealed")
		}
	})
}

// W11
func TestBatchesGoToTheWALIfTheyCannotBePlaced(t *testing.T) {
	rule := func(r vfs.Rule) func(*busyStore) func() {
		return func(b *busyStore) func() { return b.disk.Inject(r).Remove }
	}
	faults := map[string]func(*busyStore) (heal func()){
		"full disk":     rule(vfs.Rule{Ops: vfs.OpWrite, Pattern: segmentPattern, Err: syscall.ENOSPC, Partial: 300}),
		"used-up quota": rule(vfs.Rule{Ops: vfs.OpWrite, Pattern: segmentPattern, Err: syscall.EDQUOT}),
		"no descriptors": func(b *busyStore) func() {
			b.restart()
			b.add(b.l, 2, 1000)
			b.settle(b.l)
			b.materialize(b.l)
			b.add(b.l, 2, 1000)
			b.settle(b.l)
			starved := b.disk.Inject(vfs.Rule{Ops: vfs.OpOpen, Pattern: segmentPattern, Err: syscall.EMFILE})
			if err := b.s.publishBusy(); starved.Hits() == 0 || err != nil && severity(err) != severityTemporary {
				b.t.Fatalf("%d opens failed: %v", starved.Hits(), err)
			}
			b.settle()
			return starved.Remove
		},
		"low-water mark": func(b *busyStore) func() {
			b.s.opts.MinFreeBytes = math.MaxUint64
			b.s.checkSpace()
			return func() { b.s.opts.MinFreeBytes = 1 }
		},
	}
	for name, inject := range faults {
		t.Run(name, func(t *testing.T) {
			withBusyStore(t, tinyThresholds, func(t *testing.T, b *busyStore) {
				b.begin()
				b.tail(2)
				heal := inject(b)
				if placed := b.add(b.l, 3, 1000); placed > 0 {
					t.Fatalf("%d bytes were placed", placed)
				}
				b.settle()
				b.mustRead(b.l, b.want[b.l.id])
				heal()
				b.s.checkSpace()
				b.begin()
				b.verify()
			})
		})
	}
}

// More logs are busy than may have open files. Descriptors for placing count toward the limit, and none is left behind.
func TestPlacingKeepsDescriptorsBounded(t *testing.T) {
	const segments = 16
	withBusyStore(t, func(o *StoreOptions) { tinyThresholds(o); o.MaxOpenSegments = segments }, func(t *testing.T, b *busyStore) {
		logs := []*Log{b.l}
		for p := range int32(40) {
			logs = append(logs, b.create(testID(2, p)))
		}
		for round := range 6 {
			for _, l := range logs {
				b.add(l, 2, 600)
			}
			b.settle()
			for _, l := range logs[:round] { // each ends placing
				if err := l.Reset(0); err != nil {
					t.Fatal(err)
				}
				b.want[l.id] = nil
			}
			b.publish(logs...)
		}
		if most := b.counted.mostOpen.Load(); b.s.PlacedBytes() == 0 || most > 3*segments {
			t.Fatalf("%d bytes were placed with up to %d open files", b.s.PlacedBytes(), most)
		}
		for _, l := range logs[:30] {
			if err := b.s.Drop(l.id); err != nil {
				t.Fatal(err)
			}
			delete(b.want, l.id)
		}
		time.Sleep(2 * time.Second)
		b.publish()
		b.publish()
		if b.s.files.CloseAll(); b.counted.open.Load() != 0 {
			t.Fatalf("%d files of idle and dropped logs are open", b.counted.open.Load())
		}
		b.l = logs[30]
		b.begin()
		b.tail(1)
		if b.restart(); b.counted.open.Load() != 0 {
			t.Fatalf("%d files were not closed with the store", b.counted.open.Load())
		}
		b.verify()
	})
}

// writeBackFS fails the write-back of segments as Linux does: each open file reports the failure once, and the bytes then
// count as written.
type writeBackFS struct {
	vfs.FS
	failures atomic.Int64
}

type writeBackFile struct {
	vfs.File
	fs   *writeBackFS
	seen atomic.Int64
}

func (w *writeBackFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := w.FS.OpenFile(name, flag, perm)
	if err != nil || !strings.Contains(name, "/topics/") {
		return f, err
	}
	file := &writeBackFile{File: f, fs: w}
	file.seen.Store(w.failures.Load())
	return file, nil
}

func (f *writeBackFile) Sync() error {
	if n := f.fs.failures.Load(); f.seen.Swap(n) != n {
		return syscall.ENOSPC
	}
	return f.File.Sync()
}

// W3: the maintenance learns of a failed write-back first, and takes it for a full disk. The commit must fail all the same.
func TestLostPlacedBytesAreFatal(t *testing.T) {
	if err := loseWriteBack(t); err != nil {
		t.Fatal(err)
	}
}

func loseWriteBack(t *testing.T) (wrong error) {
	var disk writeBackFS
	var fatal atomic.Bool
	edit := func(o *StoreOptions) {
		tinyThresholds(o)
		disk.FS, o.FS = o.FS, &disk
		o.WAL.OnFatal = func(error) { fatal.Store(true) }
	}
	withBusyStore(t, edit, func(t *testing.T, b *busyStore) {
		b.begin()
		b.tail(1)
		b.settle(b.l)
		slow := b.disk.Inject(vfs.Rule{Ops: vfs.OpSync, Delay: time.Second, Times: 1})
		b.add(b.l, 1, 10)
		if time.Sleep(10 * time.Millisecond); slow.Hits() == 0 || b.add(b.l, 1, 1000) == 0 {
			t.Fatal("no batch was placed behind a slow commit")
		}
		disk.failures.Add(1)
		if err := b.s.writeTails([]*Log{b.l}); !vfs.OutOfSpace(err) {
			t.Fatalf("the maintenance did not see the failure: %v", err)
		}
		err := b.s.syncWAL()
		if synctest.Wait(); err == nil || b.l.DurableEnd() == b.l.End() || !fatal.Load() {
			wrong = fmt.Errorf("durable up to %d of %d, fatal is %v: %v", b.l.DurableEnd(), b.l.End(), fatal.Load(), err)
		}
	})
	return wrong
}

// H4: an append whose write hangs can be interrupted. When the write returns after all, it changes no other batch.
func TestHungPlacingIsInterrupted(t *testing.T) {
	withBusyStore(t, tinyThresholds, func(t *testing.T, b *busyStore) {
		b.begin()
		b.tail(2)
		b.disk.Inject(vfs.Rule{Ops: vfs.OpWrite, Pattern: segmentPattern, Delay: time.Minute, Times: 1})
		time.AfterFunc(10*time.Second, func() { b.s.Interrupt(5 * time.Second) })
		began, end := time.Now(), b.l.End()
		if _, err := appendBatch(b.l, makeBatch(1, 3000, testTime, nil), 0); !errors.Is(err, ErrWALFull) || time.Since(began) > 10*time.Second || b.l.End() != end {
			t.Fatalf("the append returned after %v: %v", time.Since(began), err)
		}
		b.publish(b.l)
		if _, err := appendBatch(b.l, makeBatch(1, 10, testTime, nil), 0); !errors.Is(err, ErrWALFull) {
			t.Fatalf("an append while the write hangs: %v", err)
		}
		time.Sleep(time.Minute)
		b.begin()
		b.verify()
	})
}

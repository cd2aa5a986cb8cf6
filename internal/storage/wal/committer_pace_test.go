package wal

import (
	"errors"
	"runtime"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

func TestPace(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewFaulty(vfs.NewMem())
		w, _ := mustOpen(t, testOptions(disk), nil)
		defer mustClose(t, w)
		expect := func(after time.Duration, want Pace) {
			t.Helper()
			time.Sleep(after)
			synctest.Wait()
			if got := w.Pace(); got.Pending != want.Pending || got.Took != want.Took || got.Ago.Round(time.Second) != want.Ago {
				t.Errorf("pace %+v, want %+v", got, want)
			}
		}
		expect(time.Minute, Pace{Ago: time.Minute})
		slow := disk.Inject(vfs.Rule{Ops: vfs.OpSync, Delay: 7 * time.Second})
		appendRecord(t, w, payload(1, 100), nil, 0)
		expect(5*time.Second, Pace{Pending: 5 * time.Second, Ago: time.Minute + 5*time.Second})
		expect(time.Minute, Pace{Took: 7 * time.Second, Ago: 58 * time.Second})
		slow.Remove()
		w.Probe()
		expect(time.Second, Pace{Ago: time.Second})
	})
}

// Probes use up the active slot. They must go on after that, and leave a log that opens whole.
func TestProbesFillASlot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		o := testOptions(vfs.NewMem())
		w, _ := mustOpen(t, o, nil)
		appendRecord(t, w, payload(1, 100), nil, 0)
		for i := range 2 * o.SlotBytes / blockSize {
			time.Sleep(time.Second)
			w.Probe()
			synctest.Wait()
			if p := w.Pace(); p.Ago != 0 {
				t.Fatalf("probe %d has not run: %+v", i, p)
			}
		}
		appendRecord(t, w, payload(2, 100), nil, 0)
		mustClose(t, w)
		records := 0
		w, _ = mustOpen(t, o, func(Record) error { records++; return nil })
		defer mustClose(t, w)
		if records != 2 {
			t.Errorf("%d records were replayed, want 2", records)
		}
	})
}

func TestInterrupt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		disk := vfs.NewFaulty(vfs.NewMem())
		o := testOptions(disk)
		w, _ := mustOpen(t, o, nil)
		w.Interrupt(0) // nothing is pending
		synctest.Wait()
		hung := disk.Inject(vfs.Rule{Ops: vfs.OpSync, Delay: time.Hour})
		accepted, refused := 0, make(chan error, 1)
		go func() {
			for ; ; accepted++ {
				if _, err := w.Append(testKind, blockSize, func([]byte) {}, nil, 0); err != nil {
					refused <- err
					return
				}
			}
		}()
		time.Sleep(time.Minute)
		w.Interrupt(time.Minute + 1)
		if synctest.Wait(); len(refused) > 0 {
			t.Fatalf("refused too early: %v", <-refused)
		}
		w.Interrupt(time.Minute)
		if err := <-refused; !errors.Is(err, ErrFull) || w.Pace().Pending != time.Minute {
			t.Errorf("error %v, pace %+v", err, w.Pace())
		}
		hung.Remove()
		mustSync(t, w)
		appendRecord(t, w, payload(1, 100), nil, 0)
		mustClose(t, w)
		records := 0
		w, _ = mustOpen(t, o, func(Record) error { records++; return nil })
		defer mustClose(t, w)
		if records != accepted+1 {
			t.Errorf("%d records were replayed, want %d", records, accepted+1)
		}
	})
}

// Filling space ahead of the writer counts only once an appender waits for it.
func TestPaceOfTheFiller(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var hangs atomic.Bool
		resume := make(chan struct{})
		disk := vfs.NewFaulty(vfs.NewMem())
		disk.Before = func(op vfs.Op, _ string) {
			if op == vfs.OpOpen && hangs.Load() { // commits open no file
				<-resume
			}
		}
		o := testOptions(disk)
		w, _ := mustOpen(t, o, nil)
		defer mustClose(t, w)
		synctest.Wait()
		hangs.Store(true)
		write := func(bytes int64) {
			for i := range bytes / blockSize {
				if _, err := w.Append(testKind, blockSize, func([]byte) {}, nil, 0); err != nil {
					t.Errorf("append %d: %v", i, err)
				}
			}
		}
		write(o.ZeroStep)
		time.Sleep(time.Minute)
		if p := w.Pace(); p.Pending != 0 {
			t.Errorf("no appender waits, and the pace is %+v", p)
		}
		go write(o.SlotBytes)
		time.Sleep(time.Minute)
		if p := w.Pace(); p.Pending != time.Minute {
			t.Errorf("an appender has waited for a minute, and the pace is %+v", p)
		}
		close(resume)
		synctest.Wait()
	})
}

// A goroutine keeps its processor during a sync, so those that are queued behind it must run before.
func TestNotifiesBeforeTheNextCommit(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const commits = 100
	var w *WAL
	var armed atomic.Bool
	var written, notified, late atomic.Int64
	done := make(chan struct{})
	sub := &Sub{Durable: func(int64) {
		if notified.Add(1) == commits {
			close(done)
		}
	}}
	faulty := vfs.NewFaulty(vfs.NewMem())
	faulty.Before = func(op vfs.Op, _ string) {
		if op != vfs.OpSync || !armed.Load() {
			return
		}
		if notified.Load() < written.Load() {
			late.Add(1)
		}
		if written.Add(1) < commits {
			appendRecord(t, w, payload(0, 10), sub, 0) // so the next commit is always waiting
		}
	}
	o := testOptions(faulty)
	o.SlotBytes, o.MaxBytes, o.ZeroStep, o.Reserve, o.SealAfter = 1<<20, 4<<20, 1<<20, 1, -1
	w, _ = mustOpen(t, o, nil)
	awaitFiller(t, w) // from here on, every sync belongs to a commit
	armed.Store(true)
	appendRecord(t, w, payload(0, 10), sub, 0)
	<-done
	armed.Store(false)
	mustClose(t, w)
	if late.Load() > commits/2 { // the scheduler guarantees no order
		t.Errorf("%d of %d commits were synced before the previous one was reported", late.Load(), commits)
	}
}

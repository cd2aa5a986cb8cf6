package resources

import (
	"errors"
	"runtime"
	"sync"
	"syscall"
	"testing"
	"time"

	"golang.org/x/sys/unix"
)

func TestCoalesceTimersCoversEveryThread(t *testing.T) {
	if err := CoalesceTimers(); errors.Is(err, syscall.ENOTSUP) {
		t.Skip("not available with cgo; make test builds without it")
	} else if err != nil {
		t.Fatal(err)
	}
	const threads = 32 // more than exist, so that some are new
	var locked, done sync.WaitGroup
	locked.Add(threads)
	for range threads {
		done.Go(func() {
			runtime.LockOSThread()
			defer runtime.UnlockOSThread()
			locked.Done()
			locked.Wait()
			slack, err := unix.PrctlRetInt(unix.PR_GET_TIMERSLACK, 0, 0, 0, 0)
			if err != nil || time.Duration(slack) != timerSlack {
				t.Errorf("a thread has a timer slack of %v (%v), want %v", time.Duration(slack), err, timerSlack)
			}
		})
	}
	done.Wait()
}

package stopwatch

import (
	"runtime"
	"sync"
	"sync/atomic"
	"time"
)

const (
	tick = time.Millisecond
	// late is how much later than requested a sleeping thread may continue on a machine that is not busy.
	late = 2 * time.Millisecond
)

// Time runs f and returns how long it took, less the stalls of each processor in that time. It is a lower bound: processors
// may stall at the same time, and f may not have needed them.
func Time(f func()) time.Duration {
	var stalls atomic.Int64
	var ready, ended sync.WaitGroup
	done := make(chan struct{})
	for n := range runtime.NumCPU() {
		ready.Add(1)
		ended.Go(func() {
			runtime.LockOSThread() // and never unlocked, so the thread ends with this goroutine
			pin(n)
			ready.Done()
			stalls.Add(int64(watch(done)))
		})
	}
	ready.Wait()
	took := func() time.Duration {
		defer ended.Wait()
		defer close(done) // even if f ends the test
		begin := time.Now()
		f()
		return time.Since(begin)
	}()
	return max(0, took-time.Duration(stalls.Load()))
}

// watch sleeps for one tick after the other until done is closed. It returns by how much it overslept.
func watch(done <-chan struct{}) (stalled time.Duration) {
	for last := time.Now(); ; {
		time.Sleep(tick)
		now := time.Now()
		if over := now.Sub(last) - tick; over > late {
			stalled += over
		}
		last = now
		select {
		case <-done:
			return stalled
		default:
		}
	}
}

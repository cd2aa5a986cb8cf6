package stopwatch

import (
	"testing"
	"testing/synctest"
	"time"
)

// Waiting counts, because it is what time limits are about. Only stalls do not.
func TestTimeCountsWaiting(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { // its clock never stalls
		const wait = 10 * time.Millisecond
		if took := Time(func() { time.Sleep(wait) }); took != wait {
			t.Errorf("a wait of %v took %v", wait, took)
		}
	})
}

func TestTimeEndsWithTheTest(t *testing.T) {
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		Time(func() { (&testing.T{}).SkipNow() })
		t.Error("it continued")
	}()
	select {
	case <-ended:
	case <-time.After(20 * time.Second):
		t.Error("it never ended")
	}
}

package runner

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/remote/objstore"
)

// link is a store whose uploads each take the same time.
type link struct {
	objstore.Store
	takes, inFlight atomic.Int64
}

func (l *link) Put(ctx context.Context, _ string, _ []byte) error {
	l.inFlight.Add(1)
	defer l.inFlight.Add(-1)
	time.Sleep(time.Duration(l.takes.Load()))
	return ctx.Err()
}

func TestTheWindowFollowsTheLink(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, data := &link{}, make([]byte, largeUpload)
		l.takes.Store(int64(time.Second))
		w := newWindow(l, 32)
		var workers sync.WaitGroup
		t.Cleanup(workers.Wait)
		for range 40 {
			workers.Go(func() {
				for w.Put(t.Context(), "chunk", data) == nil {
				}
			})
		}
		for _, phase := range []struct {
			takes, lasts time.Duration
			want         int64
		}{{time.Second, 0, firstWindow}, {time.Second, 10 * time.Second, 32}, {time.Minute, 3 * time.Minute, leastWindow}, {time.Second, 70 * time.Second, 32}} {
			l.takes.Store(int64(phase.takes))
			time.Sleep(phase.lasts)
			if synctest.Wait(); l.inFlight.Load() != phase.want {
				t.Errorf("%+v: %d uploads at once", phase, l.inFlight.Load())
			}
		}
	})
}

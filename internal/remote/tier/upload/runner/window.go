package runner

import (
	"context"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"golang.org/x/sync/semaphore"
)

const (
	// largeUpload is the size from which an upload counts. The time of a smaller one says little about the link.
	largeUpload = 256 << 10
	// The window never closes to one, so that a single upload that hangs does not stop the others.
	leastWindow, firstWindow = 2, 4
	// An upload that is quicker than quickUpload widens the window by one. One that is slower than slowUpload halves it.
	quickUpload, slowUpload = 15 * time.Second, 30 * time.Second
)

// window is a store that adapts the number of large uploads in flight to the link. Others wait in their order, outside any time limit.
type window struct {
	objstore.Store
	most int
	free *semaphore.Weighted // has most places, of which the window withholds those that it does not allow

	mu       sync.Mutex
	size     int
	withheld int // most-size, or fewer while uploads from a wider window are in flight
}

func newWindow(s objstore.Store, most int) *window {
	w := &window{Store: s, most: most, free: semaphore.NewWeighted(int64(most)), size: min(firstWindow, most)}
	w.withheld = most - w.size
	w.free.TryAcquire(int64(w.withheld))
	return w
}

// Put implements objstore.Store.
func (w *window) Put(ctx context.Context, name string, data []byte) error {
	if len(data) < largeUpload {
		return w.Store.Put(ctx, name, data)
	}
	if err := w.free.Acquire(ctx, 1); err != nil {
		return err
	}
	began := time.Now()
	err := w.Store.Put(ctx, name, data)
	w.mu.Lock()
	defer w.mu.Unlock()
	if took := time.Since(began); took > slowUpload {
		w.size = min(max(w.size/2, leastWindow), w.most)
	} else if err == nil && took < quickUpload {
		w.size = min(w.size+1, w.most)
	}
	w.withheld++ // the place of this upload
	if spare := w.withheld - (w.most - w.size); spare > 0 {
		w.withheld -= spare
		w.free.Release(int64(spare))
	}
	return err
}

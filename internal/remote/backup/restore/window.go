package restore

import (
	"context"
	"sync"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
)

// The bytes that a node asks the store to copy at once. A quick copy adds its size to them, and a slow one takes it away.
const (
	minWindow   = object.ChunkBytes
	firstWindow = 2 * object.ChunkBytes
	maxWindow   = 32 * object.ChunkBytes

	quickCopy = 10 * time.Second
	slowCopy  = 20 * time.Second
)

// window adapts the copies in flight to the speed of the store. A large service needs many at once. A small server would share its disk
// among them, until all of them time out and begin again.
type window struct {
	free *semaphore.Weighted

	mu   sync.Mutex
	size int64 // the rest of maxWindow stays acquired
}

func newWindow() *window {
	w := &window{free: semaphore.NewWeighted(maxWindow), size: firstWindow}
	w.free.TryAcquire(maxWindow - firstWindow)
	return w
}

// resize changes the size by as much of a number of bytes as its bounds allow, and returns the change.
func (w *window) resize(by int64) int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	by = min(max(w.size+by, minWindow), maxWindow) - w.size
	w.size += by
	return by
}

// paced is a store whose copies wait for room in a window.
type paced struct {
	objstore.Store
	w *window
}

// Copy implements objstore.Store.
func (p paced) Copy(ctx context.Context, name string, from objstore.Store, source string, size int64) error {
	share := min(max(size, 0), minWindow)
	if err := p.w.free.Acquire(ctx, share); err != nil {
		return err
	}
	began := time.Now()
	err := p.Store.Copy(ctx, name, from, source, size)
	switch took := time.Since(began); {
	case took > slowCopy:
		share += p.w.resize(-share)
	case took < quickCopy && err == nil:
		share += p.w.resize(share)
	}
	p.w.free.Release(share)
	return err
}

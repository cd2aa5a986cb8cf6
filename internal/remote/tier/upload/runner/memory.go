package runner

import (
	"context"
	"fmt"

	"github.com/chronik-io/chronik/internal/storage/offheap"
	"golang.org/x/sync/semaphore"
)

// mappedFrom is the size from which a buffer is outside the Go heap, so that it is returned at once and does not raise the collector's goal.
const mappedFrom = 256 << 10

// memory implements upload.Memory. Requests are served in their order, so small ones do not starve large ones.
type memory struct {
	limit int64
	free  *semaphore.Weighted
}

func newMemory(limit int64) *memory { return &memory{limit: limit, free: semaphore.NewWeighted(limit)} }

func (m *memory) Take(ctx context.Context, n, extra int) ([]byte, func(), error) {
	share := min(int64(n), m.limit)
	if err := m.free.Acquire(ctx, share); err != nil {
		return nil, nil, err
	}
	if n+extra < mappedFrom {
		return make([]byte, 0, n+extra), func() { m.free.Release(share) }, nil
	}
	buf, err := offheap.Alloc(n + extra)
	if err != nil {
		m.free.Release(share)
		return nil, nil, fmt.Errorf("allocate %d bytes for a chunk: %w", n+extra, err)
	}
	return buf[:0], func() {
		offheap.Free(buf)
		m.free.Release(share)
	}, nil
}

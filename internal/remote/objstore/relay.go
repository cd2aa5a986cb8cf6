package objstore

import (
	"context"
	"fmt"

	"golang.org/x/sync/semaphore"
)

// RelayBytes limits the objects that one Relay holds in memory. A larger one is copied alone.
const RelayBytes = 128 << 20

// Relay implements Copy between different servers, through memory.
type Relay struct{ free *semaphore.Weighted }

// NewRelay returns a relay, which is safe for concurrent use.
func NewRelay() Relay { return Relay{semaphore.NewWeighted(RelayBytes)} }

// Copy waits for memory, reads the source, and writes it.
func (r Relay) Copy(ctx context.Context, to Store, name string, from Store, source string, size int64) error {
	share := min(max(size, 0), RelayBytes)
	if err := r.free.Acquire(ctx, share); err != nil {
		return fmt.Errorf("copy %s from %s: %w", source, from, err)
	}
	defer r.free.Release(share)
	return copyThrough(ctx, to, name, from, source, size)
}

func copyThrough(ctx context.Context, to Store, name string, from Store, source string, size int64) error {
	data, _, err := from.Read(ctx, source, size)
	if err != nil {
		return err
	}
	if err := CheckSize(int64(len(data)), size); err != nil {
		return fmt.Errorf("copy %s from %s: %w", source, from, err)
	}
	return to.Put(ctx, name, data)
}

package objstore_test

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/chronik-io/chronik/internal/remote/objstore"
)

// slowSource counts its reads, which end only with their context.
type slowSource struct {
	objstore.Store
	reads atomic.Int64
}

func (s *slowSource) String() string { return "slow" }

func (s *slowSource) Read(ctx context.Context, _ string, _ int64) ([]byte, objstore.Version, error) {
	s.reads.Add(1)
	<-ctx.Done()
	return nil, "", ctx.Err()
}

func TestCopiesBetweenServersHaveALimitOfMemory(t *testing.T) {
	for size, want := range map[int64]int64{objstore.RelayBytes / 2: 2, 2 * objstore.RelayBytes: 1} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithCancel(t.Context())
			from, to := &slowSource{}, objstore.NewDir(t.TempDir(), objstore.DirOptions{})
			var copies sync.WaitGroup
			for range 32 {
				copies.Go(func() {
					if err := to.Copy(ctx, "to", from, "from", size); !errors.Is(err, context.Canceled) {
						t.Errorf("a cancelled copy returns %v", err)
					}
				})
			}
			synctest.Wait()
			if got := from.reads.Load(); got != want {
				t.Errorf("%d objects of %d bytes are read at once, want %d", got, size, want)
			}
			cancel()
			copies.Wait()
		})
	}
}

package restore

import (
	"context"
	"errors"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
)

// server shares its speed among its copies, and gives each a minute.
type server struct {
	objstore.Store
	mu               sync.Mutex
	bytesPerSecond   int64
	copies, mostSeen int64
}

func (s *server) add(n int64) (speed int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.copies += n
	s.mostSeen = max(s.mostSeen, s.copies)
	return s.bytesPerSecond / max(s.copies, 1)
}

func (s *server) Copy(_ context.Context, _ string, _ objstore.Store, _ string, size int64) error {
	s.add(1)
	defer s.add(-1)
	for range 60 {
		time.Sleep(time.Second)
		if size -= s.add(0); size <= 0 {
			return nil
		}
	}
	return context.DeadlineExceeded
}

// copyChunks copies ten chunks in each of 32 tasks.
func copyChunks(ctx context.Context, to objstore.Store) error {
	errs := make([]error, 32)
	parallel(len(errs), func(i int) {
		for range 10 {
			errs[i] = errors.Join(errs[i], to.Copy(ctx, "to", nil, "from", object.ChunkBytes))
		}
	})
	return errors.Join(errs...)
}

func TestCopiesDoNotTimeOutOnASlowServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := &server{bytesPerSecond: 20 << 20}
		if copyChunks(t.Context(), s) == nil {
			t.Fatal("the server is not slow enough for this test")
		}
		if err := copyChunks(t.Context(), paced{s, newWindow()}); err != nil {
			t.Fatal(err)
		}
	})
}

func TestTheWindowFollowsTheSpeedOfTheServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, w := &server{bytesPerSecond: 2 << 30}, newWindow()
		if err := copyChunks(t.Context(), paced{s, w}); err != nil || w.size != maxWindow || s.mostSeen != 32 {
			t.Fatalf("a fast server got %d copies at once, in a window of %d: %v", s.mostSeen, w.size, err)
		}
		s.bytesPerSecond = 2 << 20
		if copyChunks(t.Context(), paced{s, w}) == nil || w.size != minWindow {
			t.Fatalf("the window is %d after the server has slowed down", w.size)
		}
		if err := copyChunks(t.Context(), paced{s, w}); err != nil {
			t.Fatal(err)
		}
	})
}

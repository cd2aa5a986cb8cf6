package partition

import (
	"errors"
	"sync"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// A truncation fails while a commit is durable but not yet reported. It finds that the durable end has moved. The hook
// takes a lock that the caller may hold, so it must not be called within the truncation.
func TestRefusedTruncationDoesNotCallTheHook(t *testing.T) {
	f := newFixture(t, vfs.NewMem(), nil)
	slow, l := f.create(testID(1, 0)), f.create(testID(1, 1))
	hold, held := make(chan struct{}), make(chan struct{}, 1)
	slow.OnDurable(func(int64) { held <- struct{}{}; <-hold })
	if err := l.Reset(5); err != nil {
		t.Fatal(err)
	}
	if err := f.s.syncWAL(); err != nil {
		t.Fatal(err)
	}
	f.append(slow, makeBatch(1, 100, testTime, nil))
	<-held // completions block from here on
	var mu sync.Mutex
	told := make(chan int64, 8)
	l.OnDurable(func(end int64) {
		mu.Lock()
		defer mu.Unlock()
		told <- end
	})
	f.append(l, makeBatch(1, 100, testTime, nil))
	if err := f.s.syncWAL(); err != nil {
		t.Fatal(err)
	}
	done := make(chan error, 1)
	mu.Lock()
	go func() { done <- l.TruncateUnclean(3) }()
	select {
	case err := <-done:
		if !errors.Is(err, ErrTruncateBelowSegments) {
			t.Error(err)
		}
	case <-time.After(30 * time.Second):
		t.Error("the truncation waits for the lock of the hook")
	}
	mu.Unlock()
	close(hold)
	if end := <-told; end != 6 {
		t.Errorf("told of %d", end)
	}
}

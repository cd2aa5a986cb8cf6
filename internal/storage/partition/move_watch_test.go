package partition

import (
	"testing"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

type moveCounter struct {
	watch MoveWatch
	moves int
}

func (c *moveCounter) LogMoved() { c.moves++ }

// Each kind of move notifies the watchers that remain, wherever the stopped ones were in the list.
func TestWatchMoves(t *testing.T) {
	f := newFixture(t, vfs.NewMem(), nil)
	l := f.create(testID(1, 0))
	var watchers [4]moveCounter
	for i := range watchers {
		watchers[i].watch.Start(l, &watchers[i])
	}
	for range 5 {
		f.append(l, makeBatch(1, 10, testTime, nil))
	}
	f.settle(l)
	moves := []func() error{
		func() error { return l.AdvanceStart(1) },
		func() error { return l.FollowStart(2) },
		func() error { return l.TruncateUnclean(4) },
		func() error { return l.Reset(10) },
	}
	stopped := []int{1, 3, 0, 2}
	for i, move := range moves {
		if err := move(); err != nil {
			t.Fatal(err)
		}
		watchers[stopped[i]].watch.Stop(l)
	}
	for i, w := range stopped {
		if got := watchers[w].moves; got != i+1 {
			t.Errorf("watcher %d was notified of %d moves, want %d", w, got, i+1)
		}
	}
	if l.moves.first != nil {
		t.Error("a watch remains")
	}
}

package partition

import (
	"errors"
	"testing"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

func TestPauseAdmitsOnlyTheMarker(t *testing.T) {
	l := newFixture(t, vfs.NewMem(), nil).create(testID(1, 0))
	m := txnModel{started: map[int64]int64{}}
	if err := m.produce(l, 1, false); err != nil {
		t.Fatal(err)
	}
	before := l.Progress(1)
	first, second := l.Pause(1), l.Pause(1)
	first()
	if err := m.produce(l, 1, false); !errors.Is(err, ErrPaused) || l.Progress(1) != before || !before.Open {
		t.Fatalf("a paused producer's batch: error %v, progress from %+v to %+v", err, before, l.Progress(1))
	}
	if err := errors.Join(m.produce(l, 2, false), m.end(l, 1, false)); err != nil {
		t.Fatalf("another producer's batch and the marker: %v", err)
	}
	ended := l.Progress(1)
	second()
	if err := m.produce(l, 1, false); err != nil || ended.Open || l.Progress(1).Appends != before.Appends+2 || len(l.paused) != 0 {
		t.Fatalf("after the pause: error %v, progress from %+v to %+v, paused %v", err, ended, l.Progress(1), l.paused)
	}
}

package runner

import (
	"testing"
	"time"
)

func TestWorkingSetKnowsTheLatest(t *testing.T) {
	var w workingSet
	a, b := new(entry), new(entry)
	want := func(seconds int64) {
		t.Helper()
		if since, ok := w.latest(); !ok || since.Unix() != seconds {
			t.Errorf("the latest began at %d (%t), want %d", since.Unix(), ok, seconds)
		}
	}
	w.begin(a, time.Unix(1, 0))
	w.begin(b, time.Unix(2, 0))
	want(2)
	w.begin(a, time.Unix(3, 0))
	want(3)
	w.end(a)
	want(2)
	w.end(b)
	if _, ok := w.latest(); ok || w.has(a) || w.has(b) {
		t.Error("the set is not empty")
	}
}

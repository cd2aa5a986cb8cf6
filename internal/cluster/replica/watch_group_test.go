package replica

import (
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

func wantChanged(t *testing.T, g *WatchGroup, when string, want ...string) {
	t.Helper()
	var got []string
	g.TakeChanged(func(w *Watch) {
		got = append(got, w.Owner.(string))
		w.Stop()
	})
	slices.Sort(got)
	if !slices.Equal(got, want) {
		t.Errorf("%s: %q have changed, want %q", when, got, want)
	}
}

func TestWatchGroupReportsChangedReplicas(t *testing.T) {
	c := newCluster(t)
	a, b := c.topic("a", 7, led), c.topic("b", 8, led)
	var g WatchGroup
	waiter := NewFetchWaiter()
	g.Wake(waiter)
	g.Watch(a, "a")
	g.Watch(b, "b")
	wantChanged(t, &g, "at first")

	for range 2 {
		_, done := c.append(a, 1, true)
		if err := outcome(t, done); err != nil {
			t.Fatal(err)
		}
	}
	wantChanged(t, &g, "after two commits", "a")
	c.set.wakes.flush()
	if len(waiter.C) != 1 {
		t.Error("the commits have not woken the waiter")
	}

	g.Watch(a, "a")
	if _, err := a.AdvanceStart(1); err != nil {
		t.Fatal(err)
	}
	wantChanged(t, &g, "after a move of the start", "a")

	c.apply(&metadata.TopicDeleted{Name: "b", TopicID: uuid.UUID{8}, TimestampMs: 2})
	wantChanged(t, &g, "after a deletion", "b")
	g.Watch(b, "b")
	wantChanged(t, &g, "watched after its deletion", "b")

	g.Watch(a, "a")
	c.topic("c", 9, led)
	wantChanged(t, &g, "after an unrelated image")
	next := *a.view
	next.LeaderEpoch++
	if err := a.log.NoteLeaderEpoch(next.LeaderEpoch + 1); err != nil {
		t.Fatal(err)
	}
	if _, err := a.update(&next, true); err == nil {
		t.Fatal("the replica leads in an epoch before that of its log")
	}
	wantChanged(t, &g, "after a failure", "a")

	if a.watches != nil || b.watches != nil {
		t.Error("stopped watches remain")
	}
}

// A commit shows in the group before its wake-ups are flushed.
func TestWatchIsMarkedBeforeTheFlush(t *testing.T) {
	c := newCluster(t)
	var g WatchGroup
	waiter := NewFetchWaiter()
	g.Wake(waiter)
	var wakes commitWakes
	wakes.add(&g.Watch(c.topic("a", 7, led), "a").proxy)
	wakes.add(&g.Watch(c.topic("b", 8, led), "b").proxy)
	wantChanged(t, &g, "before the flush", "a", "b")
	if len(wakes.waiters) != 1 || len(waiter.C) != 0 {
		t.Errorf("%d waiters to wake, %d woken early", len(wakes.waiters), len(waiter.C))
	}
}

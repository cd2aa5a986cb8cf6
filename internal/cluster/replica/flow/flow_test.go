package flow

import (
	"slices"
	"testing"
	"time"
)

// The simulator in internal/testkit/sim/flowsim tests the rules together. These tests cover what takes longer than its runs.

// rig is a gate with one queue.
type rig struct {
	gate  Gate
	disk  Queue
	topic Topic
	now   time.Duration
}

func (r *rig) request(w *Writer, bytes int64) (t *Ticket, admitted bool) {
	t = &Ticket{Writer: w, Topic: &r.topic, Bytes: bytes}
	t.Use(&r.disk)
	return t, r.gate.Request(t, r.now)
}

// write passes a batch through an empty queue in a millisecond.
func (r *rig) write(t *testing.T, w *Writer, bytes int64) {
	t.Helper()
	ticket, admitted := r.request(w, bytes)
	if !admitted {
		t.Fatalf("a batch of %d bytes waits for an empty queue", bytes)
	}
	r.now += time.Millisecond
	ticket.Release(0, true, r.now)
}

func TestOldDebtIsForgotten(t *testing.T) {
	var r rig
	var archive Writer
	r.write(t, &archive, 50<<20)
	r.now += time.Hour
	blocker, _ := r.request(new(Writer), MaxWindow)
	returning, _ := r.request(&archive, 1<<20)
	r.request(new(Writer), 1<<20)
	blocker.Release(0, false, r.now)
	var order []*Ticket
	r.gate.Admit(r.now, func(t *Ticket) { order = append(order, t) })
	if len(order) == 0 || order[0] != returning {
		t.Error("a writer waits for others because of a batch that it wrote an hour ago")
	}
}

func TestHowLongAQueueIsShared(t *testing.T) {
	var r rig
	var light, bulk Writer
	r.write(t, &bulk, 100)
	r.write(t, &bulk, 1<<20)
	r.now += 500 * time.Millisecond
	r.write(t, &bulk, 100)
	if r.disk.Shared(r.now) {
		t.Error("the small requests of a bulk writer have shortened the window")
	}
	for range 3 {
		r.write(t, &light, 100)
		r.now += 5 * time.Second
	}
	if !r.disk.Shared(r.now) || r.disk.SharedRecently(r.now) {
		t.Error("a writer with one record in 5 s must keep the window short, and is reported only when it writes")
	}
	if r.disk.Shared(r.now + sharedFor) {
		t.Error("the window stays short")
	}
}

func TestBaseLatencyFollowsASlowerPath(t *testing.T) {
	var w Window
	now := time.Duration(0)
	pass := func(latency, total time.Duration) {
		for end := now + total; now < end; now += time.Second {
			e := w.Add(1000, now)
			w.Complete(e, now+latency)
			w.MeasureLatency(e, now+latency)
		}
	}
	pass(time.Millisecond, 10*time.Second)
	pass(30*time.Millisecond, basePeriod/2)
	if w.base != time.Millisecond {
		t.Errorf("the base is %v after a short time of slow commits", w.base)
	}
	pass(30*time.Millisecond, 2*basePeriod)
	if w.base != 30*time.Millisecond {
		t.Errorf("the base is %v although the path has become slower", w.base)
	}
}

func TestBacklogServesTheSmallestAndTheOldest(t *testing.T) {
	var b Backlog[string]
	b.Add("oldest", 900)
	for i, name := range []string{"d", "c", "b", "a"} {
		b.Add(name, int64(400-100*i))
	}
	var order []string
	for b.Len() > 0 {
		order = append(order, b.Next())
	}
	if want := []string{"a", "b", "c", "oldest", "d"}; !slices.Equal(order, want) {
		t.Errorf("the order is %v, want %v", order, want)
	}
}

func TestSmallBatchGoesFirst(t *testing.T) {
	var r rig
	blocker, _ := r.request(new(Writer), MaxWindow)
	for range 5 {
		r.request(new(Writer), 1<<20)
	}
	small := &Ticket{Writer: new(Writer), Topic: &r.topic, Bytes: 1000, Following: LightBytes}
	small.Use(&r.disk)
	r.gate.Request(small, r.now)
	blocker.Release(0, false, r.now)
	var order []*Ticket
	r.gate.Admit(r.now, func(t *Ticket) { order = append(order, t) })
	if len(order) == 0 || order[0] != small {
		t.Error("a small batch waits for the large ones of its round")
	}
}

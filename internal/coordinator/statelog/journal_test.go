package statelog_test

import (
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/coordinator/statelog/statelogtest"
)

var errDisk = errors.New("disk failed")

// calls records which callbacks have run, and with which error.
type calls []string

func (c *calls) of(name string) func(error) {
	return func(err error) { *c = append(*c, fmt.Sprint(name, ":", err)) }
}

func (c *calls) Drop(err error) { c.of("machine")(err) }

func (c *calls) want(t *testing.T, want ...string) {
	t.Helper()
	if !slices.Equal(*c, want) {
		t.Fatalf("calls %q, want %q", *c, want)
	}
	*c = nil
}

func records(n int) []statelog.Record {
	return slices.Repeat([]statelog.Record{{Key: []byte("k"), Value: make([]byte, 50)}}, n)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// Answers wait for their append, and for the last batch of it (L5).
func TestAnswersAreHeld(t *testing.T) {
	var sink statelogtest.Sink
	var c calls
	j := statelog.NewJournal(&sink, 130, time.Time{})
	j.After(0, c.of("nothing"))
	c.want(t, "nothing:<nil>")
	must(t, j.Append(records(3), c.of("three")))
	if j.Appended() != 2 {
		t.Fatalf("%d batches", j.Appended())
	}
	j.After(2, c.of("second"))
	j.After(1, func(error) { j.After(2, c.of("nested")) })
	j.After(1, c.of("first"))
	c.want(t)
	sink.Complete(nil)
	c.want(t, "first:<nil>")
	sink.Complete(nil)
	c.want(t, "second:<nil>", "nested:<nil>", "three:<nil>")
}

// After a failed append nothing later counts as durable, and the end of the term answers everybody once (L6, L7).
func TestFailedAppend(t *testing.T) {
	var sink statelogtest.Sink
	var c calls
	j := statelog.NewJournal(&sink, 130, time.Time{})
	for _, name := range []string{"a", "b", "c"} {
		must(t, j.Append(records(1), c.of(name)))
	}
	j.After(1, c.of("held"))
	sink.Complete(errDisk)
	sink.Complete(nil)
	c.want(t, "a:disk failed")
	if j.Broken() != errDisk || j.Durable() != 0 {
		t.Fatalf("broken %v, durable %d", j.Broken(), j.Durable())
	}
	end := errors.New("end")
	j.Drop(&c, end)
	j.Drop(&c, errDisk)
	sink.Settle()
	j.After(3, c.of("late"))
	c.want(t, "machine:end", "held:end", "b:end", "c:end", "late:end")
	if err := j.Append(records(1), nil); err != end {
		t.Errorf("append after the end: %v", err)
	}
}

// scripted accepts a number of appends. Its markers are repeated ones.
type scripted struct {
	statelogtest.Sink
	accept int
	marker func(error)
}

func (s *scripted) Append(txn *statelog.Transaction, r []statelog.Record, done func(error)) error {
	if s.accept--; s.accept < 0 {
		return errDisk
	}
	return s.Sink.Append(txn, r, done)
}

func (s *scripted) AppendMarker(_ int64, _ []byte, done func(error)) (bool, error) {
	s.marker = done
	return true, nil
}

// A refused append changes nothing, unless a part of it is in the log (L4, L6).
func TestRefusedAppend(t *testing.T) {
	for accept, broken := range []error{nil, errDisk} {
		j := statelog.NewJournal(&scripted{accept: accept}, 130, time.Time{})
		if err := j.Append(records(3), nil); err != errDisk || j.Broken() != broken {
			t.Errorf("%d batches accepted: %v, broken %v", accept, err, j.Broken())
		}
	}
}

// The log answers a marker that it has committed already at once. That says nothing about the appends before it (L5).
func TestRepeatedMarkerReleasesNothingEarly(t *testing.T) {
	sink := &scripted{accept: 1}
	var c calls
	j := statelog.NewJournal(sink, 130, time.Time{})
	must(t, j.Append(records(1), nil))
	j.After(1, c.of("held"))
	if repeated, err := j.AppendMarker(1, nil, c.of("marker")); !repeated || err != nil {
		t.Fatal(repeated, err)
	}
	sink.marker(nil)
	c.want(t)
	sink.Settle()
	c.want(t, "held:<nil>", "marker:<nil>")
}

func TestTimers(t *testing.T) {
	var c calls
	j := statelog.NewJournal(nil, 0, time.UnixMilli(0))
	timers := map[string]*statelog.Timer{}
	for _, name := range []string{"postponed", "advanced", "canceled", "at once"} {
		timers[name] = &statelog.Timer{Fire: func() { c = append(c, name) }}
		j.Arm(timers[name], 2*time.Second)
	}
	j.Arm(timers["postponed"], 3*time.Second)
	j.Arm(timers["advanced"], time.Second)
	j.Arm(timers["at once"], 0)
	j.Timers.Cancel(timers["canceled"])
	for _, want := range [][]string{nil, {"at once", "advanced"}, nil, {"postponed"}} {
		j.Tick()
		c.want(t, want...)
		j.Now = j.Now.Add(time.Second)
	}
	if _, armed := j.Timers.Next(); armed || timers["postponed"].Armed() {
		t.Error("a timer is still armed")
	}
}

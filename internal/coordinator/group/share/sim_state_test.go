package share_test

import (
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/share/state"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/coordinator/statelog/statelogtest"
	"github.com/chronik-io/chronik/internal/uuid"
)

// This file holds the share coordinator's machine, and checks each change that a step makes in it.

type key struct {
	topic     uuid.UUID
	partition int32
}

// deleted stands for the start offset of a partition without state.
const deleted = -2

// permit is a change that an administrator has requested, and that may still take effect.
type permit struct {
	request int
	start   int64
}

type states struct {
	w         *world
	m         *state.Machine
	sink      statelogtest.Sink
	downUntil time.Time
	permits   map[key][]permit
	deletedBy map[key]int // the last confirmed deletion
}

func newStates(w *world) *states {
	s := &states{w: w, permits: map[key][]permit{}, deletedBy: map[key]int{}}
	s.reload()
	return s
}

// reload replaces the machine by one that is loaded from its log.
func (s *states) reload() {
	env := &state.Environment{UpdatesPerSnapshot: 2, TopicExists: func(id uuid.UUID) bool { return !s.w.topic(id).gone }}
	s.m = state.NewMachine(env, statelog.NewJournal(&s.sink, 1<<20, s.w.now))
	if err := s.sink.Load(s.m); err != nil {
		s.w.fail("load share state: %v", err)
	}
}

func (s *states) do(k key, r state.Request) (result state.Result) {
	r.Key = state.Key{Group: groupID, Topic: k.topic, Partition: k.partition}
	s.m.Do(&r, func(got state.Result) { result = got })
	s.sink.Settle()
	return result
}

func (s *states) start(k key) (int64, bool) {
	if r := s.do(k, state.Request{Op: state.OpSummary}); r.Err == nil {
		return r.Start, true
	}
	return deleted, false
}

// consume moves the start offset of a partition, as its leader would.
func (s *states) consume(k key) {
	if s.w.fault(20) {
		read := s.do(k, state.Request{Op: state.OpRead})
		if s.do(k, state.Request{Op: state.OpWrite, StateEpoch: read.StateEpoch, Start: max(read.Start, 0) + 1}).Err == nil {
			s.w.counts["consumed partitions"]++
		}
	}
}

// execute sends the requests in two calls, each of which may be lost, repeated or delayed for long.
func (s *states) execute(requests []state.Request, finish func([]state.Result)) {
	w, results := s.w, slices.Repeat([]state.Result{{Err: errTimedOut}}, len(requests))
	open := 2
	end := func() {
		if open >= 0 {
			open = -1
			finish(results)
		}
	}
	w.after(300*ms, end)
	cut := w.rng.IntN(len(requests) + 1)
	for _, part := range [][2]int{{0, cut}, {cut, len(requests)}} {
		answered := false
		w.transmit(10*time.Second, func() {
			if w.now.Before(s.downUntil) {
				return
			}
			var got []state.Result
			for _, r := range requests[part[0]:part[1]] {
				got = append(got, s.apply(r))
			}
			w.transmit(time.Second, func() {
				if !answered && open > 0 {
					copy(results[part[0]:], got)
					if answered, open = true, open-1; open == 0 {
						end()
					}
				}
			})
		})
	}
}

// apply applies a request of a step, and fails unless its effect is permitted.
func (s *states) apply(r state.Request) state.Result {
	w, k, t := s.w, key{r.Topic, r.Partition}, s.w.topic(r.Topic)
	before, _ := s.start(k)
	result := s.do(k, r)
	after, _ := s.start(k)
	w.note("state request %+v: %v, start %d -> %d", r, result.Err, before, after)
	added := t.addedFrom > 0 && k.partition >= t.addedFrom
	switch {
	case state.Fenced(result.Err):
		w.counts["fenced steps"]++
	case after == before || slices.ContainsFunc(s.permits[k], func(p permit) bool { return p.start == after }):
	case before != deleted:
		w.fail("E10: start offset of partition %d of %s has changed from %d to %d", k.partition, t.Name, before, after)
	case s.deletedBy[k] > w.lastUse || after > 0:
		w.fail("E10: the deletion of partition %d of %s is undone", k.partition, t.Name)
	case added && after != 0 || k.partition == 0 && after == 0:
		w.fail("E13: partition %d of %+v starts at %d", k.partition, t, after)
	case added:
		w.counts["added partitions"]++
	}
	return result
}

func (s *states) allow(k key, request int, start int64) {
	s.permits[k] = append(s.permits[k], permit{request, start})
}

// revoke ends the permits of a request and those before it.
func (s *states) revoke(k key, request int) {
	s.permits[k] = slices.DeleteFunc(s.permits[k], func(p permit) bool { return p.request <= request })
}

// expect checks the state of a partition when a request is confirmed.
func (s *states) expect(k key, request int, want int64) {
	if got, _ := s.start(k); got != want && !s.w.topic(k.topic).gone {
		s.w.fail("E10: partition %d of %s is confirmed to start at %d, but starts at %d", k.partition, s.w.topic(k.topic).Name, want, got)
	}
	if !s.w.topic(k.topic).gone {
		s.revoke(k, request)
	}
	if want == deleted {
		s.deletedBy[k] = request
	}
}

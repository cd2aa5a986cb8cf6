package state

import (
	"errors"
	"math"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/coordinator/statelog/statelogtest"
	"github.com/chronik-io/chronik/internal/uuid"
)

var jobs = Key{"workers", uuid.UUID{1}, 3}

func accepted(first, last int64) queue.Range {
	return queue.Range{First: first, Last: last, State: queue.Acknowledged, Deliveries: 1}
}

func released(first, last int64, deliveries int16) queue.Range {
	return queue.Range{First: first, Last: last, Deliveries: deliveries}
}

func initialize(op Op, epoch int32, start int64) Request {
	return Request{Op: op, Key: jobs, StateEpoch: epoch, Start: start}
}
func read(leaderEpoch int32) Request { return Request{Op: OpRead, Key: jobs, LeaderEpoch: leaderEpoch} }
func remove(epoch int32) Request     { return Request{Op: OpDelete, Key: jobs, StateEpoch: epoch} }

func write(stateEpoch, leaderEpoch int32, start int64, ranges ...queue.Range) Request {
	return Request{Op: OpWrite, Key: jobs, StateEpoch: stateEpoch, LeaderEpoch: leaderEpoch, Start: start, Ranges: ranges}
}

// rig drives one machine.
type rig struct {
	*Machine
	t    *testing.T
	sink statelogtest.Sink
}

func newRig(t *testing.T) *rig {
	r := &rig{t: t}
	env := &Environment{UpdatesPerSnapshot: 2, Budget: budget.New(budget.ShareState, 1<<30, nil)}
	r.Machine = NewMachine(env, statelog.NewJournal(&r.sink, 1<<20, time.UnixMilli(1_700_000_000_000)))
	return r
}

// do applies a request, checks that an append holds its answer (D1), and then replaces the machine with one that is loaded from the log (D12).
func (r *rig) do(q Request, want error) State {
	r.t.Helper()
	var got *Result
	if appended := r.Do(&q, func(x Result) { got = &x }); appended != (got == nil) {
		r.t.Fatalf("%+v: appended %v, answered %+v", q, appended, got)
	}
	r.sink.Settle()
	if !errors.Is(got.Err, want) {
		r.t.Fatalf("%+v: %v, want %v", q, got.Err, want)
	}
	r.reload()
	return got.State
}

func (r *rig) reload() {
	r.t.Helper()
	old := r.Machine
	r.Machine = NewMachine(old.env, statelog.NewJournal(&r.sink, 1<<20, old.j.Now))
	if err := r.sink.Load(r.Machine); err != nil || !reflect.DeepEqual(old.entries, r.entries) || old.j.Live != r.j.Live {
		r.t.Fatalf("loaded %+v, had %+v: %v", r.entries[jobs.String()], old.entries[jobs.String()], err)
	}
	old.Drop(nil)
}

func (r *rig) want(q Request, want State) {
	r.t.Helper()
	if got := r.do(q, nil); !reflect.DeepEqual(got, want) {
		r.t.Fatalf("%+v: %+v, want %+v", q, got, want)
	}
}

func (r *rig) sweepAfter(d time.Duration) {
	r.t.Helper()
	r.j.Now = r.j.Now.Add(d)
	if err := r.Sweep(); err != nil {
		r.t.Fatal(err)
	}
	r.sink.Settle()
	r.reload()
}

// D2 and D4 to D10.
func TestLifeOfASharePartition(t *testing.T) {
	r := newRig(t)
	r.do(read(5), ErrNotInitialized)
	r.want(initialize(OpInitialize, 2, NoOffset), State{2, NoEpoch, NoOffset, 0, nil})
	r.do(write(2, 5, 10), ErrLeaderEpoch)
	r.want(read(5), State{2, 5, NoOffset, 0, nil})
	r.do(write(2, 5, 10, released(10, 11, 2), accepted(14, 15)), nil)
	r.do(write(2, 5, 11, accepted(13, 13)), nil)
	records := len(r.sink.Records)
	for _, harmless := range []Request{write(2, 5, 9, released(9, 11, 1), released(13, 15, 4)), write(2, 5, NoOffset), read(5), initialize(OpReset, 2, 0)} {
		r.do(harmless, nil)
	}
	if len(r.sink.Records) != records {
		t.Error("a request without effect has appended")
	}
	ranges := []queue.Range{released(11, 11, 2), accepted(13, 15)}
	r.want(read(6), State{2, 6, 11, 3, ranges})
	r.do(read(5), ErrLeaderEpoch)
	r.do(write(2, 5, 20), ErrLeaderEpoch)
	r.want(Request{Op: OpSummary, Key: jobs}, State{2, 6, 11, 3, nil})

	if got := r.do(initialize(OpReset, 1, 0), ErrStateEpoch); got.StateEpoch != 2 {
		t.Errorf("the refusal names epoch %d", got.StateEpoch)
	}
	r.want(initialize(OpInitialize, 3, 0), State{3, 6, 11, 3, nil}) // Q39 needs the leader epoch
	r.want(read(6), State{3, 6, 11, 3, ranges})
	r.do(write(2, 6, 20), ErrStateEpoch)
	r.do(initialize(OpReset, 4, 7), nil)
	r.want(read(6), State{4, 6, 7, 0, nil})
}

// D3.
func TestDeletion(t *testing.T) {
	r := newRig(t)
	r.do(remove(1), nil)
	r.do(initialize(OpInitialize, 1, 0), ErrStateEpoch)
	r.do(initialize(OpInitialize, 2, 0), nil)
	r.do(remove(2), ErrStateEpoch)
	r.do(remove(3), nil)
	r.do(remove(3), nil)
	r.do(read(0), ErrNotInitialized)
	r.sweepAfter(markerLife - time.Second)
	if got := r.do(initialize(OpInitialize, 1, 0), ErrStateEpoch); got.StateEpoch != 3 {
		t.Errorf("the refusal names epoch %d", got.StateEpoch)
	}
	r.sweepAfter(time.Second)
	if r.Len() != 0 || r.env.Budget.Used() != 0 || r.j.Live != (statelog.Size{}) {
		t.Errorf("%d entries, %d bytes, live %+v", r.Len(), r.env.Budget.Used(), r.j.Live)
	}
	r.do(initialize(OpInitialize, 1, 0), nil)
}

// D11.
func TestDeletedTopic(t *testing.T) {
	r := newRig(t)
	r.do(initialize(OpInitialize, 1, 0), nil)
	r.env.TopicExists = func(uuid.UUID) bool { return false }
	r.sweepAfter(time.Second)
	r.do(read(0), nil)
	r.sweepAfter(topicGrace)
	r.do(read(0), ErrNotInitialized)
	r.do(initialize(OpInitialize, 2, 0), ErrUnknownTopic)
}

// D12: whichever records the cleaner has removed, its snapshot gives the state.
func TestAnySuffixLoads(t *testing.T) {
	r := newRig(t)
	r.do(initialize(OpInitialize, 1, 0), nil)
	r.do(read(1), nil)
	for i := range int64(5) {
		r.do(write(1, 1, i, accepted(10+2*i, 10+2*i)), nil)
	}
	want := r.do(read(1), nil)
	for log := r.LiveRecords(jobs.String(), r.sink.Records); len(log) > 0; log = log[1:] {
		loaded := newRig(t)
		loaded.sink.Records = log
		if err := loaded.sink.Load(loaded.Machine); err != nil {
			t.Fatal(err)
		}
		loaded.want(read(1), want)
	}
}

func TestRefusals(t *testing.T) {
	r := newRig(t)
	r.do(initialize(OpInitialize, 1, 0), nil)
	r.do(read(1), nil)
	many := make([]queue.Range, MaxRanges)
	for i := range many {
		many[i] = accepted(int64(2*i+10), int64(2*i+10))
	}
	r.do(write(1, 1, 0, many...), nil)
	for _, q := range []Request{{Key: jobs}, {Op: OpRead}, {Op: OpRead, Key: Key{strings.Repeat("g", 1<<15), jobs.Topic, 0}}, read(-1), write(1, 1, -2),
		write(1, 1, 0, accepted(2, 1)), write(1, 1, 0, accepted(1, 2), accepted(2, 3)), write(1, 1, 0, accepted(1, math.MaxInt64)),
		write(1, 1, 0, queue.Range{State: queue.Acquired}), write(1, 1, 0, accepted(1, 1))} {
		if err := r.apply(q.Key.String(), &q); !errors.Is(err, ErrInvalid) {
			t.Errorf("%.100v: %v", q, err)
		}
	}
	r.sink.Refuse = errors.New("disk is full")
	r.do(write(1, 1, 1<<40), statelog.ErrNotAvailable)
	r.sink.Refuse = nil
	r.env.Budget.Charge("others", r.env.Budget.Limit()-r.env.Budget.Used())
	other := Request{Op: OpInitialize, Key: Key{"other", jobs.Topic, 0}}
	r.do(other, statelog.ErrStateFull)
	r.want(write(1, 1, 1<<40, queue.Range{First: 1<<40 + 1, Last: 1 << 50, State: queue.Archived}), State{1, 1, 1 << 40, math.MaxInt32, nil})
	r.do(remove(2), nil)
}

// Merging ranges equals merging each offset (D7, D8, D10).
func TestMergeAgainstOffsets(t *testing.T) {
	const offsets = 24
	for seed := range uint64(500) {
		rnd := rand.New(rand.NewPCG(seed, 0))
		var s State
		var model [offsets]queue.Range
		for range 6 {
			var ranges []queue.Range
			for at := rnd.Int64N(6); at < offsets-4; at += 1 + rnd.Int64N(3) {
				r := queue.Range{First: at, Last: at + rnd.Int64N(4), State: []queue.State{0, 0, 0, 2, 4}[rnd.IntN(5)], Deliveries: int16(rnd.IntN(3))}
				ranges, at = append(ranges, r), r.Last
				for o := r.First; o <= r.Last; o++ {
					if m := &model[o]; m.State == 0 && (r.State != 0 || r.Deliveries > m.Deliveries) {
						m.State, m.Deliveries = r.State, r.Deliveries
					}
				}
			}
			start := rnd.Int64N(10) - 1
			want := State{Start: max(s.Start, start)}
			for o := want.Start; o < offsets; o++ {
				m, n := model[o], len(want.Ranges)-1
				if m.State != 0 {
					want.Completed++
				}
				if n >= 0 && want.Ranges[n].Last == o-1 && model[o-1] == m {
					want.Ranges[n].Last = o
				} else if m != (queue.Range{}) {
					want.Ranges = append(want.Ranges, queue.Range{First: o, Last: o, State: m.State, Deliveries: m.Deliveries})
				}
			}
			before := slices.Clone(s.Ranges)
			got := s.merged(start, ranges)
			if !reflect.DeepEqual(got, want) || !slices.Equal(before, s.Ranges) {
				t.Fatalf("seed %d: %+v and %+v give %+v, want %+v", seed, s, ranges, got, want)
			}
			s = got
		}
	}
}

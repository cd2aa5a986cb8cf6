package share

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/share/state"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// host has one topic, "t".
type host struct {
	now        time.Time
	partitions int32
	full       bool
	log        []statelog.Record
	refuse     error
	task       *Task
	skipped    string
}

func (h *host) Now() time.Time        { return h.now }
func (h *host) Exists(uuid.UUID) bool { return true }
func (h *host) Full() bool            { return h.full }
func (h *host) Send(t *Task)          { h.task = t }
func (h *host) Skipped(topic string)  { h.skipped = topic }

func (h *host) Settings() config.ShareGroup {
	return config.ShareGroup{SessionTimeout: 45 * time.Second, HeartbeatInterval: 5 * time.Second, AssignmentInterval: time.Second, MaxSize: 1000}
}

func (h *host) Topic(name string) (Topic, bool) {
	return Topic{ID: uuid.UUID{1}, Name: name, Partitions: h.partitions}, name == "t"
}

func (h *host) Append(records []statelog.Record) error {
	if h.refuse == nil {
		h.log = append(h.log, records...)
	}
	return h.refuse
}

// started returns a group whose member "m" has all partitions.
func started(t *testing.T, partitions int32) (*Group, *host) {
	h := &host{now: time.Unix(1_800_000_000, 0), partitions: partitions}
	g := New("g", h)
	if r := beat(t, g, "m", JoinEpoch); r.Epoch <= 0 || !r.HasAssignment || len(r.Assignment) > 0 || r.Interval != shortInterval {
		t.Fatalf("join: %+v", r)
	}
	g.Finish(h.task, make([]state.Result, partitions))
	if r := beat(t, g, "m", g.targetEpoch); len(r.Assignment[uuid.UUID{1}]) != int(partitions) { // before the interval has passed
		t.Fatalf("after the initialization: %+v", r)
	}
	return g, h
}

func joining(id string) *HeartbeatRequest {
	return &HeartbeatRequest{MemberID: id, Topics: []string{"t"}}
}

func beat(t *testing.T, g *Group, id string, epoch int32) HeartbeatResult {
	t.Helper()
	r := joining(id)
	if r.Epoch = epoch; epoch != JoinEpoch {
		r.Topics = nil
	}
	result, err := g.Heartbeat(r)
	if err != nil {
		t.Fatal(err)
	}
	return result
}

func TestJoinsShareOneAssignment(t *testing.T) {
	g, h := started(t, 5000)
	before, records := g.targetEpoch, len(h.log)
	for i := range 499 {
		beat(t, g, fmt.Sprint(i), JoinEpoch)
	}
	if g.targetEpoch != before || len(h.log) != records+3*499 {
		t.Fatalf("E2: the joins wrote %d records, and moved the assignment epoch from %d to %d", len(h.log)-records, before, g.targetEpoch)
	}
	h.now = h.now.Add(time.Second)
	for _, id := range g.memberIDs() {
		if r := beat(t, g, id, before); len(r.Assignment[uuid.UUID{1}]) != 10 || r.Epoch != g.epoch {
			t.Fatalf("%s: %+v", id, r)
		}
	}
}

func TestIdleHeartbeatCostsNothing(t *testing.T) {
	g, h := started(t, 3)
	h.now = h.now.Add(settleTime)
	records, r := len(h.log), &HeartbeatRequest{MemberID: "m", Epoch: g.epoch}
	allocs := testing.AllocsPerRun(10, func() {
		if result, err := g.Heartbeat(r); err != nil || result.HasAssignment || result.Interval != 5*time.Second {
			t.Fatal(result, err)
		}
	})
	if allocs > 0 || len(h.log) != records {
		t.Errorf("E4: %v allocations and %d records", allocs, len(h.log)-records)
	}
}

// TestCutOffWriteIsRepaired loads each prefix of the writes of a change of subscription (E1).
func TestCutOffWriteIsRepaired(t *testing.T) {
	g, h := started(t, 3)
	change := &HeartbeatRequest{MemberID: "m", Epoch: g.targetEpoch, Topics: []string{"other"}}
	from := len(h.log)
	if _, err := g.Heartbeat(change); err != nil {
		t.Fatal(err)
	}
	for n := from; n <= len(h.log); n++ {
		loaded := New("g", &host{now: h.now, partitions: 3})
		for _, r := range h.log[:n] {
			if err := loaded.Replay(r.Key, r.Value); err != nil {
				t.Fatal(err)
			}
		}
		if loaded.Subscribes("other") && len(loaded.members["m"].target) > 0 && loaded.epoch == loaded.targetEpoch {
			t.Errorf("after %d records, the old target counts as current", n-from)
		}
		loaded.Loaded()
		if r, err := loaded.Heartbeat(change); err != nil || !r.HasAssignment || len(r.Assignment) > 0 {
			t.Errorf("after %d records: %+v, %v", n-from, r, err)
		}
	}
}

func TestFailedRemovalIsRepeated(t *testing.T) {
	g, h := started(t, 1)
	for _, h.refuse = range []error{statelog.ErrNotAvailable, nil} {
		at, ok := g.NextDeadline()
		if !ok || !g.Has("m") {
			t.Fatalf("E5: deadline: %v, member: %v", ok, g.Has("m"))
		}
		h.now = at
		g.Tick()
	}
	if _, ok := g.NextDeadline(); ok || g.Has("m") {
		t.Errorf("E5: deadline: %v, member: %v", ok, g.Has("m"))
	}
}

func TestLimits(t *testing.T) {
	g, h := started(t, 1)
	h.full = true
	if _, err := g.Heartbeat(joining("n")); !errors.Is(err, statelog.ErrStateFull) {
		t.Errorf("join on a full node: %v", err)
	}
	beat(t, g, "m", JoinEpoch)
	h.full, h.partitions = false, MaxPartitions+1
	if g.TopicsChanged(); h.skipped != "t" || g.Initialized()[uuid.UUID{1}] != 1 || g.inFlight != nil {
		t.Errorf("a topic beyond the limit is initialized: %+v", g.topics)
	}
	beat(t, g, "n", JoinEpoch) // adds no topic
	if _, err := New("h", h).Heartbeat(joining("n")); !errors.Is(err, ErrTooLarge) {
		t.Errorf("subscription beyond the limit: %v", err)
	}
}

func TestCheck(t *testing.T) {
	long, blank := strings.Repeat("x", maxNameBytes+1), " "
	for name, change := range map[string]func(*HeartbeatRequest){
		"blank member":    func(r *HeartbeatRequest) { r.MemberID = blank },
		"long member":     func(r *HeartbeatRequest) { r.MemberID = long },
		"epoch":           func(r *HeartbeatRequest) { r.Epoch = -2 },
		"no subscription": func(r *HeartbeatRequest) { r.Topics = []string{} },
		"blank rack":      func(r *HeartbeatRequest) { r.Rack = &blank },
		"long topic":      func(r *HeartbeatRequest) { r.Topics = []string{long} },
	} {
		r := joining("m")
		if change(r); !errors.Is(r.Check(), ErrInvalidRequest) {
			t.Errorf("%s: %v", name, r.Check())
		}
	}
	r := joining("m")
	for i := range MaxTopics {
		r.Topics = append(r.Topics, "t", fmt.Sprint(i))
	}
	if err := r.Check(); !errors.Is(err, ErrTooLarge) || len(r.Topics) != MaxTopics+1 {
		t.Errorf("%d topics: %v", len(r.Topics), err)
	}
}

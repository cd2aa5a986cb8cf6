package share_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/group/share"
	"github.com/chronik-io/chronik/internal/coordinator/share/state"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/testkit/sim/events"
	"github.com/chronik-io/chronik/internal/uuid"
)

// This file holds the simulated time, network, topics and group coordinators.

const (
	groupID = "g"
	ms      = time.Millisecond
)

var (
	errRefused  = errors.New("append refused")
	errTimedOut = errors.New("timed out")
	topicNames  = []string{"a", "b", "c"}
)

type world struct {
	rng      *rand.Rand
	now      time.Time
	events   events.Queue[int64] // by Unix time in nanoseconds
	number   int                 // of the last event or request, which orders them
	faulty   bool
	settings config.ShareGroup
	trace    func(format string, args ...any) // nil: none
	counts   map[string]int

	topics  []*topic
	log     []statelog.Record // durable
	leader  *coordinator
	states  *states
	clients []*client
	// joins counts how often each member has been added or removed. A removal that a crash cuts off may fence it.
	joins map[string]int
	// lastUse is the number of the last request that may create state.
	lastUse int
}

type topic struct {
	share.Topic
	trashed, gone bool
	// addedFrom is the first partition that was added after the topic had been assigned, or 0.
	addedFrom int32
	// deletion is the number of the last request to delete its state.
	deletion int
}

// violation ends a run.
type violation string

func (w *world) fail(format string, args ...any) { panic(violation(fmt.Sprintf(format, args...))) }

func (w *world) note(format string, args ...any) {
	if w.trace != nil {
		w.trace("%s "+format, append([]any{w.now.Format("04:05.000")}, args...)...)
	}
}

func (w *world) next() int { w.number++; return w.number }

func (w *world) within(d time.Duration) time.Duration { return time.Duration(w.rng.Int64N(int64(d))) }

// fault reports whether a fault with that chance in a hundred occurs.
func (w *world) fault(percent int) bool { return w.faulty && w.rng.IntN(100) < percent }

func (w *world) after(d time.Duration, run func()) {
	w.number++
	w.events.Add(w.now.Add(d).UnixNano(), run)
}

func (w *world) runFor(d time.Duration) {
	end := w.now.Add(d).UnixNano()
	for {
		at, due := w.events.Due(end)
		if w.now = time.Unix(0, at); !due {
			return
		}
		_, run := w.events.Pop()
		run()
	}
}

// transmit delivers a message, which may be lost, repeated, or delayed by up to longest.
func (w *world) transmit(longest time.Duration, deliver func()) {
	if w.fault(8) {
		w.after(w.within(longest), deliver)
	}
	if !w.fault(10) {
		w.after(w.within(10*ms), deliver)
	}
}

func (w *world) visible(name string) *topic {
	for _, t := range w.topics {
		if t.Name == name && !t.trashed && !t.gone {
			return t
		}
	}
	return nil
}

func (w *world) topic(id uuid.UUID) *topic { return w.topics[id[0]-1] }

// coordinator is one term of the group coordinator. It implements share.Host.
type coordinator struct {
	w        *world
	g        *share.Group
	pending  []statelog.Record // appended, not durable
	held     []func()          // wait for pending
	dead     bool
	pausedAt time.Time
	paused   time.Time // until
	refusing time.Time // appends, until
	tickAt   time.Time
	appends  int
	heard    map[string]time.Time
	request  bool // a reset or deletion waits
}

func (c *coordinator) Now() time.Time              { return c.w.now }
func (c *coordinator) Settings() config.ShareGroup { return c.w.settings }
func (c *coordinator) Exists(id uuid.UUID) bool    { return !c.w.topic(id).gone }
func (c *coordinator) Full() bool                  { return false }
func (c *coordinator) Skipped(topic string)        { c.w.fail("topic %s was skipped", topic) }

func (c *coordinator) Topic(name string) (share.Topic, bool) {
	if t := c.w.visible(name); t != nil {
		return t.Topic, true
	}
	return share.Topic{}, false
}

func (c *coordinator) Append(records []statelog.Record) error {
	if c.w.now.Before(c.refusing) || c.w.fault(1) {
		c.w.counts["refused appends"]++
		return errRefused
	}
	if len(c.pending) == 0 {
		delay := 5 * ms
		if c.w.fault(10) {
			delay = 500 * ms
		}
		c.w.after(c.w.within(delay), c.sync)
	}
	c.appends++
	c.pending = append(c.pending, records...)
	return nil
}

// sync makes the appends durable, unless the coordinator was deposed. Sometimes it crashes in the middle instead.
func (c *coordinator) sync() {
	if c != c.w.leader {
		return
	}
	if c.w.fault(2) {
		c.w.failOver()
		return
	}
	held := c.held
	c.w.log, c.pending, c.held = append(c.w.log, c.pending...), nil, nil
	for _, release := range held {
		release()
	}
}

func (c *coordinator) whenDurable(release func()) {
	if len(c.pending) == 0 {
		release()
	} else {
		c.held = append(c.held, release)
	}
}

// confirmed releases an answer as the host does: when it is durable, and only from the leader.
func (c *coordinator) confirmed(release func()) {
	if c == c.w.leader {
		c.whenDurable(release)
	}
}

func (c *coordinator) Send(task *share.Task) {
	c.whenDurable(func() {
		c.w.states.execute(task.Requests(), func(results []state.Result) { c.input(func() { c.g.Finish(task, results) }) })
	})
}

// input runs a call of the group, and sets its timer.
func (c *coordinator) input(call func()) {
	w := c.w
	if c.dead {
		return
	}
	if w.now.Before(c.paused) {
		w.after(c.paused.Sub(w.now)+w.within(ms), func() { c.input(call) })
		return
	}
	call()
	if at, ok := c.g.NextDeadline(); ok && !at.Equal(c.tickAt) {
		c.tickAt = at
		w.after(max(at.Sub(w.now), ms), func() { c.input(func() { c.tick(at) }) })
	}
}

func (c *coordinator) tick(at time.Time) {
	if !at.Equal(c.tickAt) {
		return
	}
	c.tickAt = time.Time{}
	before := slices.DeleteFunc(slices.Clone(c.w.clients), func(m *client) bool { return !c.g.Has(m.id) })
	c.g.Tick()
	for _, m := range before {
		if c.g.Has(m.id) {
			continue
		}
		c.w.counts["expired members"]++
		c.w.joins[m.id]++
		end := c.heard[m.id].Add(c.w.settings.SessionTimeout)
		endedInPause := end.After(c.pausedAt) && c.paused.Sub(end) > time.Second && c.w.now.Sub(c.paused) < 10*ms &&
			c.paused.Sub(at) > time.Second // an earlier pause may have prolonged the session until at
		if c.w.now.Before(end) || endedInPause {
			c.w.fail("E5: %s was removed %v after its heartbeat", m.id, c.w.now.Sub(c.heard[m.id]))
		}
	}
}

// replay returns a group with the state of records.
func (c *coordinator) replay(records []statelog.Record) *share.Group {
	g := share.New(groupID, c)
	for _, r := range records {
		if err := g.Replay(r.Key, r.Value); err != nil {
			c.w.fail("replay: %v", err)
		}
	}
	return g
}

// failOver starts a new coordinator. Any prefix of what the old one has appended survives, and it may keep running for a while.
func (w *world) failOver() {
	if old := w.leader; old != nil {
		w.log = append(w.log, old.pending[:w.rng.IntN(len(old.pending)+1)]...)
		if old.dead = !w.fault(50); !old.dead {
			w.counts["deposed coordinators"]++
			w.after(w.within(5*time.Second), func() { old.dead = true })
		}
	}
	w.note("new coordinator")
	c := &coordinator{w: w, heard: map[string]time.Time{}}
	for _, m := range w.clients {
		c.heard[m.id] = w.now
	}
	c.g, w.leader = c.replay(w.log), c
	c.g.Loaded()
	c.input(c.g.TopicsChanged)
}

// clean appends the live records, and then drops any part of the log before them.
func (c *coordinator) clean() {
	w, live := c.w, c.g.Live(nil)
	before := len(w.log) + len(c.pending)
	if len(c.pending) == 0 && len(live) > 0 && c.Append(live) == nil {
		c.confirmed(func() { w.log = w.log[min(w.rng.IntN(2*before+1), before):] })
	}
}

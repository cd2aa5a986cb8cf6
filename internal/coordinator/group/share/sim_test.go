package share_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/group/assign"
	"github.com/chronik-io/chronik/internal/coordinator/group/share"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/testkit/mutation"
	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
	"github.com/chronik-io/chronik/internal/uuid"
)

func newWorld(seed uint64, counts map[string]int) *world {
	w := &world{rng: rand.New(rand.NewPCG(seed, 932)), now: time.Unix(1_800_000_000, 0), counts: counts, joins: map[string]int{}}
	w.settings = config.ShareGroup{SessionTimeout: 3 * time.Second, HeartbeatInterval: time.Second, MaxSize: 3 + w.rng.IntN(2),
		AssignmentInterval: time.Duration(w.rng.IntN(3)) * 500 * ms}
	for i := range 4 {
		w.clients = append(w.clients, &client{w: w, id: fmt.Sprint("m", i)})
	}
	w.createTopic("a")
	w.createTopic("b")
	w.states = newStates(w)
	return w
}

// simulate runs one seed, and returns the violation that ends it, or "".
func simulate(run seeds.Run) (failure string, counts map[string]int) {
	defer func() {
		switch r := recover().(type) {
		case nil:
		case violation:
			failure = string(r)
		default:
			panic(r)
		}
	}()
	counts = map[string]int{}
	w := newWorld(run.Seed, counts)
	w.trace, w.faulty = run.Trace, true
	w.failOver()
	for range 3 {
		w.phase(12, w.changeMembers)
		for _, m := range w.clients {
			m.stop()
		}
		w.phase(10, w.changeOffsets)
	}
	w.phase(w.rng.IntN(12), w.changeMembers)
	w.faulty = false
	w.checkConverges()
	return "", counts
}

// phase mixes a kind of action with changes of topics and faults.
func (w *world) phase(steps int, action func()) {
	for range steps {
		switch n := w.rng.IntN(10); {
		case n < 6:
			action()
		case n < 8:
			w.changeTopic()
		default:
			w.disturb()
		}
		w.runFor(w.within([]time.Duration{10 * ms, 200 * ms, time.Second}[w.rng.IntN(3)]))
	}
}

func (w *world) changeMembers() {
	switch m := w.clients[w.rng.IntN(len(w.clients))]; {
	case !m.active:
		m.start()
	case w.rng.IntN(2) == 0:
		m.subscribe()
	default:
		m.stop()
	}
}

func (w *world) changeOffsets() {
	c, name, choice := w.leader, topicNames[w.rng.IntN(len(topicNames))], w.rng.IntN(4)
	c.input(func() {
		switch t := w.visible(name); {
		case choice == 0:
			c.deleteOffsets(c.g.Tracked(), true)
		case t == nil:
		case choice == 1:
			c.deleteOffsets([]uuid.UUID{t.ID}, false)
		default:
			c.reset(t)
		}
	})
}

func (w *world) createTopic(name string) {
	w.topics = append(w.topics, &topic{Topic: share.Topic{ID: uuid.UUID{byte(len(w.topics) + 1)}, Name: name, Partitions: 1 + w.rng.Int32N(3)}})
}

func (w *world) changeTopic() {
	t, name := w.topics[w.rng.IntN(len(w.topics))], topicNames[w.rng.IntN(len(topicNames))]
	switch n := w.rng.IntN(10); {
	case t.trashed && !t.gone && n < 7 && w.visible(t.Name) == nil:
		t.trashed = false
		w.counts["restored topics"]++
	case t.trashed && n < 3:
		t.gone = true
	case n < 3 && w.visible(name) == nil:
		w.createTopic(name)
	case n < 7 && !t.trashed:
		t.Partitions++
	default:
		t.trashed = true
	}
	w.note("topic %+v", t)
	c := w.leader
	w.after(w.within(20*ms), func() { c.input(func() { c.g.TopicsChanged() }) })
}

func (w *world) disturb() {
	switch c := w.leader; w.rng.IntN(12) {
	case 0, 1, 2:
		w.failOver()
	case 3:
		if !w.now.Before(c.paused) {
			c.pausedAt, c.paused = w.now, w.now.Add(w.within(6*time.Second))
		}
	case 4:
		c.refusing = w.now.Add(w.within(time.Second))
	case 5, 6:
		c.input(c.clean)
	case 7, 8:
		w.states.reload()
	case 9:
		w.states.downUntil = w.now.Add(w.within(2 * time.Second))
	default:
		w.checkReplay()
	}
}

// checkReplay compares memory with the log, and with the live records (E7).
func (w *world) checkReplay() {
	c, live := w.leader, w.leader.g.Live(nil)
	var size statelog.Size
	for _, r := range live {
		size.Add(1, int64(r.Size()))
	}
	for _, records := range [][]statelog.Record{slices.Concat(w.log, c.pending), live} {
		g := c.replay(records)
		if g.Size() != size || c.g.Size() != size || !reflect.DeepEqual(g.Live(nil), live) || !slices.Equal(g.Tracked(), c.g.Tracked()) ||
			!reflect.DeepEqual(g.Describe(), c.g.Describe()) {
			w.fail("E7: replay gives %+v of size %v, memory has %+v of size %v", g.Describe(), g.Size(), c.g.Describe(), c.g.Size())
		}
	}
}

// checkConverges checks that the group becomes stable without faults, and stays so when its coordinator fails.
func (w *world) checkConverges() {
	w.runFor(8 * time.Second)
	for _, d := range w.leader.g.Describe().Members { // a delayed heartbeat may have restored an old subscription, which no coordinator can detect
		if m := w.client(d.ID); !slices.Equal(d.Topics, m.topics) {
			m.unsent = true
		}
	}
	w.runFor(9 * time.Second)
	w.checkStable()
	w.checkReplay()
	before := w.leader.g.Describe()
	w.leader.appends = 0
	if w.runFor(time.Second); w.leader.appends > 0 {
		w.fail("E4: a stable group writes")
	}
	w.failOver()
	if w.runFor(4 * time.Second); w.leader.appends > 0 || !reflect.DeepEqual(before, w.leader.g.Describe()) {
		w.fail("E7: a failover has changed %+v to %+v", before, w.leader.g.Describe())
	}
	for _, d := range before.Members {
		if _, err := w.leader.g.Heartbeat(&share.HeartbeatRequest{MemberID: d.ID, Epoch: d.Epoch + 1}); !errors.Is(err, share.ErrFencedEpoch) {
			w.fail("E3: an epoch from the future gives %v", err)
		}
	}
}

func (w *world) client(id string) *client {
	return w.clients[slices.IndexFunc(w.clients, func(m *client) bool { return m.id == id })]
}

func (w *world) checkStable() {
	g := w.leader.g
	d, unassigned, assigned := g.Describe(), map[key]bool{}, map[key]bool{}
	for _, m := range w.clients {
		if g.Has(m.id) != m.active && (!m.active || g.Members() < w.settings.MaxSize) {
			w.fail("E5: %s is active: %v, in %+v", m.id, m.active, d)
		}
	}
	for _, member := range d.Members {
		m := w.client(member.ID)
		if m.epoch != d.Epoch || member.Epoch != d.Epoch || !assign.Equal(m.assignment, member.Assignment) {
			w.fail("E3: %s has %v at epoch %d, in %+v", m.id, m.assignment, m.epoch, d)
		}
		for _, name := range m.topics {
			if t := w.visible(name); t != nil {
				for p := range t.Partitions {
					unassigned[key{t.ID, p}] = true
				}
			}
		}
		for id, partitions := range m.assignment {
			if t := w.topic(id); t.trashed || !slices.Contains(m.topics, t.Name) {
				w.fail("E15: %s subscribes to %v, and has %+v", m.id, m.topics, t)
			}
			for _, p := range partitions {
				assigned[key{id, p}] = true
			}
		}
	}
	if !reflect.DeepEqual(unassigned, assigned) {
		w.fail("E1: %d of %d partitions are assigned in %+v", len(assigned), len(unassigned), d)
	}
	w.checkTracked()
}

// checkTracked checks that the group knows exactly the partitions that have state.
func (w *world) checkTracked() {
	counts := w.leader.g.Initialized()
	if len(counts) != len(w.leader.g.Tracked()) {
		w.fail("E9: steps are still pending")
	}
	for _, t := range w.topics {
		for p := range t.Partitions {
			if _, has := w.states.start(key{t.ID, p}); (has && !t.gone) != (p < counts[t.ID]) {
				w.fail("E15: partition %d of %+v has state: %v, but %d are initialized", p, t, has, counts[t.ID])
			}
		}
	}
}

func TestSeeds(t *testing.T) {
	situations := []string{"refused appends", "expired members", "deposed coordinators", "full groups", "failed requests", "resets", "deletions",
		"deleted groups", "restored topics", "fenced steps", "added partitions", "consumed partitions"}
	seeds.Range{Seeds: 200, Situations: situations, Enough: 200}.Check(t, simulate)
}

func TestASeedRepeatsItself(t *testing.T) { seeds.MustRepeat(t, simulate, 20) }

// TestScorecard checks that each rule has a seeded mistake, and that the simulation finds all of them. Their names begin with the rule.
func TestScorecard(t *testing.T) {
	if !mutation.Compiled() {
		mutation.Run(t, ".")
		return
	}
	names := mutation.Names()
	for rule := 1; rule <= 15; rule++ {
		if !slices.ContainsFunc(names, func(name string) bool { return strings.HasPrefix(name, fmt.Sprintf("e%d-", rule)) }) {
			t.Errorf("rule %d has no seeded mistake", rule)
		}
	}
	seeds.MustFind(t, simulate, seeds.Mutations(2000))
}

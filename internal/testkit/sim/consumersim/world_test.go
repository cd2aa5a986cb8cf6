package consumersim

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/group/assign"
	"github.com/chronik-io/chronik/internal/coordinator/group/consumer"
	"github.com/chronik-io/chronik/internal/testkit/sim/events"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	ms               = time.Millisecond
	sessionTimeout   = 3 * time.Second
	rebalanceTimeout = 4 * time.Second
	heartbeatEvery   = time.Second
	faultyTime       = 12 * time.Second
	convergenceLimit = 40 * time.Second
	maxClients       = 6
	groupID          = "g"
)

// set is a set of partitions: 8 bits for each of the 8 topics that a world can create.
type set uint64

var topicNames = []string{"t0", "t1", "t2"}

type topic struct {
	name       string
	partitions int32 // 0 once it is deleted
}

func topicID(i int) uuid.UUID           { return uuid.UUID{byte(i + 1)} }
func bit(id uuid.UUID, index int32) set { return 1 << (8*int32(id[0]-1) + index) }

func setOf(a assign.Assignment) (s set) {
	for id, indexes := range a {
		for _, index := range indexes {
			s |= bit(id, index)
		}
	}
	return s
}

func (s set) all(yield func(uuid.UUID, int32) bool) {
	for i := 0; s>>i != 0; i++ {
		if s>>i&1 != 0 && !yield(topicID(i/8), int32(i%8)) {
			return
		}
	}
}

func (s set) assignment() assign.Assignment {
	a := assign.Assignment{}
	for id, index := range s.all {
		a[id] = append(a[id], index)
	}
	return a
}

// coordinator is the server as clients and faults see it. An answer may come later, or never.
type coordinator interface {
	heartbeat(r *consumer.HeartbeatRequest, answer func(consumer.HeartbeatResult, error))
	join(r *consumer.JoinRequest, answer func(consumer.JoinResult, error))
	sync(c consumer.Caller, answer func(set, error))
	classicHeartbeat(c consumer.Caller, answer func(error))
	leave(l consumer.Leaver)
	// commit returns false if the group is classic, or if the coordinator could not decide.
	commit(c consumer.Commit) (decided bool, err error)
	// advance moves the world's clock to a time. It returns false if it has stopped earlier, to pass on an answer.
	advance(to time.Duration) bool
	topicsChanged()
	failover()
	clean()
	// describe returns false if the group is classic.
	describe() (consumer.Description, bool)
}

// counts says how often things have happened that a run of many seeds must contain.
type counts struct {
	Upgrades, Downgrades, Failovers, TornSteps, Cleanings, Refusals, SessionTimeouts, RebalanceTimeouts, StaleConnections int
	OldCommitsAccepted, CommitsRefused, StaticRestarts, Unreleased, Full                                                  int
}

type world struct {
	rand    *rand.Rand
	trace   func(string, ...any)
	now     time.Duration
	events  events.Queue[time.Duration]
	failure string
	counts  counts

	server   coordinator
	settings config.ConsumerGroup
	topics   []topic
	clients  []*client // those that run
	serial   uint64    // for ids and connections

	faultRate    float64
	classicShare float64
	era          int           // rises with each failover and conversion, which ends the requests that linger on old connections
	conversions  int           // commits are not judged across them
	troubled     time.Duration // the last fault that concerned all clients
	removed      map[string]time.Duration
	heard        map[string]time.Duration // the last request of a member that was accepted
}

func newWorld(seed uint64, trace func(string, ...any)) *world {
	w := &world{rand: rand.New(rand.NewPCG(seed, 848)), trace: trace, now: ms, removed: map[string]time.Duration{},
		heard: map[string]time.Duration{}}
	w.settings = config.ConsumerGroup{Enabled: true, SessionTimeout: sessionTimeout, HeartbeatInterval: heartbeatEvery,
		AssignmentInterval: pick(w, 0, 300*ms, time.Second), MaxSize: pick(w, 3, 100, 100, 100),
		Assignors: []string{assign.UniformName, assign.RangeName}, Upgrade: true, Downgrade: w.chance(0.8)}
	w.faultRate, w.classicShare = pick(w, 0, 0.03, 0.1, 0.25), pick(w, 0, 0, 0.5, 0.85)
	w.topics = []topic{{"t0", 1 + w.rand.Int32N(6)}, {"t1", 1 + w.rand.Int32N(4)}}
	return w
}

func pick[T any](w *world, options ...T) T { return options[w.rand.IntN(len(options))] }

func (w *world) chance(p float64) bool { return p > 0 && w.rand.Float64() < p }
func (w *world) upTo(d time.Duration) time.Duration {
	return time.Duration(1+w.rand.Int64N(d.Milliseconds())) * ms
}

func (w *world) next() uint64 {
	w.serial++
	return w.serial
}

func (w *world) after(d time.Duration, do func()) { w.events.Add(w.now+d, do) }

func (w *world) pass(d time.Duration) {
	end := w.now + d
	for w.failure == "" {
		if next, _ := w.events.Due(end); !w.server.advance(next) {
			continue
		}
		if _, due := w.events.Due(end); !due {
			return
		}
		_, do := w.events.Pop()
		do()
	}
}

func (w *world) log(format string, args ...any) {
	if w.trace != nil {
		w.trace("%7v %s", w.now, fmt.Sprintf(format, args...))
	}
}

func (w *world) fail(format string, args ...any) {
	if w.failure == "" {
		w.failure = fmt.Sprintf("at %v: ", w.now) + fmt.Sprintf(format, args...)
	}
}

// topic returns the existing topic with a name.
func (w *world) topic(name string) (uuid.UUID, int32) {
	for i, t := range w.topics {
		if t.name == name && t.partitions > 0 {
			return topicID(i), t.partitions
		}
	}
	return uuid.UUID{}, 0
}

// partitionsOf returns the existing partitions of topics.
func (w *world) partitionsOf(names []string) (s set) {
	for _, name := range names {
		if id, n := w.topic(name); n > 0 {
			s |= bit(id, 0) * (1<<n - 1)
		}
	}
	return s
}

func (w *world) run() {
	for range 1 + w.rand.IntN(4) {
		w.startClient()
	}
	for w.now < faultyTime && w.failure == "" {
		w.pass(w.upTo(900 * ms))
		w.disturb()
	}
	w.faultRate, w.settings.MaxSize = 0, 100
	for _, c := range slices.Clone(w.clients) {
		if c.twin {
			c.stop(false)
		}
	}
	w.pass(3 * time.Second) // late requests arrive
	w.converge()
	w.checkQuietEvents()
}

// disturb causes one random event.
func (w *world) disturb() {
	n := w.rand.IntN(100)
	switch {
	case n < 22 || len(w.clients) == 0:
		w.startClient()
	case n < 32:
		w.changeTopic()
	case n < 40:
		w.server.failover()
	case n < 45:
		w.server.clean()
	default:
		w.disturbClient(pick(w, w.clients...))
	}
}

func (w *world) disturbClient(c *client) {
	switch n := w.rand.IntN(100); {
	case n < 25:
		c.stop(w.chance(0.7))
	case n < 55 && !c.twin:
		c.stop(w.chance(0.8))
		p := c.profile
		if w.chance(0.5) {
			p = w.newProfile()
			p.instance = c.instance
		}
		w.start(p, w.upTo(600*ms))
	case n < 80:
		c.resubscribe()
	case n < 90:
		c.stuck = !c.classic || c.instance == "" // a classic group keeps a static member that does not rejoin
	case c.instance != "" && !c.classic:
		p := c.profile
		p.twin = true
		w.start(p, ms)
	}
}

func (w *world) startClient() {
	if len(w.clients) < maxClients {
		w.start(w.newProfile(), w.upTo(100*ms))
	}
}

func (w *world) changeTopic() {
	name := pick(w, topicNames...)
	id, n := w.topic(name)
	switch {
	case n == 0 && len(w.topics) < 8:
		w.topics = append(w.topics, topic{name, 1 + w.rand.Int32N(4)})
	case n > 0 && n < 8 && w.chance(0.6):
		w.topics[id[0]-1].partitions++
	case n > 0:
		w.topics[id[0]-1].partitions = 0
	}
	w.log("topics %v", w.topics)
	w.server.topicsChanged()
}

// newEra records a failover or a conversion.
func (w *world) newEra() {
	w.era++
	w.troubled = w.now
}

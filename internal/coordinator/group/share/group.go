package share

import (
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/group/assign"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Limits of one group. They bound the record that lists its share partitions.
const (
	MaxTopics     = 2000
	MaxPartitions = 100_000
)

const (
	// shortInterval is the heartbeat interval while the group changes, and until settleTime after its last change (E4).
	shortInterval = 250 * time.Millisecond
	settleTime    = 2 * time.Second
	// minBackoff and maxBackoff bound the pause before a failed task or append is repeated.
	minBackoff = 50 * time.Millisecond
	maxBackoff = 2 * time.Second
	// pauseGrace is how late a tick may be. A longer delay means that this process was paused (E5).
	pauseGrace = time.Second
)

// Host is what a Group needs from its coordinator. No method may call the Group.
type Host interface {
	Now() time.Time
	Settings() config.ShareGroup
	// Topic returns the topic that clients see under a name.
	Topic(name string) (Topic, bool)
	// Exists reports whether a topic exists, be it in the trash.
	Exists(id uuid.UUID) bool
	// Full reports whether the group may not grow, so that members, subscriptions and offsets may not be added.
	Full() bool
	// Append appends records to the log, in order. After an error none of them is in the log, or the Group is discarded.
	Append(records []statelog.Record) error
	// Send gives a task to the share coordinator once all appended records are durable, and then calls Group.Finish.
	Send(*Task)
	// Skipped reports that partitions of a topic stay unassigned, because the group has reached a limit.
	Skipped(topic string)
}

// Topic is a topic with a number of partitions.
type Topic struct {
	ID         uuid.UUID
	Name       string
	Partitions int32
}

// Group is one share group.
type Group struct {
	id   string
	host Host

	// Only Replay changes these (E7).
	epoch       int32
	hash        int64 // of the assignable partitions at that epoch
	targetEpoch int32
	targetMs    int64 // when the target was computed, in Unix milliseconds
	members     map[string]*member
	subscribers map[string]int // by topic name
	topics      map[uuid.UUID]topicState
	sizes       [recordsPerOwner]int32 // of the records of the group itself; 0: there is none
	live        statelog.Size

	stale     bool      // subscriptions or topics have changed since the last refresh
	missed    bool      // the epoch is still to be raised after MissedRecords
	urgent    bool      // the next target does not wait for the assignment interval
	changedAt time.Time // when the group epoch last rose
	sessionAt time.Time // no session ends earlier; zero without members

	stepEpochs map[uuid.UUID]int32 // state epochs of the topics with a pending step
	inFlight   *Task
	request    *request
	backoff    time.Duration
	retryAt    time.Time // zero unless something has failed
}

type member struct {
	// Only Replay changes these.
	memberValue
	current currentValue
	target  assign.Assignment
	sizes   [recordsPerOwner]int32

	expires time.Time
}

// New returns a group without records. It is either used at once, or filled by Replay and started by Loaded.
func New(id string, host Host) *Group {
	return &Group{id: id, host: host, members: map[string]*member{}, subscribers: map[string]int{}, stepEpochs: map[uuid.UUID]int32{}}
}

// MissedRecords reports, before Loaded, that the log had gaps. The group then computes a new target, in an epoch above all stored ones.
func (g *Group) MissedRecords() { g.missed = true }

// Loaded starts the sessions of a replayed group (E7). Its next input, such as TopicsChanged, resumes pending steps (E9).
func (g *Group) Loaded() {
	timeout := g.host.Settings().SessionTimeout
	for _, m := range g.members {
		g.renew(m, timeout)
	}
	for id, t := range g.topics {
		if t.pending() {
			g.stepEpochs[id] = g.epoch
		}
	}
	g.stale, g.urgent = true, g.epoch > g.targetEpoch
}

// Size returns the size of what Live returns. It is zero for a group that does not exist in the log.
func (g *Group) Size() statelog.Size { return g.live }

// Epoch returns the group epoch.
func (g *Group) Epoch() int32 { return g.epoch }

// Members returns the number of members.
func (g *Group) Members() int { return len(g.members) }

// Subscribes reports whether a member subscribes to a topic.
func (g *Group) Subscribes(topic string) bool { return g.subscribers[topic] > 0 }

// Subscriptions returns the names to which members subscribe, in no order.
func (g *Group) Subscriptions() iter.Seq[string] { return maps.Keys(g.subscribers) }

// TopicsChanged adapts the group to the topics that its host has now.
func (g *Group) TopicsChanged() {
	g.stale = true
	g.proceed()
}

// NextDeadline returns when Tick has to be called. Every other call may change it.
func (g *Group) NextDeadline() (time.Time, bool) {
	at := g.sessionAt
	if at.IsZero() || !g.retryAt.IsZero() && g.retryAt.Before(at) {
		at = g.retryAt
	}
	return at, !at.IsZero()
}

// Tick ends sessions and repeats what has failed.
func (g *Group) Tick() {
	now := g.host.Now()
	if !g.sessionAt.IsZero() && !now.Before(g.sessionAt) {
		g.expire(now)
	}
	if !now.Before(g.retryAt) {
		g.retryAt = time.Time{}
	}
	g.proceed()
}

// expire removes the members whose sessions have ended (E5).
func (g *Group) expire(now time.Time) {
	var paused time.Duration
	if late := now.Sub(g.sessionAt); late > pauseGrace {
		paused = late + pauseGrace
	}
	g.sessionAt = time.Time{}
	var silent []string
	for id, m := range g.members {
		if m.expires = m.expires.Add(paused); m.expires.After(now) {
			g.watch(m.expires)
		} else {
			silent = append(silent, id)
		}
	}
	slices.Sort(silent)
	if len(silent) > 0 && g.remove(silent...) != nil {
		g.watch(now.Add(maxBackoff))
	}
}

func (g *Group) renew(m *member, timeout time.Duration) {
	m.expires = g.host.Now().Add(timeout)
	g.watch(m.expires)
}

func (g *Group) watch(at time.Time) {
	if g.sessionAt.IsZero() || at.Before(g.sessionAt) {
		g.sessionAt = at
	}
}

// write appends records and applies them.
func (g *Group) write(records ...statelog.Record) error {
	if err := g.host.Append(records); err != nil {
		return err
	}
	for _, r := range records {
		if err := g.Replay(r.Key, r.Value); err != nil {
			return err
		}
	}
	return nil
}

// advance writes a new group epoch, followed by the records that cause it (E1).
func (g *Group) advance(epoch int32, hash int64, causes ...statelog.Record) error {
	records := slices.Insert(causes, 0, g.record(keyEpoch, "", encodeEpoch(epoch, hash)))
	if err := g.write(records...); err != nil {
		return err
	}
	g.changedAt = g.host.Now()
	return nil
}

func (g *Group) record(kind int16, memberID string, value []byte) statelog.Record {
	return statelog.Record{Key: encodeKey(kind, g.id, memberID), Value: value}
}

func (g *Group) memberIDs() []string { return slices.Sorted(maps.Keys(g.members)) }

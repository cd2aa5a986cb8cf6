package state

import (
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// markerLife is how long the marker of a deletion is kept (D3).
	markerLife = 10 * time.Minute
	// topicGrace is how long a new state is kept although its topic is unknown: the previous coordinator may have had newer metadata.
	topicGrace = time.Minute
)

// Environment is what the machines of a node share. Its zero value is valid.
type Environment struct {
	// UpdatesPerSnapshot is how many updates follow a snapshot.
	UpdatesPerSnapshot int
	// Budget limits the memory of the share partitions. [no limit]
	Budget *budget.Budget
	// TopicExists reports whether a topic exists, in the trash or not. [all do]
	TopicExists func(uuid.UUID) bool
	// LeaderEpoch returns the leader epoch of a partition in this node's metadata. [NoEpoch]
	LeaderEpoch func(Key) int32

	mu     sync.Mutex       // guards groups; a leaf
	groups map[string]int64 // the memory of each group's share partitions
}

func (e *Environment) exists(topic uuid.UUID) bool {
	return e.TopicExists == nil || e.TopicExists(topic)
}

// Machine is the state of one partition of TopicName. It implements statelog.Machine.
type Machine struct {
	env     *Environment
	j       *statelog.Journal
	entries map[string]*entry // by Key.String
}

// entry is a share partition, or the marker of a deleted one.
type entry struct {
	key Key
	snapshot
	updates int // since the last snapshot
}

func (e *entry) live() bool { return e != nil && !e.deleted }

// NewMachine returns an empty machine.
func NewMachine(env *Environment, j *statelog.Journal) *Machine {
	return &Machine{env: env, j: j, entries: map[string]*entry{}}
}

// Do applies a request, and calls answer when the result is durable (D1). Unless it has appended a record, the caller must confirm the
// leadership before it passes the result on. It keeps no reference to r.
func (m *Machine) Do(r *Request, answer func(Result)) (appended bool) {
	before, id := m.j.Appended(), r.Key.String()
	result := Result{Err: m.apply(id, r)}
	if e := m.entries[id]; e != nil {
		if result.State = e.State; r.Op != OpRead || result.Err != nil {
			result.Ranges = nil
		}
	}
	m.j.After(m.j.Appended(), func(err error) {
		if err != nil {
			result = Result{Err: statelog.Unavailable(err)}
		}
		answer(result)
	})
	return m.j.Appended() > before
}

func (m *Machine) apply(id string, r *Request) error {
	if err := r.check(); err != nil {
		return err
	}
	switch e := m.entries[id]; {
	case r.Op == OpInitialize || r.Op == OpReset:
		return m.initialize(id, e, r)
	case r.Op == OpDelete:
		return m.delete(id, e, r)
	case !e.live():
		return ErrNotInitialized
	case r.Op == OpRead:
		return m.read(e, r)
	case r.Op == OpWrite:
		return m.write(e, r)
	}
	return nil
}

// initialize implements D2.
func (m *Machine) initialize(id string, e *entry, r *Request) error {
	switch {
	case e.live() && r.StateEpoch == e.StateEpoch:
		return nil
	case e != nil && r.StateEpoch <= e.StateEpoch:
		return ErrStateEpoch
	case !m.env.exists(r.Topic):
		return ErrUnknownTopic
	case !e.live() && !m.env.admit(r.Group):
		return errNoRoom
	}
	next := snapshot{State: State{Start: r.Start, LeaderEpoch: NoEpoch}, createdMs: m.j.NowMs()}
	if r.Op == OpReset && m.env.LeaderEpoch != nil { // for Q39
		next.LeaderEpoch = m.env.LeaderEpoch(r.Key)
	}
	if e.live() && r.Op == OpInitialize {
		next = e.snapshot
	}
	next.StateEpoch = r.StateEpoch
	return m.store(id, r.Key, next)
}

// delete implements D3.
func (m *Machine) delete(id string, e *entry, r *Request) error {
	switch {
	case e.live() && r.StateEpoch <= e.StateEpoch:
		return ErrStateEpoch
	case e != nil && r.StateEpoch <= e.StateEpoch:
		return nil
	case e == nil && !m.env.admitMarker(r.Group):
		return errNoRoom
	}
	return m.store(id, r.Key, snapshot{State: State{StateEpoch: r.StateEpoch, LeaderEpoch: NoEpoch, Start: NoOffset}, createdMs: m.j.NowMs(), deleted: true})
}

// read implements D4.
func (m *Machine) read(e *entry, r *Request) error {
	if r.LeaderEpoch < e.LeaderEpoch {
		return ErrLeaderEpoch
	}
	if to, ok := r.rewind(); ok && r.LeaderEpoch > e.LeaderEpoch {
		return m.rewind(e, r.LeaderEpoch, to)
	}
	return m.change(e, &update{leaderEpoch: r.LeaderEpoch, start: NoOffset})
}

// write implements D5 and D6.
func (m *Machine) write(e *entry, r *Request) error {
	if r.StateEpoch != e.StateEpoch {
		return ErrStateEpoch
	}
	if r.LeaderEpoch != e.LeaderEpoch {
		return ErrLeaderEpoch
	}
	return m.change(e, &update{leaderEpoch: r.LeaderEpoch, start: r.Start, ranges: r.Ranges})
}

// after returns the snapshot with an update applied.
func (s snapshot) after(u *update) snapshot {
	s.State = s.merged(u.start, u.ranges)
	s.LeaderEpoch = max(s.LeaderEpoch, u.leaderEpoch)
	return s
}

// change appends an update, or a snapshot instead if one is due.
func (m *Machine) change(e *entry, u *update) error {
	next := e.after(u)
	switch {
	case next.LeaderEpoch == e.LeaderEpoch && next.Start == e.Start && slices.Equal(next.Ranges, e.Ranges): // D9
		return nil
	case len(next.Ranges) > MaxRanges:
		return fmt.Errorf("%w: the state would have more than %d ranges", ErrInvalid, MaxRanges)
	case e.updates >= m.env.UpdatesPerSnapshot:
		return m.store(e.key.String(), e.key, next)
	}
	if err := m.j.Append([]statelog.Record{u.record(e.key, &next)}, nil); err != nil {
		return statelog.Unavailable(err)
	}
	m.replace(e, next, e.updates+1)
	return nil
}

// store appends a snapshot.
func (m *Machine) store(id string, k Key, next snapshot) error {
	next.writtenMs = m.j.NowMs()
	if e := m.entries[id]; e != nil {
		next.epoch = e.epoch + 1
	}
	if err := m.j.Append([]statelog.Record{next.record(k)}, nil); err != nil {
		return statelog.Unavailable(err)
	}
	m.set(id, k, next)
	return nil
}

// set, replace and forget change the memory only.
func (m *Machine) set(id string, k Key, s snapshot) {
	e := m.entries[id]
	if e == nil {
		k.Group = id[:len(k.Group)] // one copy of the name
		e = &entry{key: k}
		m.entries[id] = e
		m.account(e, 1)
	}
	m.replace(e, s, 0)
}

func (m *Machine) replace(e *entry, s snapshot, updates int) {
	size, memory := e.size(e.key), e.memory()
	e.snapshot, e.updates = s, updates
	m.j.Live.Add(0, e.size(e.key)-size)
	m.env.charge(e.key.Group, e.memory()-memory)
}

func (m *Machine) forget(id string) {
	if e := m.entries[id]; e != nil {
		m.account(e, -1)
		delete(m.entries, id)
	}
}

func (m *Machine) account(e *entry, sign int64) {
	size := e.size(e.key)
	m.j.Live.Add(sign, sign*size)
	m.env.charge(e.key.Group, sign*e.memory())
}

// Sweep removes expired markers (D3) and the state of topics that were deleted for good (D11).
func (m *Machine) Sweep() error {
	var ids []string
	for id, e := range m.entries {
		if e.deleted && m.j.ExpiryMs()-e.writtenMs >= markerLife.Milliseconds() ||
			m.j.ExpiryMs()-e.createdMs >= topicGrace.Milliseconds() && !m.env.exists(e.key.Topic) {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	tombstones := make([]statelog.Record, len(ids))
	for i, id := range ids {
		tombstones[i].Key = encodeKey(typeSnapshot, m.entries[id].key)
	}
	if err := m.j.Append(tombstones, nil); err != nil {
		return err
	}
	for _, id := range ids {
		m.forget(id)
	}
	return nil
}

// Load implements statelog.Machine (D12). Records of unknown types are skipped.
func (m *Machine) Load(key, value []byte) error {
	recordType, k, err := decodeKey(key)
	if err != nil {
		return err
	}
	switch id := k.String(); {
	case recordType == typeSnapshot && value == nil:
		m.forget(id)
	case recordType == typeSnapshot:
		s, err := decodeSnapshot(value)
		if err != nil {
			return fmt.Errorf("decode snapshot of %q: %w", id, err)
		}
		m.set(id, k, s)
	case recordType == typeUpdate && value != nil:
		u, err := decodeUpdate(value)
		if err != nil {
			return fmt.Errorf("decode update of %q: %w", id, err)
		}
		if e := m.entries[id]; e.live() {
			m.replace(e, e.after(&u), e.updates+1)
		}
	}
	return nil
}

// Loaded implements statelog.Machine.
func (m *Machine) Loaded() {
	if m.env.Budget == nil {
		return
	}
	var loaded int64
	for _, e := range m.entries {
		loaded += e.memory()
	}
	m.env.Budget.Loaded(loaded)
}

// Len implements statelog.Machine.
func (m *Machine) Len() int { return len(m.entries) }

// IDs implements statelog.Machine. They are sorted.
func (m *Machine) IDs() []string { return slices.Sorted(maps.Keys(m.entries)) }

// LiveRecords implements statelog.Machine.
func (m *Machine) LiveRecords(id string, into []statelog.Record) []statelog.Record {
	if e := m.entries[id]; e != nil {
		into = append(into, e.record(e.key))
	}
	return into
}

// Drop implements statelog.Machine.
func (m *Machine) Drop(error) {
	for id := range m.entries {
		m.forget(id)
	}
}

package txn

import (
	"container/heap"
	"errors"
	"maps"
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// machine is the transactional ids of one partition. It implements statelog.Machine.
type machine struct {
	j      *statelog.Journal
	memory *memory
	txns   map[string]*transaction
	// active and idle divide the ids by their committed status. Most ids are idle, and nothing that
	// runs regularly may visit them all.
	active map[string]*transaction
	idle   idleQueue
	// decided is called when the outcome of a transaction is committed. It must not block. It is nil until resume.
	decided func(id string, st *status)
}

// transaction is a transactional id.
type transaction struct {
	id       string
	status   *status // as committed; nil while the first record is being written
	appended *status // of the last record, committed or not; nil for a tombstone
	size     int64   // of that record
	charged  footprint
	slot     int32 // its index in machine.idle plus one; 0 if it is not idle
	busy     bool  // a change is being written
	paying   bool  // the markers that it owes are being sent
	// connection is the newest connection on which the producer has sent a request for the current transaction (T9).
	connection uint64
}

// decision returns the next status of a transactional id, or the same one to change nothing. It may return both a status and an error: the
// error is then returned when the status is committed.
type decision func(t *transaction, now *status) (*status, error)

// change applies a decision to a transactional id, and answers with its status when that is committed (T1). create allows a new id.
func (m *machine) change(id string, create bool, decide decision, reply *statelog.Reply[*status]) {
	t := m.txns[id]
	switch {
	case t != nil && t.busy:
		reply.Answer(nil, ErrConcurrent)
		return
	case t == nil && create && !m.memory.admitID(id):
		reply.Answer(nil, statelog.ErrStateFull)
		return
	}
	now := m.look(id)
	next, answer := decide(t, now)
	if next == now {
		reply.Answer(now, answer)
		return
	}
	if !m.memory.admitChange(t, next) {
		reply.Answer(now, errNoRoom)
		return
	}
	record := recordOf(id, next)
	written := func(err error) {
		if err == nil {
			m.committed(t, next)
		}
		reply.Answer(next, errors.Join(statelog.Unavailable(err), answer))
	}
	if err := m.j.Append([]statelog.Record{record}, written); err != nil {
		written(err)
		return
	}
	t = m.note(id, next, record)
	t.busy = true
}

// recordOf returns the record of a status; nil deletes the id.
func recordOf(id string, st *status) statelog.Record {
	if st == nil {
		return statelog.Record{Key: recordKey(id)}
	}
	return statelog.Record{Key: recordKey(id), Value: st.encode()}
}

// note records what the log now holds for a transactional id, which it creates if necessary.
func (m *machine) note(id string, st *status, r statelog.Record) *transaction {
	t := m.txns[id]
	if t == nil {
		t = &transaction{id: id}
		m.txns[id] = t
		m.j.Live.Records++
	}
	m.j.Live.Bytes += int64(r.Size()) - t.size
	t.appended, t.size = st, int64(r.Size())
	m.memory.charge(t, footprintOf(id, st))
	return t
}

func (m *machine) forget(t *transaction) {
	delete(m.txns, t.id)
	m.memory.charge(t, footprint{})
	m.j.Live.Add(-1, -t.size)
}

// committed applies a status whose record is committed.
func (m *machine) committed(t *transaction, next *status) {
	m.idle.remove(t)
	delete(m.active, t.id)
	t.status = next
	t.busy = false
	if next == nil {
		m.forget(t)
		return
	}
	if next.idle() {
		heap.Push(&m.idle, t)
	}
	if next.active() {
		m.active[t.id] = t
	}
	if next.decided() && m.decided != nil {
		m.decided(t.id, next)
	}
}

// resume calls decided for each transaction whose outcome is committed, now and from now on.
func (m *machine) resume(decided func(id string, st *status)) {
	m.decided = decided
	for id, t := range m.active {
		if t.status.decided() {
			decided(id, t.status)
		}
	}
}

// look returns the committed status of a transactional id, or nil if there is none.
func (m *machine) look(id string) *status {
	if t := m.txns[id]; t != nil {
		return t.status
	}
	return nil
}

// chores is what the upkeep has to do.
type chores struct {
	nowMs int64
	late  []string
	owing []debt
}

// debt is the markers that a transactional id owes. Its paying is set.
type debt struct {
	t    *transaction
	owed []owedMarker
}

func (m *machine) chores() chores {
	c := chores{nowMs: m.j.NowMs()}
	for id, t := range m.active {
		if !t.busy && t.status.expired(c.nowMs) {
			c.late = append(c.late, id)
		}
		if len(t.status.owed) > 0 && !t.paying {
			c.owing = append(c.owing, debt{t, t.status.owed})
			t.paying = true
		}
	}
	return c
}

// Load implements statelog.Machine.
func (m *machine) Load(key, value []byte) error {
	id, st, err := decodeRecord(key, value)
	if err != nil || id == "" {
		return err
	}
	m.committed(m.note(id, st, statelog.Record{Key: key, Value: value}), st)
	return nil
}

// Loaded implements statelog.Machine.
func (m *machine) Loaded() {
	var loaded int64
	for _, t := range m.txns {
		loaded += int64(t.charged.id) + int64(t.charged.open)
	}
	m.memory.budget.Loaded(loaded)
}

// Len implements statelog.Machine.
func (m *machine) Len() int { return len(m.txns) }

// IDs implements statelog.Machine.
func (m *machine) IDs() []string { return slices.Collect(maps.Keys(m.txns)) }

// LiveRecords implements statelog.Machine. The cleaner's record follows that of a change in progress, so it must have the same status.
func (m *machine) LiveRecords(id string, into []statelog.Record) []statelog.Record {
	if t := m.txns[id]; t != nil && t.appended != nil {
		into = append(into, recordOf(id, t.appended))
	}
	return into
}

// Drop implements statelog.Machine.
func (m *machine) Drop(error) {
	for _, t := range m.txns {
		m.memory.charge(t, footprint{})
	}
}

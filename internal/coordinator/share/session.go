package share

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"github.com/chronik-io/chronik/internal/uuid"
)

// The session epochs that open and close a session.
const (
	OpenEpoch  int32 = 0
	CloseEpoch int32 = -1
)

// MaxSessionPartitions bounds the partitions of a session, and so of a request.
const MaxSessionPartitions = 10_000

const (
	maxMemberID = 36 // as in Kafka
	maxGroupID  = math.MaxInt16
)

// Estimates of the live heap of a session, and of each of its partitions.
const (
	sessionBytes = 1500
	entryBytes   = 400
)

// Caller is the sender of a request. It has the right to read the group.
type Caller struct {
	Group, Member string
	Principal     string
	ClientID      string // owns the session's bytes in the budget
	Epoch         int32
	// Conn is the context of the connection: the same value for all its requests, and done when it ends.
	Conn context.Context
	// Refuse returns an error if the caller may not read a topic.
	Refuse func(topic uuid.UUID) error
}

// sessionKey includes the principal, so that no other can use, replace or block a session (Q30).
type sessionKey struct{ group, member, principal string }

func (c *Caller) key() (sessionKey, error) {
	switch {
	case c.Group == "" || len(c.Group) > maxGroupID:
		return sessionKey{}, fmt.Errorf("%w: the group id must have 1 to %d bytes", ErrInvalidRequest, maxGroupID)
	case c.Member == "" || len(c.Member) > maxMemberID:
		return sessionKey{}, fmt.Errorf("%w: the member id must have 1 to %d bytes", ErrInvalidRequest, maxMemberID)
	}
	return sessionKey{c.Group, c.Member, c.Principal}, nil
}

// session is a share session: the partitions that a member fetches from this node, and its locks.
type session struct {
	key     sessionKey
	owner   string // of its locks; unique on this node
	client  string // the client ID
	conn    context.Context
	unwatch func() bool   // stops waiting for the end of conn
	closed  chan struct{} // closed when the session is no longer in the table

	// Guarded by Queues.mu.
	epoch    int32 // of the next request
	fetching bool
	charged  int64                        // the most bytes that it has had, since its maps do not shrink
	expires  time.Time                    // if it is not fetching
	held     map[*sharePartition]struct{} // where it may have locks, even if it has forgotten the partition
	entries  map[TopicPartition]*entry

	// Owned by the request that has set fetching.
	order    []*entry
	turn     int           // index in order at which the next fetch begins
	wake     chan struct{} // capacity 1
	acquired time.Time     // when it last got records
}

// entry is a partition of a session. The request that has set session.fetching owns it.
type entry struct {
	id    TopicPartition
	p     *sharePartition // nil before the first fetch
	check uint64          // the check of p that must succeed before the session acquires from it (Q20)
	place place
	waits bool // the current fetch still expects records from p
	holds bool // the session may have locks in p
}

func (s *session) isClosed() bool {
	select {
	case <-s.closed:
		return true
	default:
		return false
	}
}

// beginFetch opens or continues the session of a fetch. Unless the fetch closes the session, the
// caller must call endFetch.
func (q *Queues) beginFetch(r *FetchRequest) (*session, error) {
	key, err := r.key()
	if err != nil {
		return nil, err
	}
	if r.Epoch == OpenEpoch && len(r.Acks) > 0 {
		return nil, fmt.Errorf("%w: a request that opens a session has acknowledgements", ErrInvalidRequest)
	}
	var ended []*session
	defer func() { q.releaseLocks(ended...) }()
	q.mu.Lock()
	defer q.mu.Unlock()
	s := q.sessions[key]
	switch {
	case r.Epoch == OpenEpoch:
		if s != nil {
			q.removeSession(s)
			ended = append(ended, s)
		}
		s, err = q.addSession(key, &r.Caller, s)
	case s != nil && s.fetching && r.Epoch != CloseEpoch:
		err = fmt.Errorf("%w: the previous fetch is still waiting", ErrSessionEpoch)
	default:
		err = s.advance(r.Epoch)
	}
	if err != nil || r.Epoch == CloseEpoch {
		return s, err
	}
	if err := q.updateEntries(s, r.Partitions, r.Forgotten); err != nil {
		q.removeSession(s)
		ended = append(ended, s)
		return nil, err
	}
	s.fetching = true
	return s, nil
}

func (q *Queues) endFetch(s *session, lock time.Duration) {
	q.mu.Lock()
	defer q.mu.Unlock()
	s.fetching = false
	s.touch(lock)
}

// touch keeps the session until some time after a lock that begins now has ended.
func (s *session) touch(lock time.Duration) {
	if t := time.Now().Add(lock + idleSession); t.After(s.expires) {
		s.expires = t
	}
}

// beginAcknowledge continues the session of a request that only acknowledges.
func (q *Queues) beginAcknowledge(c *Caller, lock time.Duration) (*session, error) {
	key, err := c.key()
	if err != nil {
		return nil, err
	}
	if c.Epoch == OpenEpoch {
		return nil, fmt.Errorf("%w: only a fetch opens a session", ErrSessionEpoch)
	}
	q.mu.Lock()
	defer q.mu.Unlock()
	s := q.sessions[key]
	if err := s.advance(c.Epoch); err != nil {
		return nil, err
	}
	s.touch(lock)
	return s, nil
}

// advance checks the epoch of a request and moves to the next one. s may be nil.
func (s *session) advance(epoch int32) error {
	switch {
	case s == nil:
		return ErrSessionNotFound
	case epoch == CloseEpoch:
	case epoch != s.epoch:
		return fmt.Errorf("%w: %d, expected %d", ErrSessionEpoch, epoch, s.epoch)
	case epoch == math.MaxInt32:
		s.epoch = 1
	default:
		s.epoch++
	}
	return nil
}

// addSession adds a session. It takes over the locks of the one that it replaces if that used the
// same connection (Q31). The caller holds mu.
func (q *Queues) addSession(key sessionKey, c *Caller, replaced *session) (*session, error) {
	conn := c.Conn
	if len(q.sessions) >= q.o.MaxSessions {
		return nil, fmt.Errorf("%w: group.share.max.share.sessions is %d", ErrSessionLimit, q.o.MaxSessions)
	}
	q.opened++
	s := &session{key: key, owner: strconv.FormatUint(q.opened, 10), conn: conn, closed: make(chan struct{}), epoch: 1,
		held: map[*sharePartition]struct{}{}, entries: map[TopicPartition]*entry{}, wake: make(chan struct{}, 1)}
	s.client = c.ClientID
	if replaced != nil && replaced.conn == conn {
		s.owner, s.held, replaced.held = replaced.owner, replaced.held, nil
	}
	s.unwatch = context.AfterFunc(conn, func() { q.closeSession(s) })
	q.sessions[key] = s
	return s, nil
}

// updateEntries adds and removes partitions. The caller holds mu.
func (q *Queues) updateEntries(s *session, named, forgotten []TopicPartition) error {
	for _, id := range named {
		if s.entries[id] != nil {
			continue
		}
		if most := entriesPerPartition * q.o.MaxPartitions; q.entries >= most {
			return fmt.Errorf("%w: the sessions of this node have %d partitions", ErrSessionLimit, most)
		}
		e := &entry{id: id, place: place{wake: s.wake}}
		s.entries[id], s.order = e, append(s.order, e)
		q.entries++
	}
	for _, id := range forgotten {
		delete(s.entries, id)
	}
	if gone := len(s.order) - len(s.entries); gone > 0 {
		s.order = slices.DeleteFunc(s.order, func(e *entry) bool { return s.entries[e.id] == nil })
		q.entries -= gone
	}
	if len(s.entries) > MaxSessionPartitions {
		return fmt.Errorf("%w: a session may have %d partitions", ErrSessionLimit, MaxSessionPartitions)
	}
	return q.chargeSession(s)
}

// chargeSession charges the growth of a session. The caller holds mu.
//
// A share consumer cannot work without a session, while other consumers can. So even a new share
// session may use the part of the budget above its limit, which fetch sessions leave alone.
func (q *Queues) chargeSession(s *session) error {
	names := len(s.key.group) + len(s.key.principal) + len(s.client)
	growth := int64(sessionBytes+names+len(s.entries)*entryBytes) - s.charged
	if growth <= 0 {
		return nil
	}
	if !q.o.SessionBudget.AdmitGrowth(s.client, growth) {
		return fmt.Errorf("%w: the memory for the sessions of this node is used up", ErrSessionLimit)
	}
	q.o.SessionBudget.Charge(s.client, growth)
	s.charged += growth
	return nil
}

// removeSession ends a session that is in the table. The caller holds mu, and then calls releaseLocks.
func (q *Queues) removeSession(s *session) {
	delete(q.sessions, s.key)
	q.entries -= len(s.entries)
	q.o.SessionBudget.Charge(s.client, -s.charged)
	s.unwatch()
	close(s.closed)
}

func (q *Queues) closeSession(s *session) {
	q.mu.Lock()
	open := q.sessions[s.key] == s
	if open {
		q.removeSession(s)
	}
	q.mu.Unlock()
	if open {
		q.releaseLocks(s)
	}
}

// hold records that a session is about to acquire from p. It returns false if the session has ended.
func (q *Queues) hold(s *session, p *sharePartition) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if s.isClosed() {
		return false
	}
	s.held[p] = struct{}{}
	return true
}

// releaseLocks releases the records of removed sessions (Q10).
func (q *Queues) releaseLocks(ended ...*session) {
	for _, s := range ended {
		for p := range s.held {
			p.release(s.owner)
		}
	}
}

func (q *Queues) sweepSessions() {
	var ended []*session
	now := time.Now()
	q.mu.Lock()
	for _, s := range q.sessions {
		maps.DeleteFunc(s.held, func(p *sharePartition, _ struct{}) bool { return p.closed.Load() })
		if !s.fetching && now.After(s.expires) {
			q.removeSession(s)
			ended = append(ended, s)
		}
	}
	q.mu.Unlock()
	q.releaseLocks(ended...)
}

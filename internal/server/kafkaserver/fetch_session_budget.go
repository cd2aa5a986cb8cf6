package kafkaserver

import (
	"math"
	"math/rand/v2"
	"slices"
	"time"
)

// This file decides which fetch sessions the node keeps. Their number is limited by
// max.incremental.fetch.session.cache.slots, and their memory by budget.FetchSessions. A client
// that gets no session, or loses it, continues with full requests.

const (
	// sessionBytes estimates the live heap of a session without partitions.
	sessionBytes = 1500
	// sessionPartBytes estimates that of one partition, with the watch that it has while it is idle.
	sessionPartBytes = 440
	// sessionGrace is how long a session is kept after its connection has left it.
	sessionGrace = 10 * time.Second
)

// bytes returns the memory of the partition in a session.
func (k *partKey) bytes() int64 { return sessionPartBytes + int64(len(k.name)) }

// admit adds a new session of a connection to the table, if there is room for its bytes or room
// can be made.
func (f *fetchSessions) admit(s *fetchSession, conn uint64, bytes int64) bool {
	var evicted []*fetchSession
	defer func() { closeSessions(evicted) }()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.detachLocked(conn)
	evicted = f.evictUnusedLocked(bytes, len(f.byID) >= f.max)
	if !f.budget.Admit(s.client, bytes) {
		return false
	}
	if len(f.byID) >= f.max {
		smaller := f.smallerLocked(s.size)
		if smaller == nil {
			return false
		}
		f.removeLocked(smaller)
		f.budget.Evicted(1)
		evicted = append(evicted, smaller)
	}
	for s.id == 0 || f.byID[s.id] != nil {
		s.id = 1 + rand.Int32N(math.MaxInt32-1)
	}
	f.byID[s.id] = s
	f.attachLocked(s, conn)
	s.charged = bytes
	f.budget.Charge(s.client, bytes)
	return true
}

// resize records the size of a session after a request. It returns false if the session has grown
// and there is no room for that.
func (f *fetchSessions) resize(s *fetchSession, partitions int, bytes int64) bool {
	f.mu.Lock()
	s.size = partitions
	growth := bytes - s.charged
	if growth <= 0 || f.byID[s.id] != s {
		f.mu.Unlock()
		return true
	}
	evicted := f.evictUnusedLocked(growth, false)
	admitted := f.byID[s.id] == s && f.budget.Admit(s.client, growth)
	if admitted {
		s.charged = bytes
		f.budget.Charge(s.client, growth)
	}
	f.mu.Unlock()
	closeSessions(evicted)
	return admitted
}

// evictUnusedLocked removes unused sessions, the least recently used first, until there is room for
// some bytes and, if needsSlot is set, for one more session. It removes none if that cannot be
// reached. The caller closes them after it has released mu.
func (f *fetchSessions) evictUnusedLocked(bytes int64, needsSlot bool) []*fetchSession {
	missing := f.budget.Used() + bytes - f.budget.Limit()
	if missing <= 0 && !needsSlot {
		return nil
	}
	var unused []*fetchSession
	now := f.now()
	for _, s := range f.byID {
		if !s.leftAt.IsZero() || now.Sub(s.usedAt) > sessionEviction {
			unused = append(unused, s)
		}
	}
	slices.SortFunc(unused, func(a, b *fetchSession) int { return a.usedAt.Compare(b.usedAt) })
	for i, s := range unused {
		missing -= s.charged
		if missing > 0 {
			continue
		}
		evicted := unused[:i+1]
		for _, s := range evicted {
			f.removeLocked(s)
		}
		f.budget.Evicted(len(evicted))
		return evicted
	}
	return nil
}

// smallerLocked returns the smallest session that has existed for long enough, if it has fewer
// partitions than size. As in Kafka, its slot goes to the larger session. A client that opens a
// session with every request gets here at most once: afterwards its own last session is unused.
func (f *fetchSessions) smallerLocked(size int) (smallest *fetchSession) {
	now := f.now()
	for _, s := range f.byID {
		if s.size < size && now.Sub(s.createdAt) > sessionEviction {
			smallest, size = s, s.size
		}
	}
	return smallest
}

// removeLocked removes a session that is in the table. The caller closes it after it has released mu.
func (f *fetchSessions) removeLocked(s *fetchSession) {
	delete(f.byID, s.id)
	if f.byConn[s.conn] == s {
		delete(f.byConn, s.conn)
	}
	f.budget.Charge(s.client, -s.charged)
}

func closeSessions(removed []*fetchSession) {
	for _, s := range removed {
		s.close()
	}
}

// attachLocked records that a connection uses a session, and no longer its previous one.
func (f *fetchSessions) attachLocked(s *fetchSession, conn uint64) {
	if s.conn == conn && s.leftAt.IsZero() {
		return
	}
	if f.byConn[s.conn] == s {
		delete(f.byConn, s.conn)
	}
	f.detachLocked(conn)
	s.conn = conn
	s.leftAt = time.Time{}
	f.byConn[conn] = s
}

// detach records that a connection has left its session, if it has one.
func (f *fetchSessions) detach(conn uint64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.detachLocked(conn)
}

func (f *fetchSessions) detachLocked(conn uint64) {
	if s := f.byConn[conn]; s != nil {
		s.leftAt = f.now()
		delete(f.byConn, conn)
	}
}

// expire ends the sessions that no connection has continued within sessionGrace.
func (f *fetchSessions) expire() {
	var ended []*fetchSession
	now := f.now()
	f.mu.Lock()
	for _, s := range f.byID {
		if !s.leftAt.IsZero() && now.Sub(s.leftAt) > sessionGrace {
			f.removeLocked(s)
			ended = append(ended, s)
		}
	}
	f.mu.Unlock()
	closeSessions(ended)
}

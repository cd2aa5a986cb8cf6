package kafkaserver

import (
	"cmp"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	sessionEviction = 2 * time.Minute // min.incremental.fetch.session.eviction.ms
	maxSessionParts = 200_000         // partitions of one session
	fetchEpochFull  = 0               // full request that asks for a new session
	fetchEpochFinal = -1              // full request without a session; closes the session that it names
	fetchTopicIDs   = 13              // first version of Fetch that identifies topics by ID
)

// partKey identifies a partition as in the request, by topic name or by topic ID.
type partKey struct {
	name  string
	id    uuid.UUID
	index int32
}

// fetchSessions are the incremental fetch sessions (KIP-227) of this node. As in Kafka, sessions are not bound to a connection.
type fetchSessions struct {
	max    int
	now    func() time.Time
	budget *budget.Budget // see fetch_session_budget.go

	mu     sync.Mutex // guards the maps; not held together with fetchSession.mu
	byID   map[int32]*fetchSession
	byConn map[uint64]*fetchSession // the session that each connection has used last
}

// fetchSession holds the partitions that a client fetches, and the state that was last sent for them.
type fetchSession struct {
	id        int32
	topicIDs  bool // topics are identified by ID
	createdAt time.Time
	client    string // the client ID, which owns its bytes in the budget

	// Guarded by fetchSessions.mu.
	usedAt  time.Time
	size    int       // number of partitions, for eviction
	charged int64     // the most bytes that it has had, since its map does not shrink
	conn    uint64    // number of the connection that has used it last
	leftAt  time.Time // when that connection closed or turned to another session; zero: it has not

	mu     sync.Mutex // guards the rest
	bytes  int64      // estimate of its memory
	epoch  int32      // epoch expected in the next request
	parts  map[partKey]*sessionPart
	active []*sessionPart // those that are not idle, in any order; see fetch_idle.go
	idle   idleParts
	turns  uint64 // the last turn that a partition was given
}

// sessionPart is one partition of a session.
type sessionPart struct {
	want  fetchWant
	turn  uint64         // partitions get their share of a response in ascending order
	at    int            // its position in active, unless it is idle
	watch *replica.Watch // nil unless it is idle
	// Values last sent to the client; -1 forces an update.
	hw, logStart int64
}

// fetchWant is a client's request for one partition.
type fetchWant struct {
	partKey
	currentEpoch, lastEpoch int32
	offset                  int64
	maxBytes                int32
}

// newFetchSessions returns an empty table of at most max sessions. A nil budget has no limit.
func newFetchSessions(max int, b *budget.Budget) *fetchSessions {
	return &fetchSessions{
		max:    max,
		now:    time.Now,
		budget: budget.OrUnlimited(b, budget.FetchSessions),
		byID:   map[int32]*fetchSession{},
		byConn: map[uint64]*fetchSession{},
	}
}

// begin finds the session of a request and updates it. It returns nil without an error for a request without a session. A session without
// partitions is removed.
func (f *fetchSessions) begin(q *fetchQuery) (*fetchSession, error) {
	if q.sessionEpoch == fetchEpochFull || q.sessionEpoch == fetchEpochFinal {
		if q.sessionID != 0 {
			f.remove(q.sessionID)
		}
		if q.sessionEpoch == fetchEpochFinal || q.version < 7 {
			return nil, nil
		}
		return f.create(q), nil
	}
	f.mu.Lock()
	s := f.byID[q.sessionID]
	if s != nil {
		s.usedAt = f.now()
		f.attachLocked(s, q.conn)
	}
	f.mu.Unlock()
	if s == nil {
		return nil, kerr.FetchSessionIDNotFound
	}
	if s.topicIDs != (q.version >= fetchTopicIDs) {
		return nil, kerr.FetchSessionTopicIDError
	}
	s.mu.Lock()
	if s.epoch != q.sessionEpoch {
		s.mu.Unlock()
		return nil, kerr.InvalidFetchSessionEpoch
	}
	s.update(q)
	s.epoch = nextFetchEpoch(s.epoch)
	size, bytes := len(s.parts), s.bytes
	s.mu.Unlock()
	if size == 0 {
		f.remove(s.id)
		return nil, nil
	}
	if !f.resize(s, size, bytes) {
		f.remove(s.id)
		return nil, kerr.FetchSessionIDNotFound // the client continues with a full request
	}
	return s, nil
}

func nextFetchEpoch(e int32) int32 {
	if e == math.MaxInt32 {
		return 1
	}
	return e + 1
}

// create returns a new session for a full request, or nil if there is no room; the client then continues without a session.
func (f *fetchSessions) create(q *fetchQuery) *fetchSession {
	now := f.now()
	s := &fetchSession{
		topicIDs:  q.version >= fetchTopicIDs,
		createdAt: now,
		client:    q.client,
		usedAt:    now,
		size:      min(len(q.wants), maxSessionParts),
		bytes:     sessionBytes + int64(len(q.client)),
		epoch:     fetchEpochFinal, // no request can continue it before it is built
	}
	need := s.bytes
	for i := range s.size {
		need += q.wants[i].bytes()
	}
	if !f.admit(s, q.conn, need) {
		return nil
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	most := min(len(q.wants), maxSessionParts)
	s.parts = make(map[partKey]*sessionPart, most)
	s.active = make([]*sessionPart, 0, most)
	s.update(q)
	s.epoch = 1
	return s
}

func (f *fetchSessions) remove(id int32) {
	f.mu.Lock()
	s := f.byID[id]
	if s != nil {
		f.removeLocked(s)
	}
	f.mu.Unlock()
	if s != nil {
		s.close()
	}
}

// count returns the number of sessions.
func (f *fetchSessions) count() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.byID)
}

// update adds or updates the partitions of a request, and removes the forgotten ones.
func (s *fetchSession) update(q *fetchQuery) {
	for i := range q.wants {
		w := &q.wants[i]
		if p := s.parts[w.partKey]; p != nil {
			if p.want != *w {
				p.want = *w
				s.activate(p)
			}
			continue
		}
		if len(s.parts) >= maxSessionParts {
			return
		}
		p := &sessionPart{want: *w, turn: s.nextTurn(), hw: -1, logStart: -1}
		s.parts[w.partKey] = p
		s.bytes += w.bytes()
		s.addActive(p)
	}
	for _, k := range q.forgotten {
		if p := s.parts[k]; p != nil {
			delete(s.parts, k)
			s.bytes -= k.bytes()
			s.activate(p) // ends its watch
			s.removeActive(p)
		}
	}
}

func (s *fetchSession) nextTurn() uint64 {
	s.turns++
	return s.turns
}

func (s *fetchSession) addActive(p *sessionPart) {
	p.at = len(s.active)
	s.active = append(s.active, p)
}

func (s *fetchSession) removeActive(p *sessionPart) {
	end := len(s.active) - 1
	last := s.active[end]
	last.at = p.at
	s.active[p.at] = last
	s.active[end] = nil
	s.active = s.active[:end]
}

// snapshot appends the active partitions in the order of their turns. mu is held.
func (s *fetchSession) snapshot(parts []fetchPart) []fetchPart {
	slices.SortFunc(s.active, func(a, b *sessionPart) int { return cmp.Compare(a.turn, b.turn) })
	parts = slices.Grow(parts, len(s.active))
	for i, p := range s.active {
		p.at = i
		parts = append(parts, fetchPart{fetchWant: p.want, session: p, knownHW: p.hw, knownStart: p.logStart})
	}
	return parts
}

// markSent records what the response contains, and gives partitions with records the last turns.
func (s *fetchSession) markSent(parts []fetchPart) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range parts {
		p := &parts[i]
		if p.session == nil || s.parts[p.partKey] != p.session {
			continue // removed by a concurrent request
		}
		if p.session.watch != nil { // a later request has made it idle, but the client may see this
			s.activate(p.session)
			s.idle.wake()
		}
		p.session.hw, p.session.logStart = p.hw, p.logStart
		if p.code != 0 {
			p.session.hw = -1 // forces an update once the error is gone
		}
		if p.sent > 0 {
			p.session.turn = s.nextTurn()
		}
	}
}

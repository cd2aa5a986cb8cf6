package kafkaserver

import (
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// This file makes an incremental fetch cost what has changed, not what its session holds.
//
// A partition of a session is active or idle. Each fetch resolves, watches and looks at the active
// ones, exactly as it does without a session. A partition becomes idle when the client is at its
// high watermark and knows that. Every other partition stays active: one with an error, with
// records that a limit, a quota or an open transaction holds back, or with records in the store.
//
// An idle partition becomes active when one of the inputs of its answer changes:
//   - its replica, which a replica.Watch reports; the replica also changes with the metadata of
//     its topic, its partition and the brokers;
//   - the client's request for it;
//   - the fetchTerms, which all partitions have in common.
//
// An active partition is always answered correctly, so in doubt a partition is made active.

// smallSession is the most partitions of a session that all stay active. Looking at so few costs
// less than the watches.
const smallSession = 16

// idleParts is the state of a session's idle partitions. fetchSession.mu guards it.
type idleParts struct {
	watches replica.WatchGroup
	count   int
	terms   fetchTerms    // under which they were found idle
	woken   bool          // some have become active since the last snapshot
	waiter  chan struct{} // wakes the session's latest fetch; nil for none
	unused  *time.Timer   // ends the watches of an abandoned session; nil before the first
	closed  bool          // the session has been removed, so no partition may become idle
}

// wake wakes the session's latest fetch, which must watch the partitions that have become active.
func (idle *idleParts) wake() {
	select {
	case idle.waiter <- struct{}{}:
	default:
	}
}

// fetchTerms are the inputs of an answer that do not belong to a partition.
type fetchTerms struct {
	version    int16
	replicaID  int32
	committed  bool
	rack       string
	listener   string
	principal  string
	host       string
	aliases    []string
	rulesSince int64   // see policy
	cutOff     bool    // an isolated follower serves nothing
	suspects   []int32 // they are not preferred replicas
}

func (q *fetchQuery) terms(s *Server, r *request) fetchTerms {
	t := fetchTerms{
		version:    q.version,
		replicaID:  q.replicaID,
		committed:  q.committed,
		rack:       q.rack,
		listener:   q.listener,
		principal:  r.principal(),
		host:       r.host,
		aliases:    r.aliases(),
		rulesSince: s.guard.policyAt(s.image()).rulesSince,
		cutOff:     s.cutOff(),
	}
	if s.rackAware && q.rack != "" && s.forwards() {
		t.suspects = s.deps.Cluster.Suspects()
	}
	return t
}

func (t *fetchTerms) equal(u *fetchTerms) bool {
	sameRequest := t.version == u.version && t.replicaID == u.replicaID &&
		t.committed == u.committed && t.rack == u.rack && t.listener == u.listener
	sameAccess := t.principal == u.principal && t.host == u.host &&
		slices.Equal(t.aliases, u.aliases) && t.rulesSince == u.rulesSince
	sameCluster := t.cutOff == u.cutOff && slices.Equal(t.suspects, u.suspects)
	return sameRequest && sameAccess && sameCluster
}

// isLatest reports whether no other request has followed q in the session. Only the latest one is
// woken for idle partitions and makes partitions idle: a client that has sent another request no
// longer waits for the earlier one. mu is held.
func (s *fetchSession) isLatest(q *fetchQuery) bool {
	return s.epoch == nextFetchEpoch(q.sessionEpoch)
}

// mayIdle reports whether the session has idle partitions or may get some. mu is held.
func (s *fetchSession) mayIdle() bool {
	return s.idle.count > 0 || len(s.parts) > smallSession
}

// loadSession fills f.parts with the active partitions of a session, and has f woken when an idle
// one changes. Read the image afterwards, so that it is not older than these changes.
func (f *fetcher) loadSession(s *Server, r *request, session *fetchSession) {
	session.mu.Lock()
	defer session.mu.Unlock()
	f.loadSessionLocked(s, r, session)
}

// reloadSession repeats loadSession while a fetch waits, unless another request has changed the
// session's partitions since.
func (f *fetcher) reloadSession(s *Server, r *request, session *fetchSession) {
	session.mu.Lock()
	defer session.mu.Unlock()
	if session.isLatest(&f.query) {
		f.loadSessionLocked(s, r, session)
	}
}

func (f *fetcher) loadSessionLocked(s *Server, r *request, session *fetchSession) {
	if session.mayIdle() && session.isLatest(&f.query) {
		if f.waiter == nil {
			f.waiter = replica.NewFetchWaiter()
		}
		f.sessionID = session.id
		session.idle.waiter = f.waiter.C
		session.idle.watches.Wake(f.waiter)
		session.activateChanged(f.query.terms(s, r))
		if session.idle.unused != nil {
			session.idle.unused.Reset(sessionEviction)
		}
	}
	if session.isLatest(&f.query) {
		session.idle.woken = false
	}
	f.hasIdle = session.idle.count > 0
	clear(f.parts)
	f.parts = session.snapshot(f.parts[:0])
}

// sessionWoken reports whether partitions have become active since loadSession.
func (f *fetcher) sessionWoken(s *Server, r *request, session *fetchSession) bool {
	if !f.hasIdle {
		return false
	}
	session.mu.Lock()
	defer session.mu.Unlock()
	if !session.isLatest(&f.query) {
		return false
	}
	session.activateChanged(f.query.terms(s, r))
	return session.idle.woken
}

// activateChanged activates the idle partitions whose answer may have changed. mu is held.
func (s *fetchSession) activateChanged(terms fetchTerms) {
	if !s.idle.terms.equal(&terms) {
		s.idle.terms = terms
		s.activateAll()
	}
	s.idle.watches.TakeChanged(func(w *replica.Watch) {
		if p := w.Owner.(*sessionPart); p.watch == w {
			s.activate(p)
		}
	})
}

// activate makes a partition active if it is idle. mu is held.
func (s *fetchSession) activate(p *sessionPart) {
	if p.watch == nil {
		return
	}
	p.watch.Stop()
	p.watch = nil
	s.idle.count--
	s.idle.woken = true
	s.addActive(p)
}

// activateAll makes all partitions active. mu is held.
func (s *fetchSession) activateAll() {
	if s.idle.count == 0 {
		return
	}
	for _, p := range s.parts {
		s.activate(p)
	}
}

// atEnd reports whether the last look has found the client at the high watermark, and the answer
// cannot change without a change of the replica or of the fetchTerms.
func (p *fetchPart) atEnd() bool {
	if p.replica == nil || p.lookedEpoch < 0 || p.code != 0 || p.offset != p.hw {
		return false
	}
	if p.audited { // each fetch must keep the denial in the log
		return false
	}
	// Below this, a mere append makes a follower unsure of the end; see knowsEnd.
	return !p.follows || p.hw >= p.replica.Log().RecoveredEnd()
}

// idleAtEnd makes those partitions of a response idle in which the client is at the end. It
// follows markSent.
func (f *fetcher) idleAtEnd(s *Server, r *request, session *fetchSession) {
	session.mu.Lock()
	defer session.mu.Unlock()
	idle := &session.idle
	// A leader that is cut off is about to stop leading, even if that fails without a wake-up.
	if !session.mayIdle() || !session.isLatest(&f.query) || idle.closed || idle.terms.cutOff {
		return
	}
	var x *access
	var im *metadata.Image
	for i := range f.parts {
		p := &f.parts[i]
		if !p.atEnd() {
			continue
		}
		session.removeActive(p.session)
		p.session.watch = idle.watches.Watch(p.replica, p.session)
		idle.count++

		// Look again, since the partition may have changed before the watch started.
		if now := s.image(); now != im {
			im = now
			x = r.access(s.guard)
		}
		again := fetchPart{fetchWant: p.fetchWant}
		s.resolvePart(im, r, x, &again)
		again.look(s, &f.query)
		if again.replica != p.replica || !again.atEnd() || again.logStart != p.logStart {
			session.activate(p.session)
		}
	}
	if idle.count > 0 && idle.unused == nil {
		idle.unused = time.AfterFunc(sessionEviction, session.stopWatching)
	}
}

// stopWatching makes all partitions active, so that the session holds no watches and no replicas.
// A fetch that is waiting is woken, and watches the partitions itself.
func (s *fetchSession) stopWatching() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.stopWatchingLocked()
}

func (s *fetchSession) stopWatchingLocked() {
	s.activateAll()
	s.idle.watches.TakeChanged(func(*replica.Watch) {}) // all of them are stopped
	s.idle.watches.Wake(nil)
	s.idle.wake()
	s.idle.waiter = nil
	if s.idle.unused != nil {
		s.idle.unused.Stop()
		s.idle.unused = nil
	}
}

// close ends the watches of a session that has been removed.
func (s *fetchSession) close() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.idle.closed = true
	s.stopWatchingLocked()
}

// disconnected ends the watches of the session that a closed connection has used last, unless
// the session has moved to another connection. Most clients never return to such a session.
func (f *fetchSessions) disconnected(from *fetcher) {
	if from.sessionID == 0 {
		return
	}
	f.mu.Lock()
	s := f.byID[from.sessionID]
	f.mu.Unlock()
	if s == nil {
		return
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.idle.waiter == from.waiter.C {
		s.stopWatchingLocked()
	}
}

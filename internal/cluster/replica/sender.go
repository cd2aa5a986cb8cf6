package replica

import (
	"context"
	"errors"
	"math/rand/v2"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/cluster/replica/flow"
	"github.com/chronik-io/chronik/internal/pause"
)

const (
	// frameBytes is the approximate size of a frame; a larger batch is sent alone, or in pieces.
	frameBytes = 1 << 20
	// turnBytes is how much of one partition is put into a frame while others wait.
	turnBytes = 256 << 10
	// markDelay bounds how long a new high watermark waits for records to piggyback on.
	markDelay = 5 * time.Millisecond
	// pingEvery is the interval of pings on an idle stream. The leader closes a stream after answerSilence
	// without an answer, the follower after streamSilence without a frame: the other end may have failed
	// silently. By then the follower has left the ISR, and redialling is cheap.
	pingEvery     = 300 * time.Millisecond
	answerSilence = 3 * time.Second
	streamSilence = 10 * time.Second
	dialBackoff   = 20 * time.Millisecond
	dialBackoffTo = time.Second
)

// link is a leader's state for pushing to one follower: the sender to its node and what was last sent.
type link struct {
	r      *Replica
	node   int32
	live   *sender                // of the live stream to the node
	lane   atomic.Pointer[sender] // changed with r.mu held: live, or catch-up while the follower is far behind
	queued atomic.Bool            // in the lane's dirty list
	marked atomic.Bool            // in the lane's marks

	// Guarded by r.mu.
	copyTo     int64 // the log end when the follower last moved to the catch-up stream; 0 if it never did
	probe      bool  // push even if there is nothing new, because the follower's end is unknown
	sentHW     int64 // what was last sent to the follower
	sentStart  int64
	sentPoints core.Points
	carrier    *session       // the session whose frames carried and starts refer to
	carried    int64          // the largest log start in flight or acknowledged; -1 if none
	starts     []carriedStart // in flight; bounded by the number of changes of the log start
	last       lastPart
	chase      chase
	unacked    shareList // admitted batches that the follower has not acknowledged

	// Owned by the goroutine that writes to the catch-up stream.
	left     int64 // bytes that the follower lacks, as of the last report
	measured int64 // log end at that time

	waits bool // for its turn under a throttle; guarded by throttles.mu

	repairing atomic.Bool // a repair of the follower is queued or running
}

// lastPart is the last frame that carried records to a follower.
type lastPart struct {
	x   *session
	seq uint64
}

// mark schedules a push to the follower.
func (l *link) mark() {
	if l.queued.CompareAndSwap(false, true) {
		l.lane.Load().enqueue(l)
	}
}

// markHW schedules a push of the new high watermark. Records that are pushed soon include it.
func (l *link) markHW() {
	if l.marked.CompareAndSwap(false, true) {
		l.lane.Load().enqueueMark(l)
	}
}

// sender pushes the partitions that this node leads to the followers on one other node, over one stream.
// There are two per node, so that live appends do not wait for followers that catch up.
type sender struct {
	set   *Set
	node  int32
	class peer.Class
	wake  chan struct{} // capacity 1
	poked chan struct{} // capacity 1: dial now

	heardMs  atomic.Int64 // when the follower's node last sent anything on the stream
	fileRate atomic.Int64 // the follower.replication.throttled.rate that the node was started with; 0 until it has reported it

	// Only for a live stream.
	queue flow.Queue  // guarded by admission.mu
	light atomic.Bool // light writers have appended since the last report of them

	mu      sync.Mutex // guards the rest; after Replica.mu in the lock order
	links   map[*Replica]*link
	dirty   []*link
	marks   []*link
	session *session // nil if there is no stream
}

func newSender(s *Set, node int32, class peer.Class) *sender {
	return &sender{
		set:   s,
		node:  node,
		class: class,
		wake:  make(chan struct{}, 1),
		poked: make(chan struct{}, 1),
		queue: flow.Queue{Follower: true},
		links: map[*Replica]*link{},
	}
}

func (s *sender) enqueue(l *link) {
	s.mu.Lock()
	s.dirty = append(s.dirty, l)
	s.mu.Unlock()
	poke(s.wake)
}

func (s *sender) enqueueMark(l *link) {
	s.mu.Lock()
	s.marks = append(s.marks, l)
	first := len(s.marks) == 1
	s.mu.Unlock()
	if first { // otherwise the timer for the marks is already running, or about to start
		poke(s.wake)
	}
}

func poke(c chan struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// attach starts to push to a follower over this stream. l.r.mu is held.
func (s *sender) attach(l *link, nowMs int64) {
	r := l.r
	s.mu.Lock()
	l.lane.Store(s)
	s.links[r] = l
	if x := s.session; x != nil {
		r.leading.Connected(s.node, x.brokerEpoch, x.window.Current(), nowMs)
		l.probe = true
	} else {
		r.leading.Ended(s.node)
	}
	s.mu.Unlock()
	l.queued.Store(false) // it may still be in the other stream's list, which then ignores it
	l.marked.Store(false)
	l.mark()
	poke(s.poked)
}

// detach stops pushing a replica over this stream. r.mu is held.
func (s *sender) detach(r *Replica) {
	s.mu.Lock()
	delete(s.links, r)
	s.mu.Unlock()
}

// idle reports whether no stream is needed, because no follower has to catch up.
func (s *sender) idle() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.class == peer.ClassCatchUp && len(s.links) == 0
}

// silent reports whether there are followers on the node, and it has missed a ping.
func (s *sender) silent() bool { return s.silentFor(2 * pingEvery) }

// silentFor reports whether there are followers on the node, and it has sent nothing for longer than d.
func (s *sender) silentFor(d time.Duration) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.links) > 0 && s.set.nowMs()-s.heardMs.Load() > d.Milliseconds()
}

// run keeps a stream to the node open until ctx is done.
func (s *sender) run(ctx context.Context) {
	backoff := time.Duration(0)
	for ctx.Err() == nil {
		if s.idle() {
			select {
			case <-s.poked:
			case <-ctx.Done():
			}
			continue
		}
		began := time.Now()
		err := s.once(ctx)
		if ctx.Err() != nil {
			return
		}
		if time.Since(began) > time.Second {
			backoff = 0
		}
		s.set.log.Debug("replication stream ended", "node", s.node, "class", s.class, "error", err)
		backoff = min(max(2*backoff, dialBackoff), dialBackoffTo)
		t := time.NewTimer(backoff/2 + rand.N(backoff/2))
		select {
		case <-t.C:
		case <-s.poked:
			backoff = 0
			_ = pause.For(ctx, dialBackoff/4)
		case <-ctx.Done():
		}
		t.Stop()
	}
}

var errNotRegistered = errors.New("the node's process is not registered in the local metadata")

// once opens a stream and serves it until it ends.
func (s *sender) once(ctx context.Context) error {
	stream, err := s.set.o.Open(ctx, s.node, s.class)
	if err != nil {
		return err
	}
	defer stream.Close()
	epoch, ok := s.set.brokerEpoch(s.node, stream.Peer().Nonce)
	if !ok {
		return errNotRegistered
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = stream.Close() })
	defer stop()
	x := &session{brokerEpoch: epoch, credits: knowsCredits(stream.Peer()), part: frameBytes}
	x.extended = s.class == peer.ClassLive && knowsFlow(stream.Peer())
	s.heardMs.Store(s.set.nowMs())
	s.begin(x)
	done := make(chan error, 1)
	go func() {
		err := s.readAnswers(stream, x)
		cancel()
		done <- err
	}()
	if s.class == peer.ClassCatchUp {
		err = s.pushCopies(ctx, stream, x)
	} else {
		err = s.push(ctx, stream, x)
	}
	cancel()
	_ = stream.Close()
	err = errors.Join(err, <-done)
	s.end(x)
	return err
}

// begin makes a session current and connects all replicas to it.
func (s *sender) begin(x *session) {
	s.mu.Lock()
	s.session = x
	links := s.allLinks()
	s.mu.Unlock()
	for _, l := range links {
		l.r.connect(l, s, x)
		l.queued.Store(false) // the last session may have taken it from the list and ended before its turn
		l.mark()
	}
}

func (s *sender) end(x *session) {
	s.mu.Lock()
	if s.session == x {
		s.session = nil
	}
	links := s.allLinks()
	s.mu.Unlock()
	for _, l := range links {
		l.r.disconnect(l, s)
	}
}

// allLinks returns the links. mu is held.
func (s *sender) allLinks() []*link {
	links := make([]*link, 0, len(s.links))
	for _, l := range s.links {
		links = append(links, l)
	}
	return links
}

package session

import (
	"encoding/binary"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Timing of sessions. On a saturated machine, heartbeats were observed to be 0.9 to 2.7 s late without any
// fault; the values are based on that.
const (
	// HeartbeatEvery is the interval of a broker's heartbeats to the controller.
	HeartbeatEvery = 500 * time.Millisecond
	// TickEvery is how often the controller checks its sessions.
	TickEvery = 50 * time.Millisecond

	lateBy        = 500 * time.Millisecond // a heartbeat that is later than this counts as late
	silence       = 3 * time.Second        // after which a broker is fenced
	silenceCalm   = 1500 * time.Millisecond
	silenceMost   = 5 * time.Second
	calmAfter     = time.Minute      // without a late heartbeat
	forgiveAfter  = 10 * time.Minute // the effect of a false fence decays over this time
	maxFactor     = 4.0
	ownGap        = 200 * time.Millisecond // between two ticks: beyond it, this process may not have been running
	fenceEvery    = time.Second            // at most one silent broker is fenced in this time
	unfenceAfter  = 3                      // heartbeats in time, in a row
	handOverEvery = 5 * time.Second
	decisionLasts = 2 * time.Second // a decision that the image does not show by then is made again
)

// Incarnation returns a new incarnation id for a process to register with. It contains the process's boot
// nonce, so that a controller can match connections to incarnations whose registration it has not seen.
func Incarnation(nonce uint64) uuid.UUID {
	id := uuid.New()
	binary.BigEndian.PutUint64(id[8:], nonce)
	return id
}

// Heartbeat is what a broker reports every HeartbeatEvery.
type Heartbeat struct {
	BrokerID int32 `json:"broker"`
	Epoch    int64 `json:"epoch"`
	// Applied is the metadata offset of the broker's image.
	Applied int64 `json:"applied"`
	// Ready: the broker can serve clients. A broker that has just registered is put into service with its
	// first ready heartbeat.
	Ready bool `json:"ready"`
	// PausedMs is the minimum time for which the broker's process was recently paused, by its own clock; 0 if
	// it was not.
	PausedMs int64 `json:"pausedMs,omitempty"`
	// DiskFull: the broker accepts no records, because its disk is full.
	DiskFull bool `json:"diskFull,omitempty"`
	// WALBlocked: the broker accepts no records, because damage has filled its WAL.
	WALBlocked bool `json:"walBlocked,omitempty"`
	// Commits describes the node WAL and the metadata log. Earlier builds do not send it.
	Commits []Commits `json:"commits,omitempty"`
	// Verdict is the last one that the broker has received, so that a new controller continues its probation.
	Verdict Verdict `json:"verdict,omitzero"`
	// Unanswered: the broker has received no response to a heartbeat for UnansweredAfter.
	Unanswered bool `json:"unanswered,omitempty"`
	// NoStore and StoreFails are those of controller.Condition.
	NoStore    bool `json:"noStore,omitempty"`
	StoreFails bool `json:"storeFails,omitempty"`
	// Memory and LearnedLimits are the results of controller.Capacity.Own. Earlier builds do not send them.
	Memory        controller.MemoryLimits `json:"memory,omitzero"`
	LearnedLimits uint64                  `json:"learnedLimits,omitempty"`
}

type decisionKind uint8

const (
	decideFence decisionKind = iota + 1
	decideUnfence
	decideHandOver
	decideAsk // the voters, about the silent brokers (H9)
)

// decision is an action that the sessions require.
type decision struct {
	kind   decisionKind
	broker int32
	epoch  int64
	reason string
	silent []int32 // of decideAsk
}

// session is the controller's state for one incarnation of a broker. Times are by the owner's clock.
type session struct {
	id      int32
	epoch   int64
	nonce   uint64
	fenced  bool
	fresh   bool          // registered with this controller and not in service since
	heard   time.Duration // the last heartbeat, shifted by pauses of this process
	got     time.Duration // the last heartbeat, when it arrived
	late    time.Duration // the last late heartbeat
	beats   int           // heartbeats in time, in a row
	ready   bool
	applied int64
	gone    bool          // the process has ended
	deposed bool          // it led before this node did, and has sent no heartbeat since
	ticks   int           // consecutive ticks at which it was silent for too long
	asked   time.Duration // when a decision was made that the image does not show yet; 0 if there is none
	fencing int           // fences that were decided and may not be in the log yet
	blamed  bool          // fenced for silence by this controller
	paused  time.Duration // for how long its process was paused since then, as it reported
	joining bool          // fenced and in ISRs since it registered; until it is in service or has left them
	factor  float64       // multiplies the allowed silence after false fences; at since
	since   time.Duration // when factor was set

	fencedIn int64 // while fenced: the offset of the first image in which this controller saw that
	progress
}

// sessions is a pure state machine: no clock, no I/O. Every input includes the time. take returns the
// decisions.
type sessions struct {
	self     int32
	all      map[int32]*session // bound: registered brokers
	im       *metadata.Image    // the latest
	lastTick time.Duration
	fencedAt time.Duration // the last fence for silence
	handedAt time.Duration // the last hand-over
	askedAt  time.Duration // the last question to the voters
	yieldAt  time.Duration // the last proposal of a leader to yield
	doubts   bool          // some broker may be stalled, so that the pace of the voters' commits matters
	out      []decision
}

func newSessions(self int32) *sessions { return &sessions{self: self, all: map[int32]*session{}} }

// begin resets the state, because this node has just become the leader. Every broker starts with the initial session timeout. former is the
// previous leader, or 0, and silent is how long it has been silent as observed by this node.
//
// A broker that lost the leadership because of its silence was already observed, by this node and by every
// voter that elected it: voters do not elect another leader while they receive from the current one. Its
// silence therefore counts from when it started, and against the shorter timeout.
func (s *sessions) begin(now time.Duration, im *metadata.Image, former int32, silent time.Duration) {
	*s = sessions{self: s.self, all: map[int32]*session{}, lastTick: now, fencedAt: now - fenceEvery, handedAt: now - handOverEvery,
		askedAt: now - handOverEvery}
	s.follow(now, im)
	if x := s.all[former]; x != nil && former != s.self && silent > HeartbeatEvery+lateBy {
		x.deposed, x.heard = true, now-min(silent, silence)
	}
}

// heardOf records how long ago a broker last sent anything, heartbeat or not: a deposed leader that sends anything is not silent.
func (s *sessions) heardOf(now time.Duration, id int32, silent time.Duration) {
	if x := s.all[id]; x != nil && x.deposed {
		x.heard = max(x.heard, now-silent)
	}
}

// deposed returns the brokers for which heardOf must be called.
func (s *sessions) deposed() (ids []int32) {
	for id, x := range s.all {
		if x.deposed {
			ids = append(ids, id)
		}
	}
	return ids
}

// follow applies the registrations and fencing states of a new image.
func (s *sessions) follow(now time.Duration, im *metadata.Image) {
	s.im = im
	for id := range s.all {
		if im.Broker(id) == nil {
			delete(s.all, id)
		}
	}
	for b := range im.Brokers() {
		x := s.all[b.ID]
		if x == nil || x.epoch != b.Epoch {
			next := &session{id: b.ID, epoch: b.Epoch, nonce: b.Nonce(), fenced: b.Fenced, joining: b.Fenced && inAnyISR(im, b.ID), heard: now, late: now, factor: 1, since: now,
				fencedIn: im.Offset()}
			if x != nil {
				next.factor, next.since = x.factor, x.since
			}
			s.all[b.ID] = next
			continue
		}
		if x.fenced != b.Fenced {
			x.fenced, x.fencedIn, x.asked, x.ticks = b.Fenced, im.Offset(), 0, 0
			if !b.Fenced {
				x.fresh, x.blamed, x.joining = false, false, false
			}
			x.fencingChanged(now)
		}
	}
}

// inAnyISR reports whether the broker is in any ISR.
func inAnyISR(im *metadata.Image, id int32) bool {
	for t := range im.Topics() {
		if slices.ContainsFunc(t.Partitions, func(p *metadata.Partition) bool { return p.InISR(id) }) {
			return true
		}
	}
	return false
}

// registered records that an incarnation has just registered with this node: it is put into service as soon
// as it is ready.
func (s *sessions) registered(now time.Duration, id int32, epoch int64) {
	if x := s.all[id]; x != nil && x.epoch == epoch && x.fenced {
		x.fresh, x.heard = true, now
	}
}

// heartbeat handles a heartbeat. known is false if the incarnation is not the registered one.
func (s *sessions) heartbeat(now time.Duration, h *Heartbeat) (fenced, known bool) {
	x := s.all[h.BrokerID]
	if x == nil || x.epoch != h.Epoch {
		return true, false
	}
	if now-x.heard > HeartbeatEvery+lateBy {
		x.late, x.beats = now, 0
	}
	x.beats = min(x.beats+1, unfenceAfter)
	s.noteProgress(now, x, h)
	x.got, x.heard, x.ticks, x.gone, x.deposed, x.ready = now, now, 0, false, false, h.Ready
	x.paused = max(x.paused, time.Duration(h.PausedMs)*time.Millisecond)
	s.considerUnfence(now, x)
	return x.fenced, true
}

func (s *sessions) considerUnfence(now time.Duration, x *session) {
	if !x.fenced || !x.ready || x.applied < x.epoch || x.waits(now) {
		return
	}
	if x.fresh || x.beats >= unfenceAfter && s.mayReturn(x) {
		x.asked = now
		s.judge(now, x)
		s.out = append(s.out, decision{kind: decideUnfence, broker: x.id, epoch: x.epoch})
	}
}

// judge increases the session timeout of a broker that was fenced for silence and has returned, unless its process
// was paused for so long that the fence was justified.
func (s *sessions) judge(now time.Duration, x *session) {
	if x.blamed && x.paused < silence {
		x.factor, x.since = min(2*x.factorAt(now), maxFactor), now
	}
	x.blamed = false
}

// ended records that the process with this nonce has ended: its connections are closed and its port refuses
// connections, or another process answers.
func (s *sessions) ended(id int32, nonce uint64) {
	if x := s.all[id]; x != nil && x.nonce == nonce && id != s.self {
		x.gone = true
	}
}

// waits reports whether a decision about the broker is pending.
func (x *session) waits(now time.Duration) bool { return x.asked != 0 && now-x.asked < decisionLasts }

// factorAt returns the factor by which the session timeout is extended because the broker was fenced by mistake. It decays over time.
func (x *session) factorAt(now time.Duration) float64 {
	left := 1 - float64(now-x.since)/float64(forgiveAfter)
	return 1 + (x.factor-1)*max(left, 0)
}

// patience returns the session timeout: the time without contact after which the broker is fenced.
func (x *session) patience(now time.Duration) time.Duration {
	limit := silence
	if x.deposed || now-x.late >= calmAfter {
		limit = silenceCalm
	}
	return min(time.Duration(float64(limit)*x.factorAt(now)), silenceMost)
}

// tick decides which brokers to fence. A silence must be observed at two ticks, so that heartbeats that
// arrived while this process was paused are read in between.
func (s *sessions) tick(now time.Duration) {
	if gap := now - s.lastTick; gap > ownGap {
		for _, x := range s.all {
			x.heard = min(x.heard+gap, now)
		}
	}
	s.lastTick = now
	s.checkProgress(now)
	live, overdue, silent := 0, 0, []*session(nil)
	for _, x := range s.all {
		if x.fenced {
			if x.joining && x.id != s.self && (x.gone || now-x.heard > silenceMost) {
				s.fence(now, x, "its process ended before it was in service")
			}
			continue
		}
		switch {
		case x.id == s.self:
			live++
		case x.gone:
			s.fence(now, x, "its process has ended")
		default:
			live++
			if now-x.heard > HeartbeatEvery+lateBy {
				overdue++
			}
			if now-x.heard > x.patience(now) {
				if x.ticks++; x.ticks >= 2 {
					silent = append(silent, x)
				}
			} else {
				x.ticks = 0
			}
		}
	}
	switch {
	case len(silent) == 0:
	case s.needsVoters(overdue, live): // brokers that fall silent together reach their timeouts one after the other
		s.askVoters(now, silent)
	case now-s.fencedAt >= fenceEvery:
		worst := slices.MinFunc(silent, func(a, b *session) int {
			if a.heard != b.heard {
				return int(a.heard - b.heard)
			}
			return int(a.id - b.id)
		})
		s.fenceSilent(now, worst)
	}
}

func (s *sessions) fenceSilent(now time.Duration, x *session) {
	if s.fence(now, x, "it has been silent for "+(now-x.heard).Round(time.Millisecond).String()) {
		x.blamed, x.paused = true, 0
		s.fencedAt = now
	}
}

// handOver gives up the leadership of the metadata log, unless that was tried recently.
func (s *sessions) handOver(now time.Duration, reason string) {
	if now-s.handedAt >= handOverEvery {
		s.handedAt = now
		s.out = append(s.out, decision{kind: decideHandOver, broker: s.self, reason: reason})
	}
}

func (s *sessions) fence(now time.Duration, x *session, reason string) bool {
	if x.waits(now) {
		return false
	}
	x.asked, x.beats = now, 0
	x.fencing++
	s.out = append(s.out, decision{kind: decideFence, broker: x.id, epoch: x.epoch, reason: reason})
	return true
}

// proposed records that a proposal to fence a broker has ended: if it was accepted, it is in the log by now.
func (s *sessions) proposed(id int32, epoch int64) {
	if x := s.all[id]; x != nil && x.epoch == epoch {
		x.fencing = max(0, x.fencing-1)
	}
}

// settled reports whether all decisions to fence a broker are in the log, and none is being prepared.
func (s *sessions) settled(id int32) bool {
	x := s.all[id]
	return x != nil && x.fencing == 0 && x.withheld == 0
}

// state returns the response to a heartbeat of a registered broker.
func (s *sessions) state(now time.Duration, id int32) BrokerState {
	x := s.all[id]
	state := BrokerState{Fenced: x.fenced, Settled: s.settled(id), Probe: s.wantsProbe(now, x), Verdict: s.verdict(now, x)}
	if x.fenced {
		state.FencedIn = x.fencedIn
	}
	return state
}

// left records that a fenced broker is no longer in any ISR.
func (s *sessions) left(id int32, epoch int64) {
	if x := s.all[id]; x != nil && x.epoch == epoch && x.fenced {
		x.joining, x.asked = false, 0
	}
}

// take returns the decisions since the last call.
func (s *sessions) take() []decision {
	out := s.out
	s.out = nil
	return out
}

// heardFrom returns how many voters, including this node, were heard from in the time before now. Pauses of
// this process are not excluded: a controller that was paused does not know whether it still is the
// controller.
func (s *sessions) heardFrom(now, within time.Duration, voters []metadata.Voter) int {
	n := 0
	for _, v := range voters {
		if x := s.all[v.NodeID]; v.NodeID == s.self || x != nil && x.beats > 0 && now-x.got <= within {
			n++
		}
	}
	return n
}

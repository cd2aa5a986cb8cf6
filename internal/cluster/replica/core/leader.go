package core

import "slices"

// Leader is the state machine of a partition's leader in one leader epoch. It decides how far the log is
// committed, from where to push to each follower, and which replicas belong in the ISR. It is pure: no clock,
// no I/O, no goroutine. The caller holds the replica's lock.
type Leader struct {
	self      int32
	view      *View
	log       Lineage
	start     int64 // log end when the epoch began
	hw        int64
	durable   int64 // own durable end
	followers []followerState
	pending   *Proposal
	// resign: the local log is damaged and another replica should lead. unusable: this replica cannot serve
	// anything. resignRefused is the view in which no other replica could lead.
	resign, unusable bool
	resignRefused    *View
	handOver         *handOver // in progress; nil if none
	cutOff           cutOff
	compaction       compaction
	// slow are the followers' nodes that are kept out of the ISR (H7), unless needsSlow: it would be too small
	// without them.
	slow      []Slow
	needsSlow bool
	// needStart is the log start that a client may have seen. A follower without it cannot join the ISR. -1
	// if none.
	needStart int64
}

// followerState is a leader's state for one follower.
type followerState struct {
	id int32
	// brokerEpoch identifies the incarnation that match belongs to.
	brokerEpoch int64
	// match is the durable end that the follower acknowledged in this leader epoch; -1 if unknown.
	match int64
	// acked is the largest match of any incarnation in this leader epoch. A smaller end is a loss (R8).
	acked int64
	// next is the offset to push from; -1 if nothing is pushed until the follower is ready.
	next int64
	// guess: next was not reported by the follower, so a reset there might destroy records that it has.
	guess bool
	// reset: no part of the follower's log matches; the follower resets its log to next.
	reset bool
	// overruled: the reset is due to an unclean election, and removes records that this log has too.
	overruled bool
	// resume is the frame that was being built when the last refusal arrived. Refusals of earlier frames are
	// ignored.
	resume uint64
	// connected: a stream to the incarnation is open.
	connected bool
	lost      bool // it has less than it had acknowledged
	// faulty: its log is damaged and it accepts nothing. repair: it has asked to be rebuilt.
	faulty, repair bool
	// logStart is the follower's durable log start; -1 if unknown.
	logStart int64
	// purgeable is the last purge point that the follower has reported as reached (K5).
	purgeable int64
	// producers: it has the leader's producer table, complete up to the end of its log (K6). producersIn is the
	// unacknowledged frame that contains the table; 0 if none.
	producers   bool
	producersIn uint64
	// caughtUpMs is when the follower last had the whole log, heardMs when it last sent anything.
	caughtUpMs int64
	heardMs    int64
	// receivingMs is when it last acknowledged a piece of a large batch; 0 if it never did.
	receivingMs int64
	// markEnd was the log's end at markMs. When match reaches it, the follower was caught up at markMs.
	markEnd, markMs int64
}

// NewLeader returns the state of a leader at the start of the view's epoch. hw is the high watermark
// known so far, durable the local durable end.
func NewLeader(self int32, v *View, log Lineage, durable, hw, nowMs int64) *Leader {
	c := &Leader{self: self, log: log, start: log.End(), hw: hw, durable: durable, needStart: -1}
	c.Follow(v, nowMs)
	return c
}

// Follow applies a newer view of the same leader epoch.
func (c *Leader) Follow(v *View, nowMs int64) {
	c.view = v
	if c.pending != nil && v.PartitionEpoch > c.pending.PartitionEpoch {
		c.yieldEnded(v.ISR)
		c.pending = nil
	}
	if c.followersAre(v) {
		return
	}
	old := c.followers
	c.followers = make([]followerState, 0, len(v.Members))
	for i := range v.Members {
		id := v.Members[i].ID
		if id == c.self {
			continue
		}
		f := followerState{id: id, match: -1, next: -1, logStart: -1, purgeable: -1, caughtUpMs: nowMs, heardMs: nowMs}
		if at := slices.IndexFunc(old, func(f followerState) bool { return f.id == id }); at >= 0 {
			f = old[at]
		}
		c.followers = append(c.followers, f)
	}
}

// followersAre reports whether the followers are those of the view.
func (c *Leader) followersAre(v *View) bool {
	n := 0
	for i := range v.Members {
		if v.Members[i].ID == c.self {
			continue
		}
		if n >= len(c.followers) || c.followers[n].id != v.Members[i].ID {
			return false
		}
		n++
	}
	return n == len(c.followers)
}

func (c *Leader) follower(id int32) *followerState {
	for i := range c.followers {
		if c.followers[i].id == id {
			return &c.followers[i]
		}
	}
	return nil
}

// Progress is what a leader knows about a follower's log.
type Progress struct {
	Connected bool  // a stream to the follower is open
	Match     int64 // the durable end that the follower acknowledged in this leader epoch; -1 if unknown
	Next      int64 // the offset to push from; -1 if nothing is pushed until the follower is ready
}

// Progress returns the progress of a follower.
func (c *Leader) Progress(id int32) Progress {
	f := c.follower(id)
	if f == nil {
		return Progress{Match: -1, Next: -1}
	}
	return Progress{Connected: f.connected, Match: f.match, Next: f.next}
}

// Epoch returns the leader epoch.
func (c *Leader) Epoch() int32 { return c.view.LeaderEpoch }

// EpochStart returns the log end at the start of the epoch.
func (c *Leader) EpochStart() int64 { return c.start }

// HighWatermark returns the end of the committed records.
func (c *Leader) HighWatermark() int64 { return c.hw }

// Durable records that the local log is durable up to end.
func (c *Leader) Durable(end int64) { c.durable = max(c.durable, end) }

// DurableEnd returns the end of the local log that is durable.
func (c *Leader) DurableEnd() int64 { return c.durable }

// Paces reports whether writers have to keep to the pace of a follower, because it is in the ISR and takes
// pushes. A follower that is disconnected or refuses pushes would hold their bytes without any progress.
func (c *Leader) Paces(id int32) bool {
	f := c.follower(id)
	return f != nil && f.connected && f.next >= 0 && c.view.InISR(id)
}

// Connected records a stream to an incarnation of a follower; current is the last frame begun on it. Pushing
// starts at the end that the follower acknowledged, or at the start of the epoch; the follower refuses what
// does not fit. Frames up to current contain nothing of this leader epoch, so their refusals are ignored.
func (c *Leader) Connected(id int32, brokerEpoch int64, current uint64, nowMs int64) {
	f := c.follower(id)
	if f == nil {
		return
	}
	if f.brokerEpoch != brokerEpoch {
		f.match, f.logStart = -1, -1
	}
	f.faulty, f.repair, f.producers, f.producersIn = false, false, false, 0 // it reports this again
	f.brokerEpoch, f.connected, f.resume, f.heardMs = brokerEpoch, true, current+1, nowMs
	f.next, f.guess, f.reset = max(c.start, f.acked), true, false
}

// Ended records that the stream to a follower has ended.
func (c *Leader) Ended(id int32) {
	if f := c.follower(id); f != nil {
		f.connected, f.next, f.reset = false, -1, false
	}
}

// Next returns the offset to push to a follower from, or false if nothing should be pushed to it. reset asks
// the follower to reset its log to that offset.
func (c *Leader) Next(id int32) (from int64, reset, ok bool) {
	f := c.follower(id)
	if f == nil || !f.connected || f.next < 0 {
		return 0, false, false
	}
	if f.reset && f.overruled && c.resign { // it may have the only intact copy of the damaged records
		return 0, false, false
	}
	if start := c.log.Start(); f.next < start {
		f.next, f.reset = start, !f.guess
	}
	return f.next, f.reset, true
}

// Sent records that the log up to end was pushed with p, in frame seq.
func (c *Leader) Sent(id int32, p *Push, end int64, seq uint64) {
	if f := c.follower(id); f != nil && f.next >= 0 {
		f.next, f.reset = end, false
		f.overruled = false
		if c.view.Mirror.Recorded() != Writable {
			// Gaps do not count: the source's producers never retry here, and no follower could join while a compacted log is copied.
			p = &Push{Reset: p.Reset, Producers: p.Producers}
		}
		f.sentProducers(p, seq)
	}
}

// AllAcked reports whether a follower has acknowledged everything that was pushed to it.
func (c *Leader) AllAcked(id int32) bool {
	f := c.follower(id)
	return f != nil && f.next >= 0 && f.match == f.next
}

// PrevEpoch returns the epoch of the record before offset, which a push includes; -1 if the follower need not
// check it.
func (c *Leader) PrevEpoch(offset int64) int32 { return epochBefore(c.log, offset) }

// Ack records that an incarnation of a follower has persisted the log up to end, as it was pushed in the
// given leader epoch.
func (c *Leader) Ack(id int32, brokerEpoch int64, leaderEpoch int32, end, nowMs int64) {
	f := c.follower(id)
	if f == nil || leaderEpoch != c.view.LeaderEpoch || f.brokerEpoch != brokerEpoch {
		return
	}
	f.heardMs = nowMs
	if f.faulty {
		return
	}
	f.guess = false
	if end > f.match {
		f.match = end
	}
	if f.match >= f.acked {
		f.acked, f.lost = f.match, false
	}
	c.noteCaughtUp(f, nowMs)
}

// noteCaughtUp updates the time at which the follower last had the whole log. Under load its current match is
// always behind, so this compares with an earlier end of the log.
func (c *Leader) noteCaughtUp(f *followerState, nowMs int64) {
	end := c.log.End()
	switch {
	case f.match >= end:
		f.caughtUpMs = nowMs
	case f.match >= f.markEnd:
		f.caughtUpMs = max(f.caughtUpMs, f.markMs)
	default:
		return
	}
	f.markEnd, f.markMs = end, nowMs
}

// Refusal is a follower's answer to a push that does not fit.
type Refusal struct {
	// NotReady: the follower's metadata does not yet show this leader and epoch, or no longer does. The follower
	// sends Ready when it does.
	NotReady bool
	// Faulty: the follower's log is damaged. It accepts nothing until it may be rebuilt, which is when it is
	// in neither ISR nor ELR; it then sends Ready, again with Faulty.
	Faulty bool
	// LastEpoch and End are the last epoch and the end of the part of the follower's log that may match the
	// leader's. End is -1 if no part can match.
	LastEpoch int32
	End       int64
	// LogEnd is the end of the follower's whole log.
	LogEnd int64
	// Full: the follower is not ready because it has no space (F1).
	Full bool
}

// Refused handles a refusal of frame seq by an incarnation of a follower; current is the last frame begun.
// Refusals of frames that were begun before the previous refusal arrived are ignored.
func (c *Leader) Refused(id int32, brokerEpoch int64, seq uint64, r Refusal, current uint64, nowMs int64) {
	f := c.follower(id)
	if f == nil || f.brokerEpoch != brokerEpoch || !f.connected {
		return
	}
	f.heardMs = nowMs
	if seq < f.resume {
		return
	}
	f.resume = current
	f.match, f.producers, f.producersIn = -1, false, 0
	if r.Faulty {
		f.fault(false)
		return
	}
	if r.Full { // waiting for it would stall each partition in turn
		f.caughtUpMs = min(f.caughtUpMs, nowMs-lagMs)
		f.receivingMs = 0
	}
	if r.NotReady {
		f.next = -1
		return
	}
	c.place(f, r)
}

// Ready handles a follower's report that its metadata shows this leader and epoch, and where its log ends.
func (c *Leader) Ready(id int32, brokerEpoch int64, leaderEpoch int32, r Refusal, current uint64, nowMs int64) {
	f := c.follower(id)
	if f == nil || f.brokerEpoch != brokerEpoch || !f.connected || leaderEpoch != c.view.LeaderEpoch {
		return
	}
	f.heardMs = nowMs
	if r.Faulty {
		f.resume = current
		f.fault(true)
		return
	}
	f.faulty = false
	c.noteLost(f, r)
	if f.next < 0 {
		f.resume = current
		c.place(f, r)
	}
}

// noteLost marks a follower that has less than it had acknowledged (R8).
func (c *Leader) noteLost(f *followerState, r Refusal) {
	if r.LogEnd < f.acked {
		f.lost = true
	}
}

// place computes the offset to push from, given the state of a follower's log.
func (c *Leader) place(f *followerState, r Refusal) {
	c.noteLost(f, r)
	next := min(r.End, c.log.End())
	if _, end := c.log.EpochEnd(r.LastEpoch); end >= 0 {
		next = min(next, end)
	}
	f.next, f.guess, f.reset = next, false, false
	f.overruled = r.End < 0 && r.LogEnd > c.log.Start()
	if start := c.log.Start(); next < start {
		f.next, f.reset = start, true
	}
}

// Advance raises the high watermark as far as the rules allow and reports whether it moved. The high
// watermark is the smallest durable end among the committed ISR and the proposed additions. It moves only
// while the ISR has at least min.insync.replicas members (R4).
func (c *Leader) Advance() bool {
	v := c.view
	if len(v.ISR) < v.MinISR {
		return false
	}
	hw := c.durable
	for _, id := range v.ISR {
		if id != c.self {
			hw = min(hw, c.counted(id))
		}
	}
	if c.pending != nil {
		for _, id := range c.pending.added {
			hw = min(hw, c.counted(id))
		}
	}
	if hw <= c.hw {
		return false
	}
	c.hw = hw
	return true
}

// counted returns the durable end of a follower if it belongs to the registered incarnation, else -1.
func (c *Leader) counted(id int32) int64 {
	f, m := c.follower(id), c.view.Member(id)
	if f == nil || m == nil || f.brokerEpoch != m.BrokerEpoch {
		return -1
	}
	return f.match
}

package broker

import (
	"context"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/session"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/pause"
)

// Raft's own failure detection takes one to two seconds, randomized per voter, and no leader is elected before the last voter has timed
// out. These constants shorten it: the election starts immediately if the leader's process has certainly ended, and after little more than
// a second if a majority has received nothing from it on any connection. The waits for other nodes are those on one machine; they grow with
// the round trip between the voters (H10).
const (
	watchEvery    = 100 * time.Millisecond
	agreeWithin   = 50 * time.Millisecond   // time for a majority to agree that the leader is gone
	agreeSilent   = 150 * time.Millisecond  // the same for a silent leader; longer, because losing an answer costs more than waiting
	probeWithin   = 40 * time.Millisecond   // time for this node to probe the leader before it answers
	rankDelay     = 75 * time.Millisecond   // delay per rank, so that only one of the survivors starts an election
	electionWait  = 600 * time.Millisecond  // wait for an election that another node has started or is about to start
	returnWait    = 150 * time.Millisecond  // time for a leader, if there is one, to reach a node that has restarted
	electOnceIn   = 5 * time.Second         // minimum interval between elections started by this node
	leaderSilence = 1200 * time.Millisecond // silence of the leader before an election; followers receive something every 500 ms
	silenceAgreed = session.ConfirmedFor    // silence that another voter must have observed: older confirmations have expired by then
	ownTickGap    = 200 * time.Millisecond  // a longer gap between two checks means that this process may have been paused
	stuckFor      = 5 * time.Second         // a leader that commits nothing for this long hands over
	stuckForMost  = 80 * time.Second        // the same after several leaders in a row have committed nothing
	handOverEvery = 10 * time.Second
	noNode        = -1
)

// leaderWatch is the state of WatchLeader.
type leaderWatch struct {
	d        *Detector
	began    time.Time // start of the last election
	term     uint64    // term of the claim that caused the last election
	yields   time.Time // since when an election is left to another node
	yielded  uint64    // term of the claim for which it is left to another node
	complete time.Time // since when all nodes are connected while no claim is known
	stall    stall
	handed   time.Time

	mu       sync.Mutex    // protects the fields below, which observe shares
	lastTick time.Time     // last call of tick
	resumed  time.Time     // since when this process has run without a pause
	paused   time.Duration // the sum of its pauses
}

// WatchLeader starts an election as soon as the leader's process is gone. If this node leads but makes no progress, it hands over. It may be
// called once this node takes part in elections.
func (d *Detector) WatchLeader(ctx context.Context) error {
	w := &leaderWatch{d: d}
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { w.observe(ctx, &running) })
	tick := pause.NewTicker(watchEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-d.o.Suspected:
			d.members.Load().Probe()
		case <-tick.C:
		}
		if len(d.o.Log.Status().Voters.Members) > 1 {
			w.considerElection(ctx)
			w.considerHandOver(ctx)
		}
	}
}

// observe measures the round trips and notices pauses of this process. It never waits for another node, so such a wait is no pause.
func (w *leaderWatch) observe(ctx context.Context, running *sync.WaitGroup) {
	tick := pause.NewTicker(watchEvery)
	defer tick.Stop()
	for {
		w.tick(time.Now())
		w.d.measure(ctx, running)
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
	}
}

// considerElection starts an election if the process that made the last claim is gone or silent and a majority agrees.
func (w *leaderWatch) considerElection(ctx context.Context) {
	d, members := w.d, w.d.members.Load()
	w.tick(time.Now()) // after a pause, this may run before observe
	claim := members.Claim()
	if claim.Term == 0 {
		w.considerFirst()
		return
	}
	if claim.Term == w.term || claim.NodeID == d.o.Self.NodeID || !w.began.IsZero() && time.Since(w.began) < electOnceIn {
		return
	}
	if leader, ok := members.Leader(); ok && leader.NodeID != claim.NodeID {
		return // a new leader is already elected
	}
	s := suspicion{Node: claim.NodeID, Nonce: claim.BootNonce}
	if !d.processGone(s) {
		if s.Silent = w.silent(time.Now(), d.Silent(s.Node)); !s.Silent {
			return
		}
	}
	if !d.agreed(ctx, s) {
		return
	}
	if pause.For(ctx, time.Duration(d.rank(claim.NodeID))*d.trips.allow(rankDelay, 2)) != nil {
		return
	}
	if leader, ok := members.Leader(); members.Claim() != claim || ok && leader.NodeID != claim.NodeID {
		return
	}
	another := members.ElectionTerm() > claim.Term || d.inquiries.askedBefore(s, d.o.Self.NodeID)
	if w.yield(another, claim.Term, time.Now(), electionWait+d.trips.allow(0, 6)) {
		return // WatchLeader calls this again soon
	}
	w.began, w.term = time.Now(), claim.Term
	d.o.Logger.Info("no contact with the leader, starting an election", "silent", s.Silent, "node", claim.NodeID, "term", claim.Term)
	members.ElectNow()
}

// tick records that this process is running.
func (w *leaderWatch) tick(now time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if gap := now.Sub(w.lastTick); gap > ownTickGap {
		w.resumed = now
		if !w.lastTick.IsZero() {
			w.paused += gap - watchEvery
		}
	}
	w.lastTick = now
}

// running returns the time on a clock that stops while this process is paused.
func (w *leaderWatch) running(now time.Time) time.Time {
	w.tick(now)
	w.mu.Lock()
	defer w.mu.Unlock()
	return now.Add(-w.paused)
}

// silent reports whether the leader counts as silent, given the time since its last message. Pauses of this process do not count.
func (w *leaderWatch) silent(now time.Time, since time.Duration) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return min(since, now.Sub(w.resumed)) >= leaderSilence
}

// yield reports whether to leave the election to another node that has requested votes or is about to. Two concurrent elections cost more
// than either: the second deposes the winner of the first, and Raft then waits for its own timeout. wait allows for a slow election on
// a busy machine, including new connections, the votes and the claim; after it, this node starts its own.
func (w *leaderWatch) yield(another bool, term uint64, now time.Time, wait time.Duration) bool {
	if !another {
		return false
	}
	if w.yielded != term {
		w.yielded, w.yields = term, now
	}
	return now.Sub(w.yields) < wait
}

// considerFirst starts the first election of a cluster as soon as all founders are connected. There is no leader to disrupt yet. A node
// that has restarted knows no claim either, so it first gives a leader the time to reach it.
func (w *leaderWatch) considerFirst() {
	d, members := w.d, w.d.members.Load()
	if _, ok := members.Leader(); ok || d.rank(noNode) != 0 || !w.began.IsZero() {
		return
	}
	for _, p := range d.o.Mesh.Peers() {
		if !p.Out || !p.In || p.Hello.Founding {
			w.complete = time.Time{}
			return
		}
	}
	if w.complete.IsZero() {
		w.complete = time.Now()
	}
	if st := d.o.Log.Status(); st.Leader != (metalog.Member{}) || st.End > 0 && time.Since(w.complete) < d.trips.allow(returnWait, 4) {
		return
	}
	w.began = time.Now().Add(-electOnceIn) // so that it does not delay the next election
	members.ElectNow()
}

// considerHandOver transfers the leadership if Raft's leader is this node and the metadata log makes no progress: its disk or port hangs,
// or it cannot recover.
func (w *leaderWatch) considerHandOver(ctx context.Context) {
	d, members := w.d, w.d.members.Load()
	now := time.Now()
	st := d.o.Log.Status()
	idle := st.Role == metalog.RoleLeader && st.Commit == st.End && !st.Contested
	stuck := w.stall.observe(w.running(now), st.Commit, members.Claim().Term, members.Leading() && !idle)
	if !stuck || now.Sub(w.handed) < handOverEvery {
		return
	}
	w.handed = now
	to, ok := d.bestPeer(&st)
	if !ok {
		return
	}
	d.o.Logger.Warn("cannot lead, transferring leadership", "to", to.NodeID, "role", st.Role, "commit", st.Commit, "end", st.End, "contested", st.Contested)
	if err := members.HandOver(ctx, to.NodeID, to.DiskID); err != nil {
		d.o.Logger.Warn("leadership transfer failed", "error", err)
	}
}

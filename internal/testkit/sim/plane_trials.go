package sim

import (
	"slices"

	replicacore "github.com/chronik-io/chronik/internal/cluster/replica/core"
)

// This file checks the times of H6 to H8. Random events take random times, so a trial runs in rounds of a fixed length instead. It begins
// with the healthy cluster at the end of a run, applies one kind of fault to partition 0, and checks what moves and when.

const (
	trialRoundMs = 100
	// writableWithinMs is the promise for a single fault.
	writableWithinMs = 10_000
)

// trial is the state of the faults, and of the measurements that package replica would make.
type trial struct {
	w         *plane
	leader    *machine
	followers []*machine
	rounds    int
	slowDisks []*machine // each sync takes a second
	mute      *machine   // sends no heartbeats
	pace      replicacore.Pace
	commit    replicacore.Delay
}

var trials = []func(t *trial){
	(*trial).cutOff, (*trial).shortCut, (*trial).refusedYield,
	(*trial).slowFollower, (*trial).neededFollower, (*trial).severalSlow,
}

// runTrial runs one of the trials.
func (w *plane) runTrial() {
	t := &trial{w: w, leader: w.leaderOf(0).m}
	t.followers = w.others(t.leader)
	w.half.slowCommits = false
	w.now += 60_000 // earlier yields no longer count
	t.run(2000)
	if w.failure == "" && t.view().Leader == t.leader.id && len(t.view().ISR) == 3 { // else a hand-over was still in progress
		w.Some.Trials++
		trials[w.rng.IntN(len(trials))](t)
	}
}

func (t *trial) view() *replicacore.View { return t.w.history.view(t.w.history.head(), 0) }

// cutOff separates the leader from both followers.
func (t *trial) cutOff() {
	t.w.separate(t.leader, t.followers...)
	if t.w.half.yields || t.w.min == 1 {
		t.mustWrite("H6: the leader is cut off")
	} else {
		t.run(writableWithinMs)
	}
}

// shortCut separates them for less than it takes to yield, even if the leader is paused meanwhile.
func (t *trial) shortCut() {
	t.w.separate(t.leader, t.followers...)
	t.run(2500)
	t.pause(int64(t.w.rng.IntN(2)) * 5000)
	t.run(1500)
	t.w.reconnect()
	t.mustWrite("H6: the leader was cut off")
	if t.view().Leader != t.leader.id {
		t.w.fail("H6: node %d has yielded after it has seen 4 s of silence", t.leader.id)
	}
}

// refusedYield separates them while the controller must not agree. The leader then has to reject records instead of letting them wait.
func (t *trial) refusedYield() {
	if t.w.rng.IntN(2) == 0 {
		t.mute = t.followers[t.w.rng.IntN(2)]
	} else {
		t.w.half.slowCommits = true
	}
	t.w.separate(t.leader, t.followers...)
	t.run(writableWithinMs)
	if v := t.view(); !slices.Equal(v.ISR, []int32{t.leader.id}) {
		t.w.fail("H6: node %d may not yield, and node %d leads with the ISR %v", t.leader.id, v.Leader, v.ISR)
	}
}

// slowFollower slows one follower down three times. It has to wait twice as long after the second time, and restarts after the third.
func (t *trial) slowFollower() {
	f := t.followers[0]
	for _, probationMs := range []int64{10_000, 20_000} {
		t.exclude(f)
		t.slowDisks = nil
		t.expect(probationMs-2000, f, false, "H8: it is on probation")
		t.run(5000)
		t.expect(trialRoundMs, f, true, "H8: its probation is over")
	}
	t.exclude(f)
	t.slowDisks = nil
	t.w.crashMachine(f)
	for range 3 {
		t.w.round()
	}
	t.run(3000)
	t.expect(trialRoundMs, f, true, "H8: it has restarted")
}

// exclude slows a follower down until it has left the ISR.
func (t *trial) exclude(f *machine) {
	t.slowDisks = []*machine{f}
	t.expect(8000, f, true, "H7: it has only just become slow")
	t.run(5000)
	t.expect(2000, f, false, "H7: it is slow")
}

// neededFollower takes the other follower away from a partition that has a slow one.
func (t *trial) neededFollower() {
	t.exclude(t.followers[0])
	t.w.separate(t.leader, t.followers[1])
	t.mustWrite("H8: only the slow follower is left")
	t.run(3000)
	t.expect(5000, t.followers[0], true, "H8: it is needed")
}

// severalSlow slows down the leader, or more than one node.
func (t *trial) severalSlow() {
	t.slowDisks = [][]*machine{t.w.machines, t.followers, {t.leader}, {t.leader, t.followers[0]}}[t.w.rng.IntN(4)]
	before := t.view().PartitionEpoch
	t.run(15_000)
	if slow := t.pace.SlowFollowers(); len(slow) > 0 || t.view().PartitionEpoch != before {
		t.w.fail("H8: %d disks are slow; the leader blames %+v, and the ISR is %v", len(t.slowDisks), slow, t.view().ISR)
	}
	if _, slow := t.pace.SlowLeader(); slow != (len(t.slowDisks) == 1) {
		t.w.fail("H7: %d disks are slow, and the leader reports itself: %t", len(t.slowDisks), slow)
	}
}

// expect runs for some time, during which a follower must be in the ISR, or out of it.
func (t *trial) expect(ms int64, f *machine, in bool, why string) {
	for end := t.w.now + ms; t.w.now < end && t.w.failure == ""; {
		t.round()
		if v := t.view(); v.InISR(f.id) != in {
			t.w.fail("%s, node %d, and the ISR is %v", why, f.id, v.ISR)
		}
	}
}

// mustWrite runs until a new record is acknowledged.
func (t *trial) mustWrite(fault string) {
	var written []*produce
	for end := t.w.now + writableWithinMs; t.w.now < end && t.w.failure == ""; t.round() {
		if slices.ContainsFunc(written, func(pr *produce) bool { return pr.done }) {
			return
		}
		if pr := t.w.lastProduce(0); pr != nil {
			written = append(written, pr)
		}
	}
	t.w.fail("%s, and no record is acknowledged within 10 s:%s", fault, t.w.describe())
}

// pause stops the leader's process for some time.
func (t *trial) pause(ms int64) {
	t.w.now += ms
	if c := t.leader.replicas[0].leading; c != nil {
		c.Forgive(ms, t.w.now)
	}
}

func (t *trial) run(ms int64) {
	for end := t.w.now + ms; t.w.now < end && t.w.failure == ""; {
		t.round()
	}
}

// round advances the time, and executes all work that the faults allow.
func (t *trial) round() {
	w := t.w
	w.step, w.now, t.rounds = w.step+1, w.now+trialRoundMs, t.rounds+1
	for _, m := range w.machines {
		if m.view < w.known(m) {
			w.apply(m, w.known(m))
		}
		for _, o := range w.machines {
			w.dial(m, o)
		}
		if t.rounds%5 == 0 && m != t.mute {
			w.half.heartbeats[m.id] = w.now
		}
	}
	if t.rounds%5 == 1 && w.lastProduce(0) != nil {
		t.commit.Begin(t.leader.wal.last, w.now)
	}
	t.replicate()
	if t.rounds%(replicacore.PaceMs/trialRoundMs) == 5 {
		t.judge()
	}
	if r := w.leaderOf(0); r != nil {
		w.tick(r)
	}
	for len(w.calls) > 0 && w.failure == "" {
		w.deliverCall(0, false)
	}
	w.sweep()
}

// replicate pushes, syncs and acknowledges without delay, except on slow disks.
func (t *trial) replicate() {
	w := t.w
	for _, x := range w.open {
		w.build(x, 1000)
		w.write(x)
		x.down = append(x.down, &pushFrame{ping: true})
		for x.receiving && len(x.down) > 0 && w.failure == "" {
			w.take(x)
		}
	}
	for _, m := range w.machines {
		if !slices.Contains(t.slowDisks, m) || t.rounds%10 == 0 {
			w.synced(m, m.wal.sync())
			w.synced(m, m.wal.sync())
		}
	}
	t.commit.Done(t.leader.wal.durable, w.now)
	for _, x := range w.open {
		w.answer(x)
		for x.sending && len(x.up) > 0 && w.failure == "" {
			w.hear(x)
		}
	}
}

// judge mirrors replica.Set.watchPace, for the leader.
func (t *trial) judge() {
	w := t.w
	var readings []replicacore.Reading
	for _, f := range t.followers {
		r := replicacore.Reading{ID: f.id, BrokerEpoch: w.imageOf(t.leader).Broker(f.id).Epoch, DelayMs: replicacore.NoDelay}
		if x := t.leader.session[f.id]; x != nil {
			r.DelayMs = x.delay.Take(w.now)
		}
		readings = append(readings, r)
	}
	t.pace.Judge(t.commit.Take(w.now), readings)
	w.half.slow[t.leader.id], w.half.slowUntil = t.pace.SlowFollowers(), w.now+2*replicacore.PaceMs
}

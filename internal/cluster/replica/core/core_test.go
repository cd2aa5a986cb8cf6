package core

import (
	"errors"
	"testing"
)

// testLineage is a log with one epoch.
type testLineage struct {
	start, end int64
	epoch      int32
	verbatim   int64
}

func (l *testLineage) Verbatim() int64 { return l.verbatim }
func (l *testLineage) Start() int64    { return l.start }
func (l *testLineage) End() int64      { return l.end }
func (l *testLineage) EpochAt(o int64) (int32, bool) {
	return l.epoch, o >= l.start && o < l.end
}
func (l *testLineage) EpochEnd(epoch int32) (int32, int64) {
	if epoch != l.epoch {
		return -1, -1
	}
	return epoch, l.end
}

// lineage is a log with several epochs.
type lineage struct {
	start, end int64
	epochs     []epochAt
}

type epochAt struct {
	epoch int32
	start int64
}

func (l *lineage) Verbatim() int64 { return 0 }
func (l *lineage) Start() int64    { return l.start }
func (l *lineage) End() int64      { return l.end }
func (l *lineage) EpochAt(o int64) (int32, bool) {
	epoch := int32(-1)
	for _, e := range l.epochs {
		if e.start <= o {
			epoch = e.epoch
		}
	}
	return epoch, o >= l.start && o < l.end
}
func (l *lineage) EpochEnd(epoch int32) (int32, int64) {
	if epoch > l.epochs[len(l.epochs)-1].epoch {
		return -1, -1
	}
	found := epoch
	for _, e := range l.epochs {
		if e.epoch > epoch {
			return found, e.start
		}
		found = e.epoch
	}
	return found, l.end
}

func testView(epoch, unclean int32) *View {
	return &View{Leader: 1, LeaderEpoch: epoch, UncleanEpoch: unclean, ISR: []int32{1}, MinISR: 1,
		Members: []Member{{ID: 1, BrokerEpoch: 1, Nonce: 1}, {ID: 2, BrokerEpoch: 2, Nonce: 2}}}
}

// A new stream does not show what the follower has: none of it may be discarded before the follower has
// reported its end.
func TestNewStreamDoesNotReset(t *testing.T) {
	c := NewLeader(1, testView(1, 0), &testLineage{start: 50, end: 60, epoch: 1}, 60, 60, 0)
	c.start = 0
	c.Connected(2, 2, 0, 0)
	if from, reset, ok := c.Next(2); from != 50 || reset || !ok {
		t.Fatalf("pushes from %d, reset %v, %v", from, reset, ok)
	}
	c.Refused(2, 2, 1, Refusal{LastEpoch: 1, End: 40, LogEnd: 40}, 1, 0)
	if from, reset, _ := c.Next(2); from != 50 || !reset {
		t.Fatalf("a follower that ends below the log start is pushed to from %d, reset %v", from, reset)
	}
}

// Refusals of frames of a former leader epoch must be ignored: the follower would not send Ready again.
func TestRefusalOfFormerEpochIsIgnored(t *testing.T) {
	c := NewLeader(1, testView(2, 0), &testLineage{end: 10, epoch: 1}, 10, 0, 0)
	c.Connected(2, 2, 7, 0)
	c.Refused(2, 2, 7, Refusal{NotReady: true}, 8, 0)
	if _, _, ok := c.Next(2); !ok {
		t.Fatal("a refusal of the former epoch's frame stops the pushing")
	}
	c.Refused(2, 2, 8, Refusal{NotReady: true}, 8, 0)
	if _, _, ok := c.Next(2); ok {
		t.Fatal("a refusal of this epoch's frame does not")
	}
}

// A repeated reset discards nothing that was acknowledged since the first one. A completed reset lowers the
// verified end.
func TestResetTwice(t *testing.T) {
	l := &testLineage{start: 0, end: 5, epoch: 1}
	f := NewFollower(2, testView(1, 0), l)
	p := Push{Leader: 1, LeaderNonce: 1, LeaderEpoch: 1, PrevEpoch: -1, Base: 20, HighWatermark: 40, Reset: true}
	if fits, _, err := f.Check(&p, 0); !fits || err != nil || !p.Reset {
		t.Fatalf("first reset: %v, %v, %v", fits, err, p.Reset)
	}
	l.start, l.end = 20, 30
	if hw := f.Verify(&p, 30); hw != 30 {
		t.Fatalf("high watermark %d", hw)
	}
	p.Reset = true
	if fits, _, err := f.Check(&p, 0); !fits || err != nil || p.Reset {
		t.Fatalf("second reset: %v, %v, still %v", fits, err, p.Reset)
	}
	l.start, l.end = 20, 22 // reset by an unclean truncation
	if hw := f.Verify(&p, 22); hw != 22 {
		t.Fatalf("high watermark %d in a log that ends at 22", hw)
	}
}

// Records that an unclean election gave up are discarded before anything is acknowledged.
func TestOverruledFollowerBeginsAnew(t *testing.T) {
	f := NewFollower(2, testView(3, 3), &testLineage{start: 25, end: 64, epoch: 1})
	for _, base := range []int64{0, 30} {
		p := Push{Leader: 1, LeaderNonce: 1, LeaderEpoch: 3, PrevEpoch: 1, Base: base}
		if fits, r, err := f.Check(&p, 0); fits || err != nil || r.End != -1 {
			t.Fatalf("push at %d: fits %v, %+v, %v", base, fits, r, err)
		}
	}
}

func TestIncompleteCopyIsResetOncePerUncleanElection(t *testing.T) {
	l := &testLineage{end: 10, epoch: 1}
	f := NewFollower(2, testView(1, 0), l)
	for _, c := range []struct {
		epoch, unclean int32
		verbatim       int64
		reset          bool
	}{{2, 0, 20, false}, {3, 3, 20, true}, {3, 3, 20, false}, {4, 3, 20, false}, {6, 5, 20, true}, {7, 7, 10, true},
		{8, 8, 0, false}} {
		l.verbatim = c.verbatim
		f.Follow(testView(c.epoch, c.unclean))
		p := Push{Leader: 1, LeaderNonce: 1, LeaderEpoch: c.epoch, PrevEpoch: 1, Base: l.end}
		if fits, r, err := f.Check(&p, l.end); err != nil || fits == c.reset || c.reset && r.End != -1 {
			t.Errorf("%+v: fits %v, %+v, %v", c, fits, r, err)
		}
		f.Verify(&p, l.end) // after a reset, the new copy gets as far
	}
}

func TestFollowerOfACompactedLeaderIsResetAfterUncleanElection(t *testing.T) {
	for _, c := range []struct {
		name                string
		log                 testLineage
		logStart, leaderGap int64
		reset               bool
	}{
		{"the leader has gaps", testLineage{end: 10, epoch: 1}, 0, 5, true},
		{"its gaps are deleted", testLineage{end: 10, epoch: 1}, 5, 5, false},
		{"the follower is empty", testLineage{}, 0, 5, false},
		{"it has a record from after the election", testLineage{end: 10, epoch: 3, verbatim: 5}, 0, 5, false},
	} {
		f := NewFollower(2, testView(4, 3), &c.log)
		p := Push{Leader: 1, LeaderNonce: 1, LeaderEpoch: 4, PrevEpoch: -1, Base: c.log.end, LogStart: c.logStart,
			Compacted: true, Points: Points{Verbatim: c.leaderGap}}
		if fits, r, err := f.Check(&p, 0); err != nil || fits == c.reset || c.reset && r.End != -1 {
			t.Errorf("%s: fits %v, %+v, %v", c.name, fits, r, err)
		}
	}
}

// The follower may have the only intact copy of what the leader cannot read.
func TestDamagedLeaderDelaysTheResetOfAnOverruledFollower(t *testing.T) {
	c := NewLeader(1, testView(3, 3), &testLineage{end: 60, epoch: 1}, 60, 60, 0)
	c.Connected(2, 2, 0, 0)
	c.Resign(false)
	c.Refused(2, 2, 1, Refusal{LastEpoch: -1, End: -1, LogEnd: 40}, 1, 0)
	if _, _, ok := c.Next(2); ok {
		t.Error("a damaged leader resets the follower")
	}
	c.Recovered()
	if from, reset, ok := c.Next(2); from != 0 || !reset || !ok {
		t.Errorf("after the repair it pushes from %d, reset %v, %v", from, reset, ok)
	}
}

// A leader may continue without a follower and delete what both had, before the follower's metadata shows it.
// The follower can then be reset, because nothing above its high watermark is known to be acknowledged. Below
// the high watermark the reset is ErrDiverged.
func TestResetByLeaderThatWentOnAlone(t *testing.T) {
	v := testView(5, 0)
	v.ISR = []int32{1, 2} // the leader's newer view has only the leader in the ISR
	f := NewFollower(2, v, &testLineage{end: 21, epoch: 4})
	p := Push{Leader: 1, LeaderNonce: 1, LeaderEpoch: 5, PrevEpoch: -1, Base: 5, HighWatermark: 7, LogStart: 5, Reset: true}
	for _, hw := range []int64{0, 4, 5} {
		if fits, r, err := f.Check(&p, hw); !fits || err != nil || !p.Reset {
			t.Fatalf("high watermark %d: fits %v, %+v, %v", hw, fits, r, err)
		}
	}
	if _, _, err := f.Check(&p, 6); !errors.Is(err, ErrDiverged) {
		t.Fatalf("gives up what is acknowledged: %v", err)
	}
}

// The follower's records above its log start have an epoch that ended, in the leader's log, below that
// offset: the two must agree on the start.
func TestNothingInCommonAboveTheStart(t *testing.T) {
	leads := lineage{start: 0, end: 12, epochs: []epochAt{{0, 0}, {3, 4}, {4, 9}}}
	follows := lineage{start: 5, end: 10, epochs: []epochAt{{2, 5}}}
	c := NewLeader(1, testView(4, 0), &leads, 12, 5, 0)
	c.start = 9
	f := NewFollower(2, testView(4, 0), &follows)
	c.Connected(2, 2, 0, 0)
	for seq := range uint64(6) {
		from, reset, ok := c.Next(2)
		p := Push{Leader: 1, LeaderNonce: 1, LeaderEpoch: 4, PrevEpoch: c.PrevEpoch(from), Base: from, HighWatermark: 5, Reset: reset}
		fits, r, err := f.Check(&p, 5)
		if !ok || err != nil {
			t.Fatalf("push from %d: %v, %v", from, ok, err)
		}
		if fits {
			if from != 5 || reset {
				t.Fatalf("agree on %d, reset %v", from, reset)
			}
			return
		}
		c.Refused(2, 2, seq+1, r, seq+1, 0)
	}
	t.Fatal("push and refusal without end")
}

// Readiness also reports a loss, whether the leader waits for it or not.
func TestReadyTellsLoss(t *testing.T) {
	v := testView(1, 0)
	v.ISR = []int32{1, 2}
	c := NewLeader(1, v, &testLineage{end: 10, epoch: 1}, 10, 0, 0)
	c.Connected(2, 2, 0, 0)
	c.Ack(2, 2, 1, 10, 0)
	c.Ready(2, 2, 1, Refusal{LastEpoch: 1, End: 6, LogEnd: 6}, 0, 0)
	if p := c.Propose(0); p == nil || len(p.ISR) != 1 {
		t.Fatalf("proposes %+v", p)
	}
}

// A target that becomes slow does not end a hand-over while another replica has everything.
func TestHandOverLeavesSlowTarget(t *testing.T) {
	v := testView(1, 0)
	v.ISR, v.Members = []int32{1, 2, 3}, append(v.Members, Member{ID: 3, BrokerEpoch: 3, Nonce: 3})
	for to, want := range map[int32]int32{AnyReplica: 3, 2: 2} {
		c := NewLeader(1, v, &testLineage{end: 10, epoch: 1}, 10, 0, 0)
		c.Connected(2, 2, 0, 0)
		c.Connected(3, 3, 0, 0)
		c.follower(2).match, c.follower(3).match = 5, 10
		if !c.HandOver(to, 0) || c.handOver.to != 2 {
			t.Fatalf("hand-over to %d goes to %+v", to, c.handOver)
		}
		hold := c.StepHandOver(1, false)
		c.StepHandOver(1, hold)
		if due := c.HandOverDue(1 + settleMs); c.handOver.to != want || due != (want == 3) {
			t.Errorf("hand-over to %d: goes to %d, due %v", to, c.handOver.to, due)
		}
	}
}

// The preferred target leads if it has everything, even if another replica was faster. It does not delay the hand-over.
func TestHandOverToPreferredTarget(t *testing.T) {
	v := testView(1, 0)
	v.ISR, v.Members = []int32{1, 2, 3}, append(v.Members, Member{ID: 3, BrokerEpoch: 3, Nonce: 3})
	for match, want := range map[int64]int32{9: 2, 10: 3} {
		c := NewLeader(1, v, &testLineage{end: 10, epoch: 1}, 10, 0, 0)
		c.Connected(2, 2, 0, 0)
		c.Connected(3, 3, 0, 0)
		c.follower(2).match, c.follower(3).match = 10, 5
		if !c.HandOverToAny(3, 0) {
			t.Fatal("no hand-over")
		}
		c.StepHandOver(1, c.StepHandOver(1, false))
		c.follower(3).match = match
		c.StepHandOver(2, true)
		if due := c.HandOverDue(1 + settleMs); c.handOver.to != want || !due {
			t.Errorf("the preferred target has %d of 10 records: goes to %d, due %v", match, c.handOver.to, due)
		}
	}
}

// What was verified in the leader epoch is acknowledged: another batch of the same leader there is a contradiction, also above the high
// watermark.
func TestVerifiedRecordsAreNotTruncated(t *testing.T) {
	f := NewFollower(2, testView(3, 0), &testLineage{end: 10, epoch: 1})
	f.Verify(&Push{}, 8)
	if place, err := f.Place(7, 2, 0); !errors.Is(err, ErrDiverged) {
		t.Errorf("verified to 8, batch of another epoch at 7: placement %d, %v", place, err)
	}
	if place, err := f.Place(8, 2, 0); place != PlaceTruncate || err != nil {
		t.Errorf("verified to 8, batch of another epoch at 8: placement %d, %v", place, err)
	}
}

// A follower that has all committed records must not join the ISR while it would have to leave it again.
func TestISRDoesNotFlap(t *testing.T) {
	for name, tc := range map[string]struct {
		end     int64
		answers bool
	}{"silent follower of an idle partition": {10, false}, "follower whose disk hangs": {20, true}} {
		v := testView(1, 0)
		v.ISR, v.MinISR = []int32{1, 2}, 2
		log := &testLineage{end: 10, epoch: 1}
		c := NewLeader(1, v, log, 10, 10, 0)
		c.Connected(2, 2, 0, 0)
		c.Ack(2, 2, 1, 10, 0)
		log.end = tc.end
		changes, nowMs := 0, int64(0)
		tick := func() {
			if p := c.Propose(nowMs); p != nil {
				next := *v
				next.ISR, next.PartitionEpoch = p.ISR, v.PartitionEpoch+1
				v, changes = &next, changes+1
				c.Follow(v, nowMs)
			}
		}
		for ; nowMs < 2*lagMs; nowMs += 100 {
			if tc.answers {
				c.Heard(2, nowMs, nowMs)
			}
			tick()
		}
		if changes != 1 || v.InISR(2) {
			t.Errorf("%s: the ISR is %v after %d changes", name, v.ISR, changes)
		}
		c.Ack(2, 2, 1, tc.end, nowMs)
		if tick(); !v.InISR(2) {
			t.Errorf("%s: it has recovered, but the ISR is %v", name, v.ISR)
		}
	}
}

// F1: producers do not wait for a follower that has no space.
func TestFullFollowerLeavesTheISRAtOnce(t *testing.T) {
	for _, full := range []bool{false, true} {
		v := testView(1, 0)
		v.ISR = []int32{1, 2}
		c := NewLeader(1, v, &testLineage{end: 60, epoch: 1}, 60, 50, 0)
		c.Connected(2, 2, 0, 0)
		c.Refused(2, 2, 1, Refusal{NotReady: true, Full: full}, 1, 10)
		if p := c.Propose(20); (p != nil) != full || full && (len(p.ISR) != 1 || len(p.Lost) > 0) {
			t.Errorf("full %t: proposes %+v", full, p)
		}
	}
}

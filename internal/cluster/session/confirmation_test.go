package session

import (
	"testing"
	"time"
)

// A confirmation must expire before any controller fences the broker that has it.
func TestNobodyIsFencedWhileConfirmed(t *testing.T) {
	const drift = ConfirmedFor / 100 // between the clocks of two nodes: far more than in practice
	if ConfirmedFor+drift >= LeastSilence || ConfirmedFor <= HeartbeatEvery+lateBy/2 {
		t.Errorf("a confirmation lasts for %v; heartbeats come every %v, and a silence of %v ends in a fence", ConfirmedFor, HeartbeatEvery,
			LeastSilence)
	}
	for name, prepare := range map[string]func(b *bench){
		"at first":  func(b *bench) {},
		"calm":      func(b *bench) { b.run(2*calmAfter, 2, 3) },
		"took over": func(b *bench) { b.s.begin(b.now, b.im, 2, 0) },
	} {
		b := newBench(t, 3)
		prepare(b)
		b.beat(2)
		asked := b.now
		ds, _ := b.run(time.Minute, 3)
		b.want(ds, decideFence, 2)
		if after := b.now - asked; after <= ConfirmedFor+drift {
			t.Errorf("%s: fenced %v after it was confirmed", name, after)
		}
	}
}

// The race: the leader of the metadata log loses one voter, has its leadership confirmed by the other, and
// loses that one too. The first voter takes over. It has received nothing from its predecessor for a long
// time, and would fence it at once.
func TestPredecessorIsNotFencedWhileConfirmed(t *testing.T) {
	for _, agreed := range []bool{false, true} {
		b := newBench(t, 3)
		b.s.begin(b.now, b.im, 2, time.Minute)
		if !agreed {
			b.s.heardOf(b.now, 2, 0)
		}
		ds, after := b.run(time.Minute, 3)
		b.want(ds, decideFence, 2)
		if agreed != (after < ConfirmedFor) {
			t.Errorf("a majority has noticed the silence: %v; fenced %v after the takeover", agreed, after)
		}
	}
}

// The race: a silent broker is heard from again after its fence was decided and before it is in the log. The
// broker's metadata becomes stale as soon as the fence is committed, so the broker must not be confirmed in
// the meantime.
func TestNoConfirmationDuringAFence(t *testing.T) {
	b := newBench(t, 3)
	for len(b.s.out) == 0 {
		b.now += TickEvery
		b.beat(3)
		b.s.tick(b.now)
	}
	if b.beat(2); b.s.settled(2) || !b.s.settled(3) {
		t.Error("a broker is confirmed while it is being fenced, or another one is not")
	}
	if b.s.proposed(2, epochOf+2); !b.s.settled(2) {
		t.Error("a broker is not confirmed after the proposal has ended")
	}
}

func TestConfirmationEnds(t *testing.T) {
	var c Confirmation
	now := time.Now()
	if c.Holds(now) {
		t.Error("nobody has confirmed anything")
	}
	c.Renew(now)
	c.Renew(now.Add(-time.Second)) // an answer that was overtaken by a newer one
	if !c.Holds(now.Add(ConfirmedFor - 1)) {
		t.Error("it ends too early")
	}
	if c.Holds(now.Add(ConfirmedFor)) {
		t.Error("it does not end")
	}
	asleep := now.Round(0).Add(time.Hour) // the monotonic clock was stopped in the meantime
	if c.Holds(asleep) {
		t.Error("it outlasts a suspension of the machine")
	}
}

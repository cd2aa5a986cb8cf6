package core

import (
	"math/rand/v2"
	"testing"
)

// period judges one period with the delays of the leader and of followers 2, 3 and so on, and reports whether follower 2 is excluded.
func period(p *Pace, ownMs int64, followersMs ...int64) bool {
	var readings []Reading
	for i, ms := range followersMs {
		readings = append(readings, Reading{ID: int32(i + 2), BrokerEpoch: 1, DelayMs: ms})
	}
	p.Judge(ownMs, readings)
	slow := p.SlowFollowers()
	return len(slow) > 0 && slow[0].ID == 2
}

func TestWhichFollowerIsSlow(t *testing.T) {
	for name, tt := range map[string]struct {
		own       int64
		followers []int64
		want      bool
	}{
		"one of two":                {5, []int64{501, 50}, true},
		"two of four":               {5, []int64{900, 900, 5, 5}, true},
		"below the least delay":     {1, []int64{500, 1}, false},
		"not ten times the leader":  {100, []int64{999, 1}, false},
		"not ten times a follower":  {1, []int64{999, 1, 100}, false},
		"the only follower":         {1, []int64{999}, false},
		"the other one is not seen": {1, []int64{999, NoDelay}, false},
	} {
		var p Pace
		for i := 1; i <= 2*slowPeriods; i++ {
			if got := period(&p, tt.own, tt.followers...); got != (tt.want && i >= slowPeriods) {
				t.Errorf("%s: excluded after %d periods: %t", name, i, got)
				break
			}
		}
	}
}

func TestProbationDoublesUpToItsLimitAndIsForgotten(t *testing.T) {
	var p Pace
	relapse := func() (probation int) {
		for range slowPeriods {
			period(&p, 1, 1000, 1)
		}
		for probation = 1; period(&p, 1, 1, 1); {
			probation++
		}
		return probation
	}
	for _, want := range []int{10, 20, 40, 80, 160, 300, 300} {
		if got := relapse(); got != want {
			t.Fatalf("a probation of %d periods, want %d", got, want)
		}
	}
	for range forgetAfter {
		period(&p, NoDelay, NoDelay, NoDelay)
	}
	if got := relapse(); got != probationFirst {
		t.Errorf("a probation of %d periods after a long time without a relapse", got)
	}
}

// With a record every few seconds, the slow ack arrives in a later period than the fast ones.
func TestSlowFollowerOfFewRecords(t *testing.T) {
	var p Pace
	excluded := false
	for range slowPeriods {
		period(&p, 1, NoDelay, 1)
		excluded = period(&p, NoDelay, 1000, NoDelay)
		period(&p, NoDelay, NoDelay, NoDelay)
	}
	if !excluded {
		t.Error("it is not excluded")
	}
}

// Overloaded processors delay all nodes, by amounts that differ widely from second to second.
func TestOverloadExcludesNoFollower(t *testing.T) {
	var p Pace
	rng := rand.New(rand.NewPCG(1, 2))
	delay := func() int64 { return int64(rng.ExpFloat64() * 800) }
	for i := range 100_000 {
		if period(&p, delay()/10, delay(), delay()); len(p.SlowFollowers()) > 0 {
			t.Fatalf("excluded after %d periods: %+v", i, p.SlowFollowers())
		}
	}
}

func TestDelayOfAPeriod(t *testing.T) {
	var d Delay
	d.Begin(1, 0)
	d.Begin(2, 5) // not measured
	d.Done(2, 10)
	d.Begin(3, 900)
	d.Done(2, 950)
	for _, step := range [][2]int64{{1000, 10}, {1100, NoDelay}, {2000, 1100}} {
		if got := d.Take(step[0]); got != step[1] {
			t.Errorf("%d ms at %d, want %d", got, step[0], step[1])
		}
	}
	d.Forgive()
	d.Done(3, 9000)
	if got := d.Take(9000); got != NoDelay {
		t.Errorf("%d ms across a pause", got)
	}
}

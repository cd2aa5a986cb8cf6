package core

import "slices"

// This file finds nodes that answer, but much more slowly than the others (H7, H8). It compares nodes, not partitions: they share a disk
// and a stream.

const (
	// PaceMs is the period in which delays are averaged and judged.
	PaceMs = 1000
	// A node is slow in a period if its delay exceeds slowMs, and is slowFactor times that of the others. It is excluded after slowPeriods.
	slowMs      = 500
	slowFactor  = 10
	slowPeriods = 10
	// An excluded follower must be well for probationFirst periods. That doubles with each relapse, up to probationMost. Relapses are
	// forgotten after forgetAfter periods without an exclusion.
	probationFirst = 10
	probationMost  = 300
	forgetAfter    = 600
)

// NoDelay is the delay of a period without a measurement.
const NoDelay int64 = -1

// Delay measures how long frames wait for their ack, or records for their commit, one at a time. The zero value is ready for use.
type Delay struct {
	seq      uint64 // of the frame or commit that is being measured; 0 if none
	beganMs  int64
	sumMs, n int64 // of the measurements that ended in this period
}

// Running reports whether a measurement is in progress.
func (d *Delay) Running() bool { return d.seq != 0 }

// Begin starts to measure a frame or commit, unless another one is being measured.
func (d *Delay) Begin(seq uint64, nowMs int64) {
	if d.seq == 0 {
		d.seq, d.beganMs = seq, nowMs
	}
}

// Done records that all frames or commits up to a sequence are complete.
func (d *Delay) Done(upTo uint64, nowMs int64) {
	if d.seq != 0 && upTo >= d.seq {
		d.seq, d.sumMs, d.n = 0, d.sumMs+max(0, nowMs-d.beganMs), d.n+1
	}
}

// Take ends a period and returns its average delay. If no measurement has ended, it returns the age of one that is already slow, or NoDelay.
func (d *Delay) Take(nowMs int64) int64 {
	sum, n := d.sumMs, d.n
	d.sumMs, d.n = 0, 0
	switch {
	case n > 0:
		return sum / n
	case d.seq != 0 && nowMs-d.beganMs > slowMs:
		return nowMs - d.beganMs
	}
	return NoDelay
}

// Forgive discards what was measured, because this process was not running (H8).
func (d *Delay) Forgive() { *d = Delay{} }

// Reading is the delay of the acks of a follower's node in one period.
type Reading struct {
	ID          int32
	BrokerEpoch int64
	DelayMs     int64
}

// Slow is a node that is slow, or that was and is on probation.
type Slow struct {
	ID          int32
	BrokerEpoch int64
	DelayMs     int64 // in the last period in which it was slow
	ForMs       int64 // since it became slow
	// Still: it was slow in the last period. Otherwise it is on probation for another ReturnsInMs.
	Still       bool
	ReturnsInMs int64
}

// Pace compares the delays of a leader's node and of its followers' nodes. The zero value is ready for use.
type Pace struct {
	own       paced
	followers []paced // bound: the readings of one period
}

// paced is the state of one process. Durations are in periods.
type paced struct {
	Reading         // the last one with a measurement
	current   bool  // it is from this period
	validFor  int64 // how much longer others are compared with it
	score     int64 // slow periods, less those in which the others were slow too
	slowMs    int64 // the last delay that was slow
	out       bool  // excluded
	outFor    int64
	wellFor   int64 // since it was last slow while excluded
	probation int64 // of the last exclusion; 0 if there was none, or it is forgotten
}

// Judge ends a period. ownMs is the delay of this node's commits. Nodes without a reading are forgotten, and so is a process that was
// replaced by another one.
func (p *Pace) Judge(ownMs int64, readings []Reading) {
	old := p.followers
	p.followers = make([]paced, len(readings))
	for i, r := range readings {
		x := &p.followers[i]
		if at := slices.IndexFunc(old, func(o paced) bool { return o.ID == r.ID && o.BrokerEpoch == r.BrokerEpoch }); at >= 0 {
			*x = old[at]
		}
		x.ID, x.BrokerEpoch = r.ID, r.BrokerEpoch
		x.read(r.DelayMs)
	}
	p.own.read(ownMs)
	usual := p.usualMs()
	for i := range p.followers {
		x := &p.followers[i]
		x.judge(usual != NoDelay && x.exceeds(max(usual, p.own.DelayMs)))
	}
	p.own.judge(usual != NoDelay && p.own.exceeds(usual))
	p.own.probation = probationFirst // it is only reported, so relapses do not matter
}

// usualMs returns the longest delay among the followers that keep up with this node's commits. If none does, it returns NoDelay: the cause
// is then more likely here, in the processors or in the network.
func (p *Pace) usualMs() int64 {
	usual := NoDelay
	for i := range p.followers {
		if x := &p.followers[i]; p.own.validFor > 0 && x.validFor > 0 && !x.exceeds(p.own.DelayMs) {
			usual = max(usual, x.DelayMs)
		}
	}
	return usual
}

func (x *paced) read(delayMs int64) {
	x.validFor = max(0, x.validFor-1)
	if x.current = delayMs != NoDelay; x.current {
		x.DelayMs, x.validFor = delayMs, slowPeriods
	}
}

// exceeds reports whether the last delay is slow in comparison with another one.
func (x *paced) exceeds(otherMs int64) bool {
	return x.DelayMs > slowMs && x.DelayMs >= slowFactor*otherMs
}

// judge counts a period. exceeds is whether the last delay is slow in comparison with those of the other nodes.
func (x *paced) judge(exceeds bool) {
	slow := exceeds && x.current
	switch {
	case slow:
		x.score, x.slowMs = x.score+1, x.DelayMs
	case x.DelayMs <= slowMs || x.validFor == 0:
		x.score = 0
	case x.current:
		x.score = max(0, x.score-1)
	}
	x.outFor, x.wellFor = x.outFor+1, x.wellFor+1
	switch {
	case x.out && slow:
		x.wellFor = 0
	case x.out && x.wellFor >= x.probation:
		x.out, x.score = false, 0
	case !x.out && x.score >= slowPeriods:
		x.out, x.outFor, x.wellFor = true, x.score, 0
		x.probation = min(max(probationFirst, 2*x.probation), probationMost)
	case !x.out && x.wellFor >= x.probation+forgetAfter:
		x.probation = 0
	}
}

func (x *paced) slow() Slow {
	return Slow{ID: x.ID, BrokerEpoch: x.BrokerEpoch, DelayMs: x.slowMs, ForMs: x.outFor * PaceMs, Still: x.wellFor == 0,
		ReturnsInMs: (x.probation - x.wellFor) * PaceMs}
}

// SlowFollowers returns the followers' nodes that are to be kept out of ISRs; see Leader.SetSlow.
func (p *Pace) SlowFollowers() []Slow {
	var all []Slow
	for i := range p.followers {
		if x := &p.followers[i]; x.out {
			all = append(all, x.slow())
		}
	}
	return all
}

// SlowLeader reports whether this node's own commits are slow, or were within probationFirst periods. That has no effect on ISRs.
func (p *Pace) SlowLeader() (Slow, bool) {
	return p.own.slow(), p.own.out
}

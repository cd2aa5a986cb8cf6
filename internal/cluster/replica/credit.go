package replica

import (
	"cmp"
	"slices"
	"time"
)

// This file decides how much may be sent on the catch-up streams of this node (G5). It does no I/O and reads no
// clock.

const (
	// flightMost bounds the bytes in flight on all streams that copy, and streamMost those on one. Each may always have
	// streamLeast in flight, and twice what is written in slowDisk, so that none of them starves.
	flightMost  = 64 << 20
	streamMost  = 48 << 20
	streamLeast = 8 << 20
	slowDisk    = 200 * time.Millisecond
	// copyMost, copyFirst and copyLeast are the highest, the first and the lowest rate of copying in bytes per second
	// while clients are served.
	copyMost  = 4 << 30
	copyFirst = 16 << 20
	copyLeast = 8 << 20
	// moveLeast is the rate guaranteed to a stream that moves replicas while other streams take priority.
	moveLeast = 1 << 20
	// quietAfter is the time without clients' records after which copying is not limited. Producers without keys
	// write to one partition at a time, so a node that has had any records waits for quietAgainAfter.
	quietAfter      = 200 * time.Millisecond
	quietAgainAfter = time.Second
	// waitSlack is a delay of commits that clients do not notice, however fast the disk is; see budget.tolerated.
	waitSlack = 500 * time.Microsecond
	// longestPeriod bounds the credit that is granted at once after this process was not running.
	longestPeriod = 200 * time.Millisecond
)

// urgency orders copies. Lower values are more urgent.
type urgency uint8

const (
	urgentInternal  urgency = iota // the cluster itself needs the topic
	urgentRedundant                // fewer replicas than the replication factor are in sync
	urgentMove                     // a replica moves
)

// demand is what a leader's node reports about the copies on a catch-up stream.
type demand struct {
	urgency urgency // of the most urgent copy
	left    int64   // bytes still to copy
	written int64   // bytes appended to the copied partitions since the last report
}

// intake is one node's account of a catch-up stream. Bytes are counted from the beginning of the stream.
type intake struct {
	demand  demand
	rate    int64 // bytes per second that are written to the copied partitions
	granted int64 // the sender may send up to here
	durable int64 // received, and on the disk or refused

	reported time.Time // when the last report arrived
}

// inFlight returns what may still arrive or is not durable yet.
func (x *intake) inFlight() int64 { return x.granted - x.durable }

// least returns what the stream may always have in flight.
func (x *intake) least() int64 { return min(streamMost, max(streamLeast, bytesIn(2*x.rate, slowDisk))) }

// needs returns how much the stream can use. Credit beyond that would remain unused and cause a burst at the start of the
// next copy.
func (x *intake) needs() int64 { return x.demand.left + bytesIn(2*x.rate, slowDisk) + copyWorth }

// slowest returns the stream's guaranteed minimum rate in bytes per second.
func (x *intake) slowest() int64 {
	if x.demand.urgency == urgentMove {
		return max(moveLeast, 2*x.rate)
	}
	return max(copyLeast, 2*x.rate)
}

// report handles a report that arrives some time after the previous one.
func (x *intake) report(d demand, since time.Duration) {
	x.demand = d
	x.rate = perSecond(d.written, max(since, time.Millisecond))
}

// budget divides this node's bandwidth among its catch-up streams. While clients write, copying yields to them:
// its rate falls when their records wait longer for a commit, and rises when they do not. Each copy still outpaces the
// writes to its partition; otherwise it would never finish.
type budget struct {
	rate  int64         // bytes per second for all streams together
	wait  time.Duration // how long clients' records wait for a commit, on average
	calm  time.Duration // estimate of that wait without copies
	quiet time.Duration // since the last record of a client
}

// grant gives the streams credit for one period. wait is the average commit latency of client records in that period,
// or 0 if there were none. full means that the WAL is filling up.
func (b *budget) grant(streams []*intake, period, wait time.Duration, full bool) {
	period = min(period, longestPeriod)
	streams = slices.DeleteFunc(streams, func(x *intake) bool { return x.demand.left == 0 })
	slices.SortStableFunc(streams, func(x, y *intake) int {
		return cmp.Or(cmp.Compare(x.demand.urgency, y.demand.urgency), cmp.Compare(x.demand.left, y.demand.left))
	})
	b.observe(period, wait, full)
	switch {
	case len(streams) > 0:
		b.adjust(streams[0].demand.urgency, wait > 0, full)
	case wait > 0:
		b.calm += (wait - b.calm) / 64
		b.rate = copyFirst // the next copy may run under a different load
	}
	room := int64(flightMost)
	for _, x := range streams {
		room -= x.inFlight()
	}
	free := bytesIn(b.rate, period)
	for _, x := range streams {
		window := max(x.least(), min(streamMost, bytesIn(b.rate, slowDisk), room+x.inFlight()))
		n := min(max(free, bytesIn(x.slowest(), period)), min(window, x.needs())-x.inFlight())
		if n <= 0 {
			continue
		}
		x.granted += n
		free, room = max(0, free-n), room-n
	}
}

// observe records how long clients have waited, and lifts the limit while there are none.
func (b *budget) observe(period, wait time.Duration, full bool) {
	if b.rate == 0 || wait > 0 && b.alone() {
		b.rate = copyFirst
	}
	if wait == 0 {
		if b.quiet += period; b.alone() && !full {
			b.rate = copyMost
		}
		return
	}
	b.quiet = 0
	if b.calm == 0 {
		b.wait, b.calm = wait, wait
	}
	b.wait += (wait - b.wait) / 16 // moving average: single samples are noisy
}

// tolerated returns the acceptable commit latency during a copy. The limit is higher for restoring redundancy than
// for moving a replica.
func (b *budget) tolerated(u urgency) time.Duration {
	if u == urgentMove {
		return b.calm + b.calm/4 + waitSlack
	}
	return 2*b.calm + 4*waitSlack
}

// adjust changes the rate after a period with copies. written means that clients' records arrived in it.
func (b *budget) adjust(u urgency, written, full bool) {
	slow := full || b.wait > b.tolerated(u)
	switch {
	case !slow && u == urgentMove: // slowly, because b.wait lags by a third of a second
		b.rate = min(copyMost, b.rate+b.rate/128)
	case !slow:
		b.rate = min(copyMost, b.rate+b.rate/32)
	case written:
		b.rate = max(copyLeast, b.rate-b.rate/8)
	}
	switch {
	case b.rate < 2*copyLeast && b.wait > b.calm: // yielding does not help, so the clients' own load has risen
		b.calm += (b.calm + waitSlack) / 512 // a tenth per second
	case b.wait < b.calm/2: // it has fallen, by more than noise
		b.calm -= b.calm / 512
	}
}

// alone reports whether clients have stopped writing to this node.
func (b *budget) alone() bool {
	return b.quiet >= quietAgainAfter || b.calm == 0 && b.quiet >= quietAfter
}

func bytesIn(rate int64, d time.Duration) int64 { return int64(float64(rate) * d.Seconds()) }

func perSecond(n int64, d time.Duration) int64 { return int64(float64(n) / d.Seconds()) }

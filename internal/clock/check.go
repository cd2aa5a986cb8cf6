package clock

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/pause"
)

const (
	maxReadings = 4
	checkEvery  = time.Second
	// Other clocks are read every readEvery, or every retryEvery while something is wrong.
	readEvery  = time.Minute
	retryEvery = 5 * time.Second
	// readWithin bounds a reading, and so its error.
	readWithin = 2 * time.Second
	// readingLife is how long a reading counts, so that a member's restart does not move the median.
	readingLife = time.Hour

	// jumpPause and soleWait give the operator time to correct a clock (R14, F14).
	jumpPause = time.Hour
	soleWait  = 5 * time.Minute
	longOff   = 24 * time.Hour
	// aloneQuiet is how long the lack of a second clock is not reported: members may be starting.
	aloneQuiet = 10 * time.Second
)

// reading is the clock of a node; see view for its origin.
type reading struct {
	node   int32
	origin int64
	at     time.Time
}

// Wake makes Run read the other clocks now. Call it when a member has connected.
func (c *Clock) Wake() {
	select {
	case c.wake <- struct{}{}:
	default:
	}
}

// Run repeats Check until ctx ends.
func (c *Clock) Run(ctx context.Context) error {
	tick := pause.NewTicker(checkEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-c.wake:
			c.readAt = time.Time{}
		case <-tick.C:
		}
		c.Check(ctx)
	}
}

// Check looks for a jump of the node's clock, reads the other clocks if that is due, and compares
// them. It must not be called while Run runs.
func (c *Clock) Check(ctx context.Context) {
	now, old, members := time.Now(), c.view.Load(), c.o.Members()
	v := &view{own: c.OwnMs(now) - c.elapsedMs(now)}
	if Differ(v.own, old.own) {
		c.jumped, c.readings = now, nil // after a suspend, they would all be behind
	}
	if age := now.Sub(c.readAt); len(c.readings) == 0 || age >= readEvery || age >= retryEvery && len(old.troubles) > 0 {
		c.readAt = now
		c.read(ctx, members.Connected)
	}
	c.readings = slices.DeleteFunc(c.readings, func(r reading) bool { return members.Single || now.Sub(r.at) >= readingLife })
	if len(c.readings) > 0 || members.Single {
		c.alone = time.Time{}
	} else if c.alone.IsZero() {
		c.alone = now
	}
	v.compare(append([]reading{{node: c.o.NodeID, origin: v.own}}, c.readings...))
	if len(c.readings) == 0 && !members.SoleVoter { // nothing confirms a step back
		v.upper = max(v.upper, old.upper)
	}
	cause, left := c.wait(now, members)
	v.expires = cause == ""
	if !v.expires && (cause != chronikapi.TroubleClockAlone || now.Sub(c.alone) >= aloneQuiet) {
		v.troubles = append(v.troubles, chronikapi.Trouble{Cause: cause, NodeID: c.o.NodeID, ReturnsInMs: left.Milliseconds()})
	}
	c.view.Store(v)
	c.logChanges(old.troubles, v.troubles)
}

// read reads the clocks of the members that follow this node by id, so that each is read by some node.
func (c *Clock) read(ctx context.Context, connected []int32) {
	ctx, cancel := context.WithTimeout(ctx, readWithin)
	defer cancel()
	first, _ := slices.BinarySearch(connected, c.o.NodeID)
	began, fresh := time.Now(), make([]reading, min(len(connected), maxReadings))
	var wg sync.WaitGroup
	for i := range fresh {
		wg.Go(func() {
			node := connected[(first+i)%len(connected)]
			ms, err := c.o.Read(ctx, node)
			if now := time.Now(); err == nil && now.Sub(began) <= readWithin {
				fresh[i] = reading{node, ms - c.elapsedMs(now), now}
			}
		})
	}
	wg.Wait()
	var kept []reading
	for _, r := range append(fresh, c.readings...) {
		if !r.at.IsZero() && len(kept) < maxReadings && !slices.ContainsFunc(kept, func(k reading) bool { return k.node == r.node }) {
			kept = append(kept, r)
		}
	}
	c.readings = kept
}

// compare sets the medians, and reports the clocks that differ from them.
func (v *view) compare(all []reading) {
	slices.SortFunc(all, func(a, b reading) int { return cmp.Compare(a.origin, b.origin) })
	lower, upper := all[(len(all)-1)/2], all[len(all)/2]
	v.lower, v.upper = lower.origin, upper.origin
	if Differ(v.lower, v.upper) { // no majority says which is right
		v.troubles = append(v.troubles, chronikapi.Trouble{Cause: chronikapi.TroubleClocksDiffer, NodeID: upper.node, Peer: lower.node, DelayMs: v.upper - v.lower})
		return
	}
	for _, r := range all {
		if Differ(r.origin, v.upper) {
			v.troubles = append(v.troubles, chronikapi.Trouble{Cause: chronikapi.TroubleClockWrong, NodeID: r.node, DelayMs: r.origin - v.upper})
		}
	}
}

// wait returns why expiry waits, or "", and for how much longer; 0 means until a member answers.
func (c *Clock) wait(now time.Time, members Members) (cause string, left time.Duration) {
	switch {
	case !c.alone.IsZero() && !members.SoleVoter:
		return chronikapi.TroubleClockAlone, 0
	case now.Sub(c.jumped) < jumpPause:
		return chronikapi.TroubleClockJumped, jumpPause - now.Sub(c.jumped)
	case now.Sub(c.alone) < soleWait:
		return chronikapi.TroubleClockAlone, soleWait - now.Sub(c.alone)
	case c.longOff && len(c.readings) == 0 && now.Sub(c.started) < soleWait:
		return chronikapi.TroubleLongOff, soleWait - now.Sub(c.started)
	}
	return "", 0
}

func (c *Clock) logChanges(old, cur []chronikapi.Trouble) {
	for _, t := range cur {
		switch {
		case slices.ContainsFunc(old, func(o chronikapi.Trouble) bool { return o.Cause == t.Cause && o.NodeID == t.NodeID }):
		case t.DelayMs != 0:
			c.o.Logger.Warn("clocks of nodes differ: check their time service", "cause", t.Cause, "node", t.NodeID, "ahead_ms", t.DelayMs)
		default:
			c.o.Logger.Warn("expiry by time waits: check the clock of this node", "cause", t.Cause, "wait_ms", t.ReturnsInMs)
		}
	}
	if len(old) > 0 && len(cur) == 0 {
		c.o.Logger.Info("clock accepted: data expires by time")
	}
}

package controller

import (
	"maps"
	"sync"
	"time"
)

const (
	// storeOutage is how long a broker must fail to read the store while another one succeeds. It is longer than the time between a
	// broker's checks, so an outage of the whole store moves nothing, although the brokers notice its start and end at different times.
	storeOutage = 90 * time.Second
	// A fault that returns within relapseHold counts until it has been gone for as long. After one that returns within steadyAfter, the
	// broker is unsteady for as long.
	relapseHold = 10 * time.Second
	steadyAfter = 10 * time.Minute
	// conditionValid is how long a heartbeat is evidence about the store.
	conditionValid = 10 * time.Second
)

// Condition is what a broker's heartbeat says about its ability to serve. Earlier builds report only DiskFull.
type Condition struct {
	DiskFull bool
	// WALBlocked is set if the broker accepts no records, because damage has filled its WAL.
	WALBlocked bool
	// NoStore is set if the broker is not configured for the cluster's store, and StoreFails if its last check of the store has failed.
	NoStore, StoreFails bool
}

// conditions turns the brokers' heartbeats into their fitness. A new controller starts without any.
type conditions struct {
	mu      sync.Mutex              // guards brokers
	brokers map[int32]*brokerFaults // bound: those with a heartbeat within steadyAfter of the last addition
}

type brokerFaults struct {
	Condition
	heard       time.Time
	since       time.Time // from when all heartbeats have had this StoreFails
	disk, store fault
}

// fault is the recent history of one reason why a broker cannot serve.
type fault struct {
	active bool
	// seen is when it was last active, and before is what seen was when it last began, at began.
	seen, before, began time.Time
}

func (f *fault) set(active bool, now time.Time) {
	if active && !f.active {
		f.before, f.began = f.seen, now
	}
	if f.active = active; active {
		f.seen = now
	}
}

// flaws returns severe or mild if the fault counts as that.
func (f *fault) flaws(now time.Time, severe, mild flaws) flaws {
	switch quiet := max(f.began.Sub(f.before), now.Sub(f.seen)); {
	case f.active || quiet < relapseHold:
		return severe
	case quiet < steadyAfter:
		return mild
	}
	return 0
}

func (c *conditions) report(broker int32, is Condition, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	b := c.brokers[broker]
	if b == nil {
		maps.DeleteFunc(c.brokers, func(_ int32, o *brokerFaults) bool { return now.Sub(o.heard) > steadyAfter })
		b = &brokerFaults{}
		c.brokers[broker] = b
	}
	if b.StoreFails != is.StoreFails || b.NoStore != is.NoStore || now.Sub(b.heard) > conditionValid {
		b.since = now
	}
	b.Condition, b.heard = is, now
	b.disk.set(is.DiskFull, now)
	b.store.set(is.NoStore || is.StoreFails && now.Sub(b.since) >= storeOutage && c.storeWorks(now), now)
}

// storeWorks reports whether some broker has been able to read the store for storeOutage. mu is held.
func (c *conditions) storeWorks(now time.Time) bool {
	for _, b := range c.brokers {
		if !b.NoStore && !b.StoreFails && now.Sub(b.heard) <= conditionValid && b.heard.Sub(b.since) >= storeOutage {
			return true
		}
	}
	return false
}

func (c *conditions) fitness(now time.Time) Fitness {
	c.mu.Lock()
	defer c.mu.Unlock()
	fit := Fitness{}
	for id, b := range c.brokers {
		f := b.disk.flaws(now, diskFull, unsteadyDisk) | b.store.flaws(now, noStore, unsteadyStore)
		if b.WALBlocked {
			f |= walBlocked
		}
		if b.StoreFails {
			f |= unsteadyStore
		}
		if f != 0 {
			fit[id] = f
		}
	}
	return fit
}

// ReportCondition records what a broker's heartbeat says.
func (c *Controller) ReportCondition(broker int32, is Condition) {
	c.conditions.report(broker, is, c.now())
}

func (c *Controller) fitness() Fitness { return c.conditions.fitness(c.now()) }

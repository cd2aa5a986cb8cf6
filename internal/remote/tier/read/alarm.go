package read

import (
	"errors"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// This file runs under Cache.mu.

const (
	maxAlarms = 100
	// warnEvery is the least time between two messages about a store that fails.
	warnEvery = time.Minute
)

// Alarm names records that cannot be read because an object is missing or damaged (S13). It ends when they can be read again, when
// the log start passes them, and when this node no longer leads the partition.
type Alarm struct {
	Topic     string
	ID        partition.ID
	Base, End int64 // the offsets [Base, End)
	Object    string
	Missing   bool // otherwise it is damaged
	Cause     string
	Since     time.Time
}

type alarm struct {
	Alarm
	log Log
}

type alarms struct {
	list    []*alarm
	turn    int  // how many have been probed
	probing bool // a probe is running
}

// report records a failed read.
func (c *Cache) report(log Log, err error) {
	if trivial(err) {
		return
	}
	if whole, ok := log.(wholeLog); ok {
		log = whole.Log
	}
	now := time.Now()
	c.failures++
	c.lastError, c.failedAt = err, now
	var lost *LostError
	if errors.As(err, &lost) {
		c.raise(log, lost)
	} else if now.Sub(c.warnedAt) >= warnEvery {
		c.warnedAt = now
		c.o.Logger.Warn("cannot read from the store, retrying", "topic", log.Topic(), "partition", log.ID().Partition, "error", err)
	}
}

func (c *Cache) raise(log Log, lost *LostError) {
	a := &alarm{log: log, Alarm: Alarm{Topic: log.Topic(), ID: log.ID(), Base: lost.Base, End: lost.End, Object: lost.Object,
		Missing: errors.Is(lost, objstore.ErrNotFound), Cause: lost.Err.Error(), Since: time.Now()}}
	same := func(b *alarm) bool { return b.Object == a.Object && b.Base <= a.Base && b.End >= a.End }
	if len(c.alarms.list) >= maxAlarms || slices.ContainsFunc(c.alarms.list, same) {
		return
	}
	c.alarms.list = append(c.alarms.list, a)
	c.o.Logger.Error("stored records are missing or damaged", "topic", a.Topic, "partition", a.ID.Partition,
		"first_offset", a.Base, "last_offset", a.End-1, "object", a.Object, "error", lost.Err)
}

// clearAlarms ends the alarms for which the offsets [base, end) of a log have been read.
func (c *Cache) clearAlarms(log Log, base, end int64) {
	c.endAlarms(func(a *alarm) bool { return a.ID == log.ID() && a.Base < end && base < a.End })
}

func (c *Cache) endAlarms(over func(*alarm) bool) {
	c.alarms.list = slices.DeleteFunc(c.alarms.list, func(a *alarm) bool {
		if !over(a) {
			return false
		}
		c.o.Logger.Info("alarm about stored records has ended", "topic", a.Topic, "partition", a.ID.Partition, "object", a.Object)
		return true
	})
}

// checkAlarms ends the alarms that no longer matter. In each Options.Pin it also reads the records of one again, because no consumer may.
func (c *Cache) checkAlarms() {
	c.endAlarms(func(a *alarm) bool {
		head := a.log.Head()
		return !a.log.Leads() || !head.IsTiered() || head.LogStart >= a.End
	})
	if len(c.alarms.list) == 0 || c.alarms.probing || c.now%pinTicks != 0 {
		return
	}
	a := c.alarms.list[c.alarms.turn%len(c.alarms.list)]
	c.alarms.turn++
	c.alarms.probing = true
	c.calls.Go(func() {
		err := c.await(c.ctx, a.log, a.End-1, func([]byte) {})
		c.mu.Lock()
		defer c.mu.Unlock()
		c.alarms.probing = false
		var lost *LostError
		if err == nil || errors.As(err, &lost) && lost.Object != a.Object { // the other object has an alarm of its own
			c.endAlarms(func(b *alarm) bool { return b == a })
		}
	})
}

package controller

import (
	"context"
	"slices"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/placement"
	"github.com/chronik-io/chronik/internal/pause"
)

// nearlyFullEvery is the time between two readings of the disks for new partitions.
const nearlyFullEvery = 30 * time.Second

// nearlyFull has the brokers whose disks were above the limit of G9 at the last reading. Proposals cannot wait for disks, so new partitions
// are placed by this (Z2).
type nearlyFull struct{ brokers atomic.Pointer[[]int32] }

// has reports whether a broker's disk is nearly full. An unknown one is not.
func (f *nearlyFull) has(broker int32) bool {
	ids := f.brokers.Load()
	return ids != nil && slices.Contains(*ids, broker)
}

// read replaces the last reading. Only the controller of several brokers has a choice to make.
func (f *nearlyFull) read(ctx context.Context, c *Controller) {
	var ids []int32
	if im := c.log.Image(); c.leads.Load() && im.BrokerCount() > 1 {
		for id, u := range c.readDisks(ctx, im).brokers {
			if u.Capacity > 0 && u.Used > u.Capacity/100*placement.DiskLimitPercent {
				ids = append(ids, id)
			}
		}
	}
	f.brokers.Store(&ids)
}

// run reads the disks until ctx is done.
func (f *nearlyFull) run(ctx context.Context, c *Controller) {
	tick := pause.NewTicker(nearlyFullEvery)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
			f.read(ctx, c)
		}
	}
}

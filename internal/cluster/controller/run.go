package controller

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// Retention of the ids of deleted topics. It must be longer than a node may be offline and return with their
// data. A single-broker cluster drops the data during the deletion or at its next start, so one hour is
// enough there, and one minute while there are more than half as many tombstones as Limits allows, or
// while they take a quarter of the memory for partitions.
const (
	purgeInterval     = time.Minute
	tombstoneAge      = 7 * 24 * time.Hour
	tombstoneAgeAlone = time.Hour
	tombstoneAgeShort = time.Minute
)

// Run maintains the voter set, empties the trash, purges old tombstones, ends reassignments, works on operations, elects unclean
// leaders where that is enabled, and moves leaderships back to preferred leaders while this node is the controller, until ctx is done.
func (c *Controller) Run(ctx context.Context) error {
	var running sync.WaitGroup
	defer running.Wait()
	running.Go(func() { c.topics.nearlyFull.run(ctx, c) })
	running.Go(func() { c.runEndings(ctx) })
	running.Go(func() { c.runOperations(ctx) })
	running.Go(func() { _ = c.Healing.loop.Run(ctx) }) // it returns nil
	running.Go(func() { c.runTrash(ctx) })
	running.Go(func() { c.runOutages(ctx) })
	every := time.Duration(c.settings.brokerInt(c.log.Image(), config.LeaderImbalanceInterval)) * time.Second
	purge, rebalance := time.NewTicker(purgeInterval), time.NewTicker(every)
	defer purge.Stop()
	defer rebalance.Stop()
	if c.quorum != nil {
		running.Go(func() { c.runMembers(ctx) })
	}
	var back settling
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-purge.C:
			n, err := c.purgeOld(ctx)
			c.report(n, err, "tombstones of deleted topics purged", "cannot purge tombstones of deleted topics")
		case <-rebalance.C:
			n, err := c.rebalance(ctx, &back)
			c.report(n, err, "leaderships moved to preferred replicas", "cannot move leaderships to preferred replicas")
		}
	}
}

// report logs one round of work on n items. It logs nothing if another node is the controller.
func (c *Controller) report(n int, err error, done, failed string) {
	switch {
	case errors.Is(err, metalog.ErrNotController), errors.Is(err, context.Canceled):
	case err != nil:
		c.logger.Warn(failed, "error", err)
	case n > 0:
		c.logger.Info(done, "count", n)
	}
}

// purgeOld purges tombstones that are old enough; see the constants above.
func (c *Controller) purgeOld(ctx context.Context) (int, error) {
	im := c.log.Image()
	age := tombstoneAge
	if im.BrokerCount() == 1 {
		age = tombstoneAgeAlone
		own, _ := c.Capacity.Own()
		if im.TombstoneCount() > c.topics.limits.Tombstones/2 || manyDeletedTopics(im, own.Partitions) {
			age = tombstoneAgeShort
		}
	}
	before := c.expiryMs() - age.Milliseconds()
	if len(c.topics.purgeable(im, before)) == 0 {
		return 0, nil
	}
	return c.PurgeTombstones(ctx, before)
}

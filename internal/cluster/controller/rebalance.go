package controller

import (
	"context"
	"slices"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// imbalancePercent is the threshold for a leader rebalance: the share of a broker's preferred partitions that other brokers may lead. It
// was the default of Kafka's leader.imbalance.per.broker.percentage, which Kafka 4 has removed.
const imbalancePercent = 10

// settling records which incarnation of each broker was in service at the last check of the balance. A broker
// gets leaderships back only if it was in service at two consecutive checks, so that an unstable one gets
// none. It is owned by Run.
type settling map[int32]int64 // broker epochs; bound: registered brokers

// check compares an image with the previous one, and returns the brokers that were in service in both.
func (s *settling) check(im *metadata.Image) (settled map[int32]bool) {
	now := make(settling, im.BrokerCount())
	settled = make(map[int32]bool, im.BrokerCount())
	for b := range im.Brokers() {
		if im.InService(b.ID) {
			now[b.ID] = b.Epoch
			settled[b.ID] = (*s)[b.ID] == b.Epoch
		}
	}
	*s = now
	return settled
}

// DecideRebalance returns the leaderships that should move back to preferred leaders, the first replicas. A
// settled broker gets its partitions back if it is in sync and others lead more than imbalancePercent of the
// partitions that prefer it. Partitions that are being reassigned are skipped, and so are those that prefer a
// broker that is drained, leaves, or has any flaw (F10).
func DecideRebalance(im *metadata.Image, settled map[int32]bool, fit Fitness) []metadata.HandOver {
	prefer, away := map[int32]int{}, map[int32]int{}
	var found []metadata.HandOver
	avoid := retiring(im)
	for t := range im.Topics() {
		f := fit.of(im, t)
		for n, p := range t.Partitions {
			first := p.Replicas[0]
			if !settled[first] || !im.InService(first) || p.Reassigning() || slices.Contains(avoid, first) || f[first] != 0 {
				continue
			}
			prefer[first]++
			if p.Leader == first {
				continue
			}
			away[first]++
			if p.Leader != metadata.NoLeader && p.InISR(first) {
				found = append(found, metadata.HandOver{TopicID: t.ID, Partition: int32(n), LeaderEpoch: p.LeaderEpoch, From: p.Leader, To: first})
			}
		}
	}
	moves := found[:0]
	for _, m := range found {
		if 100*away[m.To] > imbalancePercent*prefer[m.To] {
			moves = append(moves, m)
		}
	}
	return moves
}

// rebalance checks the balance once and returns how many leaderships it has moved.
func (c *Controller) rebalance(ctx context.Context, back *settling) (moved int, err error) {
	im := c.log.Image()
	settled, fit := back.check(im), c.fitness()
	if !config.BrokerBool(config.AutoLeaderRebalance, c.settings.layers(im, "")) || len(DecideRebalance(im, settled, fit)) == 0 {
		return 0, nil
	}
	var moves []metadata.HandOver
	err = c.propose(ctx, "rebalance leaders", func(d *draft) error { // succeeds only on the controller
		moves = DecideRebalance(d.image(), settled, fit)
		return nil
	})
	if err != nil {
		return 0, err
	}
	for _, err := range c.handOver(ctx, moves) {
		if err == nil {
			moved++
		}
	}
	return moved, nil
}

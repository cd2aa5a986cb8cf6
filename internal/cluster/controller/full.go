package controller

import (
	"context"
	"slices"
	"sync"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// fullDisks are the brokers that accept no records because their disks are full, according to their heartbeats. A new controller learns them again.
type fullDisks struct {
	mu  sync.Mutex // guards ids
	ids []int32
}

func (f *fullDisks) report(broker int32, full bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if had := slices.Contains(f.ids, broker); had != full {
		f.ids = slices.DeleteFunc(slices.Clone(f.ids), func(id int32) bool { return id == broker })
		if full {
			f.ids = append(f.ids, broker)
		}
	}
}

// list returns the brokers. The slice is read-only.
func (f *fullDisks) list() []int32 {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.ids
}

// ReportDisk records whether a broker's disk is full.
func (c *Controller) ReportDisk(broker int32, full bool) { c.full.report(broker, full) }

// relieve asks brokers with full disks to hand their partitions over to in-sync replicas that accept records (G16). They get the leaderships back with
// the next regular check after they have space again.
func (c *Controller) relieve(ctx context.Context) {
	full := c.full.list()
	if len(full) == 0 || !c.leads.Load() {
		return
	}
	im := c.log.Image()
	moves := moveLeaders(im, full, append(retiring(im), full...))
	moved := 0
	for _, err := range c.handOver(ctx, moves) {
		if err == nil {
			moved++
		}
	}
	c.report(moved, nil, "leaderships moved off brokers with full disks", "")
}

// withSpace removes the brokers with full disks from a set.
func withSpace(brokers map[int32]bool, full []int32) map[int32]bool {
	for _, id := range full {
		delete(brokers, id)
	}
	return brokers
}

// moveLeaders returns hand-overs for all partitions that are led by a broker in from and can be led by a broker not in avoid.
func moveLeaders(im *metadata.Image, from, avoid []int32) []metadata.HandOver {
	var moves []metadata.HandOver
	for t := range im.Topics() {
		for n, p := range t.Partitions {
			if !slices.Contains(from, p.Leader) {
				continue
			}
			i := slices.IndexFunc(p.Replicas, func(id int32) bool { return !slices.Contains(avoid, id) && p.InISR(id) && im.InService(id) })
			if i >= 0 {
				moves = append(moves, metadata.HandOver{TopicID: t.ID, Partition: int32(n), LeaderEpoch: p.LeaderEpoch, From: p.Leader, To: p.Replicas[i]})
			}
		}
	}
	return moves
}

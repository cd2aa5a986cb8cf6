package controller

import (
	"context"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// flaws is a set of reasons against a broker. As a number it is the broker's rank: lower is fitter. Damage is not among them, because a
// damaged replica leaves the ISR and is no candidate (R16).
type flaws uint8

const (
	unsteadyStore flaws = 1 << iota
	unsteadyDisk
	noStore
	diskFull
	walBlocked

	// unfit are the flaws with which a broker cannot serve. The others move no leadership away, and only keep one from coming.
	unfit = noStore | diskFull | walBlocked
)

// reason says why an unfit broker cannot serve, as a clause.
func (f flaws) reason() string {
	if f&diskFull != 0 {
		return "its disk is full"
	}
	if f&walBlocked != 0 {
		return "damage has filled its WAL"
	}
	return "it cannot read the store"
}

// Fitness is the one test of whether brokers can serve a partition (F10). Brokers without an entry are fit. It is read-only.
type Fitness map[int32]flaws

// with returns the fitness for a topic with these settings. Only tiered topics need the store.
func (f Fitness) with(configs map[string]string) Fitness {
	if configs[config.RemoteStorageEnable] == "true" {
		return f
	}
	local := Fitness{}
	for id, all := range f {
		local[id] = all &^ (noStore | unsteadyStore)
	}
	return local
}

// of returns the fitness for an existing topic.
func (f Fitness) of(im *metadata.Image, t *metadata.Topic) Fitness {
	if len(f) == 0 {
		return nil
	}
	return f.with(im.Config(metadata.ResourceTopic, t.Name))
}

// relieved reports whether a leader has to hand a partition over, because a fitter in-sync replica in service is not in avoid. Each such
// hand-over lowers the leader's rank, so they end.
func (f Fitness) relieved(im *metadata.Image, p *metadata.Partition, leader int32, avoid []int32) bool {
	return f[leader]&unfit != 0 && slices.ContainsFunc(p.ISR, func(id int32) bool {
		return f[id]&unfit < f[leader]&unfit && im.InService(id) && !slices.Contains(avoid, id)
	})
}

// stranding returns the brokers without the store if they are enough to get all replicas of a tiered partition, which nobody could then
// read. The planner treats them as cordoned.
func (f Fitness) stranding(im *metadata.Image) (ids []int32) {
	for id, all := range f {
		if all&noStore != 0 && im.Broker(id) != nil {
			ids = append(ids, id)
		}
	}
	few := func(p *metadata.Partition) bool { return len(p.TargetReplicas()) <= len(ids) }
	for t := range im.Topics() {
		if len(ids) == 0 || f.of(im, t)[ids[0]]&noStore != 0 && slices.ContainsFunc(t.Partitions, few) {
			return ids
		}
	}
	return nil
}

// warning names the least fit broker with a replica of new partitions, or returns "" if all can serve them.
func (f Fitness) warning(parts []metadata.PartitionState) (text string) {
	var worst flaws
	for _, p := range parts {
		for _, id := range p.Replicas {
			if f[id]&unfit > worst {
				worst, text = f[id]&unfit, fmt.Sprintf("node %d gets replicas although %s", id, f[id].reason())
			}
		}
	}
	return text
}

// relieve asks unfit leaders to hand their partitions over to fitter in-sync replicas (G16).
func (c *Controller) relieve(ctx context.Context) {
	fit := c.fitness()
	if len(fit) == 0 || !c.leads.Load() {
		return
	}
	im := c.log.Image()
	avoid, moved := retiring(im), 0
	moves := moveLeaders(im, fit, func(f Fitness, p *metadata.Partition) bool { return f.relieved(im, p, p.Leader, avoid) })
	for _, err := range c.handOver(ctx, moves) {
		if err == nil {
			moved++
		}
	}
	c.report(moved, nil, "leaderships moved off brokers with full disks or without the store", "")
}

// Warning says why a node that waits to join could not serve partitions, or returns "".
func (a *Applicant) Warning(im *metadata.Image) string {
	if s := im.Store(); s != nil && a.StoreURL != nil && *a.StoreURL != s.URL {
		return fmt.Sprintf("node %d lacks the cluster's [store] section: backups will miss the partitions that it leads, and it cannot serve "+
			"tiered topics. Copy the section from another node and restart node %[1]d; then: chronikctl cluster rebalance", a.NodeID)
	}
	if a.DiskFull {
		return fmt.Sprintf("the disk of node %d was full at its start: it accepts no records until more than min_free_bytes is free", a.NodeID)
	}
	return ""
}

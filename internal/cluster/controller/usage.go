package controller

import (
	"context"
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/placement"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// usageWithin bounds how long a plan waits for the brokers' disk usage.
const usageWithin = 2 * time.Second

// listedMost bounds the partitions that a request for disk usage names. For more, it asks for all.
const listedMost = 10_000

// PartitionID identifies a partition by the id of its topic.
type PartitionID struct {
	TopicID   uuid.UUID
	Partition int32
}

// Usage is what a broker reports about its disk. Sizes are in bytes.
type Usage struct {
	// Capacity and Used describe the disk of the segments.
	Capacity, Used int64
	Replicas       []ReplicaUsage
	// Room is the free space above min_free_bytes. It is negative while the disk refuses records; earlier
	// releases send 0 then. HasRoom is false if the broker's release does not report it.
	Room    int64
	HasRoom bool
}

// ReplicaUsage is the size of a replica on a broker's disk, negative if it cannot be read.
type ReplicaUsage struct {
	TopicID   uuid.UUID
	Partition int32
	Bytes     int64
	// LastEpoch and End are the leader epoch of the last record and the log end offset. Earlier releases report 0 for both.
	LastEpoch int32
	End       int64
	// Start is the log start offset, -1 if the broker's release does not report it.
	Start int64
	// Damaged is set if the log is known not to be readable completely.
	Damaged bool
}

type replicaKey struct {
	topic             uuid.UUID
	partition, broker int32
}

// disks is the usage of the brokers that have reported it.
type disks struct {
	brokers  map[int32]Usage
	replicas map[replicaKey]ReplicaUsage
	asked    bool            // brokers were asked; some tests have no disks
	before   *metadata.Image // the metadata before they were asked
	fit      Fitness

	// plans are the plans that were made from these disks. If kept is set, they are those of an
	// earlier step, and replicas may have only the partitions that are being copied or are next.
	plans map[placement.Goal]*keptPlan
	kept  bool
}

func newDisks(brokers map[int32]Usage) *disks {
	d := &disks{brokers: brokers, replicas: map[replicaKey]ReplicaUsage{}, plans: map[placement.Goal]*keptPlan{}}
	for id, u := range brokers {
		for _, r := range u.Replicas {
			d.replicas[replicaKey{r.TopicID, r.Partition, id}] = r
		}
	}
	return d
}

// readDisks asks all brokers in service for their disk usage. Those that do not answer in time are missing.
func (c *Controller) readDisks(ctx context.Context, im *metadata.Image) *disks {
	return c.askDisks(ctx, im, c.usage)
}

// readSomeDisks is readDisks for a caller that needs only the replicas of some partitions.
func (c *Controller) readSomeDisks(ctx context.Context, im *metadata.Image, partitions []PartitionID) *disks {
	if c.usageOf == nil || len(partitions) > listedMost {
		return c.readDisks(ctx, im)
	}
	return c.askDisks(ctx, im, func(ctx context.Context, broker int32) (Usage, error) {
		return c.usageOf(ctx, broker, partitions)
	})
}

func (c *Controller) askDisks(ctx context.Context, im *metadata.Image, usage func(context.Context, int32) (Usage, error)) *disks {
	brokers := map[int32]Usage{}
	if usage == nil {
		return newDisks(brokers)
	}
	ctx, cancel := context.WithTimeout(ctx, usageWithin)
	defer cancel()
	var mu sync.Mutex // guards brokers
	var wg sync.WaitGroup
	for b := range im.Brokers() {
		if b.Fenced {
			continue
		}
		wg.Go(func() {
			if u, err := usage(ctx, b.ID); err == nil {
				mu.Lock()
				defer mu.Unlock()
				brokers[b.ID] = u
			}
		})
	}
	wg.Wait()
	d := newDisks(brokers)
	d.asked, d.before, d.fit = true, im, c.fitness()
	return d
}

// unknown returns a broker in service whose disk usage is unknown, and false if there is none. The planner moves nothing to such a broker, so
// a plan without moves does not prove that a goal is reached.
func (d *disks) unknown(im *metadata.Image) (broker int32, ok bool) {
	for b := range im.Brokers() {
		if _, known := d.brokers[b.ID]; !known && im.InService(b.ID) {
			return b.ID, true
		}
	}
	return 0, false
}

// replica returns the size of a replica, or -1 if it is unknown. A broker that does not list a replica has not created it yet.
func (d *disks) replica(topic uuid.UUID, n, broker int32) int64 {
	if _, ok := d.brokers[broker]; !ok {
		return -1
	}
	return max(d.replicas[replicaKey{topic, n, broker}].Bytes, -1)
}

// unreportedText explains why no replica is elected while incomparable returns a broker.
const unreportedText = "Node %d has not reported its replicas, and may have the latest records. Retry in a few seconds."

// incomparable returns an eligible broker that has not reported its replicas, if there is a choice between it and another one.
func (d *disks) incomparable(brokers []int32, eligible func(id int32) bool) (broker int32, ok bool) {
	choices := 0
	for _, id := range brokers {
		if !eligible(id) {
			continue
		}
		choices++
		if _, reported := d.brokers[id]; d.asked && !reported {
			broker, ok = id, true
		}
	}
	return broker, ok && choices > 1
}

// latest returns the eligible broker whose replica of a partition has the latest records. Of equal ones, it returns the first that is intact.
func (d *disks) latest(topic uuid.UUID, n int32, brokers []int32, eligible func(id int32) bool) (broker int32, ok bool) {
	of := func(id int32) ReplicaUsage { return d.replicas[replicaKey{topic, n, id}] }
	candidates := slices.DeleteFunc(slices.Clone(brokers), func(id int32) bool { return !eligible(id) })
	if len(candidates) == 0 {
		return 0, false
	}
	broker = slices.MaxFunc(candidates, func(a, b int32) int { return compareLogs(of(a), of(b)) })
	if d.before != nil {
		if _, p := d.before.Partition(topic, n); p != nil && p.UncleanEpoch > 0 && of(broker).LastEpoch >= p.UncleanEpoch {
			return broker, true // the offsets of the others may be from before that election
		}
	}
	for _, id := range candidates { // a log whose records were all deleted has no epoch. What ends before it was deleted too
		if r := of(id); r.LastEpoch < 0 && r.End > of(broker).End {
			broker = id
		}
	}
	return broker, true
}

// compareLogs orders logs by their last record. A longer log from an earlier epoch ends in records that were never acknowledged.
func compareLogs(a, b ReplicaUsage) int {
	rank := func(r ReplicaUsage) []int64 {
		intact := int64(1)
		if r.Damaged {
			intact = 0
		}
		return []int64{min(r.End, 1), int64(r.LastEpoch), r.End, intact}
	}
	return slices.Compare(rank(a), rank(b))
}

// size returns the size of one complete replica of a partition, or -1 if it is unknown. It uses the leader's replica,
// or else the largest in-sync replica.
func (d *disks) size(topic uuid.UUID, n int32, p *metadata.Partition) int64 {
	size := int64(-1)
	if p.Leader != metadata.NoLeader {
		size = d.replica(topic, n, p.Leader)
	}
	if size < 0 {
		for _, id := range p.ISR {
			size = max(size, d.replica(topic, n, id))
		}
	}
	return size
}

// planInput returns the cluster as the planner sees it. With restore, partitions should have as many replicas as the topic's others.
func planInput(im *metadata.Image, d *disks, restore bool) placement.Cluster {
	var in placement.Cluster
	index, stranding := map[int32]int{}, d.fit.stranding(im)
	for b := range im.Brokers() {
		u := d.brokers[b.ID]
		n := placement.Node{Broker: placement.Broker{ID: b.ID, Rack: b.Rack, Live: im.InService(b.ID)}, Capacity: u.Capacity, Used: u.Used}
		if member := im.Node(b.ID); member != nil {
			n.Cordoned, n.Leaving = member.Cordoned || slices.Contains(stranding, b.ID), member.Leaving
		}
		index[b.ID] = len(in.Nodes)
		in.Nodes = append(in.Nodes, n)
	}
	in.Partitions = placement.Partitions(im, func(topic uuid.UUID, n int32) int64 {
		_, p := im.Partition(topic, n)
		return d.size(topic, n, p)
	})
	next := in.Partitions
	for t := range im.Topics() {
		factor := 0
		for n, p := range t.Partitions {
			factor = max(factor, len(p.TargetReplicas()))
			describeCopies(&next[n], t.ID, p, d, func(id int32) *placement.Node {
				if i, ok := index[id]; ok {
					return &in.Nodes[i]
				}
				return nil
			})
		}
		for n := range t.Partitions {
			if restore {
				next[n].Factor = factor
			}
		}
		next = next[len(t.Partitions):]
	}
	return in
}

// describeCopies adds the replicas that are being rebuilt, such as on a replaced disk, to those that are copied. The planner reserves space
// for a complete copy, so the part that has arrived does not count as used.
func describeCopies(in *placement.Partition, topic uuid.UUID, p *metadata.Partition, d *disks, node func(id int32) *placement.Node) {
	for _, id := range p.Replicas {
		n := node(id)
		if n == nil || !n.Live || p.InISR(id) {
			continue
		}
		if p.Leader == metadata.NoLeader { // it is no source, however much it has
			if !slices.Contains(in.Copying, id) {
				in.Copying = append(in.Copying, id)
			}
			continue
		}
		has := d.replica(topic, in.Number, id)
		if !slices.Contains(in.Copying, id) {
			if has < 0 || has >= in.Size {
				continue
			}
			in.Copying = append(in.Copying, id)
		}
		n.Used = max(0, n.Used-max(has, 0))
	}
}

// arrivals is what is being copied to a broker.
type arrivals struct {
	replicas int
	bytes    int64 // that are still to copy
}

// arriving returns what is being copied, by broker.
func arriving(im *metadata.Image, d *disks) map[int32]arrivals {
	all := map[int32]arrivals{}
	for t := range im.Topics() {
		for n, p := range t.Partitions {
			for _, id := range p.Replicas {
				if p.InISR(id) || !slices.Contains(p.Adding, id) {
					continue
				}
				a := all[id]
				a.replicas++
				a.bytes += remaining(d, t.ID, int32(n), p, id)
				all[id] = a
			}
		}
	}
	return all
}

// remaining returns how many bytes a replica still has to copy, if known.
func remaining(d *disks, topic uuid.UUID, n int32, p *metadata.Partition, broker int32) int64 {
	return max(0, d.size(topic, n, p)-max(0, d.replica(topic, n, broker)))
}

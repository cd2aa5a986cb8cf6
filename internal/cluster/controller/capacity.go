package controller

import (
	"fmt"
	"hash/fnv"
	"maps"
	"slices"
	"sync"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// ReplicaBytes estimates the live heap of a replica on its node, beyond the metadata that every node
// has. TestReplicasCostWhatTheBudgetCharges in server/node fails if it is too low.
const ReplicaBytes = 3072

// MemoryLimits are a node's budgets for the metadata, in bytes. 0 means no limit.
type MemoryLimits struct {
	Partitions int64 `json:"partitions,omitempty"`
	ACLs       int64 `json:"acls,omitempty"`
}

// Capacity knows the memory limits of all nodes, and refuses metadata that one of them could not hold.
//
// Each node reports its limits in its heartbeats, and the responses carry those of the other nodes. A
// new controller therefore knows them before its first heartbeat, also for a node that is down. A node
// that has not reported since all others were started has no limit. The usage is not reported: it
// follows from the image, and so includes the proposals that are not committed yet.
type Capacity struct {
	self    int32
	budgets *budget.Set

	mu      sync.Mutex             // guards the rest; a leaf
	limits  map[int32]MemoryLimits // replaced, never modified; bound: the registered brokers
	digest  uint64                 // of limits
	learned uint64                 // the digest of the last limits that a controller has sent
}

func newCapacity(self int32, budgets *budget.Set) *Capacity {
	c := &Capacity{self: self, budgets: budgets}
	c.replace(map[int32]MemoryLimits{})
	return c
}

// Own returns the limits of this node, and the digest of the limits that it has last learned.
func (c *Capacity) Own() (own MemoryLimits, learned uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.limits[c.self], c.learned
}

// Report records the limits in a broker's heartbeat. It returns the limits of all nodes and their
// digest, or nil and 0 if the broker has learned them or is of a build that reports none.
func (c *Capacity) Report(im *metadata.Image, broker int32, own MemoryLimits, learned uint64) (map[int32]MemoryLimits, uint64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.limits[broker] != own {
		c.merge(im, map[int32]MemoryLimits{broker: own})
	}
	if learned == c.digest || own == (MemoryLimits{}) {
		return nil, 0
	}
	return c.limits, c.digest
}

// Learn records what Report has returned on the controller.
func (c *Capacity) Learn(im *metadata.Image, limits map[int32]MemoryLimits, digest uint64) {
	if len(limits) == 0 {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.merge(im, limits)
	c.learned = digest
}

// merge adds newer limits, and forgets the brokers that were removed. mu is held.
func (c *Capacity) merge(im *metadata.Image, newer map[int32]MemoryLimits) {
	limits := maps.Clone(c.limits)
	maps.DeleteFunc(limits, func(id int32, _ MemoryLimits) bool { return im.Broker(id) == nil })
	maps.Copy(limits, newer)
	c.replace(limits)
}

// replace sets the limits of the other nodes. It keeps the map. mu is held.
func (c *Capacity) replace(limits map[int32]MemoryLimits) {
	var own MemoryLimits
	if b := c.budgets.Of(budget.Partitions); b != nil {
		own.Partitions = b.Limit()
	}
	if b := c.budgets.Of(budget.ACLs); b != nil {
		own.ACLs = b.Limit()
	}
	limits[c.self] = own
	sum := fnv.New64a()
	for _, id := range slices.Sorted(maps.Keys(limits)) {
		fmt.Fprintln(sum, id, limits[id])
	}
	c.limits = limits
	c.digest = sum.Sum64()
}

// memoryGrowth is what a change adds to the memory of the nodes.
type memoryGrowth struct {
	owner    string             // the topic, principal or other resource that grows
	metadata metadata.Footprint // on every node
	replicas map[int32]int      // by broker
	// existing is set if the change serves an existing user. It may exceed a limit; see package budget.
	existing bool
}

// growthOfPartitions returns the growth by new partitions of a topic.
func growthOfPartitions(topic string, parts []metadata.PartitionState) memoryGrowth {
	g := memoryGrowth{owner: topic, replicas: map[int32]int{}}
	for i := range parts {
		g.metadata.Topics += metadata.PartitionBytes(len(parts[i].Replicas))
		for _, id := range parts[i].Replicas {
			g.replicas[id]++
		}
	}
	return g
}

// check refuses a growth of the image that some node could not hold. pending is the growth by earlier
// changes that the image lacks. A nil Capacity refuses nothing.
func (c *Capacity) check(im *metadata.Image, pending metadata.Footprint, g memoryGrowth) error {
	if c == nil {
		return nil
	}
	c.mu.Lock()
	limits := c.limits
	c.mu.Unlock()
	exceeds := func(need, limit int64) bool {
		if g.existing {
			return limit > 0 && need > budget.GrowthLimit(limit)
		}
		return limit > 0 && need > limit
	}
	after := im.Footprint().Plus(pending).Plus(g.metadata)
	for b := range im.Brokers() {
		limit := limits[b.ID]
		need := after.Topics + ReplicaBytes*int64(im.ReplicaCount(b.ID)+g.replicas[b.ID])
		var kind budget.Kind
		var err error
		switch {
		case (g.metadata.Topics > 0 || g.replicas[b.ID] > 0) && exceeds(need, limit.Partitions):
			kind, err = budget.Partitions, refusePartitions(im, b, need, limit.Partitions)
		case g.metadata.Access > 0 && exceeds(after.Access, limit.ACLs):
			kind, err = budget.ACLs, refuseAccess(b, after.Access, limit.ACLs)
		default:
			continue
		}
		if n := im.Node(b.ID); b.Fenced && n != nil && n.Leaving { // it is not expected back
			continue
		}
		if own := c.budgets.Of(kind); own != nil {
			own.Refuse(g.owner)
		}
		return err
	}
	return nil
}

func refusePartitions(im *metadata.Image, b *metadata.Broker, need, limit int64) error {
	remedy := "Delete topics permanently (chronikctl topic delete --now)"
	if trashed := im.PartitionCount() - clientPartitions(im); trashed > 0 {
		remedy = fmt.Sprintf("Delete topics permanently (chronikctl topic delete --now, or --trash for the %d partitions in the trash)", trashed)
	}
	if manyDeletedTopics(im, limit) {
		remedy += fmt.Sprintf(", wait until the cluster forgets the topics that were deleted earlier (%s)", mebibytes(im.DeletedTopicBytes()))
	}
	return refuse(ErrNoMemory, "Node %d has too little memory for more partitions: it would need %s, and its budget is %s. "+
		"It has %d replicas, and the cluster has %d partitions. %s, or %s.",
		b.ID, mebibytes(need), mebibytes(limit), im.ReplicaCount(b.ID), im.PartitionCount(), remedy, moreMemory(b))
}

// manyDeletedTopics reports whether tombstones take a large part of a budget for partitions.
func manyDeletedTopics(im *metadata.Image, limit int64) bool {
	return limit > 0 && im.DeletedTopicBytes() > limit/4
}

func refuseAccess(b *metadata.Broker, need, limit int64) error {
	return refuse(ErrNoMemory, "Node %d has too little memory for more ACLs, users, quotas and settings: it would need %s, "+
		"and its budget is %s. Delete those that are no longer used, or %s.", b.ID, mebibytes(need), mebibytes(limit), moreMemory(b))
}

func moreMemory(b *metadata.Broker) string {
	if b.Fenced {
		return fmt.Sprintf("start node %d with more memory, or remove it from the cluster", b.ID)
	}
	return fmt.Sprintf("restart node %d with more memory", b.ID)
}

func mebibytes(n int64) string { return fmt.Sprintf("%.2f MiB", float64(n)/(1<<20)) }

// admit refuses a growth of the metadata that some node could not hold. Otherwise it counts the growth
// until the draft applies its events. The caller adds the events before it reads the image again.
func (d *draft) admit(g memoryGrowth) error {
	if err := d.capacity.check(d.base, d.pending, g); err != nil {
		return err
	}
	d.pending = d.pending.Plus(g.metadata)
	return nil
}

// addACLs adds changes of ACLs, all or none. Changes that add only DENY entries may exceed a limit, so
// that a client can be locked out while the budget is full.
func (d *draft) addACLs(events ...metadata.Event) error {
	g := memoryGrowth{existing: true}
	for _, event := range events {
		ev := event.(*metadata.ACLsChanged)
		g.metadata.Access += ev.Bytes()
		for _, e := range ev.Add {
			g.owner = e.Principal
			g.existing = g.existing && isDenial(e)
		}
	}
	if err := d.admit(g); err != nil {
		return err
	}
	return d.add(events...)
}

// The footprints up to which the settings of a topic or of a broker can always be changed. An operator
// must be able to shorten a retention or to set a throttle on a node that is far above its budget.
const (
	basicTopicSettings  = 3 << 10
	basicBrokerSettings = 64 << 10
)

// admitSettings is admit for a change of the settings of a resource.
func (d *draft) admitSettings(r metadata.Resource, before, after map[string]string) error {
	size := metadata.SettingsFootprint(r, after)
	g := memoryGrowth{
		owner:    r.Name,
		metadata: size.Minus(metadata.SettingsFootprint(r, before)),
		existing: len(before) > 0 || r.Type == metadata.ResourceTopic,
	}
	basicOfTopic := r.Type == metadata.ResourceTopic && size.Topics <= basicTopicSettings
	basicOfBroker := r.Type == metadata.ResourceBroker && size.Access <= basicBrokerSettings
	if basicOfTopic || basicOfBroker {
		d.pending = d.pending.Plus(g.metadata)
		return nil
	}
	return d.admit(g)
}

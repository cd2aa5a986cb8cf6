package controller

import (
	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// The owners of the memory that belongs to no single topic.
const (
	ownerDeletedTopics = "<deleted topics>"
	ownerHeads         = "<object store>"
)

// Meter charges a node's budgets for the metadata and for its own replicas. It never refuses, so a node
// that is above its budgets still starts. Calls must not be concurrent.
type Meter struct {
	self               int32
	partitions, access *budget.Budget
}

// NewMeter returns the meter of a node, and charges the image that the node starts with.
func NewMeter(self int32, budgets *budget.Set, im *metadata.Image) *Meter {
	m := &Meter{
		self:       self,
		partitions: budget.OrUnlimited(budgets.Of(budget.Partitions), budget.Partitions),
		access:     budget.OrUnlimited(budgets.Of(budget.ACLs), budget.ACLs),
	}
	for t := range im.Topics() {
		m.chargeTopic(t, 1)
	}
	for r := range im.Configs() {
		m.chargeSettings(im, r, 1)
	}
	m.chargeACLsAndUsers(im, 1)
	m.chargeRest(metadata.Empty(), im)
	return m
}

// Apply charges what has changed; it is a subscriber of the metadata log.
func (m *Meter) Apply(old, cur *metadata.Image, d *metadata.Delta) {
	for _, t := range d.TopicsDeleted {
		m.chargeTopic(old.TopicByID(t.ID), -1)
	}
	for _, t := range d.TopicsCreated {
		m.chargeTopic(t, 1)
	}
	renamed := make(map[uuid.UUID]bool, len(d.TopicsRenamed))
	for _, t := range d.TopicsRenamed {
		renamed[t.ID] = true
		m.chargeTopic(old.TopicByID(t.ID), -1)
		m.chargeTopic(t, 1)
	}
	for i := range d.Partitions {
		if ch := &d.Partitions[i]; !renamed[ch.Topic.ID] {
			m.partitions.Charge(ch.Topic.Label(), m.partitionBytes(ch.New)-m.partitionBytes(ch.Old))
		}
	}
	for _, r := range d.Configs {
		m.chargeSettings(old, r, -1)
		m.chargeSettings(cur, r, 1)
	}
	m.chargeRest(old, cur)
	if d.ACLs && len(d.ACLChanges) == 0 { // the delta of an installed image lists neither ACLs nor users
		m.chargeACLsAndUsers(old, -1)
		m.chargeACLsAndUsers(cur, 1)
		return
	}
	for _, ev := range d.ACLChanges {
		m.chargeACLs(ev.ACLPattern, ev.Remove, -1)
		m.chargeACLs(ev.ACLPattern, ev.Add, 1)
	}
	for _, name := range d.Users {
		m.access.Charge("User:"+name, cur.User(name).Bytes()-old.User(name).Bytes())
	}
}

// chargeTopic charges a topic if sign is 1, and frees it if sign is -1. t may be nil.
func (m *Meter) chargeTopic(t *metadata.Topic, sign int64) {
	if t == nil {
		return
	}
	n := metadata.TopicBytes(t.Name)
	for _, p := range t.Partitions {
		n += m.partitionBytes(p)
	}
	m.partitions.Charge(t.Label(), sign*n)
}

// partitionBytes returns what a partition costs this node, 0 for nil.
func (m *Meter) partitionBytes(p *metadata.Partition) int64 {
	switch {
	case p == nil:
		return 0
	case p.HasReplica(m.self):
		return metadata.PartitionBytes(len(p.Replicas)) + ReplicaBytes
	}
	return metadata.PartitionBytes(len(p.Replicas))
}

func (m *Meter) chargeSettings(im *metadata.Image, r metadata.Resource, sign int64) {
	size := metadata.SettingsFootprint(r, im.Config(r.Type, r.Name))
	if r.Type != metadata.ResourceTopic {
		m.access.Charge(string(r.Type)+":"+r.Name, sign*size.Access)
	} else if t := im.Topic(r.Name); t != nil {
		m.partitions.Charge(t.Label(), sign*size.Topics)
	}
}

func (m *Meter) chargeACLsAndUsers(im *metadata.Image, sign int64) {
	for set := range im.ACLs() {
		m.chargeACLs(set.ACLPattern, set.Entries, sign)
	}
	for u := range im.Users() {
		m.access.Charge("User:"+u.Name, sign*u.Bytes())
	}
}

func (m *Meter) chargeACLs(p metadata.ACLPattern, entries []metadata.ACLEntry, sign int64) {
	for _, e := range entries {
		a := metadata.ACL{ACLPattern: p, ACLEntry: e}
		m.access.Charge(e.Principal, sign*a.Bytes())
	}
}

func (m *Meter) chargeRest(old, cur *metadata.Image) {
	m.partitions.Charge(ownerDeletedTopics, cur.DeletedTopicBytes()-old.DeletedTopicBytes())
	m.partitions.Charge(ownerHeads, cur.HeadBytes()-old.HeadBytes())
}

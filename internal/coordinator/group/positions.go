package group

import "github.com/chronik-io/chronik/internal/meta/metadata"

// Position is where a group is in its topics: those in which it has offsets, and those to which its members subscribe.
type Position struct {
	Group    string
	Kind     Kind // a share group has no Topics: its offsets are not kept here
	Members  int
	CommitMs int64 // of its latest commit, in Unix milliseconds; 0 if there is none
	Topics   []TopicPosition

	offsets []Committed // the memory of all Offsets
}

// TopicPosition holds the committed offsets of a group in one topic, in no order.
type TopicPosition struct {
	Topic   *metadata.Topic
	Offsets []Committed
}

// Committed is the committed offset of a partition.
type Committed struct {
	Partition int32
	Offset    int64
}

// HasGroups reports whether this node coordinates a group. It never waits.
func (c *Coordinator) HasGroups() bool { return c.usage.groups.Load() > 0 }

// Positions calls visit for each group that this node coordinates, with the topics that clients see in im. It reports whether that was all of
// them: none is still being loaded. visit runs under the lock of the group's partition, and must keep no slice of the position. Like every request,
// Positions waits while an append to that partition waits for the disk.
func (c *Coordinator) Positions(im *metadata.Image, visit func(*Position)) (complete bool) {
	var p Position
	return c.eachMachine(func(m *machine) {
		m.walkVisible(func(g *group) {
			p.read(g, im)
			visit(&p)
		})
	}) == nil
}

// read replaces p by the position of a group.
func (p *Position) read(g *group, im *metadata.Image) {
	*p = Position{Group: g.id, Kind: g.members.kind(), Members: g.members.status().members, Topics: p.Topics[:0], offsets: p.offsets[:0]}
	if p.Kind == KindShare {
		return
	}
	for name, partitions := range g.offsets.Topics() {
		t, from := im.ClientTopic(name), len(p.offsets)
		if t == nil {
			continue
		}
		for n, o := range partitions {
			if (o.Topic == t.ID || o.Topic.IsZero()) && t.Partition(n) != nil {
				p.offsets = append(p.offsets, Committed{n, o.Offset})
				p.CommitMs = max(p.CommitMs, o.CommitMs)
			}
		}
		if len(p.offsets) > from {
			p.Topics = append(p.Topics, TopicPosition{t, p.offsets[from:]})
		}
	}
	if p.Members == 0 {
		return
	}
	for name := range g.members.subscriptions() {
		t := im.ClientTopic(name)
		if t != nil && !hasOffsetIn(g, t) {
			p.Topics = append(p.Topics, TopicPosition{Topic: t})
		}
	}
}

// hasOffsetIn reports whether a group has committed an offset in a partition of a topic.
func hasOffsetIn(g *group, t *metadata.Topic) bool {
	for n, o := range g.offsets.Topic(t.Name) {
		if (o.Topic == t.ID || o.Topic.IsZero()) && t.Partition(n) != nil {
			return true
		}
	}
	return false
}

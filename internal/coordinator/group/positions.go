package group

import "github.com/chronik-io/chronik/internal/meta/metadata"

// Position is where a group is in its topics: those in which it has offsets, and those to which its members subscribe.
type Position struct {
	Group    string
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
// them: none is still being loaded. visit runs under the lock of the group's shard, and must keep no slice of the position. Like every request,
// Positions waits while an append to that shard waits for the disk.
func (c *Coordinator) Positions(im *metadata.Image, visit func(*Position)) (complete bool) {
	complete = true
	var p Position
	for _, s := range c.all() {
		if s.loading() {
			complete = false
			continue
		}
		s.withMachine(func(m *machine) {
			for _, g := range m.groups {
				if !m.deleted(g) {
					p.read(g, im)
					visit(&p)
				}
			}
		})
	}
	return complete
}

// read replaces p by the position of a group.
func (p *Position) read(g *group, im *metadata.Image) {
	*p = Position{Group: g.id, Members: len(g.members), Topics: p.Topics[:0], offsets: p.offsets[:0]}
	for name, partitions := range g.offsets {
		t, from := im.ClientTopic(name), len(p.offsets)
		if t == nil {
			continue
		}
		for n, o := range partitions {
			if (o.topic == t.ID || o.topic.IsZero()) && t.Partition(n) != nil {
				p.offsets = append(p.offsets, Committed{n, o.offset})
				p.CommitMs = max(p.CommitMs, o.commitMs)
			}
		}
		if _, subscribed := g.subscribed[name]; len(p.offsets) > from || subscribed && p.Members > 0 {
			p.Topics = append(p.Topics, TopicPosition{t, p.offsets[from:]})
		}
	}
	if p.Members == 0 {
		return
	}
	for name := range g.subscribed {
		if _, listed := g.offsets[name]; listed {
			continue
		}
		if t := im.ClientTopic(name); t != nil {
			p.Topics = append(p.Topics, TopicPosition{Topic: t})
		}
	}
}

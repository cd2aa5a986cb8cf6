package group

import "github.com/chronik-io/chronik/internal/coordinator/group/offsets"

// Extent is the size of an answer: its items, and the bytes of the strings in them.
type Extent struct{ Items, Bytes int }

// Extents measures answers without building them, so that the caller can reserve their memory first.
// A group that is not loaded on this node has the extent zero.
type Extents struct{ c *Coordinator }

// Extents returns the extents of the coordinator's answers.
func (c *Coordinator) Extents() Extents { return Extents{c} }

// with runs fn on a group if it exists.
func (x Extents) with(id string, fn func(*group)) {
	t, err := x.c.host.Current(x.c.PartitionOf(id))
	if err != nil {
		return // the request itself reports the error
	}
	t.With(func(m *machine) {
		if g := m.find(id); g != nil {
			fn(g)
		}
	})
}

// List measures the answer of Coordinator.List.
func (x Extents) List() (e Extent) {
	_ = x.c.eachMachine(func(m *machine) { // List reports whether partitions are missing
		for id, g := range m.groups {
			e.Items++
			e.Bytes += len(id)
			if c, ok := g.members.(classicMembers); ok {
				e.Bytes += len(c.ProtocolType())
			}
		}
	})
	return e
}

// Members measures the description of a group of any kind: its members, and the partitions of its
// subscribed topics, each of which may be assigned to a member and be the target of another.
func (x Extents) Members(id string) (members, assigned Extent) {
	x.with(id, func(g *group) {
		members.Items = g.members.status().members
		switch kind := g.members.(type) {
		case classicMembers:
			members.Bytes = kind.MemberBytes()
			return // its assignments are encoded
		case *consumerMembers:
			_, bytes, _ := kind.state.Size()
			members.Bytes = int(bytes)
		case *shareMembers:
			members.Bytes = int(kind.state.Size().Bytes)
		}
		im := g.m.image()
		for name := range g.members.subscriptions() {
			t := im.ClientTopic(name)
			if t == nil {
				continue
			}
			holders := min(len(t.Partitions), members.Items)
			if g.members.kind() == KindShare { // members share partitions
				holders = members.Items
			}
			assigned.Items += max(len(t.Partitions), holders)
			assigned.Bytes += 2 * holders * len(name)
		}
	})
	return members, assigned
}

// Offsets measures the answer of Coordinator.FetchOffsets.
func (x Extents) Offsets(id string, topics []TopicPartitions) (e Extent) {
	for i := range topics {
		e.Items += len(topics[i].Partitions)
	}
	x.with(id, func(g *group) {
		if topics == nil {
			e = extentOfAll(g.offsets)
		}
		for i := range topics {
			stored := g.offsets.Topic(topics[i].Topic)
			for _, n := range topics[i].Partitions {
				e.Bytes += len(stored[n].Metadata)
			}
		}
	})
	return e
}

func extentOfAll(set *offsets.Set) (e Extent) {
	for topic, partitions := range set.Topics() {
		e.Items += 1 + len(partitions)
		e.Bytes += len(topic)
		for _, o := range partitions {
			e.Bytes += len(o.Metadata)
		}
	}
	return e
}

// ShareOffsets measures the answer of Coordinator.ShareOffsets for all topics.
func (x Extents) ShareOffsets(id string) (e Extent) {
	x.with(id, func(g *group) {
		if s, ok := g.members.(*shareMembers); ok {
			for _, partitions := range s.state.Initialized() {
				e.Items += 1 + int(partitions)
			}
		}
	})
	return e
}

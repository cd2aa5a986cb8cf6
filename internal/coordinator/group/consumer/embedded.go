package consumer

import (
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/group/codec"
	"github.com/twmb/franz-go/pkg/kbin"
)

// embeddedVersion is the latest known version of the classic protocol's subscription and assignment. Later ones only add fields.
const embeddedVersion = 3

// classicSubscription is Kafka's ConsumerProtocolSubscription.
type classicSubscription struct {
	topics []string
	owned  grants
	rack   string
}

func (g *Group) readSubscription(b []byte) (s classicSubscription, ok bool) {
	r := codec.NewReader(b)
	version := r.Int16()
	for n := r.ArrayLen(); n > 0 && r.Ok(); n-- {
		s.topics = append(s.topics, r.String())
	}
	r.NullableBytes() // user data
	if version >= 1 {
		s.owned = g.readPartitions(r)
	}
	if version >= 2 {
		r.Int32() // generation
	}
	if version >= 3 {
		s.rack = orElse(r.NullableString(), "")
	}
	s.topics = sortedNames(s.topics)
	return s, version >= 0 && r.Ok() && len(s.topics) <= maxTopics
}

// readPartitions reads topic names with partitions, and leaves out those that do not exist.
func (g *Group) readPartitions(r *codec.Reader) (all grants) {
	for topics := r.ArrayLen(); topics > 0 && r.Ok(); topics-- {
		id, count := g.host.Topic(r.String())
		for n := r.ArrayLen(); n > 0 && r.Ok(); n-- {
			if index := r.Int32(); index >= 0 && index < count {
				all = append(all, grant{partition: partition{id, index}})
			}
		}
	}
	return all.sort()
}

// readAssignment reads Kafka's ConsumerProtocolAssignment. It fails if that has user data, which only a custom assignor could maintain.
func (g *Group) readAssignment(b []byte) (all grants, ok bool) {
	if len(b) == 0 {
		return nil, true
	}
	r := codec.NewReader(b)
	version := r.Int16()
	all = g.readPartitions(r)
	userData := r.NullableBytes()
	return all, version >= 0 && r.Ok() && len(userData) == 0
}

// classicAssignment encodes the assigned partitions of a classic member, in the version of its subscription.
func (g *Group) classicAssignment(m *member) []byte {
	assigned := m.current.assigned.assignment()
	var topics []byte
	count := 0
	for _, name := range m.metadata.topics {
		if id, _ := g.host.Topic(name); len(assigned[id]) > 0 {
			count++
			topics = kbin.AppendArrayLen(kbin.AppendString(topics, name), len(assigned[id]))
			for _, index := range assigned[id] {
				topics = kbin.AppendInt32(topics, index)
			}
		}
	}
	version := min(codec.NewReader(m.metadata.classic.protocols[0].Metadata).Int16(), embeddedVersion)
	return kbin.AppendNullableBytes(slices.Concat(kbin.AppendArrayLen(kbin.AppendInt16(nil, version), count), topics), nil)
}

package consumer

import (
	"encoding/binary"
	"hash/fnv"
	"iter"
	"maps"
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/group/codec"
	"github.com/chronik-io/chronik/internal/uuid"
)

// subscription is shared by all members that subscribe to the same names and regular expression.
type subscription struct {
	key     string
	topics  []string
	regex   string
	members int

	version int         // the group's topicsVersion for which ids is valid
	ids     []uuid.UUID // sorted
}

// sortedNames sorts in place and drops duplicates.
func sortedNames(names []string) []string {
	slices.Sort(names)
	return slices.Compact(names)
}

func (g *Group) indexSubscription(m *member, sign int) {
	if sign < 0 {
		if m.subscription.members--; m.subscription.members == 0 {
			delete(g.subscriptions, m.subscription.key)
		}
		m.subscription = nil
		return
	}
	d := m.metadata
	k := codec.AppendStrings(codec.AppendOptional(nil, d.regex), d.topics)
	s := g.subscriptions[string(k)]
	if s == nil {
		s = &subscription{key: string(k), topics: d.topics, regex: d.regex}
		g.subscriptions[s.key] = s
	}
	s.members++
	m.subscription, d.topics = s, s.topics
}

// names returns the topics of a subscription. A name may occur twice.
func (g *Group) names(s *subscription) []string {
	if found := g.matches[s.regex]; found != nil {
		return slices.Concat(s.topics, found.topics)
	}
	return s.topics
}

// topicIDs returns the existing topics of a subscription, sorted.
func (g *Group) topicIDs(s *subscription) []uuid.UUID {
	if s.version != g.topicsVersion {
		var ids []uuid.UUID
		for _, name := range g.names(s) {
			if id, partitions := g.host.Topic(name); partitions > 0 {
				ids = append(ids, id)
			}
		}
		slices.SortFunc(ids, codec.CompareTopics)
		s.version, s.ids = g.topicsVersion, slices.Compact(ids)
	}
	return s.ids
}

// Subscriptions yields each name that a member subscribes to, or that its regular expression matches, in no particular order.
func (g *Group) Subscriptions() iter.Seq[string] {
	all := map[string]struct{}{}
	for _, s := range g.subscriptions {
		for _, name := range g.names(s) {
			all[name] = struct{}{}
		}
	}
	return maps.Keys(all)
}

// Subscribes reports whether Subscriptions contains a topic.
func (g *Group) Subscribes(topic string) bool {
	for _, s := range g.subscriptions {
		if _, ok := slices.BinarySearch(s.topics, topic); ok {
			return true
		}
	}
	for _, found := range g.matches {
		if _, ok := slices.BinarySearch(found.topics, topic); ok {
			return true
		}
	}
	return false
}

// subscribedTopics returns the partition counts of the subscribed topics that exist, and a hash of their names, ids and counts.
func (g *Group) subscribedTopics() (counts map[uuid.UUID]int32, hash int64) {
	counts = map[uuid.UUID]int32{}
	h := fnv.New64a()
	var b []byte
	for _, name := range slices.Sorted(g.Subscriptions()) {
		if id, partitions := g.host.Topic(name); partitions > 0 {
			counts[id] = partitions
			b = binary.BigEndian.AppendUint32(append(codec.AppendOptional(b[:0], name), id[:]...), uint32(partitions))
			h.Write(b)
		}
	}
	return counts, int64(h.Sum64())
}

// TopicsChanged notes that Host.Topic may give other answers. The next heartbeat checks whether that concerns the group (C2).
func (g *Group) TopicsChanged() { g.topicsVersion++ }

// Regexes returns the regular expressions that members subscribe to, sorted.
func (g *Group) Regexes() []string { return slices.Sorted(maps.Keys(g.regexes)) }

// Resolved returns the version that SetResolved has stored for a regular expression.
func (g *Group) Resolved(regex string) (version int64, ok bool) {
	if found := g.matches[regex]; found != nil {
		return found.version, true
	}
	return 0, false
}

// SetResolved stores the topics that a regular expression matches in the metadata of the given version. It does nothing if no member
// uses the expression, if the topics are the same as before, or if a later version is stored.
func (g *Group) SetResolved(regex string, topics []string, version int64) error {
	topics = sortedNames(slices.Clone(topics))
	return g.step(func() error {
		old := g.matches[regex]
		if g.regexes[regex] == 0 || old != nil && (old.version > version || slices.Equal(old.topics, topics)) {
			return nil
		}
		g.raiseEpoch()
		g.put(key{matchesKey, regex}, &matches{topics: topics, version: version, timeMs: g.host.Now().UnixMilli()})
		return nil
	})
}

func (g *Group) dropUnusedMatches() {
	for _, regex := range slices.Sorted(maps.Keys(g.matches)) {
		if g.regexes[regex] == 0 {
			g.put(key{matchesKey, regex}, nil)
		}
	}
}

package group

import (
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// commit handles OffsetCommit. It answers when the offsets are below the high watermark.
func (m *machine) commit(r *CommitRequest, rep *reply[[]error]) {
	g := m.groups[r.Group]
	if g == nil && r.Generation >= 0 {
		rep.answer(nil, ErrGroupNotFound)
		return
	}
	gone, err := m.settleCommit(g, r.Offsets)
	if err != nil {
		rep.answer(nil, unavailable(err))
		return
	}
	if g != nil {
		if err := g.checkCommit(r); err != nil {
			rep.answer(nil, err)
			return
		}
		if mem := g.members[r.MemberID]; mem != nil && (g.state == Stable || g.state == PreparingRebalance) {
			m.touch(mem) // a commit extends the session
		}
	}
	results, offsets, records := m.commitRecords(g, r, gone)
	if len(records) == 0 {
		rep.answer(results, nil)
		return
	}
	isNew := g == nil
	if isNew {
		g = newGroup(strings.Clone(r.Group), m.nowMs())
	}
	err = m.write(g, records, func(err error) {
		if err != nil {
			rep.answer(nil, unavailable(err))
			return
		}
		rep.answer(results, nil)
	})
	if err != nil {
		rep.answer(nil, unavailable(err))
		return
	}
	if isNew {
		lastWrite := g.lastWrite
		g = m.create(g.id)
		g.lastWrite = lastWrite
	}
	for i, o := range r.Offsets {
		if results[i] == nil {
			m.setOffset(g, g.topicName(o.Topic), o.Partition, offsets[i])
		}
	}
}

// checkCommit returns an error unless the caller may commit. Commits are accepted from a member of the current generation that has its
// assignment, and from a caller without a generation if the group is empty.
func (g *group) checkCommit(r *CommitRequest) error {
	if r.Generation < 0 && g.state == Empty {
		return nil
	}
	if r.Generation < 0 && r.MemberID == "" && r.InstanceID == "" {
		return ErrUnknownMember
	}
	if err := g.check(r.MemberID, r.InstanceID); err != nil {
		return err
	}
	if r.Generation != g.generation {
		return ErrIllegalGeneration
	}
	if g.state == CompletingRebalance { // the member has joined the generation but has no assignment yet
		return ErrRebalanceInProgress
	}
	return nil
}

// commitRecords builds the records for the offsets that can be stored. gone are topics that were deleted.
func (m *machine) commitRecords(g *group, r *CommitRequest, gone []uuid.UUID) (results []error, offsets []offset, records []record) {
	results, offsets = make([]error, len(r.Offsets)), make([]offset, len(r.Offsets))
	full := m.full()
	for i, o := range r.Offsets {
		switch {
		case len(o.Metadata) > m.cfg.OffsetMetadataMax:
			results[i] = ErrMetadataTooLarge
			continue
		case slices.Contains(gone, o.TopicID):
			results[i] = ErrUnknownTopic
			continue
		case len(o.Topic) > maxStringBytes:
			results[i] = ErrInvalidRequest
			continue
		case full && !g.hasOffset(o.Topic, o.Partition):
			results[i] = statelog.ErrStateFull
			continue
		}
		offsets[i] = offset{offset: o.Offset, leaderEpoch: o.LeaderEpoch, metadata: strings.Clone(o.Metadata), commitMs: m.nowMs(), expireMs: -1,
			topic: o.TopicID}
		if r.Retention >= 0 {
			offsets[i].expireMs = m.nowMs() + r.Retention.Milliseconds()
		}
		records = append(records, record{offsetKey(r.Group, o.Topic, o.Partition), m.encode(&offsets[i])})
	}
	return results, offsets, records
}

func (g *group) hasOffset(topic string, partition int32) bool {
	if g == nil {
		return false
	}
	_, ok := g.offsets[topic][partition]
	return ok
}

// topicName returns a copy of the name that is safe to retain.
func (g *group) topicName(topic string) string {
	if g.offsets[topic] != nil {
		return topic // the map keeps its existing key
	}
	return strings.Clone(topic)
}

// fetch handles OffsetFetch. It answers when the offsets that it returns are durable.
func (m *machine) fetch(group string, topics []TopicPartitions, rep *reply[[]TopicOffsets]) {
	g := m.groups[group]
	result, err := m.committed(g, topics)
	if err != nil {
		rep.answer(nil, unavailable(err))
		return
	}
	number := m.lastDelete
	if g != nil {
		number = g.lastWrite
	}
	if m.open != nil && len(m.open.unstable) > 0 {
		for i := range result {
			for k := range result[i].Partitions {
				p := &result[i].Partitions[k]
				p.Unstable = m.isUnstable(group, result[i].Topic, p.Partition)
			}
		}
	}
	m.afterWrite(number, func(err error) {
		if err != nil {
			rep.answer(nil, unavailable(err))
			return
		}
		rep.answer(result, nil)
	})
}

// committed returns committed offsets. A nil group has none.
func (m *machine) committed(g *group, topics []TopicPartitions) ([]TopicOffsets, error) {
	if topics == nil {
		return m.allCommitted(g), nil
	}
	result := make([]TopicOffsets, 0, len(topics))
	for i := range topics {
		want, from := &topics[i], g
		for _, partition := range want.Partitions {
			if g.settled(want.Topic, want.TopicID, partition) {
				continue
			}
			err := m.settle(g, want.Topic, want.TopicID)
			if err != nil && !errors.Is(err, ErrUnknownTopic) {
				return nil, err
			}
			if err != nil || metadata.IsTrashName(want.Topic) {
				from = nil
			}
			break
		}
		t := TopicOffsets{Topic: want.Topic, Partitions: make([]PartitionOffset, 0, len(want.Partitions))}
		for _, partition := range want.Partitions {
			t.Partitions = append(t.Partitions, from.committedOne(want.Topic, partition))
		}
		result = append(result, t)
	}
	return result, nil
}

// allCommitted returns the offsets of all topics that clients can see, sorted by name.
func (m *machine) allCommitted(g *group) []TopicOffsets {
	result := []TopicOffsets{}
	if g == nil {
		return result
	}
	for _, stored := range slices.Sorted(maps.Keys(g.offsets)) {
		t := TopicOffsets{Topic: stored}
		for _, partition := range slices.Sorted(maps.Keys(g.offsets[stored])) {
			id := g.offsets[stored][partition].topic
			if now := m.image().TopicByID(id); !id.IsZero() && (now == nil || now.Name != stored) || metadata.IsTrashName(stored) {
				continue // deleted, and not moved or dropped yet
			}
			t.Partitions = append(t.Partitions, g.committedOne(stored, partition))
		}
		if len(t.Partitions) > 0 {
			result = append(result, t)
		}
	}
	return result
}

func (g *group) committedOne(topic string, partition int32) PartitionOffset {
	if g != nil {
		if o, ok := g.offsets[topic][partition]; ok {
			return PartitionOffset{Partition: partition, Offset: o.offset, LeaderEpoch: o.leaderEpoch, Metadata: o.metadata}
		}
	}
	return PartitionOffset{Partition: partition, Offset: -1, LeaderEpoch: -1}
}

// deleteOffsets handles OffsetDelete.
func (m *machine) deleteOffsets(group string, topics []TopicPartitions, rep *reply[[][]error]) {
	g := m.find(group)
	switch {
	case g == nil:
		rep.answer(nil, ErrGroupNotFound)
		return
	case g.state != Empty && g.protocolType != consumerProtocol: // the topics that its members use are unknown
		rep.answer(nil, ErrGroupNotEmpty)
		return
	}
	results := make([][]error, len(topics))
	var records []record
	var gone []deletedOffset
	for i, t := range topics {
		results[i] = make([]error, len(t.Partitions))
		if err := m.settle(g, t.Topic, t.TopicID); errors.Is(err, ErrUnknownTopic) {
			continue // it has no offsets
		} else if err != nil {
			rep.answer(nil, unavailable(err))
			return
		}
		for j, partition := range t.Partitions {
			if g.subscribes(t.Topic) {
				results[i][j] = ErrSubscribed
			} else if g.hasOffset(t.Topic, partition) {
				records = append(records, record{offsetKey(g.id, t.Topic, partition), nil})
				gone = append(gone, deletedOffset{t.Topic, partition})
			}
		}
	}
	m.remove(g, records, gone, func(err error) {
		if err != nil {
			rep.answer(nil, unavailable(err))
			return
		}
		rep.answer(results, nil)
	})
}

type deletedOffset struct {
	topic     string
	partition int32
}

// remove appends tombstones, drops the deleted offsets from memory, and calls then when the tombstones are durable.
func (m *machine) remove(g *group, records []record, gone []deletedOffset, then func(error)) {
	if len(records) == 0 {
		m.afterWrite(g.lastWrite, then)
		return
	}
	if err := m.write(g, records, then); err != nil {
		then(err)
		return
	}
	for _, d := range gone {
		m.dropOffset(g, d.topic, d.partition)
	}
}

// deleteGroup handles DeleteGroups for one group.
func (m *machine) deleteGroup(group string, rep *reply[struct{}]) {
	g := m.find(group)
	switch {
	case g == nil:
		rep.answer(struct{}{}, ErrGroupNotFound)
		return
	case g.state != Empty:
		rep.answer(struct{}{}, ErrGroupNotEmpty)
		return
	}
	m.deleteEmpty(g, func(err error) {
		if err != nil {
			err = unavailable(err)
		}
		rep.answer(struct{}{}, err)
	})
}

// deleteEmpty deletes a group that has no members, and its offsets. Those in deleted topics stay as long as the topics can be restored:
// undoing the deletion of a topic brings back the positions of all groups, whatever happened to the groups in between.
func (m *machine) deleteEmpty(g *group, then func(error)) {
	type position struct {
		topic     string
		partition int32
		offset    offset
	}
	var records []record
	var kept []position
	for topic, partitions := range g.offsets {
		for partition, o := range partitions {
			if m.ofDeletedTopic(&o) {
				kept = append(kept, position{topic, partition, o})
			} else {
				records = append(records, record{offsetKey(g.id, topic, partition), nil})
			}
		}
	}
	forget := func() {
		m.forget(g)
		if len(kept) == 0 {
			return
		}
		left := m.create(g.id)
		left.lastWrite = g.lastWrite
		for _, p := range kept {
			m.setOffset(left, p.topic, p.partition, p.offset)
		}
	}
	if g.stored != nil {
		records = append(records, record{groupKey(g.id), nil})
	}
	if len(records) > 0 {
		if err := m.write(g, records, then); err != nil {
			then(err)
			return
		}
		m.lastDelete = g.lastWrite
		forget()
		return
	}
	forget()
	m.afterWrite(g.lastWrite, then)
}

// describe handles DescribeGroups for one group.
func (m *machine) describe(group string) (Description, error) {
	g := m.find(group)
	if g == nil {
		return Description{Group: group, State: Dead}, ErrGroupNotFound
	}
	d := Description{Group: g.id, State: g.state, ProtocolType: g.protocolType}
	if g.state == Stable {
		d.Protocol = g.protocol
	}
	for _, mem := range g.ordered() {
		md := MemberDescription{MemberID: mem.id, InstanceID: mem.instanceID, Client: mem.client}
		if g.state == Stable {
			md.Metadata, md.Assignment = mem.metadata(g.protocol), mem.assignment
		}
		d.Members = append(d.Members, md)
	}
	return d, nil
}

// list handles ListGroups.
func (m *machine) list(into []Listing) []Listing {
	for _, g := range m.groups {
		if !m.deleted(g) {
			into = append(into, Listing{Group: g.id, ProtocolType: g.protocolType, State: g.state})
		}
	}
	return into
}

package group

import (
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Committed offsets belong to a topic id, not to a name (B8). They are stored under the name that the topic has in the metadata, which is
// hidden while the topic is in the trash; and each stored offset contains the id. So a topic that is created under the name of a deleted one
// starts without offsets, and a restored topic has those that it had.
//
// The offsets follow a change of the name as soon as the coordinator learns about it (topicsChanged), or after it has loaded the partition
// (placeAll). Requests do not depend on that: settle moves the offsets of their topics first.

// topicsChanged moves or drops the offsets of changed topics in all groups.
func (m *machine) topicsChanged(changes []statelog.TopicChange) {
	for i := range changes {
		c := &changes[i]
		restored := ""
		if t := m.image().ClientTopicByID(c.ID); t != nil {
			restored = t.Name
		}
		hidden := metadata.TrashName(c.ID)
		for _, g := range m.groups {
			if restored != "" && g.subscribes(restored) { // its members are at positions in another topic
				m.expelAll(g, "topic "+restored+" was restored")
			}
			err := m.place(g, c.Name, c)
			if err == nil && c.Name != hidden {
				err = m.place(g, hidden, c)
			}
			if err != nil {
				m.log.Warn("cannot move the offsets of a changed topic", "group", g.id, "topic", c.Name, "error", err)
			}
		}
	}
}

// placeAll moves all offsets to the current names of their topics. Offsets without an id, which earlier releases have stored, get the id of
// the topic that had the name when they were committed.
func (m *machine) placeAll() {
	for _, g := range m.groups {
		names := make([]string, 0, len(g.offsets))
		for name := range g.offsets {
			names = append(names, name)
		}
		for _, name := range names {
			m.identify(g, name)
			if err := m.place(g, name, nil); err != nil {
				m.log.Warn("cannot move offsets to the current name of their topic", "group", g.id, "topic", name, "error", err)
			}
		}
	}
}

// identify sets the topic id of the offsets stored under a name that have none. It changes only the in-memory state.
func (m *machine) identify(g *group, name string) {
	for partition, o := range g.offsets[name] {
		if !o.topic.IsZero() {
			continue
		}
		now := m.image().ClientTopic(name)
		owner := now
		if now == nil || now.CreatedMs > o.commitMs {
			for t := range m.image().Trash() {
				if t.FormerName == name && t.CreatedMs <= o.commitMs && (owner == now || t.CreatedMs > owner.CreatedMs) {
					owner = t
				}
			}
		}
		if owner != nil {
			o.topic = owner.ID
			g.offsets[name][partition] = o
		}
	}
}

// place moves the offsets that are stored under a name to the current names of their topics, and drops those of topics that were deleted
// permanently. change is the change that causes it, or nil. Offsets of topics that the metadata does not contain yet stay.
func (m *machine) place(g *group, stored string, change *statelog.TopicChange) error {
	moves := map[uuid.UUID]string{} // by topic; "" drops the offsets
	im := m.image()
	for partition, o := range g.offsets[stored] {
		if change != nil && o.topic.IsZero() {
			o.topic = change.ID
			g.offsets[stored][partition] = o
		}
		if _, done := moves[o.topic]; done || o.topic.IsZero() || change != nil && o.topic != change.ID {
			continue
		}
		switch t := im.TopicByID(o.topic); {
		case t != nil && t.Name != stored:
			moves[o.topic] = t.Name
		case t == nil && (change != nil && change.Deleted || im.Tombstone(o.topic) != nil):
			moves[o.topic] = ""
		}
	}
	for id, name := range moves {
		var err error
		switch {
		case name == "":
			err = m.dropTopic(g, stored, id)
		case metadata.IsTrashName(name):
			err = m.move(g, stored, name, id)
		default: // another topic may have the offsets there, and be about to get its own from here
			if hidden := metadata.TrashName(id); stored != hidden {
				err = m.move(g, stored, hidden, id)
			}
			if err == nil {
				err = m.settle(g, name, id)
			}
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// settle ensures that the offsets stored under a name belong to the topic that currently has that name, before a request uses them. It
// returns ErrUnknownTopic if the topic with this id no longer has the name. Requests without a topic id pass the zero id.
func (m *machine) settle(g *group, name string, id uuid.UUID) error {
	if id.IsZero() {
		return nil
	}
	if t := m.image().TopicByID(id); t == nil || t.Name != name {
		return fmt.Errorf("topic %q with id %s: %w", name, id, ErrUnknownTopic)
	}
	if g == nil {
		return nil
	}
	replaced := false
	for partition, o := range g.offsets[name] {
		switch {
		case o.topic.IsZero():
			o.topic = id
			g.offsets[name][partition] = o
		case o.topic != id:
			if err := m.move(g, name, metadata.TrashName(o.topic), o.topic); err != nil {
				return err
			}
			replaced = true
		}
	}
	if hidden := metadata.TrashName(id); len(g.offsets[hidden]) > 0 {
		if err := m.move(g, hidden, name, id); err != nil {
			return err
		}
		replaced = true
	}
	if replaced && g.subscribes(name) {
		m.expelAll(g, "topic "+name+" is another one")
	}
	return nil
}

// settled reports whether a committed offset exists and belongs to the topic, so that settle has nothing to do for it.
func (g *group) settled(topic string, id uuid.UUID, partition int32) bool {
	if g == nil {
		return false
	}
	o, ok := g.offsets[topic][partition]
	return ok && o.topic == id
}

// settleCommit settles the topics of a commit. It returns the ids of those that no longer have their names.
func (m *machine) settleCommit(g *group, offsets []CommitOffset) (gone []uuid.UUID, err error) {
	for i := range offsets {
		o := &offsets[i]
		if g.settled(o.Topic, o.TopicID, o.Partition) || i > 0 && o.TopicID == offsets[i-1].TopicID {
			continue
		}
		err := m.settle(g, o.Topic, o.TopicID)
		if errors.Is(err, ErrUnknownTopic) {
			gone = append(gone, o.TopicID)
		} else if err != nil {
			return nil, err
		}
	}
	return gone, nil
}

// move stores the offsets of one topic under another name. All copies are appended before the first tombstone, so that a log that ends in
// between has every offset; what is already stored under a current name is newer than the copy under a hidden one. The retention of moved
// offsets starts again, because the time in the trash does not count (B9).
func (m *machine) move(g *group, from, to string, id uuid.UUID) error {
	var records []record
	moved := map[int32]offset{}
	for partition, o := range g.offsets[from] {
		if o.topic != id {
			continue
		}
		if there, ok := g.offsets[to][partition]; ok && there.topic == id && !metadata.IsTrashName(to) {
			o = there
		}
		o.commitMs, o.expireMs = m.nowMs(), -1
		moved[partition] = o
		records = append(records, record{offsetKey(g.id, to, partition), m.encode(&o)})
	}
	for partition := range moved {
		records = append(records, record{offsetKey(g.id, from, partition), nil})
	}
	if len(records) == 0 {
		return nil
	}
	if err := m.write(g, records, nil); err != nil {
		return err
	}
	for partition, o := range moved {
		m.dropOffset(g, from, partition)
		m.setOffset(g, to, partition, o)
	}
	return nil
}

// dropTopic deletes the offsets of one topic that are stored under a name.
func (m *machine) dropTopic(g *group, stored string, id uuid.UUID) error {
	var records []record
	var gone []deletedOffset
	for partition, o := range g.offsets[stored] {
		if o.topic == id {
			records = append(records, record{offsetKey(g.id, stored, partition), nil})
			gone = append(gone, deletedOffset{stored, partition})
		}
	}
	if err := m.write(g, records, nil); err != nil {
		return err
	}
	for _, d := range gone {
		m.dropOffset(g, d.topic, d.partition)
	}
	return nil
}

// inTrash reports whether the offsets stored under the name belong to a topic in the trash. They are kept as long as the topic.
func (m *machine) inTrash(name string, o *offset) bool {
	return metadata.IsTrashName(name) && m.image().TopicByID(o.topic) != nil
}

// ofDeletedTopic reports whether an offset belongs to a topic in the trash, even if it has not moved to the hidden name yet.
func (m *machine) ofDeletedTopic(o *offset) bool {
	t := m.image().TopicByID(o.topic)
	return t != nil && t.InTrash()
}

// deleted reports whether nothing is left of a group but its offsets in deleted topics. Such a group is invisible to clients.
func (m *machine) deleted(g *group) bool {
	if g.state != Empty || len(g.members) > 0 || len(g.pending) > 0 || g.stored != nil || len(g.offsets) == 0 {
		return false
	}
	for _, partitions := range g.offsets {
		for _, o := range partitions {
			if !m.ofDeletedTopic(&o) {
				return false
			}
		}
	}
	return true
}

// find returns a group that is visible to clients, or nil.
func (m *machine) find(id string) *group {
	if g := m.groups[id]; g != nil && !m.deleted(g) {
		return g
	}
	return nil
}

// expelAll removes all members of a group, as if their sessions had ended. They rejoin and continue from the committed offsets, instead of
// committing their positions in the topic that had the name before.
func (m *machine) expelAll(g *group, why string) {
	if len(g.members) == 0 {
		return
	}
	for _, mem := range g.ordered() {
		m.expel(g, mem, ErrUnknownMember)
	}
	m.rebalance(g, why)
}

// image returns the node's metadata.
func (m *machine) image() *metadata.Image { return m.cfg.Image() }

// topicIDVersion is the first metadata.version whose releases can read offsets with a topic id.
const topicIDVersion = 2

// encode returns the stored form of an offset.
func (m *machine) encode(o *offset) []byte {
	if m.image().Cluster().MetadataVersion < topicIDVersion {
		plain := *o
		plain.topic = uuid.UUID{}
		return plain.encode()
	}
	return o.encode()
}

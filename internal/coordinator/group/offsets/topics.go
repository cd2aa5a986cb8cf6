package offsets

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Committed offsets belong to a topic id, not to a name (B8). They are stored under the name that the topic has in the metadata, which is
// hidden while the topic is in the trash; and each stored offset contains the id. So a topic that is created under the name of a deleted one
// starts without offsets, and a restored topic has those that it had.
//
// The offsets follow a change of the name as soon as the coordinator learns about it (Follow), or after it has loaded the partition
// (PlaceAll). Requests do not depend on that: settle moves the offsets of their topics first.

// Follow moves or drops the offsets of a changed topic.
func (s *Set) Follow(c *statelog.TopicChange) error {
	err := s.place(c.Name, c)
	if hidden := metadata.TrashName(c.ID); err == nil && c.Name != hidden {
		err = s.place(hidden, c)
	}
	return err
}

// PlaceAll moves all offsets to the current names of their topics. Offsets without an id, which earlier releases have stored, get the id of
// the topic that had the name when they were committed.
func (s *Set) PlaceAll() (err error) {
	for _, name := range slices.Collect(maps.Keys(s.topics)) {
		s.identify(name)
		if failed := s.Place(name); failed != nil {
			err = fmt.Errorf("topic %q: %w", name, failed)
		}
	}
	return err
}

// Place moves the offsets that are stored under a name to the current names of their topics.
func (s *Set) Place(stored string) error { return s.place(stored, nil) }

// identify sets the topic id of the offsets stored under a name that have none. It changes only the in-memory state.
func (s *Set) identify(name string) {
	im := s.host.Image()
	for partition, o := range s.topics[name] {
		if !o.Topic.IsZero() {
			continue
		}
		now := im.ClientTopic(name)
		owner := now
		if now == nil || now.CreatedMs > o.CommitMs {
			for t := range im.Trash() {
				if t.FormerName == name && t.CreatedMs <= o.CommitMs && (owner == now || t.CreatedMs > owner.CreatedMs) {
					owner = t
				}
			}
		}
		if owner != nil {
			o.Topic = owner.ID
			s.topics[name][partition] = o
		}
	}
}

// place moves the offsets that are stored under a name to the current names of their topics, and drops those of topics that were deleted
// permanently. change is the change that causes it, or nil. Offsets of topics that the metadata does not contain yet stay.
func (s *Set) place(stored string, change *statelog.TopicChange) error {
	moves := map[uuid.UUID]string{} // by topic; "" drops the offsets
	im := s.host.Image()
	for partition, o := range s.topics[stored] {
		if change != nil && o.Topic.IsZero() {
			o.Topic = change.ID
			s.topics[stored][partition] = o
		}
		if _, done := moves[o.Topic]; done || o.Topic.IsZero() || change != nil && o.Topic != change.ID {
			continue
		}
		switch t := im.TopicByID(o.Topic); {
		case t != nil && t.Name != stored:
			moves[o.Topic] = t.Name
		case t == nil && (change != nil && change.Deleted || im.Tombstone(o.Topic) != nil):
			moves[o.Topic] = ""
		}
	}
	for id, name := range moves {
		var err error
		switch {
		case name == "":
			err = s.dropTopic(stored, id)
		case metadata.IsTrashName(name):
			err = s.move(stored, name, id)
		default: // another topic may have the offsets there, and be about to get its own from here
			if hidden := metadata.TrashName(id); stored != hidden {
				err = s.move(stored, hidden, id)
			}
			if err == nil {
				err = s.settle(name, id)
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
func (s *Set) settle(name string, id uuid.UUID) error {
	if id.IsZero() {
		return nil
	}
	if t := s.host.Image().TopicByID(id); t == nil || t.Name != name {
		return fmt.Errorf("topic %q with id %s: %w", name, id, ErrUnknownTopic)
	}
	replaced := false
	for partition, o := range s.topics[name] {
		switch {
		case o.Topic.IsZero():
			o.Topic = id
			s.topics[name][partition] = o
		case o.Topic != id:
			if err := s.move(name, metadata.TrashName(o.Topic), o.Topic); err != nil {
				return err
			}
			replaced = true
		}
	}
	if hidden := metadata.TrashName(id); len(s.topics[hidden]) > 0 {
		if err := s.move(hidden, name, id); err != nil {
			return err
		}
		replaced = true
	}
	if replaced {
		s.host.Replaced(name)
	}
	return nil
}

// settled reports whether a committed offset exists and belongs to the topic, so that settle has nothing to do for it.
func (s *Set) settled(topic string, id uuid.UUID, partition int32) bool {
	o, ok := s.topics[topic][partition]
	return ok && o.Topic == id
}

// SettleCommit makes the names of a commit refer to its topics. It returns the ids of those that no longer have their names.
func (s *Set) SettleCommit(commits []Commit) (gone []uuid.UUID, err error) {
	for i := range commits {
		c := &commits[i]
		if s.settled(c.Topic, c.TopicID, c.Partition) || i > 0 && c.TopicID == commits[i-1].TopicID {
			continue
		}
		err := s.settle(c.Topic, c.TopicID)
		if errors.Is(err, ErrUnknownTopic) {
			gone = append(gone, c.TopicID)
		} else if err != nil {
			return nil, err
		}
	}
	return gone, nil
}

// move stores the offsets of one topic under another name. All copies are appended before the first tombstone, so that a log that ends in
// between has every offset; what is already stored under a current name is newer than the copy under a hidden one. The retention of moved
// offsets starts again, because the time in the trash does not count (B9).
func (s *Set) move(from, to string, id uuid.UUID) error {
	var records []statelog.Record
	moved := map[int32]Offset{}
	for partition, o := range s.topics[from] {
		if o.Topic != id {
			continue
		}
		if there, ok := s.topics[to][partition]; ok && there.Topic == id && !metadata.IsTrashName(to) {
			o = there
		}
		o.CommitMs, o.ExpireMs = s.nowMs(), -1
		moved[partition] = o
		records = append(records, s.record(to, partition, o))
	}
	for partition := range moved {
		records = append(records, s.tombstone(from, partition))
	}
	if len(records) == 0 {
		return nil
	}
	if err := s.host.Write(records, nil); err != nil {
		return err
	}
	for partition, o := range moved {
		s.drop(from, partition)
		s.put(to, partition, o)
	}
	return nil
}

// dropTopic deletes the offsets of one topic that are stored under a name.
func (s *Set) dropTopic(stored string, id uuid.UUID) error {
	var gone []Place
	for partition, o := range s.topics[stored] {
		if o.Topic == id {
			gone = append(gone, Place{stored, partition})
		}
	}
	return s.Remove(gone)
}

// inTrash reports whether the offsets stored under the name belong to a topic in the trash. They are kept as long as the topic.
func (s *Set) inTrash(name string, o *Offset) bool {
	return metadata.IsTrashName(name) && s.host.Image().TopicByID(o.Topic) != nil
}

// ofDeletedTopic reports whether an offset belongs to a topic in the trash, even if it has not moved to the hidden name yet.
func (s *Set) ofDeletedTopic(o *Offset) bool {
	t := s.host.Image().TopicByID(o.Topic)
	return t != nil && t.InTrash()
}

// Hidden reports whether there are offsets, and all of them belong to topics in the trash.
func (s *Set) Hidden() bool {
	for _, partitions := range s.topics {
		for _, o := range partitions {
			if !s.ofDeletedTopic(&o) {
				return false
			}
		}
	}
	return !s.Empty()
}

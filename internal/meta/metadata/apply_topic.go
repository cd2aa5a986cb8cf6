package metadata

import (
	"errors"
	"fmt"
	"maps"
	"strings"
	"unicode/utf8"

	"github.com/chronik-io/chronik/internal/uuid"
)

// maxTopicName is the longest name Kafka allows.
const maxTopicName = 249

// CheckTopicName validates a topic name: 1 to 249 characters of a-z, A-Z, 0-9, '.', '_' and '-', and not "." or "..". The error wraps
// ErrTopicName and gives the reason.
func CheckTopicName(name string) error {
	switch {
	case name == "":
		return fmt.Errorf("%w: the empty string is not allowed", ErrTopicName)
	case name == "." || name == "..":
		return fmt.Errorf("%w: '%s' is not allowed", ErrTopicName, name)
	case len(name) > maxTopicName:
		return fmt.Errorf("%w: the length of '%.64s...' is longer than the max allowed length %d", ErrTopicName, name, maxTopicName)
	}
	for i := 0; i < len(name); i++ {
		c := name[i]
		if (c < 'a' || c > 'z') && (c < 'A' || c > 'Z') && (c < '0' || c > '9') && c != '.' && c != '_' && c != '-' {
			return fmt.Errorf("%w: %q contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'", ErrTopicName, name)
		}
	}
	return nil
}

// canCollide reports whether metric systems, which replace '.' with '_', may confuse the name with another one.
func canCollide(name string) bool { return strings.ContainsAny(name, "._") && !IsTrashName(name) }

// unify returns the canonical form of a name, which is the same for all names that collide.
func unify(name string) string { return strings.ReplaceAll(name, ".", "_") }

func (e *TopicCreated) apply(b *Batch) error {
	if err := b.checkFreeName(e.Name); err != nil {
		return err
	}
	switch {
	case e.TopicID.IsZero():
		return errors.New("topic id is zero")
	case len(e.Partitions) == 0:
		return errors.New("no partitions")
	}
	if b.topicByID(e.TopicID) != nil {
		return fmt.Errorf("topic id %s is in use", e.TopicID)
	}
	if _, ok := b.tombstones.get(idIndex(e.TopicID)); ok {
		return fmt.Errorf("topic id %s belongs to a deleted topic", e.TopicID)
	}
	if err := checkStrings(e.Configs); err != nil {
		return err
	}
	if err := b.checkOrigin(e); err != nil {
		return err
	}
	for i := range e.Partitions {
		if err := b.checkNewPartition(&e.Partitions[i]); err != nil {
			return fmt.Errorf("partition %d: %w", i, err)
		}
	}
	t := &Topic{Name: e.Name, ID: e.TopicID, Internal: e.Internal, CreatedMs: e.TimestampMs,
		Partitions: make([]*Partition, 0, len(e.Partitions))}
	if e.Mirror != nil {
		t.Mirror = &TopicMirror{MirrorOrigin: *e.Mirror, State: MirrorCopying}
		b.include(t)
	}
	t.hash = t.entity().hash()
	b.exchange(Hash{}, t.hash)
	if b.created == nil {
		b.created = make(map[uuid.UUID]bool)
	}
	b.created[t.ID] = true
	b.tally.countTopic(t, 1)
	b.putTopic(t)
	if canCollide(t.Name) {
		b.collisions.put([]byte(unify(t.Name)), t.Name)
	}
	for i := range e.Partitions {
		b.setPartition(t, int32(i), newPartition(&e.Partitions[i]))
	}
	b.setConfig(Resource{ResourceTopic, e.Name}, maps.Clone(e.Configs))
	return nil
}

func (e *PartitionsAdded) apply(b *Batch) error {
	t, err := b.checkTopic(e.Name, e.TopicID)
	if err != nil {
		return err
	}
	if t.InTrash() {
		return errors.New("the topic is in the trash")
	}
	if t.MirrorState() == MirrorClosing {
		return errors.New("the cut-over of the topic is in progress")
	}
	if err := checkFirstEpochs(e.Partitions, t.ReadOnly()); err != nil {
		return err
	}
	if int(e.First) != len(t.Partitions) || len(e.Partitions) == 0 {
		return fmt.Errorf("%d partitions starting at %d do not follow the topic's %d", len(e.Partitions), e.First, len(t.Partitions))
	}
	for i := range e.Partitions {
		if err := b.checkNewPartition(&e.Partitions[i]); err != nil {
			return fmt.Errorf("partition %d: %w", int(e.First)+i, err)
		}
	}
	t = b.own(t, len(e.Partitions))
	for i := range e.Partitions {
		b.setPartition(t, e.First+int32(i), newPartition(&e.Partitions[i]))
	}
	return nil
}

func (e *TopicDeleted) apply(b *Batch) error {
	t, err := b.checkTopic(e.Name, e.TopicID)
	if err != nil {
		return err
	}
	b.exclude(t)
	stored := b.removeHeads(t)
	b.setConfig(Resource{ResourceTopic, t.Name}, nil)
	b.topics.remove([]byte(t.Name))
	b.topicIDs.remove(idIndex(t.ID))
	if canCollide(t.Name) {
		b.collisions.remove([]byte(unify(t.Name)))
	}
	delete(b.owned, t.ID)
	b.deleted = append(b.deleted, t)
	b.exchange(t.hash, Hash{})
	for _, p := range t.Partitions {
		b.exchange(p.hash, Hash{})
	}
	b.next.partitionCount -= len(t.Partitions)
	b.tally.countTopic(t, -1)
	if t.InTrash() {
		b.next.trash.Topics--
		b.next.trash.Partitions -= len(t.Partitions)
	}
	tomb := &Tombstone{ID: t.ID, Name: t.Label(), DeletedMs: e.TimestampMs}
	if b.next.store != nil { // also without heads, because uploads precede them
		tomb.Stored, tomb.StoredBytes = true, stored
	}
	tomb.hash = tomb.entity().hash()
	b.exchange(Hash{}, tomb.hash)
	b.tombstones.put(idIndex(t.ID), tomb)
	return nil
}

func (e *TombstonesPurged) apply(b *Batch) error {
	seen := make(map[uuid.UUID]bool, len(e.TopicIDs))
	for _, id := range e.TopicIDs {
		if _, ok := b.tombstones.get(idIndex(id)); !ok || seen[id] {
			return fmt.Errorf("topic id %s has no tombstone, or is listed twice", id)
		}
		seen[id] = true
	}
	for _, id := range e.TopicIDs {
		tomb, _ := b.tombstones.get(idIndex(id))
		b.exchange(tomb.hash, Hash{})
		b.tombstones.remove(idIndex(id))
	}
	return nil
}

// checkTopic returns the topic of an event, whose name and id must match.
func (b *Batch) checkTopic(name string, id uuid.UUID) (*Topic, error) {
	t := b.topicByID(id)
	if t == nil {
		return nil, fmt.Errorf("no topic with id %s", id)
	}
	if t.Name != name {
		return nil, fmt.Errorf("topic id %s belongs to %q", id, t.Name)
	}
	return t, nil
}

// checkStrings rejects strings that are not UTF-8: JSON would not preserve them in the log.
func checkStrings(m map[string]string) error {
	for k, v := range m {
		if !utf8.ValidString(k) || !utf8.ValidString(v) {
			return fmt.Errorf("setting %q is not UTF-8", k)
		}
	}
	return nil
}

package metadata

import (
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/uuid"
)

// trashPrefix starts the hidden name of a topic in the trash. It is invalid in the name of a topic, and sorts after all valid characters.
const trashPrefix = "~"

// TrashName returns the hidden name of a topic while it is in the trash.
func TrashName(id uuid.UUID) string { return trashPrefix + id.String() }

// IsTrashName reports whether the name is the hidden name of a topic in the trash. Clients must not be able to use such names.
func IsTrashName(name string) bool { return strings.HasPrefix(name, trashPrefix) }

// TopicTrashed deletes a topic for clients, but keeps its data: the topic gets a hidden name, which frees its own. It remains a topic with
// partitions, leaders, ISRs and settings (B7, B9) until TopicRestored or TopicDeleted.
type TopicTrashed struct {
	Name    string    `json:"name"`
	TopicID uuid.UUID `json:"topicId"`
	// TrashName is TrashName(TopicID).
	TrashName   string `json:"trashName"`
	TimestampMs int64  `json:"timestampMs"`
}

// TopicRestored takes a topic out of the trash. Name must be unused; it may differ from the former name.
type TopicRestored struct {
	TopicID     uuid.UUID `json:"topicId"`
	Name        string    `json:"name"`
	TimestampMs int64     `json:"timestampMs"`
}

func (*TopicTrashed) Type() string  { return "TopicTrashed" }
func (*TopicRestored) Type() string { return "TopicRestored" }

func (*TopicTrashed) Version() int  { return 1 }
func (*TopicRestored) Version() int { return 1 }

func (e *TopicTrashed) Key() string  { return topicKey(e.Name) }
func (e *TopicRestored) Key() string { return topicKey(e.Name) }

func (*TopicTrashed) since() int32  { return 2 }
func (*TopicRestored) since() int32 { return 2 }

func (e *TopicTrashed) appendFields(w *jsonWriter) {
	w.str("name", e.Name)
	w.uuid("topicId", e.TopicID)
	w.str("trashName", e.TrashName)
	w.int("timestampMs", e.TimestampMs)
}

func (e *TopicRestored) appendFields(w *jsonWriter) {
	w.uuid("topicId", e.TopicID)
	w.str("name", e.Name)
	w.int("timestampMs", e.TimestampMs)
}

func (e *TopicTrashed) apply(b *Batch) error {
	t, err := b.checkTopic(e.Name, e.TopicID)
	switch {
	case err != nil:
		return err
	case t.InTrash():
		return errors.New("the topic is already in the trash")
	case t.Internal:
		return errors.New("the topic is internal")
	case e.TrashName != TrashName(e.TopicID):
		return fmt.Errorf("the hidden name of the topic is %q, not %q", TrashName(e.TopicID), e.TrashName)
	}
	b.exclude(t)
	b.rename(t, e.TrashName, func(t *Topic) {
		t.FormerName, t.TrashedMs, t.TrashedOffset = e.Name, e.TimestampMs, b.offset
		if t.MirrorState() == MirrorCopying {
			t.Mirror = t.Mirror.withState(MirrorPaused)
		}
	})
	b.next.renamedMs = max(b.next.renamedMs, e.TimestampMs)
	b.next.trash.Topics++
	b.next.trash.Partitions += len(t.Partitions)
	return nil
}

func (e *TopicRestored) apply(b *Batch) error {
	t := b.topicByID(e.TopicID)
	if t == nil || !t.InTrash() {
		return fmt.Errorf("no topic with id %s is in the trash", e.TopicID)
	}
	if err := b.checkFreeName(e.Name); err != nil {
		return err
	}
	b.next.trash.Topics--
	b.next.trash.Partitions -= len(t.Partitions)
	b.next.renamedMs = max(b.next.renamedMs, e.TimestampMs)
	b.rename(t, e.Name, func(t *Topic) {
		if b.next.cluster.MetadataVersion >= LossVersion {
			t.rememberName()
		}
		t.PausedMs += max(e.TimestampMs-t.TrashedMs, 0)
		t.RestoredMs = e.TimestampMs
		t.FormerName, t.TrashedMs, t.TrashedOffset = "", 0, 0
		b.include(t)
	})
	return nil
}

// maxEarlierNames bounds Topic.EarlierNames.
const maxEarlierNames = 8

// rememberName records the former name of a topic that is about to be restored (F12).
func (t *Topic) rememberName() {
	if slices.Contains(t.EarlierNames, t.FormerName) {
		return
	}
	if n := len(t.EarlierNames); n == 0 || n == maxEarlierNames {
		t.EarlierNames, t.ForgottenMs = nil, max(t.ForgottenMs, t.RestoredMs)
	}
	t.EarlierNames = append(slices.Clip(t.EarlierNames), t.FormerName)
}

// MayHaveHad reports whether a topic that was restored since a time, in Unix milliseconds, may have had the name before that restoration.
func (t *Topic) MayHaveHad(name string, sinceMs int64) bool {
	return len(t.EarlierNames) == 0 || t.ForgottenMs > 0 && t.ForgottenMs >= sinceMs || slices.Contains(t.EarlierNames, name)
}

// checkFreeName returns an error unless the name is available for a topic.
func (b *Batch) checkFreeName(name string) error {
	if err := CheckTopicName(name); err != nil {
		return err
	}
	if _, ok := b.topics.get([]byte(name)); ok {
		return errors.New("the topic already exists")
	}
	if other, ok := b.collisions.get([]byte(unify(name))); ok {
		return fmt.Errorf("the name collides with %q", other)
	}
	return nil
}

// rename gives a topic a new, unused name and applies edit. The records of its partitions and settings contain the
// name, so they all change too.
func (b *Batch) rename(t *Topic, name string, edit func(t *Topic)) {
	t = b.own(t, 0)
	old := Resource{ResourceTopic, t.Name}
	settings := b.config(old)
	b.setConfig(old, nil)
	b.topics.remove([]byte(t.Name))
	if canCollide(t.Name) {
		b.collisions.remove([]byte(unify(t.Name)))
	}
	b.exchange(t.hash, Hash{})
	b.tally.bytes.Topics += TopicBytes(name) - TopicBytes(t.Name)
	t.Name = name
	edit(t)
	t.hash = t.entity().hash()
	b.exchange(Hash{}, t.hash)
	b.putTopic(t)
	if canCollide(name) {
		b.collisions.put([]byte(unify(name)), name)
	}
	for n, p := range t.Partitions {
		b.setPartition(t, int32(n), p.clone())
	}
	b.setConfig(Resource{ResourceTopic, name}, settings)
	if b.renamed == nil {
		b.renamed = make(map[uuid.UUID]bool)
	}
	b.renamed[t.ID] = true
}

// InTrash reports whether the topic was deleted for clients and can be restored. Its Name is then hidden.
func (t *Topic) InTrash() bool { return IsTrashName(t.Name) }

// Label returns the name under which users know the topic: the former name of a topic in the trash, otherwise its name.
func (t *Topic) Label() string {
	if t.InTrash() {
		return t.FormerName
	}
	return t.Name
}

// LabelOf returns the name under which users know the topic with an id, which may be in the trash, and "" if there is none.
func (im *Image) LabelOf(id uuid.UUID) string {
	if t := im.TopicByID(id); t != nil {
		return t.Label()
	}
	return ""
}

// TrashSize is the number of topics in the trash, and of their partitions.
type TrashSize struct{ Topics, Partitions int }

// TrashSize returns the size of the trash. TopicCount and PartitionCount include it.
func (im *Image) TrashSize() TrashSize { return im.trash }

// TrashUsedMs returns when a topic was last put in the trash or restored, in Unix milliseconds. Topics that no longer exist may not count.
func (im *Image) TrashUsedMs() int64 { return im.renamedMs }

// Trash returns the topics in the trash in the order of their hidden names.
func (im *Image) Trash() iter.Seq[*Topic] { return im.topicsFrom(trashPrefix) }

// ClientTopics returns the topics that clients can see, which are all but those in the trash, sorted by name.
func (im *Image) ClientTopics() iter.Seq[*Topic] { return im.ClientTopicsFrom("") }

// ClientTopicsFrom returns the topics that clients can see and whose name is at or after from, sorted by name.
func (im *Image) ClientTopicsFrom(from string) iter.Seq[*Topic] {
	return func(yield func(*Topic) bool) {
		for t := range im.topicsFrom(from) {
			if t.InTrash() || !yield(t) { // hidden names come last
				return
			}
		}
	}
}

// ClientTopic returns the topic that clients see under the name, or nil. Requests of clients must use it instead of Topic, because they may
// contain a hidden name.
func (im *Image) ClientTopic(name string) *Topic { return visible(im.Topic(name)) }

// ClientTopicByID returns the topic with the given id, or nil if it does not exist or is in the trash.
func (im *Image) ClientTopicByID(id uuid.UUID) *Topic { return visible(im.TopicByID(id)) }

func visible(t *Topic) *Topic {
	if t == nil || t.InTrash() {
		return nil
	}
	return t
}

package metadata

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/uuid"
)

// MaxRestoreTopics bounds Restore.Only.
const MaxRestoreTopics = 1000

// RestoredTopic selects a topic of a backup by the id that it has there, and names the topic that the restore creates from it.
type RestoredTopic struct {
	ID   uuid.UUID `json:"id"`
	Name string    `json:"name"`
	// Former is its name in the backup.
	Former string `json:"former"`
}

// Whole reports whether the restore is that of a whole cluster, and not of single topics.
func (r *Restore) Whole() bool { return len(r.Only) == 0 }

// WholeRestore returns the restore that runs if it is that of a whole cluster, and otherwise nil.
func (im *Image) WholeRestore() *Restore {
	if r := im.Restore(); r != nil && r.Whole() {
		return r
	}
	return nil
}

// mark returns PartitionRestore.ID of the restore's partitions.
func (r *Restore) mark() int64 {
	if r.Whole() {
		return 0
	}
	return r.ID
}

// Created reports whether the restore, which may be nil, has created a partition. r must be the last one.
func (r *Restore) Created(p *Partition) bool {
	return r != nil && p.Restore != nil && p.Restore.ID == r.mark()
}

// Restoring reports whether the topic belongs to a restore that runs.
func (t *Topic) Restoring() bool { return len(t.Partitions) > 0 && t.Partitions[0].Restoring() }

// Reads reports whether a backup of this cluster is the source of the restore, which may be nil.
func (r *Restore) Reads(b *Backup) bool {
	return r != nil && !r.Whole() && b.Random == r.Random && (b.StoredAs == r.Backup || b.StoredAs == 0 && b.Number == r.Backup)
}

// Reserves reports whether the restore, which may be nil, gives a topic this name or one that collides with it.
func (r *Restore) Reserves(name string) bool {
	return r != nil && slices.ContainsFunc(r.Only, func(t RestoredTopic) bool { return unify(t.Name) == unify(name) })
}

// startOfTopics begins a restore of single topics. Producer ids stay as they are.
func (b *Batch) startOfTopics(r Restore) error {
	switch {
	case b.next.Restore() != nil || !slices.ContainsFunc(b.next.backups, r.Reads):
		return errors.New("another restore runs, or the backup no longer exists")
	case len(r.Only) > MaxRestoreTopics || r.UntilMs < 0:
		return fmt.Errorf("more than %d topics are selected, or the time is negative", MaxRestoreTopics)
	}
	names, ids := map[string]bool{}, map[uuid.UUID]bool{}
	for _, t := range r.Only {
		if err := cmp.Or(checkStoreText("a name", t.Name), checkStoreText("a name", t.Former)); err != nil {
			return err
		}
		if names[unify(t.Name)] || ids[t.ID] {
			return fmt.Errorf("topic %q is selected twice, or collides with another", t.Name)
		}
		names[unify(t.Name)], ids[t.ID] = true, true
	}
	r.ID, r.Phase, r.FirstProducerID = b.offset, RestoreTopics, 0
	if last := b.next.LastRestore(); last != nil { // nodes may still hold blocks of ids from before a whole restore
		r.FirstProducerID = last.FirstProducerID
	}
	b.setRestore(r)
	return nil
}

// topicsOf returns the topics of the restore that runs.
func (b *Batch) topicsOf(r *Restore) []*Topic {
	return slices.DeleteFunc(b.clientTopics(), func(t *Topic) bool { return !r.Whole() && !t.Restoring() })
}

package controller

import (
	"context"
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/placement"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// A restore of topics does not begin if it would fill a disk beyond RestorePlanPercent, and stops at RestoreStopPercent, unless it is
// small. By default, the trash is emptied at 85 %.
const (
	RestorePlanPercent = 75
	RestoreStopPercent = 80
)

// smallRestore returns the bytes that a restore may put on a disk however full that is: a twentieth of its free space, but not so much
// that the trash is emptied because of them.
func (u *Usage) smallRestore() int64 {
	bytes := (u.Capacity - u.Used) / 20
	if left := u.Capacity/100*placement.DiskLimitPercent - u.Used; left >= 0 {
		return min(bytes, left)
	}
	return bytes
}

// SpareBytes is FreeBytes for a restore of topics: what it may put on each disk.
func (rs *Restores) SpareBytes(ctx context.Context) (spare []int64) {
	for _, u := range rs.readDisks(ctx, rs.log.Image()).brokers {
		if u.Capacity > 0 {
			spare = append(spare, u.spareBytes())
		}
	}
	return spare
}

func (u *Usage) spareBytes() int64 {
	return max(u.Capacity/100*RestorePlanPercent-u.Used, u.smallRestore())
}

// CheckTopicsRestorable returns a refusal unless the cluster can restore single topics at all.
func CheckTopicsRestorable(im *metadata.Image) error {
	if v := im.Cluster().MetadataVersion; v < metadata.TopicRestoreVersion {
		return refuse(metadata.ErrVersion, "Single topics cannot be restored at metadata.version %d."+finalizeHint, v)
	}
	return CheckRestorable(im)
}

// CheckTopicRestore returns a refusal unless a restore of topics can begin now.
func (rs *Restores) CheckTopicRestore(im *metadata.Image, r *metadata.Restore) error {
	if err := CheckTopicsRestorable(im); err != nil {
		return err
	}
	switch total := clientPartitions(im) + int(r.Partitions); {
	case im.Restore() != nil:
		return refuse(ErrRestoreRefused, "Another restore has not ended. See: chronikctl backup restore")
	case !slices.ContainsFunc(im.Backups(), r.Reads):
		return refuse(ErrRestoreRefused, "Backup %d no longer exists. See: chronikctl backup list", r.Backup)
	case total > rs.topics.limits.Partitions:
		return refuse(ErrRestoreRefused, "The cluster would have %d partitions, and can have at most %d.", total, rs.topics.limits.Partitions)
	}
	for _, t := range r.Only {
		err := checkNewName(im, t.Name, false)
		if err == nil && im.Topic(t.Name) != nil {
			return refuse(ErrRestoreRefused, "Topic %s exists, and a restore only creates topics. Choose another name with --as.", t.Name)
		} else if err == nil {
			err = checkUnreserved(im, t.Name, uuid.UUID{})
		}
		if err != nil {
			return refuse(ErrRestoreRefused, "%s", err)
		}
	}
	return nil
}

// ResumeTopicRestore is ResumeRestore for the restore of topics with an id.
func (rs *Restores) ResumeTopicRestore(ctx context.Context, id int64, skipMissing bool) error {
	return rs.changeRestore(ctx, ofTopics(id), resuming(skipMissing))
}

// CancelTopicRestore is CancelRestore for the restore of topics with an id.
func (rs *Restores) CancelTopicRestore(ctx context.Context, id int64) error {
	return rs.changeRestore(ctx, ofTopics(id), cancelling)
}

func ofTopics(id int64) func(*metadata.Restore) bool {
	return func(r *metadata.Restore) bool { return r.ID == id && !r.Whole() }
}

// CheckRestoreRoom returns ErrRestoreRefused if a restore of topics downloads records to a disk that has reached RestoreStopPercent. A
// broker that does not answer is left to the next call.
func (rs *Restores) CheckRestoreRoom(ctx context.Context) error {
	im := rs.log.Image()
	receiving := map[int32]int64{}
	for t := range im.ClientTopics() {
		for _, p := range t.Partitions {
			if p.NeedsFilling() && !p.Restore.From.Tiered && p.Restore.From.Bytes > 0 {
				for _, id := range p.Replicas {
					receiving[id] += p.Restore.From.Bytes
				}
			}
		}
	}
	if len(receiving) == 0 {
		return nil
	}
	usage := rs.readDisks(ctx, im).brokers
	for b := range im.Brokers() {
		if u := usage[b.ID]; receiving[b.ID] > u.smallRestore() && u.Capacity > 0 && u.Used*100 >= u.Capacity*RestoreStopPercent {
			return refuse(ErrRestoreRefused, "The disk of node %d is %d %% full, and a restore stops at %d %%. Free space, then resume it.", b.ID,
				u.Used*100/u.Capacity, RestoreStopPercent)
		}
	}
	return nil
}

// checkNotRestored refuses a name that a restore of topics has reserved, while no topic has it.
func checkNotRestored(im *metadata.Image, name string) error {
	if im.Restore().Reserves(name) && im.Topic(name) == nil {
		return refuse(ErrRestoring, "The name %s is reserved for a topic that is being restored. See: chronikctl backup restore", name)
	}
	return nil
}

// checkBeside refuses events that would disturb a restore of topics, unless they are its own.
func (d *draft) checkBeside(im *metadata.Image, events []metadata.Event) error {
	if r := im.Restore(); r == nil || r.Whole() || d.restores {
		return nil
	}
	for _, ev := range events {
		if err := checkBesideTopicRestore(im, ev); err != nil {
			return err
		}
	}
	return nil
}

// checkBesideTopicRestore refuses an event that would take a name of a restore of topics, or delete or change one of its topics.
func checkBesideTopicRestore(im *metadata.Image, event metadata.Event) error {
	var name string
	switch ev := event.(type) {
	case *metadata.TopicCreated:
		return checkNotRestored(im, ev.Name)
	case *metadata.TopicRestored:
		return checkNotRestored(im, ev.Name)
	case *metadata.TopicDeleted:
		name = ev.Name
	case *metadata.TopicTrashed:
		name = ev.Name
	case *metadata.PartitionsAdded:
		name = ev.Name
	case *metadata.ConfigChanged:
		if ev.Resource == metadata.ResourceTopic {
			name = ev.Name
		}
	}
	if t := im.Topic(name); t != nil && t.Restoring() {
		return refuse(ErrRestoring, "Topic %s cannot be changed or deleted while it is being restored. Wait for the end, or run: chronikctl backup restore --cancel", name)
	}
	return nil
}

package controller

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// Restores takes the restore of a backup through its phases (S17).
type Restores struct {
	*proposer
	settings  *settingRules
	topics    *topicRules
	readDisks func(context.Context, *metadata.Image) *disks

	// Users, ACLs and settings return through the operations that serve clients.
	alterUser    func(d *draft, name string, changes []CredentialChange) error
	createACLs   func(context.Context, []metadata.ACL) ([]error, error)
	alterConfigs func(ctx context.Context, resources []ResourceChanges, validateOnly bool) ([]error, error)
}

// Reasons for refusals around a restore.
var (
	// ErrRestoreRefused means that a restore cannot begin or continue as the cluster or the backup are.
	ErrRestoreRefused = errors.New("cannot restore")
	// ErrRestoring refuses a change that has to wait for the end of a restore.
	ErrRestoring = errors.New("the cluster is being restored")
)

// CheckRestorable returns a refusal unless the cluster can restore backups at all.
func CheckRestorable(im *metadata.Image) error {
	switch v := im.Cluster().MetadataVersion; {
	case v < metadata.StoreVersion:
		return refuse(metadata.ErrVersion, "Backups are not available at metadata.version %d."+finalizeHint, v)
	case im.Store() == nil:
		return refuse(ErrRestoreRefused, "This cluster has no store, or has not reached it yet. Its nodes need a [store] section, also to read another one.")
	}
	return nil
}

// CheckRestore returns a refusal unless a backup with that many partitions can be restored now.
func (rs *Restores) CheckRestore(im *metadata.Image, partitions int) error {
	if err := CheckRestorable(im); err != nil {
		return err
	}
	var found []string
	for _, m := range im.Mirrors() {
		found = append(found, "mirror "+m.Name)
	}
	for t := range im.ClientTopics() {
		if !t.Internal {
			found = append(found, "topic "+t.Name)
		}
	}
	switch {
	case im.Restore() != nil:
		return refuse(ErrRestoreRefused, "Another restore has not ended.")
	case len(found) > 5:
		return refuse(ErrRestoreRefused, "The cluster is not empty: it has %s and %d more. Restore into a new cluster.", strings.Join(found[:5], ", "), len(found)-5)
	case len(found) > 0:
		return refuse(ErrRestoreRefused, "The cluster is not empty: it has %s. Delete what clients have created too early, or restore into a new cluster.",
			strings.Join(found, ", "))
	case clientPartitions(im)+partitions > rs.topics.limits.Partitions:
		return refuse(ErrRestoreRefused, "The backup has %d partitions, and a cluster can have at most %d.", partitions, rs.topics.limits.Partitions)
	}
	return nil
}

// FreeBytes returns the free disk space of the brokers in service that answer.
func (rs *Restores) FreeBytes(ctx context.Context) (free []int64) {
	brokers := rs.readDisks(ctx, rs.log.Image()).brokers
	for _, id := range slices.Sorted(maps.Keys(brokers)) {
		if u := brokers[id]; u.Capacity > 0 {
			free = append(free, u.Capacity-u.Used)
		}
	}
	return free
}

// StartRestore begins a restore.
func (rs *Restores) StartRestore(ctx context.Context, r metadata.Restore) error {
	return rs.proposeRestore(ctx, "start restore", func(d *draft) error {
		var err error
		if r.Whole() {
			err = rs.CheckRestore(d.image(), int(r.Partitions))
		} else {
			err = rs.CheckTopicRestore(d.image(), &r)
		}
		if err != nil {
			return err
		}
		r.StartedMs = rs.nowMs()
		return addChecked(d, &metadata.BackupRestoreStarted{Restore: r}, ErrRestoreRefused)
	})
}

// proposeRestore is propose for the restore's own changes, which checkBesideRestore lets pass.
func (rs *Restores) proposeRestore(ctx context.Context, what string, build func(d *draft) error) error {
	return rs.propose(ctx, what, func(d *draft) error {
		d.restores = true
		return build(d)
	})
}

// addChecked adds an event that the image may refuse, which is then a refusal for the given reason.
func addChecked(d *draft, ev metadata.Event, reason error) error {
	if d.events = append(d.events, ev); d.image() != nil && d.err != nil {
		return refuse(reason, "%s", printableText(d.err.Error()))
	}
	return nil
}

// changeRestore proposes a change of the restore that runs, if it is the expected one and is not being cancelled. edit may return false for
// no change.
func (rs *Restores) changeRestore(ctx context.Context, expected func(*metadata.Restore) bool, edit func(*metadata.BackupRestoreChanged) bool) error {
	return rs.proposeRestore(ctx, "change restore", func(d *draft) error {
		r := d.image().Restore()
		if r == nil || !expected(r) {
			return refuse(ErrInvalidRequest, "This restore does not run.")
		}
		ev := &metadata.BackupRestoreChanged{ID: r.ID, Phase: r.Phase, SkipMissing: r.SkipMissing, Failure: r.Failure}
		if r.Phase == metadata.RestoreCancelling || !edit(ev) {
			return nil
		}
		return addChecked(d, ev, ErrInvalidRequest)
	})
}

func withID(id int64) func(*metadata.Restore) bool {
	return func(r *metadata.Restore) bool { return r.ID == id }
}

func ofBackup(cluster string, backup int64) func(*metadata.Restore) bool {
	return func(r *metadata.Restore) bool { return r.Whole() && r.Cluster == cluster && r.Backup == backup }
}

// AdvanceRestore begins the next phase of a restore.
func (rs *Restores) AdvanceRestore(ctx context.Context, id int64, to metadata.RestorePhase, notes []string) error {
	return rs.changeRestore(ctx, withID(id), func(ev *metadata.BackupRestoreChanged) bool {
		changed := ev.Phase != to
		ev.Phase, ev.Notes = to, printableNotes(notes)
		return changed
	})
}

func printableNotes(notes []string) (shown []string) {
	for _, text := range notes[:min(len(notes), metadata.MaxRestoreNotes)] {
		shown = append(shown, printableText(text))
	}
	return shown
}

// FailRestore stops the controller's part of a restore until it is resumed.
func (rs *Restores) FailRestore(ctx context.Context, id int64, cause string) error {
	return rs.changeRestore(ctx, withID(id), func(ev *metadata.BackupRestoreChanged) bool {
		ev.Failure = printableText(cause)
		return true
	})
}

// ResumeRestore tries again what has failed in a whole restore. skipMissing stays in force once it is set.
func (rs *Restores) ResumeRestore(ctx context.Context, cluster string, backup int64, skipMissing bool) error {
	return rs.changeRestore(ctx, ofBackup(cluster, backup), resuming(skipMissing))
}

func resuming(skipMissing bool) func(*metadata.BackupRestoreChanged) bool {
	return func(ev *metadata.BackupRestoreChanged) bool {
		ev.Failure, ev.Retry, ev.SkipMissing = "", true, ev.SkipMissing || skipMissing
		return true
	}
}

// CancelRestore stops a whole restore for good. EndRestore then deletes its topics.
func (rs *Restores) CancelRestore(ctx context.Context, cluster string, backup int64) error {
	return rs.changeRestore(ctx, ofBackup(cluster, backup), cancelling)
}

func cancelling(ev *metadata.BackupRestoreChanged) bool {
	ev.Phase, ev.Failure = metadata.RestoreCancelling, ""
	return true
}

// ReportFill records the report of a partition's leader. It refuses one of another leader epoch.
func (rs *Restores) ReportFill(ctx context.Context, r metadata.FillReport) error {
	r.Failure = printableText(r.Failure)
	return rs.proposeRestore(ctx, "report restored partition", func(d *draft) error {
		t := d.image().TopicByID(r.TopicID)
		if t == nil {
			return refuse(ErrUnknownTopicID, "The topic no longer exists.")
		}
		return addChecked(d, &metadata.FillReported{Name: t.Name, Report: r}, ErrStaleLeaderEpoch)
	})
}

// EndRestore makes the partitions of a restore writable. If the restore is being cancelled, it deletes its topics instead, at most
// mirrorBatch in one call, and ends it when none is left.
func (rs *Restores) EndRestore(ctx context.Context, id int64, notes []string) error {
	return rs.proposeRestore(ctx, "end restore", func(d *draft) error {
		r := d.image().Restore()
		if r == nil || r.ID != id {
			return refuse(ErrInvalidRequest, "This restore does not run.")
		}
		if r.Phase == metadata.RestoreCancelling {
			if err := rs.destroyRestored(d); err != nil || len(d.events) == mirrorBatch {
				return err
			}
		} else if len(notes) > 0 {
			d.events = append(d.events, &metadata.BackupRestoreChanged{ID: id, Phase: r.Phase, SkipMissing: r.SkipMissing, Notes: printableNotes(notes)})
		}
		return addChecked(d, &metadata.BackupRestoreEnded{ID: id, TimestampMs: rs.nowMs()}, ErrInvalidRequest)
	})
}

func (rs *Restores) destroyRestored(d *draft) error {
	for t := range d.image().ClientTopics() {
		if !t.Restoring() || len(d.events) == mirrorBatch {
			continue
		}
		if err := rs.topics.destroy(d, t); err != nil {
			return err
		}
	}
	return nil
}

// checkBesideRestore refuses a draft that would create, delete or change topics of clients while a whole restore runs, or those of a
// restore of topics. Replicas may move.
func checkBesideRestore(working *metadata.Image, d *draft) error {
	if d.restores || working.Restore() == nil {
		return nil
	}
	if !working.Restore().Whole() {
		return d.checkBeside(working, d.events)
	}
	restored := func(name string) bool {
		t := working.Topic(name)
		return t != nil && t.Partitions[0].Restoring()
	}
	for _, event := range d.events {
		var disturbs bool
		switch ev := event.(type) {
		case *metadata.TopicCreated:
			disturbs = !ev.Internal
		case *metadata.TopicDeleted:
			disturbs = restored(ev.Name)
		case *metadata.ConfigChanged:
			disturbs = ev.Resource == metadata.ResourceTopic && restored(ev.Name)
		case *metadata.TopicTrashed, *metadata.TopicRestored, *metadata.PartitionsAdded, *metadata.MirrorCreated:
			disturbs = true
		}
		if disturbs {
			return refuse(ErrRestoring, "Topics and mirrors cannot be created or changed while the cluster is being restored from a backup. "+
				"Wait for the end: chronikctl backup restore")
		}
	}
	return nil
}

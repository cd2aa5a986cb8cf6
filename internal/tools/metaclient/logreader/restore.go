package logreader

import (
	"fmt"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// describeRestore describes an event of the restore of a backup on one line, and returns "" for other events.
func describeRestore(event metadata.Event) string {
	switch ev := event.(type) {
	case *metadata.BackupRestoreStarted:
		return fmt.Sprintf("restore of backup %d of cluster %s started, from %s", ev.Restore.Backup, ev.Restore.Cluster, ev.Restore.From)
	case *metadata.BackupRestoreChanged:
		return describeRestoreChange(ev)
	case *metadata.BackupRestoreEnded:
		return "restore ended"
	case *metadata.TopicFromBackup:
		return fmt.Sprintf("topic %s created from the backup, partitions: %d", ev.Topic.Name, len(ev.Topic.Partitions))
	case *metadata.FillReported:
		return fmt.Sprintf("%s-%d %s", ev.Name, ev.Report.Partition, describeFill(&ev.Report))
	}
	return ""
}

func describeRestoreChange(ev *metadata.BackupRestoreChanged) string {
	switch {
	case ev.Failure != "":
		return "restore failed: " + ev.Failure
	case ev.Retry && ev.SkipMissing:
		return "restore resumed; it skips what is missing"
	case ev.Retry:
		return "restore resumed"
	}
	return fmt.Sprintf("restore is in the phase %s", ev.Phase)
}

func describeFill(r *metadata.FillReport) string {
	switch r.Outcome {
	case metadata.FillSkipped:
		return fmt.Sprintf("begins at offset %d, after a lost object of the backup", r.Offset)
	case metadata.FillGap:
		return fmt.Sprintf("lacks offsets %d to %d, which the backup has lost", r.GapFrom, r.Offset-1)
	case metadata.FillCut:
		return fmt.Sprintf("is cut before offset %d", r.Offset)
	case metadata.FillRefused:
		return "cannot be restored: " + r.Failure
	case metadata.FillStored:
		return "is copied from the backup"
	}
	return fmt.Sprintf("is restored up to offset %d", r.Offset)
}

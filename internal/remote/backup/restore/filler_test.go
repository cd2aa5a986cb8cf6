package restore

import (
	"context"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/backup/restore/steps"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/uuid"
)

// failing is a steps.Controller that can only fail a restore.
type failing struct {
	steps.Controller
	t  *testing.T
	im *metadata.Image
}

func (c *failing) apply(events ...metadata.Event) {
	for _, ev := range events {
		var err error
		if c.im, _, err = metadata.Apply(c.im, metadata.Entry{Offset: c.im.Offset() + 1, Event: ev}); err != nil {
			c.t.Fatal(err)
		}
	}
}

func (c *failing) Image() *metadata.Image { return c.im }

func (c *failing) FailRestore(_ context.Context, id int64, cause string) error {
	c.apply(&metadata.BackupRestoreChanged{ID: id, Phase: metadata.RestoreRecords, Failure: cause})
	return nil
}

func TestAFullDiskStopsTheFillingUntilItIsResumed(t *testing.T) {
	c, id, one := &failing{t: t, im: metadata.Empty()}, uuid.UUID{1}, []int32{1}
	c.apply(&metadata.BrokerRegistered{BrokerID: 1, Incarnation: id, DiskID: id},
		&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.TopicRestoreVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: id}}},
		&metadata.StoreCreated{URL: "/store", TimestampMs: 1}, &metadata.BackupCommitted{Backup: metadata.Backup{Number: 1}},
		&metadata.BackupRestoreStarted{Restore: metadata.Restore{From: "/store", Backup: 1, Only: []metadata.RestoredTopic{{ID: uuid.UUID{2}, Name: "t"}}}},
		&metadata.TopicFromBackup{FirstEpochs: []int32{metadata.MirrorEpochGap},
			Topic: metadata.TopicCreated{Name: "t", TopicID: id, TimestampMs: 1, Partitions: []metadata.PartitionState{{Replicas: one, ISR: one, Leader: 1}}},
			Heads: []metadata.HeadChange{{Sequence: 1, Manifest: metadata.ManifestRef{Sequence: 1}, End: 10, Bytes: 100}}})
	resume := &metadata.BackupRestoreChanged{ID: c.im.Restore().ID, Phase: metadata.RestoreRecords, Retry: true}
	c.apply(resume)
	f := NewFiller(FillerOptions{NodeID: 1})
	x := steps.Direction{Controller: c, CheckRoom: func(context.Context) error { return refuse("The disk is full.") }}
	if err := x.Step(t.Context()); err != nil || c.im.Restore().Failure != "The disk is full." {
		t.Fatalf("the step returns %v, and leaves %+v", err, c.im.Restore())
	}
	if _, fills := f.wanted(c.im, partition.ID{Topic: id}); fills {
		t.Error("the leader continues")
	}
	c.apply(resume)
	if _, fills := f.wanted(c.im, partition.ID{Topic: id}); !fills {
		t.Error("the leader does not resume")
	}
}

package controller

import (
	"bytes"
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// restoreRig is a cluster of two brokers that restores the topic "t" of a backup that was taken an hour ago.
type restoreRig struct {
	*testing.T
	c   *Controller
	log *memoryLog
	id  int64
	now time.Time
}

func newRestoreRig(t *testing.T, edit func(*BackupTopic)) *restoreRig {
	c, log := cluster(t, 2, nil)
	r := &restoreRig{T: t, c: c, log: log, now: time.UnixMilli(1 << 40)}
	c.now = func() time.Time { return r.now }
	restore := metadata.Restore{From: "/old", Cluster: "old", Backup: 7, TakenMs: r.now.Add(-time.Hour).UnixMilli(), FirstProducerID: 5 + metadata.RestoreProducerGap}
	expect(t, "before version 4", c.Restores.StartRestore(t.Context(), restore), metadata.ErrVersion)
	expect(t, "found", c.propose(t.Context(), "found", func(d *draft) error {
		return d.add(&metadata.ClusterFounded{ClusterID: "new", MetadataVersion: metadata.StoreVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}}})
	}), nil)
	expect(t, "without a store", c.Restores.StartRestore(t.Context(), restore), ErrRestoreRefused)
	expect(t, "store", c.Store.CreateStore(t.Context(), "/new"), nil)
	expect(t, "start", c.Restores.StartRestore(t.Context(), restore), nil)
	expect(t, "a second restore", c.Restores.StartRestore(t.Context(), restore), ErrRestoreRefused)
	r.id = c.Image().Restore().ID
	old := &metadata.Partition{Replicas: []int32{4, 5, 6}, LeaderEpoch: 9}
	saved := BackupTopic{Topic: &metadata.Topic{Name: "t", PausedMs: 11, Partitions: []*metadata.Partition{old, old}},
		Heads: []metadata.HeadChange{{TopicID: uuid.UUID{1}, Partition: 1, Sequence: 3, Manifest: metadata.ManifestRef{Sequence: 3}, End: 10, EndEpoch: 9, Bytes: 100}}}
	edit(&saved)
	for range 2 { // a new controller repeats it
		expect(t, "topics", c.Restores.RestoreTopics(t.Context(), r.id, []BackupTopic{saved}), nil)
	}
	expect(t, "phase", c.Restores.AdvanceRestore(t.Context(), r.id, metadata.RestoreRecords, nil), nil)
	return r
}

func (r *restoreRig) topic() *metadata.Topic { return r.c.Image().Topic("t") }

// report sends a report about partition 1 in its current leader epoch plus shift.
func (r *restoreRig) report(shift int32, report metadata.FillReport) error {
	report.TopicID, report.Partition, report.LeaderEpoch = r.topic().ID, 1, r.topic().Partitions[1].LeaderEpoch+shift
	return r.c.Restores.ReportFill(r.Context(), report)
}

func (r *restoreRig) filled() metadata.FillReport {
	sequence := r.c.Image().Head(r.topic().ID, 1).NextSequence()
	return metadata.FillReport{Outcome: metadata.FillComplete, Offset: 12,
		Head: &metadata.HeadChange{Sequence: sequence, Manifest: metadata.ManifestRef{Sequence: sequence}, End: 10, Bytes: 100}}
}

func (r *restoreRig) end() error {
	expect(r, "phase", r.c.Restores.AdvanceRestore(r.Context(), r.id, metadata.RestoreOffsets, nil), nil)
	r.checkSnapshot()
	defer r.checkSnapshot()
	return r.c.Restores.EndRestore(r.Context(), r.id, nil)
}

func (r *restoreRig) checkSnapshot() {
	var file, again bytes.Buffer
	expect(r, "encode", r.c.Image().Encode(&file), nil)
	back, err := metadata.Decode(bytes.NewReader(file.Bytes()))
	if err != nil || back.Hash() != r.c.Image().Hash() || back.Encode(&again) != nil || !bytes.Equal(file.Bytes(), again.Bytes()) {
		r.Fatalf("the image does not survive a snapshot: %v", err)
	}
}

func TestRestoreEndsWhenAllIsFilled(t *testing.T) {
	r := newRestoreRig(t, func(b *BackupTopic) {
		b.Topic.Mirror = &metadata.TopicMirror{MirrorOrigin: metadata.MirrorOrigin{MirrorID: uuid.UUID{2}, MirrorName: "m", SourceName: "t"}, State: metadata.MirrorCopying}
	})
	expect(t, "too early", r.end(), ErrInvalidRequest)
	expect(t, "a former leader", r.report(-1, r.filled()), ErrStaleLeaderEpoch)
	expect(t, "skipping without permission", r.report(0, metadata.FillReport{Outcome: metadata.FillSkipped, Offset: 3}), ErrStaleLeaderEpoch)
	expect(t, "failure", r.report(0, metadata.FillReport{Outcome: metadata.FillRefused, Failure: "lost\n"}), nil)
	expect(t, "with a failed partition", r.end(), ErrInvalidRequest)
	expect(t, "resume", r.c.Restores.ResumeRestore(t.Context(), "old", 7, false), nil)
	expect(t, "filled", r.report(0, r.filled()), nil)

	p := r.topic().Partitions[1]
	expect(t, "unclean election", r.c.propose(t.Context(), "elect", func(d *draft) error {
		return d.add(&metadata.SetLeader{Name: "t", TopicID: d.image().Topic("t").ID, Partition: 1, Leader: p.ISR[1], ISR: p.ISR[1:], LeaderEpoch: p.LeaderEpoch + 1,
			PartitionEpoch: p.PartitionEpoch + 1, Unclean: true})
	}), nil)
	expect(t, "after an unclean election", r.end(), ErrInvalidRequest)
	expect(t, "filled again", r.report(0, r.filled()), nil)

	r.now = r.now.Add(time.Hour)
	expect(t, "end", r.end(), nil)
	im, got := r.c.Image(), r.topic()
	if p = got.Partitions[1]; im.Restore() != nil || p.Restoring() || p.Restore.End != 12 || p.LeaderEpoch <= 9+metadata.MirrorEpochGap || len(p.Replicas) != 2 {
		t.Errorf("partition %+v, %+v", p, p.Restore)
	}
	if got.PausedMs != 11+2*time.Hour.Milliseconds() || got.RestoredMs != r.now.UnixMilli() || im.NextProducerID() != 5+metadata.RestoreProducerGap {
		t.Errorf("paused for %d ms until %d, next producer %d", got.PausedMs, got.RestoredMs, im.NextProducerID())
	}
	if m := got.Mirror; got.ReadOnly() || m.Kind != metadata.CutOverFailover || m.CutOverMs != r.now.UnixMilli() {
		t.Errorf("the mirror topic has not failed over: %+v", m)
	}
}

func TestRestoredSettings(t *testing.T) {
	r := newRestoreRig(t, func(b *BackupTopic) {
		b.Own = map[string]string{"compression.type": "producer", "leader.replication.throttled.replicas": "0:4", "from.the.future": "1"}
		b.Effective = map[string]string{"cleanup.policy": "delete", "retention.ms": "604800000", "retention.bytes": "-1", "max.message.bytes": "77",
			"message.timestamp.type": "CreateTime"}
	})
	want := map[string]string{"cleanup.policy": "delete", "retention.ms": "604800000", "retention.bytes": "-1", "max.message.bytes": "77", "compression.type": "producer"}
	if got := r.c.Image().Config(metadata.ResourceTopic, "t"); !maps.Equal(got, want) {
		t.Errorf("settings: %v", got)
	}
}

func TestLocalRetentionAboveRetentionIsRestored(t *testing.T) {
	r := newRestoreRig(t, func(b *BackupTopic) {
		b.Own = map[string]string{"remote.storage.enable": "true", "local.retention.ms": "5000", "local.retention.bytes": "70"}
		b.Effective = map[string]string{"cleanup.policy": "delete", "retention.ms": "1000", "retention.bytes": "-1"}
	})
	if got := r.c.Image().Config(metadata.ResourceTopic, "t"); got["local.retention.ms"] != "-2" || got["local.retention.bytes"] != "70" || got["retention.ms"] != "1000" {
		t.Errorf("settings: %v", got)
	}
}

func TestTopicsWaitForARestore(t *testing.T) {
	r := newRestoreRig(t, func(*BackupTopic) {})
	c, ctx := r.c, t.Context()
	_, err := c.CreateTopics(ctx, []NewTopic{topic("other", 1, 1)}, false)
	expect(t, "create", err, ErrRestoring)
	_, err = c.DeleteTopics(ctx, []TopicRef{{Name: "t"}})
	expect(t, "delete", err, ErrRestoring)
	_, err = c.CreatePartitions(ctx, []NewPartitions{{Topic: "t", Count: 3}}, false)
	expect(t, "add partitions", err, ErrRestoring)
	results, err := c.AutoCreateTopics(ctx, []string{metadata.OffsetsTopic, "other"})
	if err != nil || results[0].Err != nil {
		t.Fatalf("the offsets topic is refused: %v, %v", err, results)
	}
	expect(t, "automatic creation", results[1].Err, ErrUnknownTopic)

	expect(t, "cancel another", c.Restores.CancelRestore(ctx, "old", 8), ErrInvalidRequest)
	expect(t, "cancel", c.Restores.CancelRestore(ctx, "old", 7), nil)
	expect(t, "a late resume", c.Restores.ResumeRestore(ctx, "old", 7, true), nil)
	expect(t, "end", c.Restores.EndRestore(ctx, r.id, nil), nil)
	if im := c.Image(); im.Restore() != nil || im.Topic("t") != nil || im.LastRestore().Phase != metadata.RestoreCancelled {
		t.Errorf("the restore is not cancelled: %+v", im.LastRestore())
	}
	mustCreate(t, c, topic("other", 1, 1))
}

// Other nodes may have other defaults than the controller.
func TestRestoredTopicsStoreTheirDeletionSettings(t *testing.T) {
	c, _ := cluster(t, 1, nil)
	for _, policy := range []string{"delete", "compact"} {
		saved := &BackupTopic{Own: map[string]string{config.CleanupPolicy: policy}, Effective: map[string]string{}}
		for _, s := range config.TopicSettings() {
			saved.Effective[s.Name] = *s.Default
		}
		own, _ := c.Restores.restoredSettings(c.Image(), saved)
		for _, name := range config.AllDeletionSettings() {
			if _, stored := own[name]; stored != slices.Contains(config.DeletionSettings(policy), name) {
				t.Errorf("%s: %s is stored: %t", policy, name, stored)
			}
		}
	}
}

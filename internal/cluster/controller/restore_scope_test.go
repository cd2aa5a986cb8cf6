package controller

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// newScopeRig returns a running cluster with two backups, the topic "live", and the topic "earlier" from an earlier restore.
func newScopeRig(t *testing.T) *restoreRig {
	c, log := cluster(t, 2, nil)
	r := &restoreRig{T: t, c: c, log: log, now: time.UnixMilli(1 << 40)}
	c.now = func() time.Time { return r.now }
	r.commit(&metadata.ClusterFounded{ClusterID: "own", MetadataVersion: metadata.StoreVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}}},
		&metadata.StoreCreated{URL: "/own", TimestampMs: 1}, &metadata.BackupCommitted{Backup: metadata.Backup{Number: 1, Random: 11, Complete: true}},
		&metadata.BackupCommitted{Backup: metadata.Backup{Number: 2, Random: 22, Complete: true}})
	expect(t, "at version 4", r.startTopics("t"), metadata.ErrVersion)
	r.commit(&metadata.VersionFinalized{MetadataVersion: metadata.TopicRestoreVersion})
	expect(t, "create", r.create("live")[0].Err, nil)
	expect(t, "start", r.startTopics("earlier"), nil)
	r.createRestored("earlier", nil)
	expect(t, "phase", c.Restores.AdvanceRestore(t.Context(), r.id, metadata.RestoreRecords, nil), nil)
	expect(t, "end", r.end(), nil)
	return r
}

func (r *restoreRig) commit(events ...metadata.Event) {
	r.Helper()
	expect(r, "commit", r.c.propose(r.Context(), "commit", func(d *draft) error { return d.add(events...) }), nil)
}

func (r *restoreRig) create(names ...string) []TopicResult {
	r.Helper()
	var topics []NewTopic
	for _, name := range names {
		topics = append(topics, NewTopic{Name: name, Partitions: 1, ReplicationFactor: 1})
	}
	results, err := r.c.CreateTopics(r.Context(), topics, false)
	expect(r, "create topics", err, nil)
	return results
}

// startTopics begins a restore of topics from backup 1.
func (r *restoreRig) startTopics(names ...string) error {
	restore := metadata.Restore{From: "/own", Cluster: "own", Backup: 1, Random: 11}
	for i, name := range names {
		restore.Only = append(restore.Only, metadata.RestoredTopic{ID: uuid.UUID{byte(i + 1)}, Name: name, Former: "former"})
	}
	err := r.c.Restores.StartRestore(r.Context(), restore)
	if err == nil {
		r.id = r.c.Image().Restore().ID
	}
	return err
}

var savedHeads = []metadata.HeadChange{{TopicID: uuid.UUID{1}, Partition: 1, Sequence: 3, Manifest: metadata.ManifestRef{Sequence: 3}, End: 10, Bytes: 100}}

// createRestored creates a topic of the restore. A mirror was copying it when the backup was taken.
func (r *restoreRig) createRestored(name string, heads []metadata.HeadChange) {
	r.Helper()
	old := &metadata.Partition{Replicas: []int32{1, 2}}
	saved := BackupTopic{As: name, Heads: heads, Topic: &metadata.Topic{Name: "former", Partitions: []*metadata.Partition{old, old},
		Mirror: &metadata.TopicMirror{MirrorOrigin: metadata.MirrorOrigin{MirrorID: uuid.UUID{2}, MirrorName: "m"}, State: metadata.MirrorCopying}}}
	for range 2 { // a new controller repeats it
		expect(r, "topics", r.c.Restores.RestoreTopics(r.Context(), r.id, []BackupTopic{saved}), nil)
	}
}

func TestRestoreOfTopicsTouchesNoOther(t *testing.T) {
	for _, last := range []string{"started", "created", "records", "offsets", "ended"} {
		t.Run(last, func(t *testing.T) {
			r := newScopeRig(t)
			ctx, rs, earlierID, before := t.Context(), r.c.Restores, r.id, r.c.Image()
			expect(t, "start", r.startTopics("t"), nil)
			expect(t, "create meanwhile", r.create("meanwhile")[0].Err, nil)
			for _, step := range []string{"started", "created", "records", "offsets", "ended"} {
				switch step {
				case "created":
					r.createRestored("t", savedHeads)
				case "records":
					expect(t, step, rs.AdvanceRestore(ctx, r.id, metadata.RestoreRecords, nil), nil)
					expect(t, "resume", rs.ResumeTopicRestore(ctx, r.id, false), nil)
					if p := r.c.Image().RestoreProgress(); p.Filled != 1 || p.Filling != 1 {
						t.Errorf("progress: %+v", p)
					}
				case "offsets":
					expect(t, "filled", r.report(0, r.filled()), nil)
					expect(t, step, rs.AdvanceRestore(ctx, r.id, metadata.RestoreOffsets, nil), nil)
				case "ended":
					expect(t, step, r.end(), nil)
				}
				if step == last {
					break
				}
			}
			expect(t, "a late cancel of the earlier one", rs.CancelTopicRestore(ctx, earlierID), ErrInvalidRequest)
			expect(t, "a cancel by backup", rs.CancelRestore(ctx, "own", 1), ErrInvalidRequest)
			if last == "ended" {
				expect(t, "cancel", rs.CancelTopicRestore(ctx, r.id), ErrInvalidRequest)
			} else {
				expect(t, "cancel", rs.CancelTopicRestore(ctx, r.id), nil)
				expect(t, "end", rs.EndRestore(ctx, r.id, nil), nil)
			}
			im := r.c.Image()
			if im.Restore() != nil || (r.topic() != nil) != (last == "ended") || r.topic() != nil && (r.topic().Restoring() || r.topic().Mirror != nil) {
				t.Errorf("restore %+v, topic %+v", im.LastRestore(), r.topic())
			}
			if im.Topic("live") != before.Topic("live") || im.Topic("earlier") != before.Topic("earlier") || im.Topic("meanwhile") == nil ||
				im.NextProducerID() != before.NextProducerID() {
				t.Error("other topics or the producer ids have changed")
			}
		})
	}
}

func TestRestoreOfTopicsReservesItsNames(t *testing.T) {
	r := newScopeRig(t)
	ctx, c := t.Context(), r.c
	r.create("x.y", "a.b")
	trashed := c.Image().Topic("a.b").ID
	r.commit(&metadata.TopicTrashed{Name: "a.b", TopicID: trashed, TrashName: metadata.TrashName(trashed), TimestampMs: 1})
	for _, names := range [][]string{{"t", "live"}, {"x_y"}, {metadata.OffsetsTopic}, {"no/name"}, {"c.d", "c_d"}} {
		expect(t, names[0], r.startTopics(names...), ErrRestoreRefused)
	}
	expect(t, "start", r.startTopics("t", "a.b"), nil)
	expect(t, "a second restore", r.startTopics("u"), ErrRestoreRefused)
	for i, got := range r.create("t", "a_b", "free") {
		expect(t, "create", got.Err, []error{ErrRestoring, ErrRestoring, nil}[i])
	}
	expect(t, "create automatically", checkAutoCreation(c.Image(), "t"), ErrUnknownTopic)
	expect(t, "create another automatically", checkAutoCreation(c.Image(), "u"), nil)
	_, err := c.RestoreTopic(ctx, Restoration{ID: trashed}, false)
	expect(t, "from the trash", err, ErrRestoring)

	r.createRestored("t", savedHeads)
	var changes []ResourceChanges
	for _, name := range []string{"t", "live"} {
		changes = append(changes, ResourceChanges{Resource: metadata.Resource{Type: metadata.ResourceTopic, Name: name},
			Changes: []ConfigChange{{Name: "retention.ms", Op: OpSet, Value: new("5")}}})
	}
	altered, err := c.IncrementalAlterConfigs(ctx, changes, false)
	expect(t, "alter", err, nil)
	grown, err := c.CreatePartitions(ctx, []NewPartitions{{Topic: "t", Count: 3}, {Topic: "live", Count: 3}}, false)
	expect(t, "add partitions", err, nil)
	deleted, err := c.DeleteTopics(ctx, []TopicRef{{Name: "t"}, {Name: "live"}})
	expect(t, "delete", err, nil)
	for i, want := range []error{ErrRestoring, nil} {
		expect(t, "alter", altered[i], want)
		expect(t, "add partitions", grown[i].Err, want)
		expect(t, "delete", deleted[i].Err, want)
	}
	if work := otherWork(c.Image(), 1); work != "" {
		t.Errorf("healing waits: %s", work)
	}
}

func TestRestoreOfTopicsKeepsItsBackup(t *testing.T) {
	r := newScopeRig(t)
	ctx, store := t.Context(), r.c.Store
	expect(t, "start", r.startTopics("t"), nil)
	expect(t, "a backup", store.CommitBackup(ctx, metadata.Backup{Number: 3, Complete: true}, nil), nil)
	expect(t, "a sweep", store.RecordSweep(ctx, metadata.Sweep{TimestampMs: 1}, nil), nil)
	expect(t, "delete", store.DeleteBackup(ctx, 1, 11, false), ErrInvalidRequest)
	expect(t, "expire", store.ExpireBackups(ctx, 1), nil)
	if im := r.c.Image(); im.Backup(1) == nil || im.Backup(2) != nil {
		t.Fatalf("backups 1 and 2: %v, %v", im.Backup(1), im.Backup(2))
	}
	expect(t, "cancel", r.c.Restores.CancelTopicRestore(ctx, r.id), nil)
	expect(t, "end", r.c.Restores.EndRestore(ctx, r.id, nil), nil)
	expect(t, "expire", store.ExpireBackups(ctx, 1), nil)
	expect(t, "start from an expired backup", r.startTopics("t"), ErrRestoreRefused)
}

func TestRestoreOfTopicsStopsAtAFullDisk(t *testing.T) {
	r := newScopeRig(t)
	expect(t, "start", r.startTopics("t"), nil)
	r.createRestored("t", savedHeads)
	p := r.topic().Partitions[1]
	follower, used := p.Replicas[slices.IndexFunc(p.Replicas, func(id int32) bool { return id != p.Leader })], int64(799)
	r.c.usage = func(_ context.Context, broker int32) (Usage, error) {
		if broker == follower {
			return Usage{Capacity: 1000, Used: used}, nil
		}
		return Usage{Capacity: 1000}, nil
	}
	expect(t, "below the limit", r.c.Restores.CheckRestoreRoom(t.Context()), nil)
	used++
	expect(t, "at the limit", r.c.Restores.CheckRestoreRoom(t.Context()), ErrRestoreRefused)
	expect(t, "filled", r.report(0, r.filled()), nil)
	expect(t, "with nothing left to download", r.c.Restores.CheckRestoreRoom(t.Context()), nil)
}

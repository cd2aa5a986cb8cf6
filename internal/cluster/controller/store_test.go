package controller

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// configure changes settings of a topic, or with "" the defaults, in one request. A name without a value is removed.
func configure(t *testing.T, c *Controller, name, settings string) error {
	r := ResourceChanges{Resource: metadata.Resource{Type: metadata.ResourceTopic, Name: name}}
	if name == "" {
		r.Resource.Type = metadata.ResourceBroker
	}
	for s := range strings.FieldsSeq(settings) {
		ch := ConfigChange{Name: s, Op: OpDelete}
		if k, v, ok := strings.Cut(s, "="); ok {
			ch = ConfigChange{Name: k, Value: &v}
		}
		r.Changes = append(r.Changes, ch)
	}
	return joined(c.IncrementalAlterConfigs(as(t.Context(), "anna"), []ResourceChanges{r}, false))
}

// commitHead commits the next head of a topic's first partition.
func commitHead(t *testing.T, c *Controller, name string, tiered bool, bytes int64) {
	t.Helper()
	topic := c.Image().Topic(name)
	p, next := topic.Partitions[0], c.Image().Head(topic.ID, 0).NextSequence()
	change := metadata.HeadChange{TopicID: topic.ID, LeaderEpoch: p.LeaderEpoch, Sequence: next, End: next, Tiered: tiered, Bytes: bytes,
		Manifest: metadata.ManifestRef{Sequence: next, Epoch: p.LeaderEpoch}}
	expect(t, "commit a head", joined(c.Store.CommitHeads(t.Context(), p.Leader, []metadata.HeadChange{change})), nil)
}

func TestTieringNeedsAStoreAndItsVersion(t *testing.T) {
	now := int64(1)
	old, _ := trashCluster(t, Limits{}, nil, &now)
	mustCreate(t, old, topic("t", 1, 1, "remote.log.copy.disable", "true", "local.retention.ms", "-1", "remote.storage.enable", "false"))
	expect(t, "a store", old.Store.CreateStore(t.Context(), "/store"), metadata.ErrVersion)
	expect(t, "backup.enable", configure(t, old, "t", "backup.enable=false"), ErrInvalidConfig)
	m, _ := mirrorCluster(t, 1)
	mustCreate(t, m.Controller, topic("local", 1, 1))
	for want, err := range map[string]error{"--finalize": configure(t, old, "t", "remote.storage.enable=true"), "store.url": configure(t, m.Controller, "local", "remote.storage.enable=true")} {
		if !errors.Is(err, ErrInvalidConfig) || !strings.Contains(err.Error(), want) {
			t.Errorf("%v does not name %s", err, want)
		}
	}
	for range 2 {
		expect(t, "the store", m.Store.CreateStore(t.Context(), "/store"), nil)
	}
	expect(t, "another store", m.Store.CreateStore(t.Context(), "/other"), ErrInvalidRequest)
	r, err := m.CreateTopics(t.Context(), []NewTopic{topic("local1", 1, 1, "remote.storage.enable", "true"),
		topic("local2", 1, 1, "remote.storage.enable", "true", "cleanup.policy", "compact")}, false)
	expect(t, "a tiered topic", errors.Join(err, r[0].Err), nil)
	expect(t, "a compacted one", r[1].Err, ErrInvalidConfig)
}

func TestSettingsOfTiering(t *testing.T) {
	c, _ := recorded(t, nil)
	expect(t, "store", c.Store.CreateStore(t.Context(), "/store"), nil)
	mustCreate(t, c, topic("t", 1, 1, "retention.ms", "100"))
	for _, s := range []struct{ topic, settings, want string }{ // want is a part of the refusal, or the policy afterwards
		{"t", "local.retention.ms=10", "{true false false 100 -1} delete"},
		{"", "log.cleanup.policy=compact", "{true false false 100 -1} compact"},
		{"t", "remote.storage.enable=true", `not "compact"`},
		{"", "log.cleanup.policy=", "{true false false 100 -1} "},
		{"t", "remote.storage.enable=true", `not ""`},
		{"", "log.cleanup.policy", "{true false false 100 -1} delete"},
		{"t", "remote.storage.enable=true", "{true true false 10 -1} delete"},
		{"", "log.cleanup.policy=compact", "{true true false 10 -1} delete"},
		{"t", "cleanup.policy=compact,delete", "needs cleanup.policy=delete"},
		{"t", "local.retention.ms=101", "more than retention.ms"},
		{"t", "local.retention.ms=-1", "more than retention.ms"},
		{"t", "retention.ms=9", "more than retention.ms"},
		{"t", "local.retention.bytes=500 backup.enable=false", "{false true false 10 500} delete"},
		{"", "log.retention.bytes=400", "{false true false 10 400} delete"},
		{"t", "segment.ms=5", "{false true false 10 400} delete"},
		{"t", "remote.log.copy.disable=true local.retention.bytes", "must be -2 or equal retention.ms"},
		{"t", "remote.log.copy.disable=true local.retention.bytes local.retention.ms=100", "{false true true 100 400} delete"},
		{"t", "remote.storage.enable=false", "remote.log.delete.on.disable=true"},
		{"t", "remote.storage.enable", "remote.log.delete.on.disable=true"},
		{"t", "remote.storage.enable=false remote.log.delete.on.disable=true", "cannot be compacted until"},
		{"t", "remote.storage.enable=false remote.log.delete.on.disable=true cleanup.policy=delete", "{false false true 100 400} delete"},
		{"t", "cleanup.policy=compact", "cannot be compacted until"},
	} {
		err := configure(t, c, s.topic, s.settings)
		im := c.Image()
		policy := im.StorePolicy(im.Topic("t"), c.settings.layers(im, ""))
		got := fmt.Sprint(policy, " ", config.TopicString(config.CleanupPolicy, c.settings.layers(im, "t")))
		if err == nil && got != s.want || err != nil && (!errors.Is(err, ErrInvalidConfig) || !strings.Contains(err.Error(), s.want)) {
			t.Fatalf("%s: %s, %v; want %s", s.settings, got, err, s.want)
		}
		if policy.Tiered {
			commitHead(t, c, "t", true, 1)
		}
	}
	commitHead(t, c, "t", false, 1)
	expect(t, "compaction after tiering has ended", configure(t, c, "t", "cleanup.policy=compact"), nil)
}

// Heads and backups between a change and its rollback neither stop it nor are undone (S10).
func TestRollbackOfTiering(t *testing.T) {
	c, _ := recorded(t, nil)
	expect(t, "store", c.Store.CreateStore(t.Context(), "/store"), nil)
	for i, s := range []struct {
		first, then string
		want        metadata.UndoClass
	}{
		{"local.retention.ms=1 remote.storage.enable=true", "local.retention.ms=9", metadata.UndoSafe},
		{"segment.ms=1", "remote.storage.enable=true", metadata.UndoImpossible},
		{"remote.log.delete.on.disable=true", "remote.storage.enable=true", metadata.UndoLossy},
		{"remote.log.delete.on.disable=true remote.storage.enable=true", "remote.storage.enable", metadata.UndoSafe},
		{"backup.enable=false", "backup.enable", metadata.UndoLossy},
		{"segment.ms=1", "backup.enable=false", metadata.UndoSafe},
		{"remote.log.copy.disable=true", "remote.log.copy.disable=false", metadata.UndoLossy},
	} {
		name := fmt.Sprint("t", i)
		mustCreate(t, c, topic(name, 1, 1))
		expect(t, s.first, configure(t, c, name, s.first), nil)
		r := Rollback{From: c.Image().Offset() + 1, To: -1, ValidateOnly: true, AllowLoss: true}
		expect(t, s.then, configure(t, c, name, s.then), nil)
		plan, err := c.Rollbacks.Rollback(t.Context(), r)
		if err != nil {
			t.Fatal(err)
		}
		commitHead(t, c, name, false, 1)
		expect(t, "backup", c.Store.CommitBackup(t.Context(), metadata.Backup{Number: int64(i + 1)}, nil), nil)
		r.ValidateOnly, r.Digest, r.At = false, plan.Digest, plan.At
		done, err := c.Rollbacks.Rollback(t.Context(), r)
		if im := c.Image(); err != nil || len(done.Steps) != 1 || done.Steps[0].Class != s.want || im.HeadCount() != i+1 || len(im.Backups()) != i+1 {
			t.Errorf("%s, then %s: %+v, %v", s.first, s.then, done, err)
		}
	}
}

func TestTieredMirrorTopicKeepsItsPolicy(t *testing.T) {
	m, _ := mirrorCluster(t, 1)
	id := m.copy("t", nil)[0]
	expect(t, "local settings", errors.Join(m.Store.CreateStore(t.Context(), "/store"), configure(t, m.Controller, "t", "remote.storage.enable=true backup.enable=false")), nil)
	for policy, retention := range map[string]string{"delete": "5", "compact,delete": "5", "compact": "-1", "": "-1"} {
		skipped, err := m.Mirrors.ChangeMirrorSettings(t.Context(), id, map[string]string{"cleanup.policy": policy, "retention.ms": "5", "backup.enable": "true"})
		got := m.Image().Config(metadata.ResourceTopic, "t")
		if err != nil || (len(skipped) == 0) != (policy == "delete") || got["cleanup.policy"] != "delete" || got["retention.ms"] != retention || got["backup.enable"] != "false" {
			t.Errorf("%q on the source: %v, %v, %v", policy, got, skipped, err)
		}
	}
}

func TestTombstonesWaitForTheSweep(t *testing.T) {
	m, _ := mirrorCluster(t, 1)
	c := m.Controller
	c.topics.limits.Tombstones = 4
	expect(t, "store", c.Store.CreateStore(t.Context(), "/store"), nil)
	var ids []uuid.UUID
	for i, bytes := range []int64{30, 10, 20} {
		name := fmt.Sprint("local", i)
		mustCreate(t, c, topic(name, 1, 1))
		commitHead(t, c, name, false, bytes)
		ids = append(ids, c.Image().Topic(name).ID)
	}
	purge := func(want ...uuid.UUID) {
		t.Helper()
		_, err := c.PurgeTombstones(t.Context(), 1e6)
		if left := slices.DeleteFunc(slices.Clone(ids), func(id uuid.UUID) bool { return c.Image().Tombstone(id) == nil }); err != nil || !slices.Equal(left, want) {
			t.Fatalf("left: %v, want %v; %v", left, want, err)
		}
	}
	_, err := c.PurgeTopics(t.Context(), ids[:2])
	expect(t, "delete", err, nil)
	purge(ids[:2]...)
	_, err = c.PurgeTopics(t.Context(), ids[2:])
	expect(t, "delete", err, nil)
	purge(ids[0], ids[2]) // over half of the limit
	expect(t, "sweep", c.Store.RecordSweep(t.Context(), metadata.Sweep{TimestampMs: 1}, ids[:2]), nil)
	purge(ids[2])
}

func TestKeepAndExpireBackups(t *testing.T) {
	m, log := mirrorCluster(t, 1)
	expect(t, "without a store", m.Store.CommitBackup(t.Context(), metadata.Backup{Number: 1}, nil), ErrInvalidRequest)
	expect(t, "store", m.Store.CreateStore(t.Context(), "/store"), nil)
	for _, n := range []int64{1, 2, 2, 3} {
		expect(t, "commit", m.Store.CommitBackup(t.Context(), metadata.Backup{Number: n, Complete: true}, nil), nil)
	}
	expect(t, "another with the number", m.Store.CommitBackup(t.Context(), metadata.Backup{Number: 3, Random: 1}, nil), ErrInvalidRequest)
	expect(t, "refused", m.Store.CommitBackup(t.Context(), metadata.Backup{Number: 4}, func(*metadata.Image) error { return ErrNodeDown }), ErrNodeDown)
	expect(t, "keep", m.Store.KeepBackup(t.Context(), 1, 2000), nil)
	before := log.proposals
	for range 2 {
		expect(t, "expire", m.Store.ExpireBackups(t.Context(), 10), nil)
	}
	if all := m.Image().Backups(); len(all) != 2 || all[0].Number != 1 || all[1].Number != 3 || log.proposals != before+1 {
		t.Errorf("%v after %d proposals", all, log.proposals-before)
	}
	expect(t, "keep an expired one", m.Store.KeepBackup(t.Context(), 2, 2000), ErrUnknownBackup)
}

func TestDeleteBackupNeedsItsVersion(t *testing.T) {
	c, _ := cluster(t, 1, nil)
	found := &metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.BackupDeletionVersion - 1, Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}}}
	expect(t, "found", c.propose(t.Context(), "found", func(d *draft) error { return d.add(found) }), nil)
	expect(t, "store", c.Store.CreateStore(t.Context(), "/store"), nil)
	expect(t, "commit", c.Store.CommitBackup(t.Context(), metadata.Backup{Number: 1}, nil), nil)
	err := c.Store.DeleteBackup(t.Context(), 1, 0, true)
	if !errors.Is(err, metadata.ErrVersion) || !strings.Contains(err.Error(), "--finalize") || c.Image().Backup(1) == nil {
		t.Errorf("%v, and %v remain", err, c.Image().Backups())
	}
}

func TestDeleteBackup(t *testing.T) {
	m, _ := mirrorCluster(t, 1)
	expect(t, "store", m.Store.CreateStore(t.Context(), "/store"), nil)
	for n := range int64(3) {
		expect(t, "commit", m.Store.CommitBackup(t.Context(), metadata.Backup{Number: n + 1, Complete: true}, nil), nil)
	}
	expect(t, "keep", m.Store.KeepBackup(t.Context(), 1, 1<<62), nil)
	expect(t, "a kept one", m.Store.DeleteBackup(t.Context(), 1, 0, true), ErrInvalidRequest)
	expect(t, "another with the number", m.Store.DeleteBackup(t.Context(), 2, 7, true), ErrInvalidRequest)
	expect(t, "the newest", m.Store.DeleteBackup(t.Context(), 3, 0, false), ErrInvalidRequest)
	for range 2 {
		expect(t, "an older one", m.Store.DeleteBackup(t.Context(), 2, 0, false), nil)
		expect(t, "the newest, confirmed", m.Store.DeleteBackup(t.Context(), 3, 0, true), nil)
	}
	if all := m.Image().Backups(); len(all) != 1 || all[0].Number != 1 || m.Image().NextBackupNumber() != 4 {
		t.Errorf("%v remain", all)
	}
}

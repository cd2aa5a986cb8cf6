package controller

import (
	"cmp"
	"context"
	"maps"
	"slices"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// BackupTopic is a topic in a backup.
type BackupTopic struct {
	// Topic is from the image of the backup, and Own are the settings that it has there.
	Topic          *metadata.Topic
	Own, Effective map[string]string
	// Heads are in the order of their partitions.
	Heads []metadata.HeadChange
	// As is the name that a restore of topics gives it, and empty in a whole restore.
	As string
}

// RestoredTopicPlan is how a topic of a backup returns.
type RestoredTopicPlan struct {
	Replicas int
	// Skipped are the settings that this release refuses.
	Skipped []SkippedSetting
}

// PlanRestoredTopic returns how a topic would be created in an image, or why it cannot be.
func (rs *Restores) PlanRestoredTopic(im *metadata.Image, t *BackupTopic) (RestoredTopicPlan, error) {
	ev, skipped, err := rs.topicFromBackup(im, t)
	if err != nil {
		return RestoredTopicPlan{}, err
	}
	return RestoredTopicPlan{len(ev.Topic.Partitions[0].Replicas), skipped}, nil
}

// RestoreTopics creates those topics of a restore that do not exist yet, in several proposals if there are many.
func (rs *Restores) RestoreTopics(ctx context.Context, id int64, topics []BackupTopic) error {
	for len(topics) > 0 {
		n, partitions := 1, len(topics[0].Topic.Partitions)
		for ; n < min(len(topics), mirrorBatch); n++ {
			if partitions += len(topics[n].Topic.Partitions); partitions > mirrorBatchPartitions {
				break
			}
		}
		if err := rs.proposeRestore(ctx, "restore topics", func(d *draft) error { return rs.restoreTopics(d, id, topics[:n]) }); err != nil {
			return err
		}
		topics = topics[n:]
	}
	return nil
}

func (rs *Restores) restoreTopics(d *draft, id int64, topics []BackupTopic) error {
	r := d.image().Restore()
	if r == nil || r.ID != id || r.Phase != metadata.RestoreTopics {
		return refuse(ErrInvalidRequest, "This restore creates no more topics.")
	}
	for i := range topics {
		t := &topics[i]
		name := cmp.Or(t.As, t.Topic.Name)
		if had := d.image().ClientTopic(name); had != nil && had.Restoring() {
			continue
		}
		ev, _, err := rs.topicFromBackup(d.image(), t)
		if err != nil {
			return refuse(ErrRestoreRefused, "Topic %s cannot be created: %s", name, err)
		}
		ev.PausedMs = max(t.Topic.PausedMs, 0) + max(ev.Topic.TimestampMs-r.TakenMs, 0)
		if err := addChecked(d, ev, ErrRestoreRefused); err != nil {
			return err
		}
	}
	return nil
}

// topicFromBackup places a topic anew, on as many of its replicas as there are brokers for.
func (rs *Restores) topicFromBackup(im *metadata.Image, t *BackupTopic) (*metadata.TopicFromBackup, []SkippedSetting, error) {
	old := t.Topic
	replicas := len(old.Partitions[0].TargetReplicas())
	configs, skipped := rs.restoredSettings(im, t)
	n := NewTopic{Name: cmp.Or(t.As, old.Name), Partitions: int32(len(old.Partitions)), ReplicationFactor: int32(max(min(replicas, len(brokersFor(im))), 1))}
	for _, name := range slices.Sorted(maps.Keys(configs)) {
		n.Configs = append(n.Configs, ConfigValue{name, new(configs[name])})
	}
	created, err := rs.topics.planTopic(im, &n, false, &TopicResult{})
	if err != nil {
		return nil, nil, err
	}
	ev := &metadata.TopicFromBackup{Topic: *created}
	for _, p := range old.Partitions {
		ev.FirstEpochs = append(ev.FirstEpochs, p.LeaderEpoch)
	}
	for _, h := range t.Heads {
		if h.Tiered || max(h.End, h.LogStart) > 0 {
			ev.Heads = append(ev.Heads, h)
			ev.FirstEpochs[h.Partition] = max(ev.FirstEpochs[h.Partition], h.EndEpoch)
		}
	}
	if err := checkSourceEpochs(ev.FirstEpochs); err != nil {
		return nil, nil, err
	}
	for i := range ev.FirstEpochs {
		ev.FirstEpochs[i] = max(ev.FirstEpochs[i], 0) + metadata.MirrorEpochGap
	}
	if t.As != "" { // a mirror of this cluster may still copy the original
		return ev, skipped, nil
	}
	if ev.Mirror = old.Mirror; old.ReadOnly() {
		ev.Mirror = &metadata.TopicMirror{MirrorOrigin: old.Mirror.MirrorOrigin, State: metadata.MirrorCutOver, Kind: metadata.CutOverFailover}
	} else if old.Mirror != nil { // this cluster's metadata.version may have no growth
		m := *old.Mirror
		m.Growth, ev.Mirror = metadata.MirrorGrowth{}, &m
	}
	return ev, skipped, nil
}

// restoredSettings returns the settings of a restored topic: its own, the effective ones that differ from this cluster's defaults, and those
// that decide which records are deleted, whose defaults may differ between nodes. Throttles name nodes of the old cluster, and are dropped.
func (rs *Restores) restoredSettings(im *metadata.Image, t *BackupTopic) (own map[string]string, skipped []SkippedSetting) {
	own, values, defaults := maps.Clone(keepEverything), map[string]string{}, rs.settings.layers(im, "")
	maps.Copy(values, t.Effective)
	maps.Copy(values, t.Own)
	deletion := config.DeletionSettings(values[config.CleanupPolicy])
	if config.CheckTopic(values) != nil { // a topic can inherit lags of compaction that it cannot set
		deletion = config.DeletionSettings("delete")
	}
	for _, name := range slices.Sorted(maps.Keys(values)) {
		_, set := t.Own[name]
		protects := slices.Contains(deletion, name)
		if name == config.LeaderThrottledReplicas || name == config.FollowerThrottledReplicas || !set && !protects && isDefault(name, values[name], defaults) {
			continue
		}
		if value, err := config.NormalizeTopic(name, values[name]); err != nil {
			skipped = append(skipped, SkippedSetting{printableText(name), printableText(values[name]), printableText(complain(err).Error())})
		} else {
			own[name] = value
		}
	}
	if own[config.RemoteStorageEnable] == "true" {
		defaults.Topic = own
		dropIdleLocalRetention(defaults)
	}
	return own, skipped
}

// dropIdleLocalRetention sets a local retention that has no effect to -2 in l.Topic. A default of the old cluster or the source of a mirror
// may have made it exceed the retention, for which a new topic is refused.
func dropIdleLocalRetention(l config.Layers) {
	ms, bytes := config.LocalRetention(l)
	for name, effective := range map[string]int64{config.LocalRetentionMs: ms, config.LocalRetentionBytes: bytes} {
		if value := config.TopicInt(name, l); value != -2 && value != effective {
			l.Topic[name] = "-2"
		}
	}
}

func isDefault(name, value string, defaults config.Layers) bool {
	s := config.TopicSetting(name)
	if s == nil {
		return false
	}
	v, _ := config.Topic(s, defaults)
	return v == nil && value == "" || v != nil && *v == value
}

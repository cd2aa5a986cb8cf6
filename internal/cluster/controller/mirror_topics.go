package controller

import (
	"context"
	"slices"
	"strconv"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// mirrorBatchPartitions bounds the partitions that one proposal creates for a mirror, unless it has only one topic.
	mirrorBatchPartitions = 5000
	// maxMirrorMarks is the number of deleted mirror topics from which on mirrors create no more topics.
	maxMirrorMarks = 100_000
	// MirrorLocalBytes is the local.retention.bytes of a copy that its mirror tiers (X26).
	MirrorLocalBytes = 128 << 20
)

// NewMirrorTopic is a topic of a mirror's source.
type NewMirrorTopic struct {
	Name string
	// SourceID is zero if the source has no topic ids.
	SourceID uuid.UUID
	// SourceEpochs are the leader epochs of all its partitions, -1 where they are unknown.
	SourceEpochs []int32
	// Configs are its effective settings (X11).
	Configs map[string]string
}

// MirrorTopicResult is the outcome for one NewMirrorTopic. If Err is set, this cluster refuses the topic, and the other fields but Name are zero.
type MirrorTopicResult struct {
	Name              string
	ID                uuid.UUID
	ReplicationFactor int32
	// Skipped are the settings that this cluster refuses.
	Skipped []SkippedSetting
	Err     error
}

// CreateMirrorTopics creates read-only copies of topics, with new ids and this cluster's default replication (X9, X11). It succeeds for
// copies that exist. The results are in the order of the request. Many topics take several proposals; after an error, some may exist.
// With validateOnly nothing changes, and the mirror may be zero, for one that does not exist yet.
func (ms *Mirrors) CreateMirrorTopics(ctx context.Context, mirror uuid.UUID, topics []NewMirrorTopic, validateOnly bool) ([]MirrorTopicResult, error) {
	results := make([]MirrorTopicResult, len(topics))
	build := func(d *draft, from, to int) error {
		m, err := mirrorByID(d.image(), mirror)
		if err != nil && (!validateOnly || !mirror.IsZero()) {
			return err
		}
		for i := from; i < to; i++ {
			var err error
			results[i], err = ms.createMirrorTopic(d, m, &topics[i])
			results[i].Name, results[i].Err = topics[i].Name, err
		}
		return nil
	}
	if validateOnly {
		if err := build(ms.trial(), 0, len(topics)); err != nil {
			return nil, err
		}
		return results, nil
	}
	for from := 0; from < len(topics); {
		to := from + fittingTopics(topics[from:])
		if err := ms.proposeIfNeeded(ctx, "create mirror topics", func(d *draft) error { return build(d, from, to) }); err != nil {
			return nil, err
		}
		from = to
	}
	return results, nil
}

// fittingTopics returns how many of the topics one proposal creates, at least one.
func fittingTopics(topics []NewMirrorTopic) int {
	partitions := 0
	for i := range topics {
		if partitions += len(topics[i].SourceEpochs); i == mirrorBatch || i > 0 && partitions > mirrorBatchPartitions {
			return i
		}
	}
	return len(topics)
}

// createMirrorTopic drafts one topic. If m is nil, the draft is only a trial, and gets an ordinary topic.
func (ms *Mirrors) createMirrorTopic(d *draft, m *metadata.Mirror, n *NewMirrorTopic) (MirrorTopicResult, error) {
	configs, skipped := CopiedSettings(n.Configs, nil)
	if t := d.image().ClientTopic(n.Name); t != nil && m != nil && t.HasSourceName() && t.Mirror.MirrorID == m.ID && t.Mirror.SourceID == n.SourceID {
		return MirrorTopicResult{ID: t.ID, ReplicationFactor: int32(len(t.Partitions[0].TargetReplicas())), Skipped: skipped}, nil
	}
	if err := checkNewMirrorTopic(d.image(), m, n, skipped); err != nil {
		return MirrorTopicResult{}, err
	}
	if m != nil && TiersCopy(d.image(), m, n.Name, configs) {
		configs[config.RemoteStorageEnable], configs[config.LocalRetentionBytes] = "true", strconv.FormatInt(localRetentionOfCopy(configs), 10)
	}
	t := NewTopic{Name: n.Name, Partitions: int32(len(n.SourceEpochs)), ReplicationFactor: Default}
	for name, value := range configs {
		t.Configs = append(t.Configs, ConfigValue{name, &value})
	}
	var r TopicResult
	ev, err := ms.topics.planTopic(d.image(), &t, false, &r)
	if err != nil {
		return MirrorTopicResult{}, err
	}
	if m != nil {
		ev.Mirror = &metadata.MirrorOrigin{MirrorID: m.ID, MirrorName: m.Name, SourceName: n.Name, SourceID: n.SourceID}
		setFirstEpochs(ev.Partitions, n.SourceEpochs)
	}
	return MirrorTopicResult{ID: r.ID, ReplicationFactor: r.ReplicationFactor, Skipped: skipped}, d.add(ev)
}

// TiersCopy reports whether a mirror tiers a new copy with these settings (X26). It no longer does once the cluster has given up its store.
func TiersCopy(im *metadata.Image, m *metadata.Mirror, topic string, settings map[string]string) bool {
	return m.TiersTopic(topic) && settings[config.CleanupPolicy] == "delete" && im.Store() != nil
}

// localRetentionOfCopy returns MirrorLocalBytes, or the retention by size if that is lower.
func localRetentionOfCopy(settings map[string]string) int64 {
	if total, err := strconv.ParseInt(settings[config.RetentionBytes], 10, 64); err == nil && total >= 0 {
		return min(total, MirrorLocalBytes)
	}
	return MirrorLocalBytes
}

func checkNewMirrorTopic(im *metadata.Image, m *metadata.Mirror, n *NewMirrorTopic, skipped []SkippedSetting) error {
	if err := metadata.CheckTopicName(n.Name); err != nil {
		return refuse(ErrInvalidTopic, "%s", err)
	}
	var mirror uuid.UUID
	if m != nil {
		mirror = m.ID
	}
	if im.MirrorExcludes(mirror, n.Name) {
		return refuse(ErrMirrorState, "Topic %s was deleted here, which excludes it from the mirror until it is recopied.", n.Name)
	}
	if im.MirrorMarkCount() >= maxMirrorMarks && im.MirrorMark(mirror, n.Name) == nil {
		return refuse(ErrInvalidRequest, "The mirrors exclude %d deleted topics, and create no more topics.", im.MirrorMarkCount())
	}
	// Under another policy, the copy would keep other records than the source.
	if i := slices.IndexFunc(skipped, func(s SkippedSetting) bool { return s.Name == config.CleanupPolicy }); i >= 0 {
		return refuse(ErrInvalidConfig, "%s", skipped[i].Reason)
	}
	if err := checkUnreserved(im, n.Name, mirror); err != nil {
		return err
	}
	return checkSourceEpochs(n.SourceEpochs)
}

func checkSourceEpochs(epochs []int32) error {
	for _, e := range epochs {
		if e > metadata.MaxMirrorFirstEpoch-metadata.MirrorEpochGap {
			return refuse(ErrInvalidRequest, "The source's leader epoch %d is too high: the copy's epochs must start %d above it.", e, metadata.MirrorEpochGap)
		}
	}
	return nil
}

func setFirstEpochs(parts []metadata.PartitionState, sourceEpochs []int32) {
	for i := range parts {
		parts[i].FirstEpoch = max(sourceEpochs[i], 0) + metadata.MirrorEpochGap
	}
}

// AddMirrorPartitions adds the partitions that a mirror topic lacks. sourceEpochs are the leader epochs of all partitions of the source.
func (ms *Mirrors) AddMirrorPartitions(ctx context.Context, topic uuid.UUID, sourceEpochs []int32) error {
	return ms.proposeIfNeeded(ctx, "add mirror partitions", func(d *draft) error {
		t, err := followingTopic(d.image(), topic)
		if err != nil || len(sourceEpochs) <= len(t.Partitions) {
			return err
		}
		added := sourceEpochs[len(t.Partitions):]
		if err := checkSourceEpochs(added); err != nil {
			return err
		}
		ev, err := ms.topics.planPartitions(d.image(), t, &NewPartitions{Topic: t.Name, Count: int32(len(sourceEpochs))})
		if err != nil {
			return err
		}
		setFirstEpochs(ev.Partitions, added)
		return d.add(ev)
	})
}

// RecopyMirrorTopics deletes copies like DeleteTopics, and reserves their names until the mirror has created them again (X8). It also
// takes back the exclusion of topics that were deleted earlier. The results are in the order of the request.
func (ms *Mirrors) RecopyMirrorTopics(ctx context.Context, mirror uuid.UUID, names []string) ([]error, error) {
	return proposeEach(ctx, ms.proposer, "recopy mirror topics", names, func(d *draft, _ *partitionImages, name string) error {
		m, err := mirrorByID(d.image(), mirror)
		if err != nil {
			return err
		}
		t, mark := d.image().ClientTopic(name), d.image().MirrorMark(mirror, name)
		switch {
		case t == nil && mark == nil:
			return refuse(ErrUnknownTopic, "Mirror %s has never copied a topic %q.", m.Name, name)
		case t == nil && mark.Recopy:
			return nil
		case t != nil:
			if err := ms.discardCopy(d, m, t); err != nil {
				return err
			}
		}
		return d.add(&metadata.MirrorRecopyOrdered{Name: m.Name, MirrorID: m.ID, Topic: name})
	})
}

// discardCopy deletes a topic that holds nothing but what the mirror copied. It drafts all events or none.
func (ms *Mirrors) discardCopy(d *draft, m *metadata.Mirror, t *metadata.Topic) error {
	if t.Mirror == nil || t.Mirror.MirrorID != m.ID {
		return refuse(ErrMirrorState, "Topic %s does not belong to mirror %s.", t.Name, m.Name)
	}
	if err := checkFollows(d.image(), t); err != nil {
		return err
	}
	before, ref := *d, TopicRef{ID: t.ID}
	err := ms.topics.deleteTopic(d, ref, ref, ms.topics.discard)
	if err != nil {
		*d = before
	}
	return err
}

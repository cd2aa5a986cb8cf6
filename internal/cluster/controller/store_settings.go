package controller

import (
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/shellword"
)

// checkTiering refuses settings that contradict tiering (S5, S15). t is nil for a new topic. Internal topics never get here with settings of
// users.
func (sr *settingRules) checkTiering(im *metadata.Image, t *metadata.Topic, after map[string]string) error {
	var before map[string]string
	if t != nil {
		before = im.Config(metadata.ResourceTopic, t.Name)
	}
	if after[config.RemoteStorageEnable] == "true" && before[config.RemoteStorageEnable] != "true" {
		if v := im.Cluster().MetadataVersion; v < metadata.StoreVersion {
			return refuse(ErrInvalidConfig, "%s=true is not available at metadata.version %d."+finalizeHint, config.RemoteStorageEnable, v)
		}
		if im.Store() == nil {
			return refuse(ErrInvalidConfig, "%s=true needs a store, and the cluster has none. Set store.url on every node. If it is set, run: chronikctl store status",
				config.RemoteStorageEnable)
		}
	}
	if im.Store() == nil {
		return nil
	}
	l := sr.layers(im, "")
	l.Topic = after
	if err := config.CheckTiering(before, l); err != nil {
		if before[config.RemoteStorageEnable] == "true" && after[config.RemoteStorageEnable] != "true" && im.Cluster().MetadataVersion >= metadata.TopicRestoreVersion {
			err = fmt.Errorf("%w. To get an untiered copy with all records, stop the topic's clients, take a backup, and run: %s", err,
				fmt.Sprintf("chronikctl backup restore --topic %s --as %s --untiered", shellword.Quote(t.Name), shellword.Quote(t.Name+"-local")))
		}
		return complain(err)
	}
	if t != nil && config.Compacts(l) && hasTieredLog(im, t) {
		return refuse(ErrInvalidConfig, "Topic %s cannot be compacted until the leaders of all its partitions have ended tiering. "+
			"Turn tiering off with %s=delete first, and change the policy afterwards.", t.Name, config.CleanupPolicy)
	}
	return nil
}

// hasTieredLog reports whether the head of a partition is tiered, whatever the topic's settings are now.
func hasTieredLog(im *metadata.Image, t *metadata.Topic) bool {
	for n := range t.Partitions {
		if im.Head(t.ID, int32(n)).IsTiered() {
			return true
		}
	}
	return false
}

// keepTiered corrects the settings that a mirror has copied to a tiered topic, whose policy stays delete (S5). Under another policy the source
// keeps records beyond its retention, so the copy keeps all. It returns the skipped settings.
func keepTiered(own map[string]string, skipped []SkippedSetting) []SkippedSetting {
	policy := own[config.CleanupPolicy]
	if policy == "delete" {
		return skipped
	}
	reason := "the topic is tiered here, so it is not compacted"
	own[config.CleanupPolicy] = "delete"
	if !slices.Contains(config.SplitList(policy), "delete") {
		reason = "the topic is tiered here, so it keeps all records"
		own[config.RetentionMs], own[config.RetentionBytes] = "-1", "-1"
	}
	at := slices.IndexFunc(append(slices.Clip(skipped), SkippedSetting{Name: config.CleanupPolicy}), func(s SkippedSetting) bool { return s.Name >= config.CleanupPolicy })
	return slices.Insert(skipped, at, SkippedSetting{config.CleanupPolicy, policy, reason})
}

package controller

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// SkippedSetting is a setting of the source that this cluster refuses (X11). Its fields are printable and bounded.
type SkippedSetting struct {
	Name, Value, Reason string
}

// keepEverything are the values of a mirror topic where those of the source are unknown or refused. The defaults of this cluster could
// delete what was copied.
var keepEverything = config.KeepEverything()

// CopiedSettings returns the settings of a mirror topic, given the effective ones on the source and its current ones, which are nil for
// a new topic. Every copied value is stored with the topic, so that no default of this cluster applies. Settings that stay local, that
// the source does not name, or that are skipped keep their current values. The skipped settings are sorted by name.
func CopiedSettings(effective, current map[string]string) (own map[string]string, skipped []SkippedSetting) {
	own = maps.Clone(keepEverything)
	maps.Copy(own, current)
	for _, name := range slices.Sorted(maps.Keys(effective)) {
		if !metadata.IsCopiedSetting(name) {
			continue
		}
		if err := copySetting(own, effective, name); err != nil {
			skipped = append(skipped, SkippedSetting{printableText(name), printableText(effective[name]), printableText(complain(err).Error())})
		}
	}
	return own, skipped
}

// copySetting stores one of the effective settings in own, unless this cluster refuses it.
func copySetting(own, effective map[string]string, name string) error {
	if len(effective[name]) > metadata.MaxMirrorText {
		return fmt.Errorf("the value is longer than %d bytes", metadata.MaxMirrorText)
	}
	value, err := config.NormalizeTopic(name, effective[name])
	if err != nil {
		return err
	}
	if name == minCompactionLag || name == maxCompactionLag { // they limit each other, so they change together
		lags := map[string]string{}
		for _, lag := range [...]string{minCompactionLag, maxCompactionLag} {
			if lags[lag], err = config.NormalizeTopic(lag, effective[lag]); err != nil {
				lags[lag] = own[lag]
			}
		}
		if err := config.CheckTopic(lags); err != nil {
			return err
		}
	}
	own[name] = value
	return nil
}

const (
	minCompactionLag = "min.compaction.lag.ms"
	maxCompactionLag = "max.compaction.lag.ms"
)

// ChangeMirrorSettings gives a mirror topic the effective settings of its source, as CopiedSettings does. It proposes nothing if they are equal.
func (ms *Mirrors) ChangeMirrorSettings(ctx context.Context, topic uuid.UUID, effective map[string]string) ([]SkippedSetting, error) {
	var skipped []SkippedSetting
	err := ms.proposeIfNeeded(ctx, "change mirror settings", func(d *draft) error {
		t, err := followingTopic(d.image(), topic)
		if err != nil {
			return err
		}
		var after map[string]string
		before := d.image().Config(metadata.ResourceTopic, t.Name)
		after, skipped = CopiedSettings(effective, before)
		if before[config.RemoteStorageEnable] == "true" || hasTieredLog(d.image(), t) {
			skipped = keepTiered(after, skipped)
		}
		if ev := difference(metadata.Resource{Type: metadata.ResourceTopic, Name: t.Name}, before, after); ev != nil {
			return d.add(ev)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return skipped, nil
}

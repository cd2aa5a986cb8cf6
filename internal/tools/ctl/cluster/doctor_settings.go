package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
)

// readIneffective returns the values that have no effect, or none yet. It returns nil for other products.
func (x *examination) readIneffective(ctx context.Context) (*command.StoredSettings, error) {
	if own, err := x.cluster.IsChronik(ctx); err != nil || !own {
		return nil, err
	}
	version, err := x.cluster.FinalizedVersion(ctx)
	if err != nil {
		return nil, err
	}
	return command.ReadStoredSettings(ctx, x.cluster, x.image, func(s *config.Setting, value string, source config.ValueSource) string {
		return strings.TrimPrefix(s.Warning(value, source, version >= metadata.EffectiveSettingsVersion), s.Name+" ")
	}), nil
}

// checkSettings finds values that do not do what they would do in Kafka.
func checkSettings(x *examination) diagnosis {
	if x.ineffective == nil {
		return skippedFor(x.ineffectiveErr)
	}
	var found, next []string
	for _, v := range x.ineffective.Values {
		if v.Place == "trash" {
			continue // not worth restoring the topic for; the plan of an upgrade lists those that matter
		}
		if v.Place == "topic" && x.setByMirror(&v) {
			continue
		}
		found = append(found, fmt.Sprintf("%s: %s %s", v.Where(), v.Assignment(), v.Effect))
		if len(next) < shownEvidence && !slices.Contains(next, v.Remove) {
			next = append(next, v.Remove)
		}
	}
	d, gaps := judge(checkNote, strings.Join(next, "\n"), found), x.ineffective.Gaps
	if len(found) == 0 {
		return d.without(gaps...)
	}
	if len(gaps) > 0 {
		d.Evidence = slices.Insert(d.Evidence, 0, "this list is partial; it leaves out "+strings.Join(gaps, "; "))
		d.unread = true
	}
	return d
}

// setByMirror reports whether a mirror has given a topic a value that cannot be changed here (X3), or that nobody has chosen.
func (x *examination) setByMirror(v *command.StoredValue) bool {
	if x.image == nil || !metadata.IsCopiedSetting(v.Name) {
		return false
	}
	t, s := x.image.Topic(strings.TrimPrefix(v.Resource, "topic/")), config.TopicSetting(v.Name)
	return t != nil && t.Mirror != nil && (t.ReadOnly() || s != nil && s.Default != nil && *s.Default == v.Value)
}

package config

import (
	"slices"
	"testing"
)

// A setting that no command can change, or that has no effect, says so in its table. All others need an entry in losses (F12).
func TestEverySettingDeclaresItsLoss(t *testing.T) {
	for _, s := range slices.Concat(topicSettings, groupSettings, brokerSettings, unsupportedSettings) {
		if _, ok := LossOf(s.Name); !ok && !s.ReadOnly && !s.Refused && s.NoEffect == "" {
			t.Errorf("%s does not declare whether a change loses records: add it to losses", s.Name)
		}
	}
	for name := range losses {
		if TopicSetting(name) == nil && GroupSetting(name) == nil && BrokerSetting(name) == nil {
			t.Errorf("%s is not a setting", name)
		}
	}
}

func TestLossOfAChangeFromTheDefault(t *testing.T) {
	for _, c := range []struct {
		name, to    string
		there, back bool
	}{
		{"min.compaction.lag.ms", "1", false, true}, {"log.cleaner.min.compaction.lag.ms", "1", false, true},
		{"max.compaction.lag.ms", "2592000000", true, false}, {"log.cleaner.max.compaction.lag.ms", "2592000000", true, false},
		{"delete.retention.ms", " 1", true, false}, {"log.cleaner.delete.retention.ms", "172800000", false, true},
		{"log.retention.minutes", "10081", false, true}, {"log.retention.ms", "-1", false, true}, {"retention.bytes", "0", true, false},
		{"log.cleanup.policy", "", false, true}, {"backup.enable", "FALSE", true, false}, {"topic.delete.delay.ms", "0", true, false},
		{"log.local.retention.ms", "1", false, false}, {"min.cleanable.dirty.ratio", "0.9", false, false},
		{"min.cleanable.dirty.ratio", "1", false, true}, {"log.cleaner.min.cleanable.ratio", "1.0", false, true},
	} {
		l, _ := LossOf(c.name)
		if there, back := l.Applies(BuiltIn(c.name), c.to), l.Applies(c.to, BuiltIn(c.name)); there != c.there || back != c.back {
			t.Errorf("%s=%s loses records: %t, and its undo: %t", c.name, c.to, there, back)
		}
	}
}

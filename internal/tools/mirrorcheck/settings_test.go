package mirrorcheck

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/tools/health"
)

func TestSettingsOfKafka3AreComparedByTheirMeaning(t *testing.T) {
	settings := func(text string) (all []kadm.Config) {
		for setting := range strings.FieldsSeq(text) {
			name, value, _ := strings.Cut(setting, "=")
			all = append(all, kadm.Config{Key: name, Value: &value})
		}
		return all
	}
	const before, after, difference = "message.timestamp.before.max.ms=", " message.timestamp.after.max.ms=", " message.timestamp.difference.max.ms="
	var c check
	c.Mirror = new(health.Mirror)
	for _, tc := range []struct {
		theirs, ours string
		differs      bool
	}{
		{difference + "5 message.format.version=2.8", before + "5" + after + "5", false},
		{before + "9223372036854775807" + after + "7" + difference + "5", before + "5" + after + "7", false},
		{"retention.bytes=-2 cleanup.policy=compact,compact", "retention.bytes=-1 cleanup.policy=compact", false},
		{difference + "5", before + "5" + after + "6", true},
	} {
		notes := c.settingNotes(new(health.MirrorTopic), settings(tc.theirs), settings(tc.ours))
		if (len(notes) > 0) != tc.differs || tc.differs && notes[0].Kind != Differs {
			t.Errorf("%s against %s: %+v", tc.theirs, tc.ours, notes)
		}
	}
}

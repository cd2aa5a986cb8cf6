package settings

import "testing"

func TestUnits(t *testing.T) {
	for _, c := range [][3]string{{"retention.ms", "7d", "604800000"}, {"segment.bytes", "1GiB", "1073741824"}, {"retention.ms", "-1", "-1"}, {"retention.ms", "soon", "soon"}, {"retention.ms", "NaNd", "NaNd"}, {"cleanup.policy", "1d", "1d"}} {
		if got := FromUnits(c[0], c[1]); got != c[2] {
			t.Errorf("%v: %s", c, got)
		}
	}
	for _, c := range [][3]string{{"retention.ms", "604800000", "7d"}, {"retention.ms", "-1", "no limit"}, {"segment.bytes", "1073741824", "1.00 GiB"}, {"num.partitions", "3", ""}, {"flush.ms", "9223372036854775807", "no limit"}} {
		if got := inUnits(c[0], &c[1]); got != c[2] {
			t.Errorf("%v: %s", c, got)
		}
	}
}

// TestUnknownValuesCountAsLoss checks that a change asks for confirmation if the value before or after it is not known.
func TestUnknownValuesCountAsLoss(t *testing.T) {
	for _, c := range []struct {
		name, from, to string // "" is unknown
		loses          bool
	}{
		{"retention.ms", "-1", "", true},
		{"retention.ms", "3600000", "", false},
		{"log.retention.ms", "", "3600000", true},
		{"log.retention.ms", "", "2592000000", false},
		{"log.retention.bytes", "", "1", true},
		{"log.cleanup.policy", "", "compact", true},
		{"log.cleanup.policy", "compact", "", true},
		{"topic.delete.delay.ms", "", "0", true},
		{"topic.delete.delay.ms", "0", "", false},
		{"max.message.bytes", "", "1", false},
	} {
		r := ConfigChange{Name: c.name}
		if c.from != "" {
			r.From = &c.from
		}
		if c.to != "" {
			r.To = &c.to
		}
		if r.DeletesRecords() != c.loses {
			t.Errorf("%s from %q to %q: want %v", c.name, c.from, c.to, c.loses)
		}
	}
}

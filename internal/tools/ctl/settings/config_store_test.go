package settings

import "testing"

func TestSettingsOfTheStoreThatDeleteRecords(t *testing.T) {
	yes, no, hour := new("true"), new("FALSE"), new("3600000")
	for _, s := range []struct {
		name     string
		from, to *string
		want     bool
	}{
		{"remote.storage.enable", yes, no, true}, {"remote.storage.enable", yes, nil, true}, {"remote.storage.enable", no, yes, false}, {"remote.storage.enable", nil, no, false},
		{"backup.enable", nil, no, true}, {"backup.enable", no, nil, false}, {"local.retention.ms", nil, hour, false},
	} {
		if c := (ConfigChange{Name: s.name, From: s.from, To: s.to}); c.DeletesRecords() != s.want {
			t.Errorf("%s from %q to %q: want %t", s.name, c.effective(s.from), c.effective(s.to), s.want)
		}
	}
}

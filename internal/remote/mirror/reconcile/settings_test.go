package reconcile

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/config"
)

// effective returns what a release of Kafka describes for a topic without settings of its own, and with some.
func effective(t *testing.T, release, own string) (values map[string]string, chosen map[string]bool) {
	defaults, err := os.ReadFile("testdata/defaults-" + release + ".txt")
	if err != nil {
		t.Fatal(err)
	}
	values, chosen = map[string]string{}, map[string]bool{}
	for i, list := range []string{string(defaults), own} {
		for setting := range strings.FieldsSeq(list) {
			name, value, _ := strings.Cut(setting, "=")
			values[name], chosen[name] = value, i == 1
		}
	}
	return values, chosen
}

func TestSettings(t *testing.T) {
	const before, after = config.MessageTimestampBeforeMax, config.MessageTimestampAfterMax
	for _, tt := range []struct {
		release, own string
		want         string // NAME= for one that is not copied
		skipped      string
	}{
		{"3.0.2", "", "retention.ms=604800000 cleanup.policy=delete " + after + "=" + unlimited, ""},
		{"4.3.1", "", "retention.ms=604800000 " + after + "=3600000", ""},
		{"4.3.1", "min.insync.replicas=3 remote.storage.enable=true local.retention.ms=1", "min.insync.replicas= remote.storage.enable= local.retention.ms=", ""},
		{"3.0.2", timestampDifference + "=5 message.format.version=2.8", before + "=5 " + after + "=5", ""},
		{"3.0.2", timestampDifference + "=5 " + before + "=" + unlimited + " " + after + "=7", before + "=5 " + after + "=7", ""},
		{"3.0.2", "segment.bytes=100 retention.ms=5 cleanup.policy=compact,compact", "segment.bytes= retention.ms=5 cleanup.policy=compact", "segment.bytes"},
		{"3.0.2", "retention.bytes=-5 vendor.x=1", "retention.bytes=-1 vendor.x=", "vendor.x"},
		{"3.0.2", minCompactionLag + "=9 " + maxCompactionLag + "=8", minCompactionLag + "=9 " + maxCompactionLag + "=", maxCompactionLag},
	} {
		copied, skipped, err := Settings(effective(t, tt.release, tt.own))
		var names []string
		for _, s := range skipped {
			names = append(names, s.Setting)
		}
		if err != nil || strings.Join(names, " ") != tt.skipped {
			t.Errorf("%+v: skipped %v, %v", tt, skipped, err)
		}
		for setting := range strings.FieldsSeq(tt.want) {
			if name, want, _ := strings.Cut(setting, "="); copied[name] != want {
				t.Errorf("%+v: %s is %q", tt, name, copied[name])
			}
		}
	}
}

func TestNoTopicFallsBackToTheLocalRetention(t *testing.T) {
	for _, own := range []string{"cleanup.policy=archive", "retention.ms=soon", "retention.bytes="} {
		if _, _, err := Settings(effective(t, "4.3.1", own)); !strings.Contains(fmt.Sprint(err), "refuses") {
			t.Errorf("%s: %v", own, err)
		}
	}
	if _, _, err := Settings(nil, nil); err == nil {
		t.Error("a topic without settings is accepted")
	}
}

func TestReportIsBounded(t *testing.T) {
	var r Report
	for range MaxListed + 1 {
		r.Skip("t", "s", "no")
	}
	if r.Skip("t\x1b", "", strings.Repeat("x", 1<<20)); len(r.Settings) != MaxListed || r.Unlisted != 1 || r.Topics[0].Topic != "t·" || len(r.Topics[0].Reason) > 600 {
		t.Errorf("%d settings, %d unlisted, %.50v", len(r.Settings), r.Unlisted, r.Topics)
	}
}

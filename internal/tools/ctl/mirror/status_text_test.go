package mirror

import (
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/health"
)

func TestStatusShowsAnErrorBeforeItIsAFinding(t *testing.T) {
	for ageMs, want := range map[int64]int{1000: 1, 600_000: 0} {
		m := health.Mirror{Source: chronikapi.SourceReachable, SettingsError: "access is denied", SettingsAgeMs: ageMs}
		if text := strings.Join(notes(&m, false), "\n"); strings.Count(text, m.SettingsError) != want {
			t.Errorf("after %d ms: %q", ageMs, text)
		}
	}
}

func TestRecopyIsNotSuggestedForTheLastCopy(t *testing.T) {
	for code, want := range map[string]bool{"differs": true, "missing": false, "other-cluster": false} {
		m := health.Mirror{Topics: []health.MirrorTopic{{Topic: "orders", State: chronikapi.MirrorHalted, Halted: 1,
			Partitions: []health.MirrorPartition{{Halt: &health.MirrorHalt{Code: code}}}}}}
		if next := m.Findings(time.Time{})[0].Next; strings.Contains(next, "recopy") != want {
			t.Errorf("%s: %s", code, next)
		}
	}
}

func TestCountsHaveUnits(t *testing.T) {
	got := topicDetail(&health.MirrorTopic{Damaged: 1, Discarded: 100, AcceptedMissing: 7})
	if want := "1 partition damaged; 100 offsets discarded; 7 offsets missing (accepted)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

package backup

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

func TestWaitingForDamagePointsToStatus(t *testing.T) {
	for gap, want := range map[chronikapi.BackupGap]bool{
		{Topic: "__consumer_offsets", Reason: "coordinator is loading"}: true,
		{Topic: "orders", Reason: chronikapi.LogDamaged}:                true,
		{Topic: "orders", Reason: "it is uploading"}:                    false,
	} {
		gaps := []chronikapi.BackupGap{gap}
		progress := describeStep(&chronikapi.BackupProgress{Step: 2, Waiting: gaps})
		summary := newBackupDoc(&chronikapi.BackupInfo{GapCount: 1, Gaps: gaps}).summary()
		for _, text := range []string{progress, strings.Join(summary, "\n")} {
			if strings.Contains(text, "chronikctl status") != want {
				t.Errorf("%v: %s", gap, text)
			}
		}
	}
}

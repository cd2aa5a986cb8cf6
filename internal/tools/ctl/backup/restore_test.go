package backup

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// Resuming gives up more of a tiered log than starting again does, so the user must learn that before choosing.
func TestFailedRestoreSaysWhatResumingGivesUp(t *testing.T) {
	for _, only := range [][]chronikapi.RestoredTopic{nil, {{Name: "orders", As: "orders"}}} {
		next := stuckError(&chronikapi.RestoreBackupResponse{Failed: 1, Only: only}).Next
		for _, want := range []string{"a tiered log then starts after the loss", "starting again with --skip-missing keeps"} {
			if !strings.Contains(next, want) {
				t.Errorf("%q lacks %q", next, want)
			}
		}
		if strings.Contains(next, "backup keep") != (only != nil) {
			t.Errorf("only a restore of topics holds its backup, but with %v: %q", only, next)
		}
	}
}

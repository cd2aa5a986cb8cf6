package backup

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

func TestOnlyAnIntactLaterBackupMakesADeletionSafe(t *testing.T) {
	first := chronikapi.BackupInfo{Number: 1, ID: "a", TimeMs: 1, Complete: true}
	for _, c := range []struct {
		later  chronikapi.BackupInfo
		text   string
		newest bool
	}{
		{chronikapi.BackupInfo{Complete: true}, "remains is 2", false},
		{chronikapi.BackupInfo{Damaged: true}, "No complete backup remains", true},
		{chronikapi.BackupInfo{Complete: true, Unchecked: true}, "chronikctl backup verify 2", true},
		{chronikapi.BackupInfo{Complete: true, Error: "no descriptor"}, "chronikctl backup verify 2", true},
	} {
		c.later.Number = 2
		c.later.TimeMs = 2
		text, newest := whatRemains(&first, []chronikapi.BackupInfo{first, c.later})
		if !strings.Contains(strings.Join(text, "\n"), c.text) || newest != c.newest {
			t.Errorf("beside %+v: %q, %t", c.later, text, newest)
		}
	}
}

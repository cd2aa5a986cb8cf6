package backup

import (
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// The controller deletes its newest complete backup only with the confirmation of a loss, even if it is damaged.
func TestDamagedNewestBackupNeedsTheConfirmation(t *testing.T) {
	all := []chronikapi.BackupInfo{{Number: 1, Complete: true}, {Number: 2, Damaged: true, ID: "b"}}
	for _, some := range [][]chronikapi.BackupInfo{all, all[1:]} {
		if _, newest := whatRemains(&all[1], some); !newest {
			t.Errorf("not the newest of %d", len(some))
		}
	}
}

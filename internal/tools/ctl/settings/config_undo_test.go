package settings

import (
	"strings"
	"testing"
)

func TestUndoSaysWhatCannotBeUndone(t *testing.T) {
	for _, c := range []struct{ name, from, to, want string }{
		{"retention.ms", "1", "2", "undo: X"},
		{"local.retention.ms", "2", "1", "undo: X"},
		{"backup.enable", "true", "false", "undo: X"},
		{"retention.ms", "2", "1", "cannot be undone: records beyond the new retention.ms will be deleted|to restore only the settings: X"},
		{"remote.storage.enable", "true", "false", "cannot be undone: the records that only the store has will be deleted|to restore only the settings: X"},
		{"remote.storage.enable", "false", "true",
			"no undo: turning tiering off needs remote.log.delete.on.disable=true, and deletes the records that only the store has"},
	} {
		row := ConfigChange{Name: c.name, From: &c.from, To: &c.to, Result: "changed"}
		if got := strings.Join(undoLines([]ConfigChange{row, row}, "X"), "|"); got != c.want {
			t.Errorf("%s from %s to %s: %s", c.name, c.from, c.to, got)
		}
	}
}

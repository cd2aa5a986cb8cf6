package settings

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

func TestUndoSaysWhatCannotBeUndone(t *testing.T) {
	for _, c := range []struct{ name, from, to, want string }{
		{"retention.ms", "1", "2", "undo: X"},
		{"local.retention.ms", "2", "1", "undo: X"},
		{"min.compaction.lag.ms", "2", "1", "cannot be undone: compaction erases overwritten records earlier|to restore only the settings: X"},
		{"log.cleaner.max.compaction.lag.ms", "1", "2", "the undo can lose records: compaction erases overwritten records earlier|undo: X"},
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

func TestUndoOfATopicNamedCluster(t *testing.T) {
	for _, resource := range []string{"cluster", "topic/cluster"} {
		if got := undoText([]ConfigChange{{Resource: resource, Name: "x", Result: "changed"}}); got != "chronikctl config unset "+resource+" x" {
			t.Errorf("%s: %s", resource, got)
		}
	}
}

// Scripts for earlier releases lower a compaction lag without --yes (F12).
func TestLowerLagAsksOnlyOnATerminal(t *testing.T) {
	var said strings.Builder
	app := &cli.App{Env: &cli.Env{Err: &said, Getenv: func(string) string { return "" }}}
	row := ConfigChange{Name: "log.cleaner.min.compaction.lag.ms", To: new("1"), files: []*string{nil, new("2")}}
	rows := []ConfigChange{row, row}
	if proceed, err := confirmConfigs(t.Context(), app, nil, cli.Change{}, 1, rows); !proceed || err != nil || strings.Count(said.String(), "compaction erases") != 1 {
		t.Errorf("in a script: %t, %v, %q", proceed, err, said.String())
	}
	app.InTTY = true
	if ask := WarnOfLosses(app, rows); ask != row.Name {
		t.Errorf("on a terminal, it asks about %q", ask)
	}
}

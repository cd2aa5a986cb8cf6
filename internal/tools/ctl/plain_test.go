package ctl

import (
	"encoding/csv"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

var formatted = regexp.MustCompile(`^[0-9]{1,3}(,[0-9]{3})+$|^[0-9.]+ ?([KMGT]?i?B|us|ms|[smhd%])|^[0-9]+ \(| -> `)

// randomID matches the id of a topic, which may begin like a duration.
var randomID = regexp.MustCompile(`^[\w-]{22}$`)

func TestPlainCSVHasExactNumbers(t *testing.T) {
	_, sh := newShell(t, kfake.SeedTopics(1, "orders"))
	c := clientOf(t, sh)
	writeRecords(t, c, "orders", 1, 1500)
	commit(t, c, "billing", "orders", 1)
	setQuotas(t, c)
	for _, x := range []struct{ command, column, plain, usual string }{
		{"topic offsets orders", "records", "1500", `"1,500"`},
		{"topic describe orders", "end", "1500", `"1,500"`},
		{"topic list", "size_incomplete", "false", "KiB"},
		{"topic trim orders --before 1200 --dry-run", "deletes", "1200", `"1,200"`},
		{"group list", "lag", "1499", `"1,499"`},
		{"group describe billing", "lag", "1499", `"1,499"`},
		{"group seek billing --to start --dry-run", "skipped_records", "-1", "reads 1 record again"},
		{"config set orders retention.ms=14d --dry-run", "to", "1209600000", "1209600000 ("},
		{"quota list", "limit", "", "/s"},
		{"status", "rtt_ms", "", ",rtt,"},
		{"profile test", "time_ms", "", ",time\n"},
	} {
		if r := sh.run(t, strings.Fields(x.command+" --output csv")...); !strings.Contains(r.out, x.usual) {
			t.Errorf("%s: the usual CSV lacks %s:\n%s%s", x.command, x.usual, r.out, r.err)
		}
		r := sh.run(t, strings.Fields(x.command+" --output csv-plain")...)
		rows, err := csv.NewReader(strings.NewReader(r.out)).ReadAll()
		if err != nil || len(rows) < 2 {
			t.Fatalf("%s: %v\n%s%s", x.command, err, r.out, r.err)
		}
		if i := slices.Index(rows[0], x.column); i < 0 || rows[1][i] == "" || x.plain != "" && rows[1][i] != x.plain {
			t.Errorf("%s: %s is not %q:\n%s", x.command, x.column, x.plain, r.out)
		}
		if slices.ContainsFunc(slices.DeleteFunc(slices.Concat(rows...), randomID.MatchString), formatted.MatchString) {
			t.Errorf("%s has a formatted number:\n%s", x.command, r.out)
		}
	}
}

func TestHelpCommandEqualsTheFlag(t *testing.T) {
	_, sh := newShell(t)
	for typed, path := range map[string]string{"help": "", "help topic": "topic", "help topic ls": "topic list", "topic help create": "topic create", "help consume orders": "consume"} {
		got, want := sh.run(t, strings.Fields(typed)...), sh.run(t, strings.Fields(path+" --help")...)
		if got.code != cli.ExitOK || got.out == "" || got.out != want.out {
			t.Errorf("%s: exit code %d\n%s%s\nwant\n%s", typed, got.code, got.out, got.err, want.out)
		}
	}
	if r := sh.run(t, "help", "topic", "craete"); r.code != cli.ExitUsage || r.out != "" || !strings.Contains(r.err, "next: chronikctl help topic create\n") {
		t.Errorf("a misspelled command: exit code %d\n%s%s", r.code, r.out, r.err)
	}
}

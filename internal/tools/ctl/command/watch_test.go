package command

import (
	"bytes"
	"context"
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// --watch continues while the status is unsound or the cluster is unreachable. Another error ends it.
func TestWatchOutlastsAnUnreachableCluster(t *testing.T) {
	for tty, want := range map[bool]string{false: "a\n\n\na\n\n", true: "\x1b[H\x1b[2Ja\n\x1b[H\x1b[2J\x1b[H\x1b[2Ja\n\x1b[H\x1b[2J"} {
		synctest.Test(t, func(t *testing.T) {
			var out, hints bytes.Buffer
			app := &cli.App{Env: &cli.Env{Out: &out, Err: &hints, OutTTY: tty, Getenv: func(string) string { return "" }}}
			denied := &cli.Error{Code: cli.ExitDenied}
			results := []error{nil, &cli.Error{Code: cli.ExitUnreachable, What: "no answer"}, nil, denied}
			began := time.Now()
			read := func(context.Context, *cli.App) (string, error) { return "a\n", results[time.Since(began)/time.Second] }
			view := func(s string) cli.View {
				return cli.View{Text: func(w io.Writer, _ cli.Style) error { _, err := io.WriteString(w, s); return err }}
			}
			err := ShowStatus(t.Context(), app, &cli.Output{Format: cli.Table}, Watch{On: true, Interval: time.Second}, read, view, func(string) bool { return false })
			if err != denied || out.String() != want || hints.String() != "no answer; trying again\n" {
				t.Errorf("terminal %v: %v, output %q, hints %q", tty, err, &out, &hints)
			}
		})
	}
}

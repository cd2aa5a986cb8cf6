package command

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// --yes does not confirm the loss of records, and neither does the name of another cluster.
func TestDataLossNeedsTheName(t *testing.T) {
	for _, tt := range []struct {
		flag, typed string
		yes, tty    bool
		ok          bool
	}{
		{"", "", true, false, false}, {"prod", "", false, false, true}, {"test", "", true, true, false},
		{"", "prod\n", true, true, true}, {"", "y\n", false, true, false},
	} {
		var out strings.Builder
		app := &cli.App{Env: &cli.Env{In: strings.NewReader(tt.typed), InTTY: tt.tty, Out: &out, Err: &out, Getenv: func(string) string { return "" }}, Flags: cli.Flags{Color: "never"}}
		d := DataLoss{tt.flag}
		if ok, err := d.Confirm(app, cli.Change{Yes: tt.yes}, "Remove node 3?", "prod"); ok != tt.ok || (err == nil) != tt.ok {
			t.Errorf("%+v: %v, %v", tt, ok, err)
		}
	}
}

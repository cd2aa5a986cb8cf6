package ctl

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
)

// Who logs in with --user and has given no password is asked for it, if there is a terminal.
func TestPasswordPrompt(t *testing.T) {
	_, s := newShell(t, kfake.EnableSASL(), kfake.Superuser("SCRAM-SHA-512", "anna", "secret"))
	for _, tt := range []struct {
		in   string
		tty  bool
		want string // on standard error
		ok   bool
	}{
		{"secret\n", true, "Password of anna: ", true},
		{"wrong\n", true, "Password of anna: ", false},
		{"secret\n", false, "the password is missing", false},
	} {
		s.in, s.tty = tt.in, tt.tty
		if r := s.run(t, "--user", "anna", "topic", "list"); (r.code == 0) != tt.ok || !strings.Contains(r.err, tt.want) {
			t.Errorf("%q, terminal %v: exit code %d, %s", tt.in, tt.tty, r.code, r.err)
		}
	}
}

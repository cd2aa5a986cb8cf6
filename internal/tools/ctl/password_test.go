package ctl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/chronik-io/chronik/internal/textfile"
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

// A password file with a byte order mark serves both the users whose password has the mark and those whose password has none.
func TestPasswordFileWithAMark(t *testing.T) {
	_, s := newShell(t, kfake.EnableSASL(), kfake.Superuser("PLAIN", "anna", "secret"), kfake.Superuser("PLAIN", "old", textfile.Mark+"secret"),
		kfake.Superuser("PLAIN", "other", "different"))
	file := filepath.Join(t.TempDir(), "password")
	if err := os.WriteFile(file, []byte(textfile.Mark+"secret\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for user, ok := range map[string]bool{"anna": true, "old": true, "other": false} {
		r := s.run(t, "--user", user, "-X", "sasl.mechanism=PLAIN", "-X", "sasl.password=file:"+file, "--timeout", "2s", "topic", "list")
		if (r.code == 0) != ok || strings.Contains(r.err, "byte order mark") != (user == "old") {
			t.Errorf("%s: exit code %d, %s", user, r.code, r.err)
		}
	}
}

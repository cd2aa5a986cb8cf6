package cli

import (
	"os/exec"
	"strings"
	"testing"
)

func appWith(flags Flags, env map[string]string, args ...string) *App {
	return &App{Name: "chronikctl", Flags: flags, args: args, Env: &Env{Getenv: func(name string) string { return env[name] }}}
}

// A shell reads a suggested command as exactly the words that it was made of.
func TestCommandsCanBePasted(t *testing.T) {
	connection := appWith(Flags{Bootstrap: []string{"[::1]:19092"}, CA: "my ca.crt"}, nil).Connection()
	for _, name := range []string{"plain", "", "pay 1;echo HI", "$(echo HI)`echo HI`", `it's \"`, "*", "~", "=sh", "a\nb\x1b[2J\xff", "Grüße", "--yes", "x chronikctl status"} {
		line := connection.Add(connection.Add(Ctl("group seek", name).With("--to", "start").String()))
		want := name + "|--to|start|"
		if strings.HasPrefix(name, "-") {
			want = "--to|start|--|" + name + "|"
		}
		want = "-b|[::1]:19092|--ca|my ca.crt|group|seek|" + want
		out, err := exec.Command("bash", "-c", `chronikctl() { printf '%s|' "$@"; }; `+line).CombinedOutput()
		if err != nil || string(out) != want || Printable(line) != line {
			t.Errorf("%s: %q, %v, want %q", line, out, err, want)
		}
	}
}

func TestConnectionFlags(t *testing.T) {
	secrets := Flags{User: "anna", Settings: []string{"sasl.password=x", "sasl.password=file:p"}}
	for _, c := range []struct {
		app        *App
		text, want string
	}{
		{appWith(Flags{}, nil), "chronikctl status", "chronikctl status"},
		{appWith(Flags{Profile: "p"}, nil), "chronikctl status && chronikctl txn list", "chronikctl --profile p status && chronikctl --profile p txn list"},
		{appWith(Flags{Profile: "p"}, nil), "by chronikctl at h, chronikctl topic list --help", "by chronikctl at h, chronikctl topic list --help"},
		{appWith(Flags{}, map[string]string{"CHRONIK_BOOTSTRAP": "h:1"}), "chronikctl status", "chronikctl -b h:1 status"},
		{appWith(Flags{}, map[string]string{"CHRONIK_BOOTSTRAP": "h:1", "CHRONIK_PROFILE": "p"}), "chronikctl status", "chronikctl --profile p status"},
		{appWith(secrets, nil), "chronikctl status", "chronikctl -X sasl.password=file:p --user anna status"},
		{appWith(Flags{User: "anna"}, nil), "chronikctl --user admin status", "chronikctl --user admin status"},
	} {
		if got := c.app.Connection().Add(c.text); got != c.want {
			t.Errorf("got  %s\nwant %s", got, c.want)
		}
	}
}

// Suggested commands end up in the logs of scripts.
func TestRetypeMasksSecrets(t *testing.T) {
	settings := []string{"sasl.password=a=b", "sasl.oauthbearer.client.secret=c", "sasl.password=file:p", "client.id=me"}
	app := appWith(Flags{Settings: settings}, nil, "-X", settings[0], "-X"+settings[1], "-X", settings[2], "-X", settings[3], "--", "-g")
	want := "chronikctl -X 'sasl.password=***' '-Xsasl.oauthbearer.client.secret=***' -X sasl.password=file:p -X client.id=me --yes -- -g   (why)"
	if got := app.Retype(&Error{}, "why", "--yes").Next; got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
}

package ctl

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/ctltest"
)

func TestProfiles(t *testing.T) {
	_, there := newShell(t)
	there.home = t.TempDir()
	sh := shell{home: there.home, env: map[string]string{}}
	if r := sh.run(t, "profile", "list"); r.code != 0 || r.out != "no profiles\n" {
		t.Errorf("%+v", r)
	}
	if r := there.run(t, "profile", "add", "dev", "-X", "client.id=me"); r.code != 0 || !strings.Contains(r.out, "● current") {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "profile", "add", "prod", "-b", "127.0.0.1:1", "-X", "sasl.username=anna", "-X", "sasl.password=hunter2"); r.code != 0 || strings.Contains(r.out, "hunter2") {
		t.Errorf("%+v", r)
	}
	info, err := os.Stat(filepath.Join(sh.home, "profiles.toml"))
	if err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("%v, %v", info, err)
	}
	for _, f := range []string{"table", "json"} {
		ctltest.Golden(t, "profile-list-"+f, sh.run(t, "profile", "list", "-o", f).out)
	}
	if r := sh.run(t, "topic", "list"); r.code != 0 {
		t.Errorf("the current profile is not used: %+v", r)
	}
	if r := sh.run(t, "profile", "test", "dev", "prod", "--timeout", "2s"); r.code != cli.ExitPartial || !strings.Contains(r.out, "● ok") || !strings.Contains(r.out, "connection refused") {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "profile", "use", "prod"); r.code != 0 {
		t.Errorf("%+v", r)
	}
	for _, c := range []struct {
		args, bootstrap, source string
		env                     map[string]string
	}{
		{"profile show", "127.0.0.1:1", "profile prod", nil},
		{"profile show", "h:9092", "CHRONIK_BOOTSTRAP", map[string]string{"CHRONIK_BOOTSTRAP": "h"}},
		{"profile show --profile prod", "127.0.0.1:1", "profile prod", map[string]string{"CHRONIK_BOOTSTRAP": "h"}},
		{"profile show --profile prod -b x:1", "x:1", "--bootstrap", map[string]string{"CHRONIK_PROFILE": "dev"}},
	} {
		sh.env = c.env
		if r := sh.run(t, append(strings.Fields(c.args), "-o", "csv")...); !strings.Contains(r.out, "\n"+c.bootstrap+","+c.source) || strings.Contains(r.out, "hunter2") {
			t.Errorf("%s with %v: %+v", c.args, c.env, r)
		}
	}
	sh.env = nil
	for args, want := range map[string]string{"add dev -b x": "next: add --replace", "add x": "-b is missing", "use pord": "--profile prod", "show nothing": "there is no profile", "add x -b h -X sasl.usrname=x": "sasl.username",
		"remove nothing": "there is no profile"} {
		if r := sh.run(t, append([]string{"profile"}, strings.Fields(args)...)...); r.code == 0 || !strings.Contains(r.err, want) || r.out != "" {
			t.Errorf("%s: %+v, want %q", args, r, want)
		}
	}
	if r := sh.run(t, "__complete", "profile", "use", ""); !strings.HasPrefix(r.out, "dev\nprod\n") {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "profile", "remove", "prod"); r.code != 0 || strings.Contains(sh.run(t, "profile", "list").out, "prod") {
		t.Errorf("%+v", r)
	}
}

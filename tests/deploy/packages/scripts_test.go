// Package packages has the quick tests of the release's scripts and files. The soak builds and installs the packages, with run.sh.
package packages

import (
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/config"
)

func run(t *testing.T, dir string, command ...string) string {
	t.Helper()
	cmd := exec.Command(command[0], command[1:]...)
	cmd.Dir = dir
	cmd.Env = append(os.Environ(), "GIT_CONFIG_GLOBAL="+os.DevNull, "TZ=Asia/Tokyo", "GIT_COMMITTER_DATE=2026-01-02T03:04:05Z", "MAKEFLAGS=", "SUDO_USER=test")
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%q: %v\n%s", command, err, out)
	}
	return strings.TrimSpace(string(out))
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
		t.Fatal(err)
	}
}

func TestPackageVersionFollowsTheTags(t *testing.T) {
	script, err := filepath.Abs("../../../scripts/package-version.sh")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	expect := func(want string) {
		t.Helper()
		if got := run(t, dir, script); !regexp.MustCompile("^" + want + "$").MatchString(got) {
			t.Errorf("version %s, want %s", got, want)
		}
	}
	commit := func(text string) {
		write(t, filepath.Join(dir, "file"), text)
		run(t, dir, "git", "add", "file")
		run(t, dir, "git", "-c", "user.name=test", "-c", "user.email=test@example.invalid", "commit", "-m", text)
	}
	const snapshot = `\+git20260102030405\.[0-9a-f]{8}`
	run(t, dir, "git", "init")
	commit("first")
	run(t, dir, "git", "tag", "no-version")
	expect(`0\.0\.0` + snapshot)
	run(t, dir, "git", "tag", "v1.2.3-rc.1")
	expect(`1\.2\.3-rc\.1`)
	commit("second")
	expect(`1\.2\.3-rc\.1` + snapshot)
	run(t, dir, "git", "tag", "v1.2.3")
	expect(`1\.2\.3`)
	write(t, filepath.Join(dir, "file"), "changed")
	expect(`1\.2\.3` + snapshot + `\.dirty`)
}

func TestUninstallDeletesOnlyWhatInstallCopied(t *testing.T) {
	bin, stage := t.TempDir(), filepath.Join(t.TempDir(), "with space")
	for _, program := range []string{"chronik-server", "chronikctl", "chronik-bench", "chronik-top"} {
		write(t, filepath.Join(bin, program), "#!/bin/sh\necho "+program)
	}
	filesAfter := func(target string) (files []string) {
		run(t, "../../..", "make", target, "BIN="+bin, "DESTDIR="+stage, "PREFIX=/opt/my chronik")
		if err := fs.WalkDir(os.DirFS(stage), ".", func(name string, d fs.DirEntry, err error) error {
			if err == nil && !d.IsDir() {
				files = append(files, name)
			}
			return err
		}); err != nil {
			t.Fatal(err)
		}
		return files
	}
	if files := filesAfter("install"); len(files) != 20 {
		t.Errorf("want four programs, each with a manual page and three completions, got %q", files)
	}
	if got := run(t, ".", stage+"/opt/my chronik/bin/chronik-top"); got != "chronik-top" {
		t.Errorf("chronik-top prints %q", got)
	}
	write(t, stage+"/opt/my chronik/bin/other", "")
	if files := filesAfter("uninstall"); len(files) != 1 || filepath.Base(files[0]) != "other" {
		t.Errorf("want only the other program, got %q", files)
	}
}

func TestDefaultConfigurationUsesTheUnitsDirectory(t *testing.T) {
	c, err := config.Load(config.Options{File: "../../../deploy/package/node.toml"})
	if err != nil {
		t.Fatal(err)
	}
	if c.DataDir != "/var/lib/chronik" {
		t.Errorf("data_dir is %s", c.DataDir)
	}
}

// The unit's wait runs here with a stand-in for chronik-server, which is ready when it is asked for the third time.
func TestUnitWaitsUntilTheNodeServesOrExits(t *testing.T) {
	unit, err := os.ReadFile("../../../deploy/package/chronik.service")
	if err != nil {
		t.Fatal(err)
	}
	wait := regexp.MustCompile(`(?m)^ExecStartPost=-timeout \d+ sh -c '(.*)'$`).FindSubmatch(unit)
	if wait == nil {
		t.Fatal("the unit has no wait that is bounded and may fail")
	}
	script := strings.NewReplacer("/usr/bin/chronik-server", "sh server", "$$", "$").Replace(string(wait[1]))
	for pid, want := range map[string]string{"MAINPID=$$": "3", "true & MAINPID=$!; wait": "1"} {
		dir := t.TempDir()
		write(t, filepath.Join(dir, "server"), `echo >>calls; [ $(wc -l <calls) -ge 3 ]`)
		if got := run(t, dir, "sh", "-c", pid+"; "+script+"; wc -l <calls"); got != want {
			t.Errorf("%s: asked %s times, want %s", pid, got, want)
		}
	}
}

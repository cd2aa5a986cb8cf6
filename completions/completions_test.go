// Package completions holds the generated shell completions; its test keeps them equal to what the binaries print.
package completions

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// files says where each shell's script of a binary lies. scripts/completions.sh writes the same paths.
var files = []struct{ shell, dir, prefix, suffix string }{
	{"bash", "bash", "", ""},
	{"zsh", "zsh", "_", ""},
	{"fish", "fish", "", ".fish"},
	{"powershell", "powershell", "", ".ps1"},
}

var binaries = []string{"chronik-server", "chronikctl", "chronik-bench", "chronik-top"}

func TestCompletionsAreWhatTheBinariesPrint(t *testing.T) {
	watchSources(t)
	t.Cleanup(testcluster.Cleanup)
	for _, b := range binaries {
		for _, f := range files {
			want, err := exec.Command(testcluster.Tool(t, b), "completion", f.shell).Output()
			if err != nil {
				t.Errorf("%s completion %s: %v", b, f.shell, err)
				continue
			}
			path := filepath.Join(f.dir, f.prefix+b+f.suffix)
			got, err := os.ReadFile(path)
			if err != nil || string(got) != string(want) {
				t.Errorf("completions/%s is not what %s prints (%v): run make completions", path, b, err)
			}
		}
	}
}

// watchSources looks at the sources of the commands, so that go test does not answer from its cache when one has changed.
func watchSources(t *testing.T) {
	for _, dir := range []string{"../cmd", "../internal/tools/cli", "../internal/tools/ctl", "../internal/tools/bench", "../internal/tools/top", "../internal/config"} {
		err := filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
			if err == nil {
				_, err = os.Stat(path)
			}
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
	}
}

// TestScriptsAreValid lets each shell that is installed parse its scripts.
func TestScriptsAreValid(t *testing.T) {
	for _, f := range files {
		if f.shell == "powershell" {
			continue
		}
		t.Run(f.shell, func(t *testing.T) {
			shell := findShell(t, f.shell)
			for _, b := range binaries {
				path := filepath.Join(f.dir, f.prefix+b+f.suffix)
				if out, err := exec.Command(shell, "-n", path).CombinedOutput(); err != nil {
					t.Errorf("%s -n %s: %v\n%s", f.shell, path, err, out)
				}
			}
		})
	}
}

// findShell returns the path of a shell. Without it the test is skipped, or fails in CI.
func findShell(t *testing.T, name string) string {
	t.Helper()
	path, err := exec.LookPath(name)
	if err != nil {
		if os.Getenv("CI") != "" {
			t.Fatal(err)
		}
		t.Skip(err)
	}
	return path
}

// TestBashWithoutItsPackage completes command lines in a bash that has no bash-completion package. A function stands in for the binary, and
// prints the words that it got.
func TestBashWithoutItsPackage(t *testing.T) {
	bash := findShell(t, "bash")
	const press = `tool=$1; source bash/$tool || exit
eval "$tool() { printf '<%s>' \"\$@\" >&3; printf 'offer-1\noffer-2\n:4\n'; }"
COMP_LINE=$2 COMP_POINT=$3 COMP_TYPE=9 COMP_WORDS=("${@:4}") COMP_CWORD=$(($# - 4))
[[ $COMP_POINT == end ]] && COMP_POINT=${#COMP_LINE}
compopt() { :; }
exec 3>&1
__start_$tool "$tool"
printf ' %s' "${COMPREPLY[@]}"`
	for _, b := range binaries {
		for _, c := range []struct {
			line, cursor string
			words        []string // as bash splits the line, up to the cursor
			want         string
		}{
			{" topic describe ", "end", []string{"topic", "describe", ""}, "<__complete><topic><describe><> offer-1 offer-2"},
			{" topic  describe of", "end", []string{"topic", "describe", "of"}, "<__complete><topic><describe><of> offer-1 offer-2"},
			{" -b h:1 --profile=of", "end", []string{"-b", "h", ":", "1", "--profile", "=", "of"}, "<__complete><-b><h:1><--profile=of> offer-1 offer-2"},
			{" off here", fmt.Sprint(len(b) + 3), []string{"off"}, "<__complete><of> offer-1 offer-2"},
		} {
			args := append([]string{"--noprofile", "--norc", "-c", press, "bash", b, b + c.line, c.cursor, b}, c.words...)
			if out, err := exec.Command(bash, args...).CombinedOutput(); err != nil || string(out) != c.want {
				t.Errorf("%s%s: %v\n%s\nwant %s", b, c.line, err, out, c.want)
			}
		}
	}
}

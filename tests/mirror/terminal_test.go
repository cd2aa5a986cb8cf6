package mirror

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"github.com/chronik-io/chronik/internal/testkit/prerequisite"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// screen runs a line of the shell in a terminal whose default cluster is s, and types an answer to its question. It returns what the
// terminal shows, and the exit code.
func (s *side) screen(line, answer string) (string, int) {
	s.t.Helper()
	if _, err := exec.LookPath("script"); err != nil {
		prerequisite.Missing(s.t, "script, of util-linux, is not installed")
	}
	cmd := exec.CommandContext(s.ctx(), "script", "-qec", "stty cols 200; "+line, os.DevNull)
	cmd.Env = []string{"PATH=" + filepath.Dir(testcluster.Tool(s.t, "chronikctl")) + ":" + os.Getenv("PATH"), "HOME=" + s.t.TempDir(), "SHELL=/bin/sh",
		"TERM=dumb", "LANG=C.UTF-8", "CHRONIK_BOOTSTRAP=" + strings.Join(s.seeds, ",")}
	keyboard, err := cmd.StdinPipe() // it stays open, as a terminal does
	s.must(err)
	if answer != "" {
		_, err = fmt.Fprintln(keyboard, answer)
		s.must(err)
	}
	out, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		s.must(err)
	}
	return strings.ReplaceAll(string(out), "\r\n", "\n"), cmd.ProcessState.ExitCode()
}

// types runs a line, which must end with an exit code and show all the phrases. It returns what is shown.
func (s *side) types(line string, code int, phrases ...string) string {
	s.t.Helper()
	out, got := s.screen(line, "")
	for _, phrase := range phrases {
		if !strings.Contains(out, phrase) {
			s.t.Errorf("%s does not show %q:\n%s", line, phrase, out)
		}
	}
	if got != code {
		s.t.Fatalf("%s exits with %d, want %d:\n%s", line, got, code, out)
	}
	return out
}

package guide

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/prerequisite"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// Answer is a line to type once the terminal shows After, or at once if that is empty. The zero value types nothing.
type Answer struct{ After, Text string }

// overwritten matches a line of progress that has been erased.
var overwritten = regexp.MustCompile(`(?m)^.*\r`)

// Type runs a line of the shell in a terminal whose default cluster is at seeds. It returns what the terminal shows, and the exit code.
func Type(ctx context.Context, t testing.TB, seeds []string, line string, answer Answer) (string, int) {
	t.Helper()
	if _, err := exec.LookPath("script"); err != nil {
		prerequisite.Missing(t, "script, of util-linux, is not installed")
	}
	cmd := exec.CommandContext(ctx, "script", "-qec", "stty cols 200; "+line, os.DevNull)
	cmd.Env = []string{"PATH=" + filepath.Dir(testcluster.Tool(t, "chronikctl")) + ":" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "SHELL=/bin/sh",
		"TERM=dumb", "LANG=C.UTF-8", "CHRONIK_BOOTSTRAP=" + strings.Join(seeds, ",")}
	keyboard, err := cmd.StdinPipe() // it stays open, as a terminal does
	if err != nil {
		t.Fatal(err)
	}
	s := &screen{keyboard: keyboard, answer: answer}
	if err := s.reply(); err != nil {
		t.Fatal(err)
	}
	cmd.Stdout, cmd.Stderr = s, s
	if err := cmd.Run(); cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return overwritten.ReplaceAllString(strings.ReplaceAll(string(s.shown), "\r\n", "\n"), ""), cmd.ProcessState.ExitCode()
}

// screen collects the output, and types the answer when it is due.
type screen struct {
	keyboard io.Writer
	answer   Answer
	shown    []byte
}

func (s *screen) Write(p []byte) (int, error) {
	s.shown = append(s.shown, p...)
	return len(p), s.reply()
}

func (s *screen) reply() error {
	if s.answer.Text == "" || !bytes.Contains(s.shown, []byte(s.answer.After)) {
		return nil
	}
	_, err := fmt.Fprintln(s.keyboard, s.answer.Text)
	s.answer = Answer{}
	return err
}

package testcluster

import (
	"context"
	"fmt"
	"os/exec"
	"slices"
	"strings"
)

// Ctl runs chronikctl against the cluster with the words of line. It returns all that the command has printed, and its exit code: -1 if it
// did not start or was killed.
func (c *Cluster) Ctl(ctx context.Context, line string) (out string, code int) {
	cmd := exec.CommandContext(ctx, Tool(c.t, "chronikctl"), append(strings.Fields(line), "-b", strings.Join(c.Addresses(), ","))...)
	printed, err := cmd.CombinedOutput()
	if code = cmd.ProcessState.ExitCode(); code < 0 {
		return fmt.Sprintf("%s%v\n", printed, err), code
	}
	return string(printed), code
}

// AnyCode lets Expect accept every exit code.
const AnyCode = -2

// Expect is Ctl, but returns an error unless the command exits with the code and prints all texts.
func (c *Cluster) Expect(ctx context.Context, code int, line string, texts ...string) (out string, err error) {
	out, got := c.Ctl(ctx, line)
	if got != code && code != AnyCode || !containsAll(out, texts) {
		err = fmt.Errorf("chronikctl %s: exit code %d, want %d and %q:\n%s", line, got, code, texts, out)
	}
	return out, err
}

// Logged reports whether a line in the log of a node contains all texts.
func (c *Cluster) Logged(texts ...string) bool {
	return slices.ContainsFunc(c.Nodes, func(s *Server) bool {
		return slices.ContainsFunc(strings.Split(s.Log(), "\n"), func(line string) bool { return containsAll(line, texts) })
	})
}

func containsAll(s string, texts []string) bool {
	return !slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(s, text) })
}

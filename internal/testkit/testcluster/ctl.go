package testcluster

import (
	"context"
	"fmt"
	"os/exec"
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

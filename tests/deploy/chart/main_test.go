//go:build deploy

package chart

import (
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

const (
	chart    = "../../../deploy/helm/chronik"
	patience = 3 * time.Minute
	isolated = "CHRONIK_TEST_ISOLATED"
)

// TestMain runs the tests in namespaces of their own: they reach no network, and their processes and mounts end with them.
func TestMain(m *testing.M) {
	if os.Getenv(isolated) != "" {
		m.Run()
		testcluster.Cleanup()
		return
	}
	args := slices.Concat([]string{"env", isolated + "=1", "PATH=" + os.Getenv("PATH") + ":/usr/sbin",
		"unshare", "--net", "--mount", "--pid", "--fork", "--kill-child", "--mount-proc",
		"sh", "-c", `ip link set lo up && mkdir -p /run/netns && mount -t tmpfs netns /run/netns && exec "$@"`, "sh"}, os.Args)
	if os.Geteuid() != 0 {
		args = append([]string{"sudo", "--non-interactive", "--preserve-env"}, args...)
	}
	cmd := exec.Command(args[0], args[1:]...)
	cmd.Stdout, cmd.Stderr = os.Stdout, os.Stderr
	if err := cmd.Run(); err != nil {
		fmt.Fprintln(os.Stderr, "run the tests as root in their own namespaces:", err)
		os.Exit(1)
	}
}

// output runs a command. An error includes what it has printed.
func output(cmd *exec.Cmd) (string, error) {
	var stderr strings.Builder
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		err = fmt.Errorf("%q: %w\n%s%s", cmd.Args[max(0, len(cmd.Args)-12):], err, out, &stderr) // without a container's variables
	}
	return string(out), err
}

func run(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	out, err := output(cmd)
	check(t, err)
	return out
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func refused(t *testing.T, cmd *exec.Cmd, says string) {
	t.Helper()
	out, err := cmd.CombinedOutput()
	if err == nil || !strings.Contains(string(out), says) {
		t.Fatalf("%s: got %v, want an error with %q:\n%s", cmd, err, says, out)
	}
}

// eventually waits until try succeeds. It gives up when the test has failed in the background.
func eventually(t *testing.T, what string, try func() error) {
	t.Helper()
	poll.Until(t, patience, what, func() error { return poll.FinalIf(try(), t.Failed()) })
}

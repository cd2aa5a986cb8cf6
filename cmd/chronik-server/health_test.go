package main

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// awaitHealth runs the command health until it exits with a code and prints a text.
func awaitHealth(t *testing.T, env []string, code int, text string, flags ...string) {
	t.Helper()
	poll.Until(t, 30*time.Second, "the command health", func() error {
		cmd := exec.Command(testcluster.Binary(t), append([]string{"health"}, flags...)...)
		cmd.Env = append(os.Environ(), env...)
		out, err := cmd.CombinedOutput()
		if exit := (*exec.ExitError)(nil); err != nil && !errors.As(err, &exit) {
			t.Fatal(err)
		}
		if cmd.ProcessState.ExitCode() != code || !strings.Contains(string(out), text) {
			return fmt.Errorf("%v: %s\nwant exit code %d and %q", err, out, code, text)
		}
		return nil
	})
}

func TestHealthFollowsTheNode(t *testing.T) {
	t.Parallel()
	for name, http := range map[string]string{"port": testcluster.FreeAddress(t), "socket": "off"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s := testcluster.Start(t, testcluster.Options{Args: []string{"--http", http}})
			env := []string{"CHRONIK_HTTP=" + http, "CHRONIK_DATA_DIR=" + s.Dir}
			awaitHealth(t, env, 0, "ok\n")
			if err := s.Pause(); err != nil {
				t.Fatal(err)
			}
			awaitHealth(t, env, 1, "no response", "--timeout", "50ms")
			s.Kill()
			awaitHealth(t, env, 1, "connection refused")
			s.Restart()
			awaitHealth(t, env, 0, "ok\n")
		})
	}
}

func TestHealthFailsWhileANodeWaitsForItsPeers(t *testing.T) {
	t.Parallel()
	for name, http := range map[string]string{"port": testcluster.FreeAddress(t), "socket": "off"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			env := []string{"CHRONIK_HTTP=" + http, "CHRONIK_DATA_DIR=" + t.TempDir()}
			first, second, third := "CHRONIK_PEERS=1@127.0.0.1", ",2@127.0.0.1", ",3@127.0.0.1"
			for _, port := range []string{"kafka", "wal", "raft"} {
				own := testcluster.FreeAddress(t)
				env = append(env, "CHRONIK_BIND_"+strings.ToUpper(port)+"="+own)
				first += "/" + port + "=" + own
				second += "/" + port + "=" + testcluster.FreeAddress(t)
				third += "/" + port + "=" + testcluster.FreeAddress(t)
			}
			env = append(env, first+second+third)
			node := exec.Command(testcluster.Binary(t), "start")
			node.Env = append(os.Environ(), env...)
			if err := node.Start(); err != nil {
				t.Fatal(err)
			}
			defer func() { _, _ = node.Process.Kill(), node.Wait() }()
			awaitHealth(t, env, 1, `is not ready: "not serving"`)
		})
	}
}

func TestHealthWithWrongSettings(t *testing.T) {
	t.Parallel()
	awaitHealth(t, []string{"CHRONIK_NODE_ID=one"}, 1, "CHRONIK_NODE_ID")
	awaitHealth(t, nil, 1, "has chosen its port", "--http", "127.0.0.1:0")
	awaitHealth(t, nil, 2, "must be positive", "--timeout", "0")
}

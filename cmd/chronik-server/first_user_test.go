package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

const firstPassword = "the first password"

// closedCluster starts founders that have passwords without TLS, and admin as their first user.
func closedCluster(t *testing.T, nodes int, flags ...string) *testcluster.Cluster {
	return testcluster.StartCluster(t, nodes, testcluster.Options{Args: flags, NodeConfig: func(int) string {
		return "kafka.listeners = \"SASL_PLAINTEXT://KAFKA\"\nkafka.authorizer.class.name = \"org.apache.kafka.metadata.authorizer.StandardAuthorizer\"\n"
	}})
}

// ctlWith runs chronikctl with a password, both to log in and as the new one.
func ctlWith(t *testing.T, password, line string) (string, error) {
	cmd := exec.Command(testcluster.Tool(t, "chronikctl"), strings.Fields(line)...)
	cmd.Env = []string{"HOME=" + t.TempDir(), "CHRONIK_PASSWORD=" + password, "CHRONIK_NEW_PASSWORD=" + password}
	out, err := cmd.CombinedOutput()
	if err != nil {
		err = fmt.Errorf("%s: %w: %s", line, err, out)
	}
	return string(out), err
}

func mustCtl(t *testing.T, password, line string) string {
	t.Helper()
	out, err := ctlWith(t, password, line)
	if err != nil {
		t.Fatal(err)
	}
	return out
}

func awaitAdmin(t *testing.T, s *testcluster.Server, password string) {
	t.Helper()
	poll.Until(t, time.Minute, "a login as super user", func() error {
		_, err := ctlWith(t, password, "-b "+s.Kafka+" -X security.protocol=SASL_PLAINTEXT --user admin user list")
		return err
	})
}

func writePassword(t *testing.T, file, text string) {
	t.Helper()
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

func TestFirstUserIsCreatedOnce(t *testing.T) {
	file := filepath.Join(t.TempDir(), "password")
	writePassword(t, file, firstPassword+"\n")
	c := closedCluster(t, 3, "--first-user=admin", "--first-user-password-file="+file)
	first := c.Nodes[0]
	socket := "--socket " + first.Dir + "/admin.sock "
	restart := func() {
		if err := first.Stop(); err != nil {
			t.Fatal(err)
		}
		first.Restart()
	}
	awaitAdmin(t, c.Nodes[2], firstPassword)
	mustCtl(t, "another password", socket+"user passwd admin")
	restart()
	awaitAdmin(t, first, "another password")

	mustCtl(t, "a third password", socket+"user create anna --superuser")
	mustCtl(t, "", socket+"user delete admin --yes")
	restart()
	if users := mustCtl(t, "", socket+"user list -o name"); users != "user/anna\n" {
		t.Errorf("users: %q", users)
	}
	if logs := first.Log() + c.Nodes[1].Log() + c.Nodes[2].Log(); strings.Contains(logs, firstPassword) || strings.Count(logs, "created the first user") != 1 {
		t.Errorf("want one creation and no password in the logs:\n%s", logs)
	}
}

func TestFirstUserAfterFailedStarts(t *testing.T) {
	s := closedCluster(t, 1).Nodes[0]
	file := filepath.Join(t.TempDir(), "password")
	flags := []string{"--first-user=admin", "--first-user-password-file=" + file}
	s.Kill()
	for _, says := range []string{"no such file", "the password is empty"} {
		if err := s.TryRestartWith(flags...); err == nil || !strings.Contains(s.Log(), says) {
			t.Fatalf("got %v, want %q in the log:\n%s", err, says, s.Log())
		}
		writePassword(t, file, "\n")
	}
	s.Restart()
	mustCtl(t, firstPassword, "--socket "+s.Dir+"/admin.sock user create admin") // as after a crash between the two requests
	s.Kill()
	if err := s.TryRestartWith(flags...); err != nil {
		t.Fatal(err)
	}
	awaitAdmin(t, s, firstPassword)
}

func TestFirstUserRefusals(t *testing.T) {
	t.Chdir(t.TempDir())
	writePassword(t, "super.toml", "[kafka]\n\"authorizer.class.name\" = \"org.apache.kafka.metadata.authorizer.StandardAuthorizer\"\n\"super.users\" = \"User:a\"\n")
	for line, says := range map[string]string{
		"--first-user a": "need each other",
		"--first-user-password-file f --first-user a;b":                   "cannot be the name",
		"--first-user-password-file f --first-user a":                     "begins closed",
		"--first-user-password-file f --first-user a --config super.toml": "remove one of them",
	} {
		cmd := rootCommand()
		cmd.SetArgs(strings.Fields("start " + line))
		if err := cmd.Execute(); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%s: got %v, want %q", line, err, says)
		}
	}
}

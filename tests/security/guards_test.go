package security

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// settles repeats a command of chronikctl until it has an exit code and its output matches a pattern, and returns the output.
func settles(t *testing.T, flags []string, line string, code int, want string) (printed string) {
	t.Helper()
	home := t.TempDir()
	poll.Until(t, time.Minute, "chronikctl "+line, func() error {
		cmd := exec.CommandContext(t.Context(), testcluster.Tool(t, "chronikctl"), append(strings.Fields(line), flags...)...)
		cmd.Env = append(os.Environ(), "HOME="+home, "XDG_CONFIG_HOME="+home, "XDG_CACHE_HOME="+home)
		out, err := cmd.CombinedOutput()
		if printed = string(out); cmd.ProcessState.ExitCode() != code || !regexp.MustCompile(want).Match(out) {
			return fmt.Errorf("%s\nerror %v; want exit code %d and a match of %s", out, err, code, want)
		}
		return nil
	})
	return printed
}

// anna may describe and alter the cluster, but no topic. Her verdicts are about all topics, and she gives up no disk unknowingly.
func TestGuardsCoverHiddenTopics(t *testing.T) {
	dir := authority(t, 3)
	_, err := certs.CreateClient(dir, "admin", 10, time.Now())
	must(t, err)
	c := testcluster.StartCluster(t, 3, testcluster.Options{NodeConfig: func(i int) string {
		return tlsKeys(dir, fmt.Sprintf("node%d", i+1)) + "[kafka]\n\"ssl.client.auth\" = \"required\"\n\"authorizer.class.name\" = \"StandardAuthorizer\"\n" +
			"\"super.users\" = \"User:CN=admin\"\n"
	}})
	as := func(name string) []string {
		return []string{"-b", c.Nodes[0].Kafka, "--ca", filepath.Join(dir, "ca.crt"), "--cert", filepath.Join(dir, name+".crt")}
	}
	admin, anna := as("admin"), as("anna")
	settles(t, admin, "acl create CN=anna describe,alter cluster", 0, "")
	settles(t, admin, "topic create payroll -p 3 -r 1 --if-not-exists", 0, "")
	awaitApplied(t, c.Nodes[0].Dir, c.Nodes[1].Dir, c.Nodes[2].Dir)
	shown := settles(t, anna, "status", 0, `(?s)HEALTHY.*tolerates no further failure.*3 partitions.*may not describe 1 of 1 topic`)
	shown += settles(t, anna, "status --can-stop 3", 10, "1 partition has no replica on another node")
	settles(t, []string{"--socket", c.Nodes[0].Dir + "/admin.sock"}, "status", 0, `(?s)HEALTHY.* 0 offline.*nodes 2, 3 are running`)
	settles(t, []string{"--socket", c.Nodes[0].Dir + "/admin.sock"}, "status", 0, `(?m)^ +2 .* -$`) // its certificate is unknown

	three := c.Nodes[2]
	must(t, three.Stop())
	shown += settles(t, anna, "status", 10, `(?s)UNAVAILABLE.* 1 offline`)
	shown += settles(t, anna, "partition status", 10, "may not describe them: 1 partition")
	if strings.Contains(shown, "payroll") {
		t.Errorf("anna learns the name of the topic:\n%s", shown)
	}
	must(t, os.RemoveAll(three.Dir))
	must(t, os.Mkdir(three.Dir, 0o700))
	restarted := make(chan error, 1)
	go func() { restarted <- three.TryRestart() }()
	refused := settles(t, anna, "cluster replace-disk 3 --yes", 2, `(?s)only copy on the lost disk: payroll-\d.*--accept-data-loss \S+`)
	for user, req := range map[string]*chronikapi.AddNodeRequest{
		"admin": {NodeID: 3, ReplaceDisk: true},
		"anna":  {NodeID: 3, ReplaceDisk: true, AcceptListed: true}, // as an earlier tool, which has seen no only copy
	} {
		for _, node := range c.Nodes[:2] { // at least one of them forwards the request
			client, err := metaclient.OpenTarget("chronikctl", metaclient.Target{Bootstrap: []string{node.Kafka}, Settings: map[string]string{
				"ssl.ca.location": filepath.Join(dir, "ca.crt"), "ssl.certificate.location": filepath.Join(dir, user+".crt"),
				"ssl.key.location": filepath.Join(dir, user+".key")}})
			must(t, err)
			if _, err := client.AddNode(t.Context(), req); !errors.Is(err, kerr.InvalidReplicaAssignment) {
				t.Errorf("%s sends %+v: %v", user, req, err)
			}
			client.Close()
		}
	}
	name := regexp.MustCompile(`--accept-data-loss (\S+)`).FindStringSubmatch(refused)[1]
	settles(t, anna, "cluster replace-disk 3 --accept-data-loss="+name, 0, "disk of node 3 replaced")
	must(t, <-restarted)
	settles(t, anna, "status", 0, "HEALTHY")
}

// A majority of the nodes advertises addresses at which they cannot be reached: a closed port, and the port of another node.
func TestWrongAdvertisedAddress(t *testing.T) {
	closed := testcluster.FreeAddress(t)
	c := testcluster.StartCluster(t, 3, testcluster.Options{})
	flags := []string{"-b", c.Nodes[0].Kafka}
	settles(t, flags, "topic create orders -p 3 -r 3 --if-not-exists", 0, "")
	for i, address := range []string{closed, c.Nodes[0].Kafka} {
		node := c.Nodes[i+1]
		must(t, node.Stop())
		node.SetConfig(func(old string) string { return old + fmt.Sprintf("\n[advertise]\nkafka = %q\n", address) })
		node.Restart()
	}
	out := settles(t, flags, "status", 10, `(?s)DEGRADED.* 0 under-replicated · 0 offline.*node 2 runs, but cannot be reached from here at its advertised address `+
		closed+`.*advertise.kafka.*node 3 runs.*node 1 answers there`)
	if regexp.MustCompile("unsafe-recover|unclean|start node").MatchString(out) {
		t.Errorf("misleading advice:\n%s", out)
	}
}

package security

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// Users are created on the admin socket of any node, and authenticate at all nodes, again and again. A new password ends their connections,
// and no password or key is in what the nodes send.
func TestUsers(t *testing.T) {
	dir := authority(t, 3)
	c := testcluster.StartCluster(t, 3, testcluster.Options{NodeConfig: func(i int) string {
		return tlsKeys(dir, fmt.Sprintf("node%d", i+1)) + "kafka = { listeners = \"SASL_SSL://KAFKA\", \"connections.max.reauth.ms\" = \"1000\", \"authorizer.class.name\" = \"\" }\n"
	}})
	ctl := func(node *testcluster.Server, in string, args ...string) string {
		t.Helper()
		cmd := exec.CommandContext(t.Context(), testcluster.Tool(t, "chronikctl"), append([]string{"-b", "unix:" + node.Dir + "/admin.sock"}, args...)...)
		cmd.Stdin, cmd.Env = strings.NewReader(in), append(os.Environ(), "HOME="+dir, "XDG_CONFIG_HOME="+dir)
		out, err := cmd.CombinedOutput()
		if err != nil {
			t.Fatalf("%s: %v\n%s", strings.Join(args, " "), err, out)
		}
		return string(out)
	}
	as := func(user, password string) *kgo.Client {
		return client(t, c.Addresses(), kgo.DialTLSConfig(clientTLS(t, dir, "")), kgo.SASL(scram.Auth{User: user, Pass: password}.AsSha512Mechanism()),
			kgo.MetadataMinAge(250*time.Millisecond), kgo.UnknownTopicRetries(-1)) // by default one retry takes the whole timeout
	}
	accepted := func(k *kgo.Client) bool { // a refused client retries until the time is up
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		return produce(ctx, k) == nil
	}
	users := []string{"anna", "ben", "carl"}
	for i, node := range c.Nodes { // at most one of them is the controller
		ctl(node, "old secret\n", "user", "create", users[i], "--password-file", "-")
	}
	awaitApplied(t, c.Nodes[0].Dir, c.Nodes[1].Dir, c.Nodes[2].Dir)
	anna := as("anna", "old secret")
	for began := time.Now(); time.Since(began) < 3*time.Second; time.Sleep(20 * time.Millisecond) { // several sessions
		if err := produce(t.Context(), anna); err != nil {
			t.Fatal(err)
		}
	}
	if accepted(as("anna", "new secret")) {
		t.Error("a wrong password was accepted")
	}
	ctl(c.Nodes[2], "new secret\n", "user", "passwd", "anna", "--password-file", "-")
	poll.True(t, 30*time.Second, "the refusal of the old password", func() bool { return !accepted(anna) })
	for _, node := range c.Nodes {
		node.Kill()
		node.Restart()
	}
	if err := produce(t.Context(), as("anna", "new secret")); err != nil {
		t.Errorf("after restarts: %v", err)
	}
	sha256 := kgo.SASL(scram.Auth{User: "anna", Pass: "new secret"}.AsSha256Mechanism())
	if err := produce(t.Context(), client(t, c.Addresses(), kgo.DialTLSConfig(clientTLS(t, dir, "")), sha256)); err != nil {
		t.Errorf("with SCRAM-SHA-256: %v", err)
	}
	if out := ctl(c.Nodes[0], "", "metadata", "tail", "-n", "100", "-o", "jsonl"); !strings.Contains(out, `"UserChanged"`) || strings.Contains(out, "storedKey") {
		t.Errorf("the metadata log:\n%s", out)
	}
	ctl(c.Nodes[0], "", "metadata", "verify")
}

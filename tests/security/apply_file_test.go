package security

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// An export that is applied to an empty cluster gives the same export there, and one rollback undoes the apply.
func TestExportAndApply(t *testing.T) {
	start := func() func(code int, line string, texts ...string) string {
		c := testcluster.StartCluster(t, 1, testcluster.Options{Config: `kafka = { "authorizer.class.name" = "StandardAuthorizer", "super.users" = "User:ANONYMOUS" }` + "\n"})
		return func(code int, line string, texts ...string) string {
			t.Helper()
			out, err := c.Expect(t.Context(), code, line, texts...)
			must(t, err)
			awaitApplied(t, c.Nodes[0].Dir)
			return out
		}
	}
	source, target := start(), start()
	for _, line := range []string{"topic create no 1e3 007 null -p 2", "topic create orders -c retention.ms=14d -c cleanup.policy=compact,delete",
		"config set cluster message.max.bytes=2MiB", "acl create anna describe,write orders* txn/x --host 10.0.0.1", "acl create * alter cluster --deny",
		"quota set user/anna client producer_byte_rate=10MiB request_percentage=12.5%", "quota set ip/10.0.0.1 connection_creation_rate=100"} {
		source(cli.ExitOK, line)
	}
	file := filepath.Join(t.TempDir(), "cluster.yaml")
	write := func(text string) { must(t, os.WriteFile(file, []byte(text), 0o600)) }
	empty, exported := target(cli.ExitOK, "export"), source(cli.ExitOK, "export", "orders", "message.max.bytes", "User:anna", "12.5")
	write(exported)
	target(cli.ExitNo, "apply --dry-run "+file, "create topic")
	undo := regexp.MustCompile(`cluster rollback .*`).FindString(target(cli.ExitOK, "apply --yes "+file, "applied in one step"))
	if again := target(cli.ExitOK, "export"); again != exported {
		t.Fatalf("exported:\n%s\napplied and exported again:\n%s", exported, again)
	}
	target(cli.ExitOK, "apply --yes "+file, "the cluster matches the file")

	write("topics:\n- name: orders\n  settings: {retention.ms: 336h, cleanup.policy: 'compact, delete'}")
	source(cli.ExitOK, "apply --dry-run "+file, "the cluster matches the file")
	source(cli.ExitFailed, "apply --yes --prune topic/n* "+file, "--allow-data-loss")
	source(cli.ExitOK, "apply --yes --allow-data-loss --prune topic/n* "+file, "delete topic   no, null")
	write("topics:\n- name: new\n- name: orders\n  settings:\n    retention.ms: soon")
	source(cli.ExitFailed, "apply --yes "+file, "cluster.yaml:5: ")
	write("topics: [{name: '007', replicationFactor: 3}]")
	source(cli.ExitPartial, "apply --yes "+file, "topic alter 007 -r 3")
	if names := source(cli.ExitOK, "topic list -o name"); names != "topic/007\ntopic/1e3\ntopic/orders\n" {
		t.Errorf("the topics are %q", names)
	}

	target(cli.ExitOK, undo+" --allow-data-loss --yes")
	if again := target(cli.ExitOK, "export"); again != empty {
		t.Errorf("after %s:\n%s", undo, again)
	}
}

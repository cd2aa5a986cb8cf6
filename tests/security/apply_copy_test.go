package security

import (
	"cmp"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

func saveFile(t *testing.T, text string) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "cluster.yaml")
	must(t, os.WriteFile(file, []byte(text), 0o600))
	return file
}

// The topics of an export keep their records for as long as on any node of the source, also if
// that is the built-in default. The file still matches the source.
func TestExportCarriesInheritedRetention(t *testing.T) {
	source := testcluster.StartCluster(t, 3, testcluster.Options{NodeConfig: func(node int) string {
		return fmt.Sprintf(`kafka = { "log.retention.hours" = "%d", "log.cleaner.min.compaction.lag.ms" = "5000" }`+"\n",
			[]int{24, 8760, 48}[node])
	}})
	target := testcluster.StartCluster(t, 1, testcluster.Options{Config: `kafka = { "log.retention.bytes" = "9000000" }` + "\n"})
	run := func(c *testcluster.Cluster, line string, texts ...string) string {
		t.Helper()
		out, err := c.Expect(t.Context(), cli.ExitOK, line, texts...)
		must(t, err)
		return out
	}
	run(source, "topic create ledger -r 1")
	run(source, "topic create state -r 1 -c cleanup.policy=compact")
	awaitApplied(t, source.Nodes[0].Dir, source.Nodes[1].Dir, source.Nodes[2].Dir)
	file := saveFile(t, run(source, "export --only topics --quiet"))
	run(source, "apply --dry-run "+file, "the cluster matches the file")
	run(target, "apply --yes "+file, "factor 1, retention.bytes=-1, retention.ms=31536000000)",
		"cleanup.policy=compact, min.compaction.lag.ms=5000, retention.bytes=-1, retention.ms=31536000000)")
	run(target, "apply --dry-run "+file, "the cluster matches the file")
}

func TestCommandsWithRightsOnTopicsOnly(t *testing.T) {
	c := startCompany(t, 1)
	c.must(t, "root", "acl create none create shop-*")
	c.must(t, "root", "acl create none delete app-*")
	c.must(t, "root", "acl create ops create shop-*")
	c.settle(t)

	t.Run("undo", func(t *testing.T) {
		const lacking = `offset \d+\. +undoing it needs permissions that you lack`
		for user, want := range map[string]string{"none": lacking, "ops": lacking, "root": "to undo it: .* cluster rollback"} {
			file := saveFile(t, "topicDefaults: {retention.ms: 7d}\ntopics: [{name: shop-"+user+"}]")
			c.expect(t, user, "apply --yes "+file, cli.ExitOK, want)
		}
		c.must(t, "app", "topic create app-a app-b")
		c.settle(t)
		c.expect(t, "none", "topic delete app-a --yes", cli.ExitOK, "a user who may create it can restore it")
		c.expect(t, "app", "topic delete app-b --yes", cli.ExitOK, "chronikctl .* topic restore app-b")

		c.must(t, "root", "acl create ops describe shop-*")
		c.must(t, "root", "acl create none describe cluster")
		c.must(t, "root", "acl create none describe,alter-configs shop-*")
		c.settle(t)
		if o := c.run(t, "none", "config set shop-* segment.ms=1d --yes"); o.code != cli.ExitOK || strings.Contains(o.err, "rollback") {
			t.Errorf("config set: %v", o)
		}
		file := saveFile(t, "topics: [{name: shop-new}]")
		pruned := c.must(t, "root", "apply --yes --allow-data-loss --prune topic/shop-r* "+file)
		undo := regexp.MustCompile(`cluster rollback .*`).FindString(pruned)
		c.expect(t, "ops", undo+" --only topic/shop-root --yes", cli.ExitOK, "redoing it needs permissions that you lack")
	})

	t.Run("trash", func(t *testing.T) {
		c.must(t, "app", "topic create app-c app-d app-e")
		c.settle(t)
		c.must(t, "app", "topic delete app-c app-d app-e --yes")
		c.settle(t)
		file := saveFile(t, "topics: [{name: app-d}]")
		c.expect(t, "app", "topic create app-c --dry-run", cli.ExitOK, "the trash has .* topic restore app-c")
		c.expect(t, "app", "topic create app-c", cli.ExitOK, "the trash has .* topic restore app-c --replace")
		c.expect(t, "app", "apply --dry-run "+file, cli.ExitNo, "the trash has .* topic restore app-d")
		c.expect(t, "app", "apply --yes "+file, cli.ExitOK, "the trash has .* topic restore app-d --replace")
		c.must(t, "app", "topic restore app-d --replace --yes")

		c.must(t, "root", "acl create ben read,write app-*")
		c.must(t, "root", "acl create ben all app-e --deny")
		c.settle(t)
		const restore = "topic restore app-e --as app-old --dry-run"
		c.expect(t, "root", restore, cli.ExitOK, "may read app-old, .*: User:ben.\n.*may write to app-old, .*: User:ben.")
		if o := c.run(t, "app", restore); strings.Contains(o.err, "ben") || !strings.Contains(o.err, "do not follow the topic") {
			t.Errorf("a user who may not describe the ACLs: %v", o)
		}
	})

	t.Run("move", func(t *testing.T) {
		c.must(t, "root", "topic create app-moving -r 2")
		c.settle(t)
		c.must(t, "root", "partition move app-moving --replicas 1,2 --yes")
		c.eventually(t, "root", "partition list app-moving -o json", cli.ExitOK, `"replicas": \[\s*1,\s*2\s*\]`)
		c.Nodes[2].Kill()
		var moves kadm.AlterPartitionAssignmentsReq
		moves.Assign("app-moving", 0, []int32{1, 3}) // the move cannot end while node 3 is down
		moved, err := kadm.NewClient(c.asRoot(t)).AlterPartitionAssignments(t.Context(), moves)
		must(t, cmp.Or(err, moved.Error()))
		c.eventually(t, "root", "partition list app-moving -o json", cli.ExitOK, `"replicas": \[\s*\d,\s*\d,\s*\d\s*\]`)
		c.expect(t, "app", "export app-moving --only topics", cli.ExitOK, "replicationFactor: 2")
		c.expect(t, "app", "topic list app-moving -o json", cli.ExitOK, `"replicationFactor": 2`)
		c.expect(t, "app", "topic create app-like --like app-moving --dry-run", cli.ExitOK, "2 replicas")
		if o := c.run(t, "app", "topic create app-moving -r 2 --if-not-exists"); o.code != cli.ExitOK || o.err != "" {
			t.Errorf("--if-not-exists: %v", o)
		}
	})
}

package security

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// txn delete removes only ids that match, are idle, and that the user may write with.
func TestDeleteTransactionalIDs(t *testing.T) {
	c := startCompany(t, 3)
	c.must(t, "root", "topic create app-events -p 1 -r 3")
	c.must(t, "root", "acl create app describe txn/web-*")
	c.settle(t)
	c.expect(t, "root", "txn delete * --idle 0s --yes", cli.ExitOK, `0 +deleted`)
	for _, id := range []string{"app-1", "app-2", "app-3", "web-1", "hr-1", "other"} {
		_, _, err := c.asRoot(t, kgo.TransactionalID(id)).ProducerID(t.Context())
		must(t, err)
	}
	c.begin(t, "app-open", "app-events")

	c.expect(t, "root", "txn delete * --idle 1d --yes", cli.ExitOK, `0 +deleted`)
	c.expect(t, "root", "txn delete *", cli.ExitUsage, `idle`)
	c.expect(t, "root", "txn delete [ --idle 1d", cli.ExitUsage, `pattern`)
	// Expiry goes by the slowest clock of the cluster, so an id is not idle at once.
	c.eventually(t, "root", "txn delete * --idle 0s --dry-run", cli.ExitOK,
		`6 +would be deleted +app-1, app-2, app-3, hr-1, other and 1 more`)
	c.expect(t, "root", "txn delete app-* --idle 0s", cli.ExitUsage, `Delete 3 transactional ids`)
	c.expect(t, "none", "txn delete * --idle 0s --yes", cli.ExitOK, `0 +deleted(?s:.*)this user may describe`)
	c.expect(t, "app", "txn delete web-* --idle 0s --yes", cli.ExitDenied, `cannot delete 1 transactional id:`)
	c.expect(t, "app", "txn delete * --idle 0s --yes", cli.ExitPartial,
		`3 +deleted +app-1, app-2, app-3\n(?s:.*)cannot delete 1 transactional id:`)
	c.expect(t, "root", "txn delete hr-* web-1 --idle 0s --yes", cli.ExitOK, `2 +deleted`)
	c.expect(t, "root", "txn list -o name", cli.ExitOK, `^transaction/app-open\ntransaction/other\n$`)

	var logs string
	for _, n := range c.Nodes {
		logs += n.Log()
	}
	if !strings.Contains(logs, "action=delete-transactional-ids principal=User:app") {
		t.Error("the deletion is not in the log of any node")
	}
}

package security

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// eventually repeats a command until it has an exit code and an output.
func (c *company) eventually(t *testing.T, user, line string, code int, want string) {
	t.Helper()
	poll.Until(t, time.Minute, line+" as "+user, func() error {
		if o := c.run(t, user, line); o.code != code || !regexp.MustCompile(want).MatchString(o.out+o.err) {
			return fmt.Errorf("want %s and exit code %d: %v", want, code, o)
		}
		return nil
	})
}

// The tools show and change consumer and share groups for a user with few rights, and after a node was killed.
func TestToolsWithEachTypeOfGroup(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for rebalances and a failover")
	}
	c := startCompany(t, 3)
	c.must(t, "root", "topic create app-jobs hr-pay -p 3 -r 3")
	c.settle(t)
	producer := c.asRoot(t, kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	records := make([]*kgo.Record, 30)
	for i := range records {
		records[i] = &kgo.Record{Topic: "app-jobs", Value: []byte("job")}
	}
	must(t, producer.ProduceSync(t.Context(), records...).FirstErr())

	const worker = "consume app-jobs -g app-workers --group-protocol share -f %D "
	c.expect(t, "app", "group seek app-workers app-jobs --type share --to start --yes", cli.ExitOK, `● set`)
	c.expect(t, "app", worker+"-n 13", cli.ExitOK, `^1{13}$`)
	c.expect(t, "app", "consume app-jobs -g app-audit --group-protocol consumer -n 4", cli.ExitOK, `^(job\n){4}$`)
	c.expect(t, "app", "group list", cli.ExitOK, `app-audit +Empty +0 +1 +26 .* consumer\napp-workers +Empty +0 +1 +17 .* share\n`)
	c.expect(t, "app", "consume app-jobs -g hr-workers --group-protocol share", cli.ExitDenied, `GROUP_AUTHORIZATION_FAILED`)
	c.expect(t, "app", "consume app-jobs -g app-workers", cli.ExitFailed, `use --group-protocol share`)
	c.expect(t, "app", "topic delete app-jobs --yes", cli.ExitOK, ``)
	c.expect(t, "root", "topic restore app-jobs --yes", cli.ExitOK, `with the offsets of 2 groups`)
	c.settle(t)

	readWithoutSettings(t, c)
	hideAndMigrate(t, c)

	c.Nodes[2].Kill()
	c.eventually(t, "app", "group describe app-workers", cli.ExitOK, `lag 17 records`)
	c.expect(t, "app", worker+"-n 17", cli.ExitOK, `^1{17}`)
	c.expect(t, "app", "group watch app-workers --exit-when-caught-up", cli.ExitOK, `share group`)
	c.eventually(t, "app", "group seek app-audit --to end --yes", cli.ExitOK, `● set`)
	c.expect(t, "app", "group delete-offsets app-workers app-jobs --yes", cli.ExitOK, `● deleted`)
	c.expect(t, "app", "group delete app-workers app-audit --yes", cli.ExitOK, `app-audit +● deleted.*\napp-workers +● deleted`)
}

// readWithoutSettings reads a queue as a user who may not read its settings, and begins two as one who may.
func readWithoutSettings(t *testing.T, c *company) {
	c.must(t, "root", "acl create none read app-jobs group/app-early")
	c.must(t, "root", "config set group/app-early share.auto.offset.reset=earliest")
	c.settle(t)
	c.expect(t, "none", "consume app-jobs -g app-early --group-protocol share -n 1", cli.ExitOK, `^job\n$`)
	for _, n := range c.Nodes {
		if denied := regexp.MustCompile(`access denied.*DescribeConfigs.*`).FindString(n.Log()); denied != "" {
			t.Error(denied)
		}
	}
	const seek = "group seek app-part app-jobs:0 --type share --to start --yes"
	c.expect(t, "app", seek, cli.ExitOK, `in app-jobs:1,2, and begins there at the end`) // of a new group
	c.expect(t, "app", seek, cli.ExitOK, `in app-jobs:1,2, and begins there at the end`)
	c.expect(t, "app", "group seek app-part --to start --yes", cli.ExitOK, `app-jobs +2 +- +0 `)
}

// hideAndMigrate describes groups with members, whose topics only root may describe.
func hideAndMigrate(t *testing.T, c *company) {
	old := c.asRoot(t, kgo.ConsumerGroup("app-live"), kgo.ConsumeTopics("app-jobs"), kgo.ClientID("old"))
	defer old.Close()
	c.eventually(t, "app", "group describe app-live", cli.ExitOK, `Stable(?s:.*)classic group`)
	modern := c.asRoot(t, kgo.ConsumerGroup("app-live"), kgo.ServerSideBalancer(), kgo.ConsumeRegex(), kgo.ConsumeTopics("hr-.*"), kgo.ClientID("new"))
	defer modern.Close()
	worker := c.asRoot(t, kgo.ShareGroup("app-payers"), kgo.ConsumeTopics("hr-pay"), kgo.ClientID("payer"))
	defer worker.Close()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go worker.PollFetches(ctx)

	c.eventually(t, "root", "group describe app-live", cli.ExitOK, `Stable(?s:.*)migrating: 1 classic member(?s:.*)\nnew .* hr-pay:0-2 +reached +consumer\n`)
	c.eventually(t, "root", "group describe app-payers", cli.ExitOK, `share group(?s:.*)\npayer .* hr-pay +hr-pay:0-2\n`)
	o := c.run(t, "app", "group describe app-live app-payers")
	if o.code != cli.ExitPartial || strings.Count(o.out, "Stable   members hidden") != 2 || strings.Contains(o.out+o.err, "hr-") {
		t.Errorf("groups with hidden members: %v", o)
	}
	c.expect(t, "app", "group delete app-payers --yes", cli.ExitFailed, `has active members`)
}

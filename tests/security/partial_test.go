package security

import (
	"context"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// expect runs a command, and checks its exit code and its output.
func (c *company) expect(t *testing.T, user, line string, code int, want string) {
	t.Helper()
	if o := c.run(t, user, line); o.code != code || !regexp.MustCompile(want).MatchString(o.out+o.err) {
		t.Errorf("%s as %s: want %s and exit code %d: %v", line, user, want, code, o)
	}
}

// coordinatedBy returns a name whose coordinator is a node. kind is 0 for a group and 1 for a transactional id.
func coordinatedBy(t *testing.T, k *kgo.Client, node int32, kind int8) string {
	t.Helper()
	for i := range 1000 {
		name := fmt.Sprintf("app-%d-%d", node, i)
		resp, err := (&kmsg.FindCoordinatorRequest{CoordinatorType: kind, CoordinatorKeys: []string{name}}).RequestWith(t.Context(), k)
		must(t, err)
		if found := resp.Coordinators[0]; found.ErrorCode == 0 && found.NodeID == node {
			return name
		}
	}
	t.Fatalf("node %d coordinates nothing", node)
	return ""
}

// A transaction whose id is hidden, or whose coordinator is down, is not hanging and cannot be aborted as such. Groups and partitions on a node
// that is down are not taken for absent or empty.
func TestWhatIsHiddenOrDown(t *testing.T) {
	if testing.Short() {
		t.Skip("waits for the retries of each command")
	}
	c := startCompany(t, 1)
	c.must(t, "root", "acl create ops all * group/*")
	c.must(t, "root", "topic create app-here app-there -p 1 -r 1")
	c.must(t, "root", "topic create app-old -p 1 -r 3")
	c.settle(t)
	c.must(t, "root", "partition move app-here --replicas 1 --yes --wait")
	c.must(t, "root", "partition move app-there --replicas 3 --yes --wait")
	c.must(t, "root", "produce app-there")
	first, _ := c.begin(t, "first", "app-here")
	must(t, first.EndTransaction(t.Context(), kgo.TryAbort))
	c.must(t, "root", "group seek first app-here --to end --yes")
	here, there := coordinatedBy(t, first, 1, 0), coordinatedBy(t, first, 3, 0)
	c.must(t, "root", "group seek "+here+" app-there --to start --yes")
	c.must(t, "root", "group seek "+there+" app-here --to start --yes")
	id := coordinatedBy(t, first, 3, 1)
	k, producer := c.begin(t, id, "app-here")
	pid, epoch, err := k.ProducerID(t.Context())
	must(t, err)

	c.expect(t, "ops", "txn list --hanging=0s", cli.ExitPartial, `- .*Unknown`)
	c.expect(t, "ops", "txn abort --yes --producer "+producer, cli.ExitFailed, `it is not hanging`)

	// The cluster lists all groups for who may describe it, and a member may be assigned a topic that the user may not describe.
	c.must(t, "root", "acl create none describe cluster app-there group/app-*")
	c.settle(t)
	member := c.asRoot(t, kgo.ConsumerGroup("app-live"), kgo.ConsumeTopics("app-here", "app-there"), kgo.DisableAutoCommit())
	must(t, member.PollRecords(t.Context(), 1).Err())
	c.expect(t, "none", "group list -o wide", cli.ExitPartial, `app-live .* 1\+ .*app-here-0: TOPIC_AUTHORIZATION_FAILED +classic\nfirst .*GROUP_AUTHORIZATION_FAILED`)
	c.expect(t, "none", "doctor", cli.ExitNo, `1 problem(?s:.*)offsets-topic-replicas(?s:.*)not checked: .*group-retention-risk, group-missed-records`)
	member.Close()

	must(t, c.Nodes[2].Stop())
	poll.True(t, time.Minute, "the partition on node 3 to go offline", func() bool {
		return strings.Contains(c.run(t, "root", "topic list app-there").out, "offline")
	})
	c.expect(t, "root", "txn list --hanging=0s", cli.ExitPartial, `- .*Unknown`)
	c.expect(t, "root", "txn abort --yes --producer "+producer, cli.ExitUnreachable, `__transaction_state has no leader`)
	resp, err := (&kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{ProducerID: pid, ProducerEpoch: epoch,
		Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "app-here", Partitions: []int32{0}}}}}}).RequestWith(t.Context(), first)
	must(t, err)
	if code := resp.Markers[0].Topics[0].Partitions[0].ErrorCode; code != kerr.CoordinatorNotAvailable.Code {
		t.Errorf("a marker while the coordinator is down: %v", kerr.ErrorForCode(code))
	}
	c.expect(t, "app", "group list", cli.ExitPartial, here+` +Empty +0 +1 +- (?s:.*)some groups may be missing`)
	c.expect(t, "app", "group describe "+here, cli.ExitPartial, `lag unknown`)
	c.expect(t, "app", "group seek --yes --to end --timeout 10s "+here, cli.ExitUnreachable, `offsets`)
	c.expect(t, "app", "topic offsets app-there", cli.ExitPartial, `app-there +0 +- +- +-`)
	c.expect(t, "app", "topic delete app-there --dry-run", cli.ExitOK, `an unknown number of records`)
	c.must(t, "app", "topic delete app-old --yes")
	c.expect(t, "app", "topic list --trash", cli.ExitOK, `the sizes are lower bounds`)

	c.Nodes[2].Restart()
	must(t, k.EndTransaction(t.Context(), kgo.TryCommit))
	reader := c.asRoot(t, kgo.ConsumeTopics("app-here"), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	if records := reader.PollRecords(ctx, 1).Records(); len(records) != 1 || string(records[0].Value) != "in "+id {
		t.Errorf("the committed transaction has the records %v", records)
	}
}

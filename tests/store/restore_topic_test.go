package store

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

func (r *rig) allowRead(principal, topic string) {
	r.Helper()
	acls, err := r.admin.CreateACLs(r.ctx, kadm.NewACLs().Allow(principal).Topics(topic).ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead))
	r.must(err)
	r.must(acls[0].Err)
}

func TestATopicReturns(t *testing.T) {
	t.Parallel()
	nodes := 3
	if testing.Short() {
		nodes = 1
	}
	r := start(t, setup{nodes: nodes, kafka: authorizer})
	r.create("orders", 2)
	r.create("payments", 1)
	r.create("excluded", 1, "backup.enable=false")
	r.put(r.client, "orders", 0, "a", "b", "c")
	r.put(r.client, "orders", 1, "d")
	r.put(r.client, "payments", 0, "p")
	r.commit("billing", "orders", 0, 2)
	r.commit("ahead", "orders", 1, 1000)
	r.allowRead("User:anna", "orders")
	r.await(0, "backup now")
	r.want(0, "backup list 1", "Topic orders:", "partition 0: offsets 0 to 2", "Topic excluded has no records")
	r.put(r.client, "orders", 0, "after the backup")
	r.allowRead("User:anna", "copy")
	r.allowRead("User:ben", "copy")

	for _, flags := range []string{"--as copy", "--topic=", "--topic a --as=", "--topic a --topic b --as c", "--until -1h", "--topic a --until 0", "--topic a --from /x"} {
		r.want(cli.ExitUsage, "backup restore --yes "+flags)
	}
	r.want(cli.ExitFailed, "backup restore --topic orders --yes", "exists")
	r.want(cli.ExitFailed, "backup restore --topic unknown --yes", "No backup of this cluster has unknown")
	r.want(cli.ExitFailed, "backup restore 1 --topic excluded --as copy --yes", "Backup 1 does not have excluded")
	r.want(cli.ExitUsage, "backup restore --topic orders --as copy", "cannot ask for confirmation")
	r.want(0, "backup restore --topic orders --as copy --dry-run", "orders/0 as copy: offsets 0 to 2", "in the backup: User:ben.", "stop it first",
		"group seek billing copy:0 --to 2", "group seek ahead copy:1 --to 1")
	r.want(0, "backup restore --topic orders --as copy --yes", "Restored copy from backup 1.")
	r.want(0, "backup restore", "Restored copy")
	r.has("copy", 0, "0=a 1=b 2=c 3=new")
	r.has("copy", 1, "0=d 1=new")
	r.has("orders", 0, "0=a 1=b 2=c 3=after the backup 4=new")
	r.want(0, "group seek billing copy:0 --to 2 --yes")

	// The default is the newest backup with the name, which need not be the topic that the user misses.
	r.want(0, "topic delete orders --yes")
	r.want(0, "backup now")
	r.want(0, "backup restore --topic orders --dry-run", "Backup 1 of", "The trash still has orders")
	r.create("orders", 1)
	r.want(0, "backup now")
	r.want(0, "topic delete orders --yes")
	r.want(0, "backup restore --topic orders --dry-run", "Backup 3 of", "created again since backup 1: orders")
	r.want(0, "backup restore 1 --topic orders --yes -o json", `"state": "done"`, `"as": "orders"`, `"group": "billing"`)
	r.reconnect()
	r.has("orders", 0, "0=a 1=b 2=c 3=new")
	r.has("orders", 1, "0=d 1=new")
	r.has("payments", 0, "0=p 1=new")
}

func TestARestoreOfATopicIsResumedOrCancelled(t *testing.T) {
	t.Parallel()
	r := start(t, setup{})
	r.create("orders", 1)
	r.put(r.client, "orders", 0, "a", "b")
	r.await(0, "backup now")
	r.create("live", 1)
	chunk := r.chunks("orders", 0)[0]
	intact, err := os.ReadFile(chunk)
	r.must(err)
	r.must(os.Remove(chunk))
	r.want(cli.ExitNo, "backup verify 1")

	for _, end := range []string{"--cancel --yes", ""} {
		r.want(cli.ExitFailed, "backup restore 1 --topic orders --as copy --yes", "known to be damaged", "the clients of its topics still wait", "deletes only its topics")
		r.await(anyCode, "status", "the clients of 1 topic wait")
		r.want(cli.ExitFailed, "backup restore --topic live --as other --cancel --yes", "the restore of copy from backup 1 has not ended")
		r.put(r.client, "live", 0, "x")
		if end == "" {
			r.must(os.WriteFile(chunk, intact, 0o600))
			r.want(0, "backup restore", "Restored copy")
		} else if r.want(0, "backup restore "+end, "is cancelled"); fmt.Sprint(r.topics()) != "[live orders]" {
			t.Fatalf("topics after the cancellation: %v", r.topics())
		}
	}
	r.has("copy", 0, "0=a 1=b 2=new")
	r.has("live", 0, "0=x 1=x 2=new")
}

func TestThePlanShowsCuts(t *testing.T) {
	t.Parallel()
	r := start(t, setup{})
	r.create("orders", 1)
	r.create("compacted", 1, "cleanup.policy=compact")
	then := time.Now().Add(-time.Hour)
	for i, at := range []time.Time{then, then.Add(30 * time.Minute)} {
		r.must(r.client.ProduceSync(r.ctx, &kgo.Record{Topic: "orders", Value: fmt.Append(nil, i), Timestamp: at}).FirstErr())
	}
	r.await(0, "backup now")
	until := fmt.Sprint(" --as copy --yes --until ", then.UnixMilli())
	r.want(cli.ExitFailed, "backup restore --topic compacted"+until, "compacted")
	r.want(0, "backup restore --topic orders"+until, "offsets 0 to 0; --until leaves out offsets 1 to 1")
	r.has("copy", 0, "0=0 1=new")
}

func TestRestoreNamesWhoWasDeniedSince(t *testing.T) {
	t.Parallel()
	r := start(t, setup{nodes: 1, kafka: authorizer})
	r.create("orders", 1)
	r.put(r.client, "orders", 0, "a")
	r.want(0, "acl create ben read,write orders*")
	r.await(0, "backup now")
	r.want(0, "acl create ben all orders --deny")
	r.want(0, "backup restore --topic orders --as orders-old --dry-run",
		"cannot read orders today or could not in the backup: User:ben.",
		"cannot write to orders today or could not in the backup: User:ben.")
}

func TestADamagedBatchOfABackupCostsOnlyItself(t *testing.T) {
	t.Parallel()
	r := start(t, setup{})
	r.create("gone", 1)
	for _, v := range []string{"a", "middle", "c"} {
		r.put(r.client, "gone", 0, v)
	}
	r.backUp()
	chunk := r.chunks("gone", 0)[0]
	data, err := os.ReadFile(chunk)
	r.must(err)
	r.must(testcluster.FlipBit(chunk, int64(strings.Index(string(data), "middle"))))
	r.want(0, "topic delete gone --yes")
	r.want(cli.ExitNo, "backup verify 1 --read-all")

	out := r.want(cli.ExitFailed, "backup restore --topic gone --yes", "known to be damaged: offsets 0 to 2 of gone-0")
	if strings.Contains(out, "tiered") || !regexp.MustCompile(`\n *chronikctl backup keep`).MatchString(out) {
		t.Errorf("the hints do not fit: %s", out)
	}
	r.want(0, "backup restore --skip-missing --yes", "Restored gone")
	r.reconnect()
	r.has("gone", 0, "0=a 2=c 3=new")
	r.backUp()
	r.want(0, "backup verify --read-all")
}

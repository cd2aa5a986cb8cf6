package ctl

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/ctltest"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// testNow is the time of a shell.
var testNow = time.Date(2026, 1, 2, 15, 4, 5, 0, time.UTC)

// clientOf returns a client for preparing what commands show.
func clientOf(t *testing.T, sh shell) *metaclient.Client {
	t.Helper()
	c, err := metaclient.OpenTarget("chronikctl", metaclient.Target{Bootstrap: sh.addrs})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

// writeRecords writes n records to each of the first partitions of a topic, one per minute, the last one a minute ago.
func writeRecords(t *testing.T, c *metaclient.Client, topic string, partitions int32, n int) {
	t.Helper()
	kc, err := c.With(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	defer kc.Close()
	for p := range partitions {
		for i := range n {
			r := &kgo.Record{Topic: topic, Partition: p, Value: fmt.Appendf(nil, "v%d", i), Timestamp: testNow.Add(time.Duration(i-n) * time.Minute)}
			if err := kc.ProduceSync(t.Context(), r).FirstErr(); err != nil { // one batch each
				t.Fatal(err)
			}
		}
	}
}

// commit sets offsets of a group.
func commit(t *testing.T, c *metaclient.Client, group, topic string, offsets ...int64) {
	t.Helper()
	o := kadm.Offsets{}
	for p, at := range offsets {
		o.AddOffset(topic, int32(p), at, -1)
	}
	if err := c.Admin().CommitAllOffsets(t.Context(), group, o); err != nil {
		t.Fatal(err)
	}
}

// newGroups returns a shell for a cluster in which two groups have read topics in part.
func newGroups(t *testing.T) (shell, *metaclient.Client) {
	_, sh := newShell(t, kfake.SeedTopics(2, "orders", "payments"))
	c := clientOf(t, sh)
	writeRecords(t, c, "orders", 2, 10)
	writeRecords(t, c, "payments", 1, 3)
	commit(t, c, "billing", "orders", 4, 10)
	commit(t, c, "billing", "payments", 0)
	commit(t, c, "audit", "orders", 10, 10)
	return sh, c
}

func TestGroupsAreShownWithTheirLag(t *testing.T) {
	sh, c := newGroups(t)
	for _, f := range []string{"table", "wide", "json", "name"} {
		ctltest.Golden(t, "group-list-"+f, sh.run(t, "group", "list", "-o", f).out)
	}
	for _, f := range []string{"table", "json", "csv"} {
		ctltest.Golden(t, "group-describe-"+f, sh.run(t, "group", "describe", "billing", "-o", f).out)
	}
	if r := sh.run(t, "group", "list", "bil*", "-o", "name"); r.out != "group/billing\n" {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "group", "describe", "biling"); r.code != cli.ExitFailed || !strings.Contains(r.err, "did you mean billing?") || r.out != "" {
		t.Errorf("%+v", r)
	}

	commit(t, c, "late", "orders", 10) // nothing in the second partition
	if r := sh.run(t, "group", "describe", "late"); !strings.Contains(r.out, "lag 10 records") || !strings.Contains(r.out, "no committed offset") {
		t.Errorf("%+v", r)
	}

	before := kadm.Offsets{}
	before.AddOffset("orders", 0, 7, -1)
	if _, err := c.Admin().DeleteRecords(t.Context(), before); err != nil {
		t.Fatal(err)
	}
	if r := sh.run(t, "group", "describe", "billing"); !strings.Contains(r.out, "3 records deleted before the group read them") || !strings.Contains(r.out, "lag 6 records") {
		t.Errorf("%+v", r)
	}
}

func TestGroupSeek(t *testing.T) {
	sh, _ := newGroups(t)
	ctltest.Golden(t, "group-seek-table", sh.run(t, "group", "seek", "billing", "--to", "start", "--dry-run").out)
	ctltest.Golden(t, "group-seek-json", sh.run(t, "group", "seek", "billing", "orders:0", "--to", "end", "--dry-run", "-o", "json").out)
	for _, c := range []struct{ args, want string }{
		{"billing --to end", "orders-0=10 orders-1=10 payments-0=3"},
		{"billing orders --to -2", "orders-0=8 orders-1=8 payments-0=3"},
		{"billing orders:1 --to +1", "orders-0=8 orders-1=9 payments-0=3"},
		{"billing orders:0 --to start+3", "orders-0=3 orders-1=9 payments-0=3"},
		{"billing orders:0,1 --to end-1", "orders-0=9 orders-1=9 payments-0=3"},
		{"billing --to @-150s", "orders-0=8 orders-1=8 payments-0=1"},
		{"billing orders --to 99", "orders-0=10 orders-1=10 payments-0=1"},
		{"billing --to -99", "orders-0=0 orders-1=0 payments-0=0"},
		{"billing --to-group audit", "orders-0=10 orders-1=10 payments-0=0"},
		{"billing payments --to end", "orders-0=10 orders-1=10 payments-0=3 payments-1=0"},
	} {
		if r := sh.run(t, append(strings.Fields("group seek --yes"), strings.Fields(c.args)...)...); r.code != 0 || !strings.Contains(r.out, "● set") {
			t.Errorf("%s: %+v", c.args, r)
		}
		if got := positions(t, sh, "billing"); got != c.want {
			t.Errorf("%s: %s, want %s", c.args, got, c.want)
		}
	}
	if r := sh.run(t, strings.Fields("group seek fresh orders --to end --yes")...); r.code != 0 || positions(t, sh, "fresh") != "orders-0=10 orders-1=10" {
		t.Errorf("a new group: %+v", r)
	}
	if r := sh.run(t, "group", "seek", "billing", "orders:0", "--to", "@-1 h"); !strings.Contains(r.err, "is not a time") {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "group", "seek", "billing", "orders:*", "--to", "end"); r.code != cli.ExitUsage {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "group", "seek", "billing", "orders:0", "--to", "end"); !strings.Contains(r.err, " group seek billing orders:0 --to end --yes   (or --dry-run)") {
		t.Errorf("the next command is not complete: %+v", r)
	}
	for args, want := range map[string]string{
		"billing": "either --to or --to-group", "billing --to x": "is not an offset", "billing orders:7 --to end": "has no partition 7", "biling --to end": "did you mean billing?",
		"billing ordres --to end": "did you mean orders?", "billing --to end": "without a terminal", "billing orders:x --to end": "is not a partition", "fresh payments --to +1": "has no committed offsets there",
	} {
		if r := sh.run(t, append([]string{"group", "seek"}, strings.Fields(args)...)...); r.code == 0 || !strings.Contains(r.err, want) || r.out != "" {
			t.Errorf("%s: %+v, want %q", args, r, want)
		}
	}
}

// positions returns the committed offsets of a group.
func positions(t *testing.T, sh shell, group string) string {
	t.Helper()
	var all []string
	for _, line := range strings.Split(sh.run(t, "group", "describe", group, "-o", "csv").out, "\n")[1:] {
		if f := strings.Split(line, ","); len(f) > 3 && f[3] != "-" {
			all = append(all, f[1]+"-"+f[2]+"="+f[3])
		}
	}
	return strings.Join(all, " ")
}

func TestGroupsInUseAreNotChanged(t *testing.T) {
	sh, c := newGroups(t)
	member, err := c.With(kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.ClientID("worker"), kgo.DisableAutoCommit())
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	member.PollFetches(t.Context())
	for _, args := range []string{"group seek billing --to start --yes", "group delete billing --yes"} {
		if r := sh.run(t, strings.Fields(args)...); r.code != cli.ExitFailed || !strings.Contains(r.err, "1 active member (worker at 127.0.0.1") || !strings.Contains(r.err, "next: stop the members") {
			t.Errorf("%s: %+v", args, r)
		}
	}
	if r := sh.run(t, "group", "describe", "billing"); !strings.Contains(r.out, "Stable") || !strings.Contains(r.out, "worker") {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "group", "delete-offsets", "billing", "orders", "--yes"); r.code != cli.ExitFailed || !strings.Contains(r.out, "GROUP_SUBSCRIBED_TO_TOPIC") {
		t.Errorf("%+v", r)
	}
}

// TestGroupOfTheNewProtocol describes a group whose members use the protocol of KIP-848, which has requests of its own.
func TestGroupOfTheNewProtocol(t *testing.T) {
	sh, c := newGroups(t)
	//lint:ignore SA1029 the library looks for a string
	ctx := context.WithValue(t.Context(), "opt_in_kafka_next_gen_balancer_beta", true)
	member, err := c.With(kgo.ConsumerGroup("modern"), kgo.ConsumeTopics("orders"), kgo.ClientID("worker"), kgo.DisableAutoCommit(), kgo.WithContext(ctx))
	if err != nil {
		t.Fatal(err)
	}
	defer member.Close()
	records := member.PollFetches(t.Context()).Records()
	if err := member.CommitRecords(t.Context(), records...); err != nil {
		t.Fatal(err)
	}
	if r := sh.run(t, "group", "describe", "modern", "-o", "json"); r.code != 0 || !strings.Contains(r.out, `"clientId": "worker"`) {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "group", "seek", "modern", "--to", "start", "--yes"); r.code != cli.ExitFailed || !strings.Contains(r.err, "1 active member") {
		t.Errorf("%+v", r)
	}
}

func TestGroupDelete(t *testing.T) {
	sh, _ := newGroups(t)
	ctltest.Golden(t, "group-delete-offsets", sh.run(t, "group", "delete-offsets", "billing", "orders", "--dry-run").out)
	if r := sh.run(t, "group", "delete-offsets", "billing", "orders:1", "--yes"); r.code != 0 || positions(t, sh, "billing") != "orders-0=4 payments-0=0" {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "group", "delete-offsets", "billing", "orders:1", "--yes"); r.code != cli.ExitFailed {
		t.Errorf("%+v", r)
	}
	ctltest.Golden(t, "group-delete", sh.run(t, "group", "delete", "billing", "--dry-run").out)
	asked := sh
	asked.tty, asked.in = true, "y\n"
	if r := asked.run(t, "group", "delete", "billing"); r.code != 0 || !strings.Contains(r.out, "● deleted") || !strings.Contains(r.err, "Delete billing? [y/N]") {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "group", "list", "-o", "name"); r.out != "group/audit\n" {
		t.Errorf("%+v", r)
	}
}

func TestGroupWatch(t *testing.T) {
	sh, _ := newGroups(t)
	r := sh.run(t, "group", "watch", "audit", "--exit-when-caught-up", "-o", "jsonl")
	if r.code != 0 || strings.Count(r.out, "\n") != 1 || !strings.Contains(r.out, `"lag":0`) {
		t.Errorf("%+v", r)
	}
}

func TestGroupSeekWaitsForTheCoordinator(t *testing.T) {
	cl, sh := newShell(t, kfake.SeedTopics(1, "orders"))
	refusals := 4
	cl.ControlKey(int16(kmsg.FindCoordinator), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		if refusals--; refusals < 0 {
			return nil, nil, false
		}
		resp := req.ResponseKind().(*kmsg.FindCoordinatorResponse)
		resp.Coordinators = []kmsg.FindCoordinatorResponseCoordinator{{Key: "fresh", ErrorCode: kerr.CoordinatorNotAvailable.Code}}
		return resp, nil, true
	})
	if r := sh.run(t, strings.Fields("group seek fresh orders --to end --yes --timeout 60s")...); r.code != 0 {
		t.Errorf("%+v", r)
	}
}

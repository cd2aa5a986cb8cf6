package ctl

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/ctltest"
)

func TestTopicAlter(t *testing.T) {
	cl, sh := newShell(t, kfake.NumBrokers(3), kfake.SeedTopics(2, "orders", "payments"))
	moved := map[string][]int32{}
	cl.ControlKey(int16(kmsg.AlterPartitionAssignments), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		for _, rt := range kreq.(*kmsg.AlterPartitionAssignmentsRequest).Topics {
			for _, p := range rt.Partitions {
				moved[fmt.Sprintf("%s-%d", rt.Topic, p.Partition)] = p.Replicas
			}
		}
		return nil, nil, false
	})
	for _, f := range []string{"table", "json"} {
		ctltest.Golden(t, "topic-alter-"+f, sh.run(t, "topic", "alter", "orders", "payments", "-p", "3", "-c", "retention.ms=14d", "--dry-run", "-o", f).out)
	}
	if r := sh.run(t, "topic", "alter", "orders", "-p", "3", "-r", "2", "--yes"); r.code != 0 || !strings.Contains(r.out, "2 -> 3 partitions; ") {
		t.Errorf("%+v", r)
	}
	if len(moved) != 3 {
		t.Errorf("replicas of %v", moved)
	}
	for p, ids := range moved {
		if len(ids) != 2 || ids[0] == ids[1] {
			t.Errorf("%s gets %v", p, ids)
		}
	}
	if r := sh.run(t, "topic", "add-partitions", "payments", "-n", "2", "--yes"); r.code != 0 || !strings.Contains(r.out, "2 -> 4 partitions") {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "topic", "alter", "payments", "-p", "4"); r.code != 0 || !strings.Contains(r.out, "unchanged") {
		t.Errorf("%+v", r)
	}
	for args, want := range map[string]string{
		"alter orders": "nothing to change", "alter orders -p 1": "partitions cannot be removed", "alter orders -r 4": "3 nodes can get replicas", "alter ordres -p 9": "did you mean orders?",
		"alter orders -p 9": "without a terminal", "alter orders -c retentio.ms=1 --yes": "did you mean retention.ms?", "alter orders -c retention.ms=1 --unset retention.ms": "both set and unset",
		"add-partitions orders": "must be at least 1",
	} {
		if r := sh.run(t, append([]string{"topic"}, strings.Fields(args)...)...); r.code == 0 || !strings.Contains(r.err, want) || r.out != "" {
			t.Errorf("%s: %+v, want %q", args, r, want)
		}
	}
}

func TestTopicOffsetsAndTrim(t *testing.T) {
	_, sh := newShell(t, kfake.SeedTopics(2, "orders"))
	writeRecords(t, clientOf(t, sh), "orders", 1, 10)
	for _, f := range []string{"table", "json"} {
		ctltest.Golden(t, "topic-offsets-"+f, sh.run(t, "topic", "offsets", "orders", "--at", "@-150s", "-o", f).out)
		ctltest.Golden(t, "topic-trim-"+f, sh.run(t, "topic", "trim", "orders", "--before", "@-150s", "--dry-run", "-o", f).out)
	}
	asked := sh
	asked.tty, asked.in = true, "y\n"
	if r := asked.run(t, "topic", "trim", "orders", "--before", "4"); r.code != cli.ExitDeclined || !strings.Contains(r.err, "Delete 4 records permanently?\nType c-test") {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "topic", "trim", "orders:0", "--before", "4", "--yes"); r.code != 0 || !strings.Contains(r.out, "● deleted") {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "consume", "orders", "-o", ":end", "-n", "1"); r.out != "v4\n" {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "topic", "trim", "orders", "--before", "4", "--yes"); r.code != 0 || !strings.Contains(r.err, "no records before it") {
		t.Errorf("%+v", r)
	}
	for args, want := range map[string]string{"trim orders": "--before is required", "trim orders --before x": "is not an offset", "trim ordres --before end": "did you mean orders?",
		"trim orders --before end": "without a terminal", "offsets orders:5": "has no partition 5", "offsets ordres": "did you mean orders?", "offsets orders --at x": "is not an offset"} {
		if r := sh.run(t, append([]string{"topic"}, strings.Fields(args)...)...); r.code == 0 || !strings.Contains(r.err, want) || r.out != "" {
			t.Errorf("%s: %+v, want %q", args, r, want)
		}
	}
}

func TestPartitionMove(t *testing.T) {
	cl, sh := newShell(t, kfake.SeedTopics(1, "orders"))
	addNodes(t, cl, 1, 2, 7, 8)
	for _, f := range []string{"table", "json"} {
		r := sh.run(t, "partition", "move", "orders:0", "--replicas", "7,8", "--dry-run", "-o", f)
		ctltest.Golden(t, "partition-move-"+f, r.out)
	}
	if r := sh.run(t, "partition", "move", "orders:0", "--replicas", "1,2", "--yes"); r.code != 0 || !strings.Contains(r.out, "● moving") {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "partition", "move", "--cancel"); r.code != 0 || !strings.Contains(r.err, "no partitions are being moved") {
		t.Errorf("%+v", r)
	}
	for args, want := range map[string]string{"move orders": "specify either", "move --replicas 1": "requires a topic or partitions", "move orders --from 1": "specify either", "move orders --replicas 7,7 --dry-run": "more than once", "move orders:0 --replicas 7": "without a terminal",
		"move ordres --replicas 1": "did you mean orders?", "elect ordres": "did you mean orders?", "elect --unclean": "requires a topic or partitions"} {
		if r := sh.run(t, append([]string{"partition"}, strings.Fields(args)...)...); r.code == 0 || !strings.Contains(r.err, want) || r.out != "" {
			t.Errorf("%s: %+v, want %q", args, r, want)
		}
	}
}

func TestPartitionElect(t *testing.T) {
	_, sh := newShell(t, kfake.NumBrokers(1), kfake.SeedTopics(1, "orders"))
	if r := sh.run(t, "partition", "elect"); r.code != 0 || !strings.Contains(r.err, "led by its preferred replica: nothing to do") {
		t.Errorf("%+v", r)
	}
	if r := sh.run(t, "partition", "elect", "orders:0", "--unclean", "--yes"); r.code != 0 || !strings.Contains(r.err, "have leaders: nothing to do") {
		t.Errorf("%+v", r)
	}
}

func TestLargeNumbersDoNotWrapAround(t *testing.T) {
	cl, sh := newShell(t, kfake.SeedTopics(1, "orders"))
	c := clientOf(t, sh)
	writeRecords(t, c, "orders", 1, 3)
	commit(t, c, "billing", "orders", 1)
	if r := sh.run(t, "group", "seek", "billing", "--to", "+9223372036854775807", "--dry-run"); !strings.Contains(r.out, "skips 2 records") {
		t.Errorf("%+v", r)
	}
	cl.ControlKey(int16(kmsg.CreatePartitions), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
		resp := kreq.ResponseKind().(*kmsg.CreatePartitionsResponse)
		resp.Topics = []kmsg.CreatePartitionsResponseTopic{{Topic: "orders", ErrorCode: kerr.PolicyViolation.Code, ErrorMessage: kmsg.StringPtr("too many")}}
		return resp, nil, true
	})
	if r := sh.run(t, "topic", "alter", "orders", "-p", "2000000000", "--dry-run"); r.code != cli.ExitFailed || !strings.Contains(r.err, "too many") {
		t.Errorf("%+v", r)
	}
	for _, args := range []string{"topic alter orders -p 4294967301 --yes", "topic add-partitions orders -n 2147483647 --yes"} {
		if r := sh.run(t, strings.Fields(args)...); r.code != cli.ExitUsage {
			t.Errorf("%s: %+v", args, r)
		}
	}
}

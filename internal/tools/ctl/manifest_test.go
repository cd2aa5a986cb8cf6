package ctl

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/ctltest"
)

func TestExportFromKafka(t *testing.T) {
	_, sh := newShell(t, kfake.SeedTopics(2, "no", "1e3", "007", "null"))
	c := clientOf(t, sh)
	setQuotas(t, c)
	allow(t, c, "anna", "write,read", "orders*")
	sh.run(t, "topic", "create", "orders", "-p", "3", "-c", "retention.ms=7d", "-c", "cleanup.policy=compact,delete")
	r := sh.run(t, "export")
	ctltest.Golden(t, "export", r.out+r.err)
	if r := sh.run(t, "export", "orders", "odrers"); r.code != cli.ExitFailed || r.out != "" {
		t.Errorf("a pattern without a match: %+v", r)
	}
	sh.in = r.out
	if r := sh.run(t, "apply", "-", "--yes"); r.code != cli.ExitFailed || !strings.Contains(r.err, "other Kafka-compatible clusters do not have it") {
		t.Errorf("apply: %+v", r)
	}
}

func TestApplyShowsThePlanAndAsks(t *testing.T) {
	text := func(s string) chronikapi.OptionalText { return chronikapi.OptionalText{Exists: true, Text: s} }
	steps := []chronikapi.ApplyStep{
		{Kind: chronikapi.StepCreateTopic, Class: "safe", Entity: "topic/a", Field: "name", After: text("3 partitions, replication factor 3"), Undo: "lossy"},
		{Kind: chronikapi.StepAddPartitions, Class: "safe", Entity: "topic/b", Field: "partitions", Now: text("1"), After: text("2"), Undo: "impossible", UndoReason: "they stay"},
		{Kind: chronikapi.StepNone, Class: "impossible", Entity: "topic/b", Field: "replication-factor", Now: text("1"), After: text("3"), Reason: "it moves data"},
		{Kind: chronikapi.StepDeleteTopic, Class: "lossy", Entity: "topic/c", Field: "name", Now: text("c"), Reason: "it goes to the trash", Undo: "safe"},
		{Kind: chronikapi.StepCreateACL, Class: "safe", Entity: "acl/topic/literal/a", Field: "acls", After: text("allow User:a read"), Undo: "safe"},
	}
	applied := make(chan *chronikapi.ApplyRequest, 8)
	_, sh := newChronikShell(t, func(req kmsg.Request) kmsg.Response {
		apply, ok := req.(*chronikapi.ApplyRequest)
		if !ok {
			return req.ResponseKind()
		}
		resp := &chronikapi.ApplyResponse{Digest: "d1", Steps: steps, First: -1, Last: -1}
		if !apply.ValidateOnly {
			resp.First, resp.Last = 40, 44
			applied <- apply
		}
		return resp
	})
	sh.in = "topics: [{name: a}]"
	all := ""
	for _, tt := range []struct {
		flags string
		code  int
	}{{"--dry-run", cli.ExitNo}, {"--dry-run -o json", cli.ExitNo}, {"--yes", cli.ExitFailed}, {"--allow-data-loss", cli.ExitUsage}, {"--allow-data-loss --yes", cli.ExitPartial}} {
		r := sh.run(t, strings.Fields("apply - --prune topic/c* "+tt.flags)...)
		if all += "$ " + tt.flags + "\n" + r.err + r.out; r.code != tt.code || (len(applied) == 1) != (tt.code == cli.ExitPartial) {
			t.Fatalf("%s: %+v after %d changes", tt.flags, r, len(applied))
		}
	}
	ctltest.Golden(t, "apply", all)
	if req := <-applied; req.Digest != "d1" || !req.AllowLoss || len(req.Prune) != 1 || req.Prune[0] != (chronikapi.ApplyScope{Kind: "topics", Prefix: "c"}) {
		t.Errorf("%+v", req)
	}
}

func TestCreateSaysWhatExists(t *testing.T) {
	_, sh := newShell(t)
	sh.run(t, "topic", "create", "orders", "-p", "3", "-c", "retention.ms=7d")
	for flags, want := range map[string]string{"-p 3 -c retention.ms=168h": "", "-p 12 -c retention.ms=1d": "warning: topic orders exists with 3 partitions, not 12; retention.ms=604800000"} {
		if r := sh.run(t, strings.Fields("topic create orders --if-not-exists "+flags)...); r.code != 0 || !strings.HasPrefix(r.err, want) || want == "" && r.err != "" {
			t.Errorf("%s: %+v", flags, r)
		}
	}
	allow(t, clientOf(t, sh), "anna", "write", "orders")
	r := sh.run(t, "acl", "create", "anna", "read,write", "orders", "--dry-run")
	if strings.Count(r.out, "would be created") != 1 || strings.Count(r.out, "exists") != 1 || strings.Contains(sh.run(t, "acl", "list").out, "read") {
		t.Errorf("acl create --dry-run: %+v", r)
	}
}

// Kafka has ACLs for which apply would refuse the whole file.
func TestExportLeavesOutTwoPhaseCommit(t *testing.T) {
	cl, sh := newShell(t)
	cl.ControlKey(int16(kmsg.DescribeACLs), func(req kmsg.Request) (kmsg.Response, error, bool) {
		acl := kmsg.DescribeACLsResponseResourceACL{Principal: "User:a", Host: "*", PermissionType: kmsg.ACLPermissionTypeAllow}
		write, twoPhase := acl, acl
		write.Operation, twoPhase.Operation = kmsg.ACLOperationWrite, 15
		resp := req.ResponseKind().(*kmsg.DescribeACLsResponse)
		resp.Resources = []kmsg.DescribeACLsResponseResource{{ResourceType: kmsg.ACLResourceTypeTransactionalId, ResourceName: "pay",
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, ACLs: []kmsg.DescribeACLsResponseResourceACL{write, twoPhase}}}
		return resp, nil, true
	})
	r := sh.run(t, "export", "--only", "acls")
	named := strings.HasPrefix(r.out, `# left out: the ACL "allow a two-phase-commit on txn/pay"`)
	if !named || strings.Count(r.out, "operation: ") != 1 {
		t.Errorf("%+v", r)
	}
}

// Kafka reports moves only in ListPartitionReassignments.
func TestExportFromKafkaDuringAMove(t *testing.T) {
	cl, sh := newShell(t, kfake.SeedTopics(1, "orders"))
	known, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), clientOf(t, sh).Kafka())
	if err != nil {
		t.Fatal(err)
	}
	p := &known.Topics[0].Partitions[0]
	p.Replicas, p.ISR = []int32{p.Leader, 7, 8}, []int32{p.Leader, 7}
	cl.ControlKey(int16(kmsg.Metadata), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		resp := *known
		resp.Version = req.GetVersion()
		return &resp, nil, true
	})
	var denied atomic.Bool
	cl.ControlKey(int16(kmsg.ListPartitionReassignments), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		resp := req.ResponseKind().(*kmsg.ListPartitionReassignmentsResponse)
		if denied.Load() {
			resp.ErrorCode = kerr.ClusterAuthorizationFailed.Code
			return resp, nil, true
		}
		move := kmsg.ListPartitionReassignmentsResponseTopicPartition{Replicas: p.Replicas,
			AddingReplicas: []int32{8}, RemovingReplicas: []int32{7}}
		resp.Topics = []kmsg.ListPartitionReassignmentsResponseTopic{
			{Topic: "orders", Partitions: []kmsg.ListPartitionReassignmentsResponseTopicPartition{move}}}
		return resp, nil, true
	})
	if r := sh.run(t, "export", "--only", "topics"); !strings.Contains(r.out, "replicationFactor: 2") {
		t.Errorf("%+v", r)
	}
	denied.Store(true)
	if r := sh.run(t, "export", "--only", "topics"); !strings.Contains(r.out, "a replicationFactor may be too high") {
		t.Errorf("without the permission: %+v", r)
	}
}

func TestExportNamesTheMissingRight(t *testing.T) {
	cl, sh := newShell(t, kfake.SeedTopics(1, "app-a", "keep"))
	answerAll(cl, func(req *kmsg.DescribeConfigsRequest, resp *kmsg.DescribeConfigsResponse) {
		for _, asked := range req.Resources {
			r := kmsg.DescribeConfigsResponseResource{ResourceType: asked.ResourceType, ResourceName: asked.ResourceName}
			if asked.ResourceType != kmsg.ConfigResourceTypeTopic {
				r.ErrorCode = kerr.ClusterAuthorizationFailed.Code
			} else if asked.ResourceName == "keep" {
				r.ErrorCode = kerr.TopicAuthorizationFailed.Code
			}
			resp.Resources = append(resp.Resources, r)
		}
	})
	for args, want := range map[string][]string{
		"export app-*":          {"describe-configs on the cluster", "chronikctl export 'app-*' --only topics"},
		"export --only cluster": {"describe-configs on the cluster"},
		"export --only topics":  {"settings of topic/keep: TOPIC_AUTH", "describe-configs on topic/keep\n", "patterns"},
		"config get keep":       {"describe-configs on topic/keep\n"},
	} {
		r := sh.run(t, strings.Fields(args)...)
		for _, text := range want {
			if r.code != cli.ExitDenied || r.out != "" || !strings.Contains(r.err, text) {
				t.Errorf("%s: want %q: %+v", args, text, r)
			}
		}
	}
	if r := sh.run(t, "export", "app-*", "--only", "topics"); r.code != cli.ExitOK || !strings.Contains(r.out, "app-a") {
		t.Errorf("the suggested command: %+v", r)
	}
}

package ctl

import (
	"bytes"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/placement"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/uuid"
)

// sampleTrash has two deleted topics of one name, whose name is in use, and another one.
func sampleTrash(now time.Time) *chronikapi.DescribeTrashResponse {
	day := (24 * time.Hour).Milliseconds()
	at := func(ago time.Duration) int64 { return now.Add(-ago).UnixMilli() }
	topic := func(id byte, name, by string, ago time.Duration, partitions int32, bytes int64) chronikapi.TrashedTopic {
		return chronikapi.TrashedTopic{TopicID: uuid.UUID{id, 1, 2, 3, 4, 5}, Name: name, DeletedBy: by, DeletedMs: at(ago), GoneMs: at(ago) + day, Partitions: partitions, Bytes: bytes}
	}
	r := &chronikapi.DescribeTrashResponse{NowMs: now.UnixMilli(), DelayMs: day, Topics: []chronikapi.TrashedTopic{
		topic(1, "orders", "anna from 10.0.8.2", 20*time.Hour, 12, 41<<30), topic(2, "clicks", "", 3*time.Hour, 1, -1), topic(3, "orders", "deploy from 10.0.9.7", time.Minute, 3, 812)}}
	for _, i := range []int{0, 2} {
		r.Topics[i].SuccessorID, r.Topics[i].SuccessorMs, r.Topics[i].SuccessorPartitions = uuid.UUID{4, 4, 4, 4, 4, 4}, at(50*time.Second), 1
	}
	return r
}

func TestTrashMatchesGoldens(t *testing.T) {
	for _, f := range []cli.Format{cli.Table, cli.Wide, cli.JSON, cli.Name} {
		var out, errOut bytes.Buffer
		app := newApp(&out, &errOut)
		if err := app.Print(&cli.Output{Format: f}, trashView(sampleTrash(app.Now()), nil)); err != nil {
			t.Fatal(err)
		}
		golden(t, "topic-trash-"+string(f), out.String())
	}
}

// A name selects the topic that was deleted last. What cannot be undone needs an argument that selects one topic.
func TestFindTrashed(t *testing.T) {
	trash := sampleTrash(time.UnixMilli(1e12))
	first, last := uuid.UUID(trash.Topics[0].TopicID).String(), trash.Topics[2].TopicID
	if found, err := findTrashed(trash, "orders"); err != nil || len(found) != 2 || found[0].TopicID != last {
		t.Errorf("by name: %+v, %v", found, err)
	}
	if found, err := onlyTrashed(trash, first[:5]); err != nil || found.TopicID != trash.Topics[0].TopicID {
		t.Errorf("by the beginning of its id: %+v, %v", found, err)
	}
	if found, err := onlyTrashed(trash, "clicks"); err != nil || found.Name != "clicks" {
		t.Errorf("the only one of its name: %+v, %v", found, err)
	}
	for arg, why := range map[string]string{"orders": "2 deleted topics match orders: ", "none": "no deleted topic none", first[:3]: "no deleted topic"} {
		if _, err := onlyTrashed(trash, arg); err == nil || !strings.Contains(err.Error(), why) {
			t.Errorf("%s: %v, want %q", arg, err, why)
		}
	}
}

// Without a trash there is nothing to restore, and a deletion asks for the cluster's name.
func TestClustersWithoutTrash(t *testing.T) {
	_, sh := newShell(t)
	sh.run(t, "topic", "create", "orders")
	for _, tt := range []struct {
		args, text string
		code       int
	}{
		{"topic list --trash", "the cluster does not support this request", cli.ExitFailed},
		{"topic restore orders", "the cluster does not support this request", cli.ExitFailed},
		{"topic restore orders --as a --replace", "cannot be combined", cli.ExitUsage},
		{"topic delete --all", "--all is only for --trash", cli.ExitUsage},
		{"topic delete --trash --all orders", "--all takes no topics", cli.ExitUsage},
		{"topic delete", "name at least one topic", cli.ExitUsage},
	} {
		if r := sh.run(t, strings.Fields(tt.args)...); r.code != tt.code || !strings.Contains(r.err, tt.text) || r.out != "" {
			t.Errorf("%s: %+v", tt.args, r)
		}
	}
	sh.tty, sh.in = true, "y\n"
	if r := sh.run(t, "topic", "delete", "orders"); r.code != cli.ExitDeclined || !strings.Contains(r.err, "Type c-test to continue") {
		t.Errorf("a permanent deletion: %+v", r)
	}
	sh.tty = false
	if r := sh.run(t, "topic", "delete", "orders", "--now", "--yes"); r.code != 0 || !strings.Contains(r.out, "deleted") {
		t.Errorf("deleted at once: %+v", r)
	}
}

// TestWhatTheTrashDoesNotHave checks that misspelt names are not taken for an empty trash, and that a name in use has a next step.
func TestWhatTheTrashDoesNotHave(t *testing.T) {
	_, sh := newChronikShell(t, func(kreq kmsg.Request) kmsg.Response {
		switch req := kreq.(type) {
		case *chronikapi.DescribeTrashRequest:
			resp := sampleTrash(testNow)
			resp.SetVersion(req.GetVersion())
			return resp
		case *chronikapi.RestoreTopicRequest:
			resp := req.ResponseKind().(*chronikapi.RestoreTopicResponse)
			resp.ErrorCode, resp.ErrorMessage = kerr.TopicAlreadyExists.Code, "Another topic is now named "+req.Name+"."
			return resp
		}
		t.Errorf("unexpected %T", kreq)
		return kreq.ResponseKind()
	})
	if r := sh.run(t, "topic", "list", "--trash", "nosuch"); r.code != 0 || r.out != "no deleted topic matches nosuch\n" {
		t.Errorf("%+v", r)
	}
	for args, want := range map[string]string{
		"restore ordes":              "did you mean orders?",
		"restore nosuch":             "next: chronikctl topic list --trash",
		"restore clicks --as orders": "next: chronikctl topic restore clicks --as orders-old",
		"delete --trash clic --yes":  "did you mean clicks?",
	} {
		if r := sh.run(t, append([]string{"topic"}, strings.Fields(args)...)...); r.code != cli.ExitFailed || !strings.Contains(r.err, want) || r.out != "" {
			t.Errorf("%s: %+v, want %q", args, r, want)
		}
	}
}

// remove-node --purge-trash deletes nothing unless the node is going to leave.
func TestTrashOutlivesARefusedRemoval(t *testing.T) {
	var purged atomic.Bool
	_, sh := newChronikShell(t, func(kreq kmsg.Request) kmsg.Response {
		resp := kreq.ResponseKind()
		switch req := kreq.(type) {
		case *chronikapi.DescribeTrashRequest:
			return sampleTrash(testNow)
		case *chronikapi.PurgeTopicsRequest:
			purged.Store(true)
		case *chronikapi.StartOperationRequest:
			if req.NodeID == 3 {
				resp.(*chronikapi.StartOperationResponse).ErrorCode = kerr.InvalidReplicaAssignment.Code
			}
		}
		return resp
	})
	sh.tty, sh.in = true, "c-test\n" // confirms the deletion, but not the removal
	for _, tt := range []struct {
		args   string
		code   int
		purged bool
	}{{"3 --yes", cli.ExitFailed, false}, {"4", cli.ExitDeclined, false}, {"4 --dry-run", 0, false}, {"4 --yes", 0, true}} {
		if r := sh.run(t, strings.Fields("cluster remove-node --purge-trash "+tt.args)...); r.code != tt.code || purged.Load() != tt.purged {
			t.Errorf("%s: purged %v: %+v", tt.args, purged.Load(), r)
		}
	}
}

// Emptying the trash cannot be undone, so it is advised only if the plan is then accepted.
func TestTrashIsBlamedOnlyIfEmptyingItHelps(t *testing.T) {
	const helps, stillFull, tooFew = 1, 2, 3 // the nodes to remove
	_, sh := newChronikShell(t, func(kreq kmsg.Request) kmsg.Response {
		resp := kreq.ResponseKind()
		switch req := kreq.(type) {
		case *chronikapi.DescribeTrashRequest:
			return sampleTrash(testNow)
		case *chronikapi.StartOperationRequest:
			refusal := placement.Refusal{Leaving: []int32{req.NodeID}, Full: []placement.FullDisk{{Node: 4, Percent: 91}}}
			if req.NodeID == tooFew {
				refusal.Full, refusal.TooFewNodes = nil, []placement.Shortage{{Factor: 3, Partitions: 1}}
			}
			if r := resp.(*chronikapi.StartOperationResponse); req.NodeID != helps || !req.WithoutTrash {
				r.ErrorCode, r.ErrorMessage = kerr.InvalidReplicaAssignment.Code, refusal.Error()
			}
		}
		return resp
	})
	for node, want := range map[int]string{helps: "next: chronikctl topic delete --trash --all", stillFull: "next: chronikctl topic list --trash", tooFew: "next: chronikctl status"} {
		if r := sh.run(t, "cluster", "remove-node", strconv.Itoa(node), "--yes"); r.code != cli.ExitFailed || !strings.Contains(r.err, want) {
			t.Errorf("node %d: %+v, want %q", node, r, want)
		}
	}
}

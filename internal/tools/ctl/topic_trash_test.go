package ctl

import (
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/placement"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/ctltest"
)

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
			resp := ctltest.SampleTrash(testNow)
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
			return ctltest.SampleTrash(testNow)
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
			return ctltest.SampleTrash(testNow)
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

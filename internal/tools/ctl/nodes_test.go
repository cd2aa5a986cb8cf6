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
)

// addNodes adds nodes to a cluster, where partition 0 of orders stays on node 0.
func addNodes(t *testing.T, cl *kfake.Cluster, ids ...int32) {
	t.Helper()
	for _, id := range ids {
		if _, _, err := cl.AddNode(id, 0); err != nil {
			t.Fatal(err)
		}
	}
	if err := cl.MoveTopicPartition("orders", 0, 0); err != nil {
		t.Fatal(err)
	}
}

// TestDryRunDoesNotWaitForANode checks that a dry run reports a node that is not started, instead of waiting for it.
func TestDryRunDoesNotWaitForANode(t *testing.T) {
	var asked atomic.Int32
	_, sh := newChronikShell(t, func(kreq kmsg.Request) kmsg.Response {
		asked.Add(1)
		resp := kreq.ResponseKind().(*chronikapi.AddNodeResponse)
		resp.ErrorCode, resp.ErrorMessage, resp.Unreachable = kerr.RequestTimedOut.Code, "Node 0 does not answer at h:2.", true
		return resp
	})
	for _, command := range []string{"cluster add-node 0 --kafka h:1 --wal h:2 --raft h:3", "cluster replace-disk 0"} {
		r := sh.run(t, strings.Fields(command+" --dry-run --patience 20s")...)
		if r.code != cli.ExitUnreachable || !strings.Contains(r.err, "does not answer at h:2") || strings.Contains(r.err, "waiting") || r.out != "" {
			t.Errorf("%s: %+v", command, r)
		}
		if n := asked.Swap(0); n != 1 {
			t.Errorf("%s asked %d times", command, n)
		}
	}
}

// TestAWaitOutlastsOneRefusal checks that a wait goes on when a node has just started, and not all members reach it yet.
func TestAWaitOutlastsOneRefusal(t *testing.T) {
	var asked atomic.Int32
	_, sh := newChronikShell(t, func(kreq kmsg.Request) kmsg.Response {
		resp := kreq.ResponseKind().(*chronikapi.AddNodeResponse)
		switch asked.Add(1) {
		case 1:
			resp.ErrorCode, resp.ErrorMessage, resp.Unreachable = kerr.RequestTimedOut.Code, "Node 0 does not answer at h:2.", true
		case 2:
			resp.ErrorCode, resp.ErrorMessage = kerr.InvalidRequest.Code, "These nodes cannot reach it: [3]."
		default:
			resp.ErrorCode, resp.ErrorMessage = kerr.InvalidRequest.Code, "Its clock differs."
		}
		return resp
	})
	r := sh.run(t, strings.Fields("cluster add-node 0 --kafka h:1 --wal h:2 --raft h:3 --patience 60s")...)
	if r.code == 0 || !strings.Contains(r.err, "Its clock differs") || asked.Load() != 3 {
		t.Errorf("after %d questions: %+v", asked.Load(), r)
	}
}

// TestUnknownNodes checks that changes name the node that does not exist, and the command that lists the nodes.
func TestUnknownNodes(t *testing.T) {
	_, sh := newShell(t, kfake.SeedTopics(1, "orders"))
	for _, command := range []string{"partition move orders:0 --replicas 0,9 --dry-run", "partition move orders --replicas 9 --yes", "partition move orders --from 9 --to 0 --yes",
		"partition move --from 0 --to 9 --yes"} {
		r := sh.run(t, strings.Fields(command)...)
		if r.code != cli.ExitFailed || !strings.Contains(r.err, "node 9 does not exist") || !strings.Contains(r.err, "next: chronikctl status") || r.out != "" {
			t.Errorf("%s: %+v", command, r)
		}
	}
}

// TestMovesAwayFromANodeThatIsDown checks that a fenced node, which is not in the metadata of clients, counts as known.
func TestMovesAwayFromANodeThatIsDown(t *testing.T) {
	cl, sh := newShell(t, kfake.SeedTopics(1, "orders"))
	cl.ControlKey(int16(kmsg.DescribeCluster), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		resp := kreq.ResponseKind().(*kmsg.DescribeClusterResponse)
		b := kmsg.NewDescribeClusterResponseBroker()
		b.NodeID, b.IsFenced = 9, true
		resp.Brokers = append(resp.Brokers, b)
		return resp, nil, true
	})
	if r := sh.run(t, "partition", "move", "--from", "9", "--to", "0", "--yes"); r.code != 0 || !strings.Contains(r.err, "there is nothing to move") {
		t.Errorf("%+v", r)
	}
}

func TestMetadataLogCannotBeMoved(t *testing.T) {
	_, sh := newShell(t)
	if r := sh.run(t, "partition", "move", "__chronik_metadata:0", "--replicas", "0", "--dry-run"); r.code != cli.ExitUsage || !strings.Contains(r.err, "every node") {
		t.Errorf("%+v", r)
	}
}

func TestRebalanceNamesNodesThatAreDown(t *testing.T) {
	cl, sh := newChronikShell(t, func(kmsg.Request) kmsg.Response { return &chronikapi.StartOperationResponse{Needless: true} })
	answer(cl, kmsg.DescribeCluster, func(*kmsg.DescribeClusterRequest) kmsg.Response {
		return &kmsg.DescribeClusterResponse{Brokers: []kmsg.DescribeClusterResponseBroker{{NodeID: 0}, {NodeID: 9, IsFenced: true}}}
	})
	if r := sh.run(t, "cluster", "rebalance", "--yes"); r.code != 0 || !strings.Contains(r.err, "node 9 is down") || strings.Contains(r.err, "node 0") {
		t.Errorf("%+v", r)
	}
}

// TestNodeIsNotUnknownAfterATimeout checks that a node is not called nonexistent while the list of fenced nodes is missing.
func TestNodeIsNotUnknownAfterATimeout(t *testing.T) {
	cl, sh := newShell(t, kfake.SeedTopics(1, "orders"))
	answer(cl, kmsg.DescribeCluster, func(*kmsg.DescribeClusterRequest) kmsg.Response {
		cl.SleepControl(func() { <-t.Context().Done() })
		return nil
	})
	if r := sh.run(t, "partition", "move", "--from", "9", "--to", "0", "--yes", "--timeout", "1s"); r.code != cli.ExitUnreachable {
		t.Errorf("%+v", r)
	}
}

// TestMovesWarnOfCordonedAndLeavingNodes checks that only the nodes that get a replica are named.
func TestMovesWarnOfCordonedAndLeavingNodes(t *testing.T) {
	cl, sh := newChronikShell(t, func(kreq kmsg.Request) kmsg.Response {
		resp := kreq.ResponseKind()
		if r, ok := resp.(*chronikapi.DescribeOperationsResponse); ok {
			r.Nodes = []chronikapi.NodeState{{NodeID: 0, Cordoned: true}, {NodeID: 1, Cordoned: true}, {NodeID: 2, Cordoned: true, Leaving: true}}
		}
		return resp
	}, kfake.SeedTopics(1, "orders"))
	addNodes(t, cl, 1, 2, 3)
	answerReplicas(t, cl, sh, func() []int32 { return []int32{0} })
	for to, want := range map[string]string{"0,1": "▲ node 1 is cordoned", "2": "▲ node 2 is being removed", "0,3": ""} {
		r := sh.run(t, "partition", "move", "orders:0", "--replicas", to, "--dry-run")
		if r.code != 0 || !strings.Contains(r.err, want) || strings.Count(r.err, "▲ node") != strings.Count(want, "▲ node") {
			t.Errorf("to %s: %+v", to, r)
		}
	}
}

func TestAddNodeWarnsOfAddressesThatAreNotUsed(t *testing.T) {
	_, sh := newChronikShell(t, func(kreq kmsg.Request) kmsg.Response {
		resp := kreq.ResponseKind()
		if r, ok := resp.(*chronikapi.AddNodeResponse); ok {
			r.Advertised = []chronikapi.NodeEndpoint{{Listener: "PLAINTEXT", Host: "127.0.0.1", Port: 1}, {Listener: "SSL", Host: "h", Port: 4},
				{Listener: "wal", Host: "other", Port: 2}, {Listener: "raft", Host: "h", Port: 3}}
		}
		return resp
	})
	for flags, want := range map[string]string{
		"--kafka 127.0.0.1:1 --raft h:3": "",
		"--kafka localhost:1 --raft H:3": "",
		"--kafka h:4 --raft h:3":         "",
		"--kafka h:1 --raft h:3":         "▲ node 4 advertises 127.0.0.1:1, which will be used instead of --kafka h:1",
		"--kafka 127.0.0.2:1 --raft h:3": "▲ node 4 advertises 127.0.0.1:1",
		"--kafka localhost:1 --raft h:4": "▲ node 4 advertises h:3",
		"--kafka localhost:1 --raft h:9": "▲ node 4 advertises h:3, which will be used instead of --raft h:9",
	} {
		r := sh.run(t, strings.Fields("cluster add-node 4 --dry-run --wal h:2 "+flags)...)
		if r.code != 0 || !strings.Contains(r.err, want) || strings.Count(r.err, "▲ node") != strings.Count(want, "▲ node") {
			t.Errorf("%s: %+v", flags, r)
		}
	}
}

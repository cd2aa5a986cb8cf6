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
	"github.com/chronik-io/chronik/internal/tools/ctl/cluster"
)

// Node 3 is down with the only copy of a partition, and node 4 without one. Like a server's refusal, this one contains no plan.
func TestRemovalOfTheOnlyCopy(t *testing.T) {
	_, sh := newChronikShell(t, func(kreq kmsg.Request) kmsg.Response {
		req, ok := kreq.(*chronikapi.StartOperationRequest)
		if !ok {
			return acceptAll(kreq)
		}
		switch {
		case req.NodeID == 3 && !req.AcceptLoss:
			return &chronikapi.StartOperationResponse{ErrorCode: kerr.InvalidReplicaAssignment.Code}
		case req.NodeID == 3:
			return &chronikapi.StartOperationResponse{Lost: []string{"orders-0"}}
		case req.AcceptLoss && !req.ValidateOnly:
			t.Error("the request accepts a loss that nobody has confirmed")
		}
		return acceptAll(req)
	})
	for args, code := range map[string]int{"3 --yes": cli.ExitUsage, "3 --accept-data-loss c-test": 0, "4 --yes": 0} {
		if r := sh.run(t, strings.Fields("cluster remove-node --force "+args)...); r.code != code || strings.Contains(r.err, "lost: orders-0") != (args[0] == '3') {
			t.Errorf("%s: %+v", args, r)
		}
	}
}

// A repair can be refused because the node does not serve yet. If it is refused again, the disk has still been replaced.
func TestRefusedRepair(t *testing.T) {
	var refusals atomic.Int32
	_, sh := newChronikShell(t, func(kreq kmsg.Request) kmsg.Response {
		if req, ok := kreq.(*chronikapi.StartOperationRequest); ok && req.Kind == "repair" && refusals.Add(-1) >= 0 {
			return &chronikapi.StartOperationResponse{ErrorCode: kerr.InvalidReplicaAssignment.Code, ErrorMessage: "too few nodes"}
		}
		return acceptAll(kreq)
	})
	for n, code := range map[int32]int{1: 0, 2: cli.ExitFailed} {
		refusals.Store(n)
		if r := sh.run(t, "cluster", "replace-disk", "0", "--yes"); r.code != code || strings.Contains(r.err, "nothing has changed") {
			t.Errorf("%d refusals: %+v", n, r)
		}
	}
}

// The only replica of a partition was on the lost disk. The repair of the others starts whether or not that partition gets a leader.
func TestReplaceTheOnlyReplica(t *testing.T) {
	for election, code := range map[int16]int{0: 0, kerr.ClusterAuthorizationFailed.Code: cli.ExitPartial} {
		cl, sh := newChronikShell(t, func(req kmsg.Request) kmsg.Response {
			resp := acceptAll(req)
			if r, ok := resp.(*chronikapi.AddNodeResponse); ok {
				r.OnlyCopies = []chronikapi.OnlyCopy{{Topic: "orders", Single: true}}
			}
			return resp
		}, kfake.SeedTopics(1, "orders"))
		answerElections(cl, election)
		r := sh.run(t, "cluster", "replace-disk", "0", "--accept-data-loss", "c-test")
		if r.code != code || !strings.Contains(r.out, "operation 12") || strings.Contains(r.err, "next: chronikctl partition elect --unclean orders") != (code != 0) {
			t.Errorf("election error %d: %+v", election, r)
		}
	}
}

func TestRefusalSuggestsAnotherNode(t *testing.T) {
	_, sh := newChronikShell(t, func(kreq kmsg.Request) kmsg.Response {
		if req, ok := kreq.(*chronikapi.StartOperationRequest); ok {
			return &chronikapi.StartOperationResponse{ErrorCode: kerr.InvalidReplicaAssignment.Code, ErrorMessage: "refused", NodesNeeded: req.NodeID == 3}
		}
		return acceptAll(kreq)
	})
	for node, next := range map[string]string{"3": "chronikctl cluster add-node", "4": "chronikctl status"} {
		if r := sh.run(t, "cluster", "remove-node", node, "--yes"); r.code != cli.ExitFailed || !strings.Contains(r.err, next) {
			t.Errorf("node %s: %+v", node, r)
		}
	}
}

// A node joins while a rebalance runs. The command follows that operation, and says once what holds it up.
func TestAddNodeFollowsTheRunningRebalance(t *testing.T) {
	var rounds atomic.Int32
	_, sh := newChronikShell(t, func(kreq kmsg.Request) kmsg.Response {
		switch req := kreq.(type) {
		case *chronikapi.StartOperationRequest:
			return &chronikapi.StartOperationResponse{ErrorCode: kerr.ReassignmentInProgress.Code, ErrorMessage: "a rebalance is running"}
		case *chronikapi.DescribeOperationsRequest:
			o := chronikapi.Operation{ID: 7, Kind: "rebalance", NodeID: -1, State: "running", Blocked: "no room"}
			if req.OperationID == o.ID && rounds.Add(1) > cluster.ObstacleRounds+1 {
				o.State, o.Blocked = "done", ""
			}
			return &chronikapi.DescribeOperationsResponse{Operations: []chronikapi.Operation{o}}
		}
		return acceptAll(kreq)
	})
	r := sh.run(t, strings.Fields("cluster add-node 0 --kafka h:1 --wal h:2 --raft h:3 --wait")...)
	if r.code != 0 || !strings.Contains(r.out, "done") || strings.Count(r.err, "operation 7 cannot be completed: no room") != 1 {
		t.Errorf("%+v", r)
	}
}

package cluster

import (
	"bytes"
	"context"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/ctl/ctltest"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// sampleOperations are a repair, a blocked removal with a stalled partition, a drain, and rebalances that were cancelled,
// have left out a node, and cannot plan anything.
func sampleOperations() []health.Operation {
	nowMs := time.Date(2026, 1, 2, 15, 4, 5, 0, time.UTC).UnixMilli()
	all := []chronikapi.Operation{
		{ID: 13, Kind: "repair", NodeID: 2, State: "running", StartedMs: nowMs - 100_000, PlannedBytes: 3000 << 20, LeftBytes: 2000 << 20, Moving: 4},
		{ID: 12, Kind: "remove-node", NodeID: 3, State: "running", StartedMs: nowMs - 100_000, PlannedBytes: 3000 << 20, LeftBytes: 2000 << 20, Moving: 4, Waiting: 20, Leaders: 2,
			Stalled: []chronikapi.Stalled{{Topic: "clicks", Partition: 7, NodeID: 4, Reason: "node 4 is down"}}, StalledCount: 1, Blocked: "node 3 cannot leave: add a node"},
		{ID: 11, Kind: "drain", NodeID: 2, State: "running", StartedMs: nowMs - 5000, Leaders: 1},
		{ID: 10, Kind: "rebalance", NodeID: -1, State: "cancelled", Reason: "add-node 4", StartedMs: nowMs - 9_000_000, EndedMs: nowMs - 8_000_000, PlannedBytes: 1 << 30},
		{ID: 9, Kind: "rebalance", NodeID: -1, State: "done", Detail: "node 5 is down and was left out; rebalance again when it is back", StartedMs: nowMs - 9_100_000, EndedMs: nowMs - 9_090_000, PlannedBytes: 1 << 30},
		{ID: 8, Kind: "rebalance", NodeID: -1, State: "running", StartedMs: nowMs - 9_200_000, PlannedBytes: 1 << 30, Blocked: "too few nodes are up"},
	}
	out := make([]health.Operation, len(all))
	for i := range all {
		out[i] = health.NewOperation(&all[i], nowMs)
	}
	return out
}

func TestOperationsMatchGoldens(t *testing.T) {
	all := sampleOperations()
	for _, f := range []cli.Format{cli.Table, cli.JSON} {
		var out, errOut bytes.Buffer
		app, format := ctltest.NewApp(&out, &errOut), cli.Output{Format: f}
		if err := app.Print(&format, operationsView(all, app.Now())); err != nil {
			t.Fatal(err)
		}
		ctltest.Golden(t, "operation-list-"+string(f), out.String())
		out.Reset()
		for i := range all {
			if err := printOperation(app, &format, &all[i]); err != nil {
				t.Fatal(err)
			}
		}
		ctltest.Golden(t, "operation-show-"+string(f), out.String())
	}
}

func TestStartMatchesGoldens(t *testing.T) {
	ch := &change{req: &chronikapi.StartOperationRequest{Kind: "remove-node", NodeID: 3}}
	plan := &chronikapi.StartOperationResponse{OperationID: 17, Replicas: 289, Bytes: 940 << 30, Leaders: 31, OnCordoned: 1, SharedRacks: 2, Nodes: []chronikapi.NodePlan{
		{NodeID: 1, ReplicasBefore: 300, ReplicasAfter: 589, LeadersBefore: 10, LeadersAfter: 41, BytesBefore: 1 << 40, BytesAfter: 1964 << 30, DiskBytes: 2400 << 30, PeakBytes: 1990 << 30},
		{NodeID: 3, ReplicasBefore: 289, LeadersBefore: 31, BytesBefore: 940 << 30}}}
	for _, f := range []cli.Format{cli.Table, cli.Wide, cli.JSON} {
		var out, errOut bytes.Buffer
		text := strings.Join(append(movesPlan(plan), startedText(ch.req, plan.OperationID)), "\n")
		if err := printStart(ctltest.NewApp(&out, &errOut), &cli.Output{Format: f}, ch, plan, text); err != nil {
			t.Fatal(err)
		}
		ctltest.Golden(t, "operation-start-"+string(f), out.String())
	}
}

// Ctrl-C ends a watch, not the operation.
func TestWatchDetaches(t *testing.T) {
	cl := ctltest.NewCluster(t)
	ctx, cancel := context.WithCancel(t.Context())
	var out, errOut bytes.Buffer
	app := ctltest.NewApp(&out, &errOut)
	app.Name, app.Timeout, app.Bootstrap = "chronikctl", time.Second, cl.ListenAddrs()
	c, err := command.Connect(ctx, app)
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	cancel()
	err = watchOperation(ctx, app, c, &cli.Output{}, 12)
	if cli.ExitCode(err) != cli.ExitInterrupted || !strings.Contains(errOut.String(), "operation 12 continues on the server. To return to it: chronikctl -b "+app.Bootstrap[0]+" operation watch 12") {
		t.Errorf("%v, %s", err, &errOut)
	}
}

func TestRemovalSaysWhyAnEmptyNodeStays(t *testing.T) {
	o := &sampleOperations()[1]
	for _, empty := range []bool{false, true} {
		if text := progressText(o); strings.Contains(text, "redirects clients") != empty {
			t.Errorf("empty %t: %s", empty, text)
		}
		o.Moving, o.Waiting, o.Leaders, o.Blocked = 0, 0, 0, ""
	}
}

// A blocked operation does not know the sizes of what is left, so it must not look complete.
func TestBlockedOperationDoesNotLookComplete(t *testing.T) {
	o := &health.Operation{Kind: "rebalance", PlannedBytes: 100, Blocked: "node 2 is down"}
	for done, shown := range map[int64]bool{50: true, 100: false} {
		o.DoneBytes = done
		if text := progressText(o); strings.Contains(text, " of ") != shown {
			t.Errorf("%d bytes done: %s", done, text)
		}
	}
}

// Empty partitions have no bytes to show, but take time.
func TestWatchCountsWaitingMoves(t *testing.T) {
	line := watchLine(&health.Operation{ID: 1, Kind: "rebalance", Node: -1, State: "running", Waiting: 67})
	if want := "operation 1 (rebalance)  running, 67 moves waiting"; line != want {
		t.Errorf("%q, want %q", line, want)
	}
}

// The rate so far does not tell when an operation ends that waits for another.
func TestQueuedOperationNamesTheOther(t *testing.T) {
	o := health.NewOperation(&chronikapi.Operation{ID: 1, Kind: "rebalance", State: "running", PlannedBytes: 300, LeftBytes: 200, Waiting: 2, WaitsFor: 7}, 1000)
	if text := progressText(&o); !strings.HasSuffix(text, "queued behind operation 7") || strings.Contains(text, "left") {
		t.Error(text)
	}
}

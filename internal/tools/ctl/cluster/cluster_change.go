package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/placement"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/ctl/topic"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// changeOptions are the flags of commands that start an operation.
type changeOptions struct {
	out    cli.Output
	change cli.Change
	loss   command.DataLoss
	wait   bool
	reason string
}

func (o *changeOptions) register(cmd *cobra.Command) {
	o.out.Register(cmd)
	o.change.Register(cmd)
	cmd.Flags().BoolVar(&o.wait, "wait", false, "show the progress until the operation ends")
	cmd.Flags().StringVar(&o.reason, "reason", "", "reason to record in the list of operations and the metadata history")
}

// change is an operation to start, with its user-facing messages.
type change struct {
	req *chronikapi.StartOperationRequest
	// question is asked before the start.
	question string
	// needless is the message if there is nothing to do.
	needless string
	plan     func(r *chronikapi.StartOperationResponse) []string
	// warn prints warnings before the plan. It may be nil.
	warn func(context.Context, *cli.App, *metaclient.Client)
}

func removeNodeCommand(app *cli.App) *cobra.Command {
	var o changeOptions
	var force, purgeTrash bool
	cmd := &cobra.Command{
		Use: "remove-node ID", Short: "Move all data off a node and remove it from the cluster",
		Long: `Move all data off a node and remove it from the cluster.

The node gets no new replicas, its replicas move to the other nodes, and if it votes on the metadata another node takes its place.
The command refuses, and changes nothing, if the other nodes cannot hold the data. The work continues on the server when the command ends.
A node that is down is removed with --force. If only that node has the latest records of some partitions, the command lists them and asks for
the cluster's name: the records are lost, even if the removal is cancelled. A partition with a replica on another node that is down waits until
that node is started or removed too. --force also continues a removal whose node has gone down.`,
		Example: "  chronikctl cluster remove-node 3\n  chronikctl cluster remove-node 3 --dry-run\n  chronikctl cluster remove-node 3 --yes --wait",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: command.CompleteNodes(app),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := command.NodeID(args[0])
			if err != nil {
				return err
			}
			return startChange(cmd.Context(), app, &o, &change{
				req:      &chronikapi.StartOperationRequest{Kind: "remove-node", NodeID: id, Force: force, WithoutTrash: purgeTrash},
				question: fmt.Sprintf("Remove node %d?", id), plan: movesPlan,
			})
		},
	}
	o.register(cmd)
	o.loss.Register(cmd)
	cmd.Flags().BoolVar(&force, "force", false, "remove the node although it is down")
	cmd.Flags().BoolVar(&purgeTrash, "purge-trash", false, "first delete all deleted topics permanently, instead of moving them")
	return cmd
}

func drainCommand(app *cli.App) *cobra.Command {
	var o changeOptions
	cmd := &cobra.Command{
		Use: "drain ID", Short: "Move leaderships off a node, for example before a restart",
		Long: `Move leaderships off a node, for example before a restart.

Its replicas stay. Until its next start, the node leads only partitions that no other node can lead. One node can be drained at a time.`,
		Example: "  chronikctl cluster drain 2 --yes --wait\n  chronikctl operation cancel 14   # if the node is not restarted after all",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: command.CompleteNodes(app),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := command.NodeID(args[0])
			if err != nil {
				return err
			}
			return startChange(cmd.Context(), app, &o, &change{
				req:      &chronikapi.StartOperationRequest{Kind: "drain", NodeID: id},
				question: fmt.Sprintf("Drain node %d?", id),
				plan: func(r *chronikapi.StartOperationResponse) []string {
					return []string{fmt.Sprintf("plan: %s from node %d to others, until its next start", moving(int(r.Leaders), "leadership"), id)}
				},
			})
		},
	}
	o.register(cmd)
	return cmd
}

func rebalanceCommand(app *cli.App) *cobra.Command {
	var o changeOptions
	cmd := &cobra.Command{
		Use: "rebalance", Short: "Balance data, replicas and leaders over all nodes",
		Long: `Balance data, replicas and leaders over all nodes.

Nodes get shares in proportion to their disks; within 5 % they are balanced. Cordoned nodes and nodes that are down get nothing.
With -o wide, PREFERRED is the number of partitions that prefer a node as their leader.`,
		Example: "  chronikctl cluster rebalance --dry-run -o wide\n  chronikctl cluster rebalance --yes --wait",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return startChange(cmd.Context(), app, &o, &change{req: &chronikapi.StartOperationRequest{Kind: "rebalance", NodeID: -1},
				question: "Rebalance the cluster?", needless: "the cluster is balanced: nothing to do", plan: movesPlan, warn: warnOfDownNodes})
		},
	}
	o.register(cmd)
	return cmd
}

func moving(n int, noun string) string {
	if n == 1 {
		return "1 " + noun + " moves"
	}
	return cli.Count(int64(n)) + " " + noun + "s move"
}

// movesPlan describes which data an operation moves.
func movesPlan(r *chronikapi.StartOperationResponse) []string {
	line := "plan: " + moving(int(r.Replicas), "replica")
	if r.Bytes > 0 {
		line += ", " + cli.Bytes(r.Bytes)
	}
	if d := time.Duration(r.EstimateMs) * time.Millisecond; d >= time.Second {
		line += ", about " + cli.Age(d)
	}
	switch {
	case r.Leaders > 0 && r.Replicas == 0:
		line = "plan: " + moving(int(r.Leaders), "leadership")
	case r.Leaders > 0:
		line += "; " + cli.Plural(int(r.Leaders), "partition") + " will prefer another leader"
	}
	lines := []string{line}
	if n := len(r.Lost); n > 0 {
		lines = append(lines, fmt.Sprintf("no remaining node has the latest records of %s, and they are lost: %s", cli.Plural(n, "partition"), shorten(r.Lost, 5)))
	}
	var fullest *chronikapi.NodePlan
	for i := range r.Nodes {
		if n := &r.Nodes[i]; n.DiskBytes > 0 && (fullest == nil || diskShare(n) > diskShare(fullest)) {
			fullest = n
		}
	}
	if fullest != nil {
		lines = append(lines, fmt.Sprintf("peak disk usage: node %d, %.0f %% (limit 85 %%)", fullest.NodeID, 100*diskShare(fullest)))
	}
	if r.OnCordoned > 0 {
		lines = append(lines, fmt.Sprintf("%s to cordoned nodes, because there is no other way", moving(int(r.OnCordoned), "replica")))
	}
	if r.SharedRacks > 0 {
		lines = append(lines, cli.Plural(int(r.SharedRacks), "partition")+" will have replicas that share a rack")
	}
	if r.Unmet != "" {
		lines = append(lines, "not possible now: "+r.Unmet)
	}
	return lines
}

func diskShare(n *chronikapi.NodePlan) float64 { return float64(n.PeakBytes) / float64(n.DiskBytes) }

// startChange shows the plan of an operation, asks, and starts it.
func startChange(ctx context.Context, app *cli.App, o *changeOptions, ch *change) error {
	c, err := command.Connect(ctx, app)
	if err != nil {
		return err
	}
	defer c.Close()
	c.SetReason(o.reason)
	ch.req.Reason = o.reason
	ch.req.AcceptLoss = ch.req.Force // only to see what would be lost, which a refusal does not list
	plan, err := requestOperation(ctx, app, c, ch.req, true)
	if err != nil {
		return adviseTrash(ctx, app, c, *ch.req, err)
	}
	ch.req.AcceptLoss, ch.req.Accepted = len(plan.Lost) > 0, plan.Lost
	if ch.warn != nil {
		ch.warn(ctx, app, c)
	}
	if plan.Needless && ch.needless != "" {
		if plan.Unmet != "" {
			return printStart(app, &o.out, ch, plan, "nothing can move now: "+plan.Unmet)
		}
		return printStart(app, &o.out, ch, plan, ch.needless)
	}
	lines := ch.plan(plan)
	if ch.req.WithoutTrash {
		lines = append(lines, "topics in the trash are deleted permanently instead of moved")
	}
	if o.change.DryRun {
		return printStart(app, &o.out, ch, plan, strings.Join(append(lines, "dry run: nothing was changed"), "\n"))
	}
	for _, line := range lines {
		app.Hintf("%s", line)
	}
	if err := confirmChange(ctx, app, c, o, ch); err != nil {
		return err
	}
	if ch.req.WithoutTrash {
		if err := topic.EmptyTrash(ctx, app, c, o.change); err != nil {
			return err
		}
	}
	started, err := requestOperation(ctx, app, c, ch.req, false)
	if e := (*cli.Error)(nil); ch.req.WithoutTrash && errors.As(err, &e) && errors.Is(err, kerr.InvalidReplicaAssignment) {
		e.Next = "chronikctl status   (the trash has been emptied)"
	}
	if err != nil {
		return err
	}
	if started.Needless {
		return printStart(app, &o.out, ch, started, "nothing left to do")
	}
	if o.wait {
		return watchOperation(ctx, app, c, &o.out, started.OperationID)
	}
	return printStart(app, &o.out, ch, started, startedText(ch.req, started.OperationID))
}

// warnOfDownNodes names the nodes that a rebalance leaves out. It says nothing if they cannot be listed.
func warnOfDownNodes(ctx context.Context, app *cli.App, c *metaclient.Client) {
	ctx, cancel := context.WithTimeout(ctx, metaclient.NodeProbeTimeout)
	defer cancel()
	for _, id := range c.FencedNodes(ctx) {
		app.Hintf("▲ node %d is down and is left out. When it is back: chronikctl cluster rebalance", id)
	}
}

// confirmChange asks whether to start an operation. If it loses records, the user must type the cluster's name.
func confirmChange(ctx context.Context, app *cli.App, c *metaclient.Client, o *changeOptions, ch *change) error {
	if !ch.req.AcceptLoss {
		_, err := app.Confirm(o.change, ch.question, "")
		return err
	}
	name, err := command.ClusterName(ctx, app, c)
	if err == nil {
		_, err = o.loss.Confirm(app, o.change, ch.question, name)
	}
	return err
}

func startedText(req *chronikapi.StartOperationRequest, id int64) string {
	name := req.Kind
	if req.NodeID >= 0 {
		name += fmt.Sprintf(" %d", req.NodeID)
	}
	text := fmt.Sprintf("● operation %d (%s) runs on the server\n  progress: chronikctl operation watch %d", id, name, id)
	if req.AcceptLoss || req.Kind == "repair" { // cancelling brings back neither records nor a replaced disk
		return text
	}
	return fmt.Sprintf("%s\n  undo:     chronikctl operation cancel %d", text, id)
}

// requestOperation starts an operation, or only plans it.
func requestOperation(parent context.Context, app *cli.App, c *metaclient.Client, req *chronikapi.StartOperationRequest, dryRun bool) (*chronikapi.StartOperationResponse, error) {
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	r := *req
	r.ValidateOnly = dryRun
	resp, err := c.StartOperation(ctx, &r)
	if e := (*cli.Error)(nil); errors.As(err, &e) && resp != nil && resp.NodesNeeded {
		e.Next = "chronikctl cluster add-node ID --kafka HOST:PORT --wal HOST:PORT --raft HOST:PORT   (nothing has changed)"
	}
	return resp, refusedChange(err, req.NodeID)
}

// refusedChange adds the next step to the refusal of a change.
func refusedChange(err error, node int32) error {
	var e *cli.Error
	if !errors.As(err, &e) || e.Next != "" {
		return err
	}
	switch {
	case errors.Is(err, kerr.InvalidReplicaAssignment):
		e.Next = "chronikctl status   (nothing has changed)"
	case errors.Is(err, kerr.ReassignmentInProgress):
		e.Next = "chronikctl operation list"
	case errors.Is(err, kerr.BrokerNotAvailable):
		e.Next = fmt.Sprintf("chronikctl cluster remove-node %d --force   (or start the node)", node)
	case errors.Is(err, kerr.VoterNotFound):
		e.Next = "chronikctl status   (lists the nodes)"
	}
	return e
}

// startResult is the document of a command that starts an operation.
type startResult struct {
	Operation int64  `json:"operation"` // 0 if none has started
	Kind      string `json:"type"`
	Node      int32  `json:"node"` // -1: none
	Needless  bool   `json:"needless"`
	Replicas  int32  `json:"replicas"` // to copy
	Bytes     int64  `json:"bytes"`
	Leaders   int32  `json:"leaders"`
	Unmet     string `json:"unmet,omitempty"`
	// EstimateMs is how long the moves take, 0 if that is unknown.
	EstimateMs int64      `json:"estimateMs"`
	Lost       []string   `json:"lostPartitions,omitempty"` // that lose records
	Nodes      []nodePlan `json:"nodes"`
}

type nodePlan struct {
	NodeID         int32 `json:"node"`
	ReplicasBefore int32 `json:"replicasBefore"`
	ReplicasAfter  int32 `json:"replicasAfter"`
	LeadersBefore  int32 `json:"leadersBefore"`
	LeadersAfter   int32 `json:"leadersAfter"`
	BytesBefore    int64 `json:"bytesBefore"`
	BytesAfter     int64 `json:"bytesAfter"`
	DiskBytes      int64 `json:"diskBytes"`
	PeakBytes      int64 `json:"peakBytes"`
}

// printStart prints a plan or a started operation. text is the human-readable output; -o wide adds what each node holds before and after.
func printStart(app *cli.App, out *cli.Output, ch *change, r *chronikapi.StartOperationResponse, text string) error {
	doc := startResult{Operation: r.OperationID, Kind: ch.req.Kind, Node: ch.req.NodeID, Needless: r.Needless, Replicas: r.Replicas, Bytes: r.Bytes, Leaders: r.Leaders,
		Unmet: r.Unmet, EstimateMs: r.EstimateMs, Lost: r.Lost, Nodes: []nodePlan{}}
	g := &cli.Grid{Columns: []cli.Column{{Title: "NODE", Right: true}, {Title: "REPLICAS", Plain: "replicas_before,replicas_after", Right: true},
		{Title: "PREFERRED", Plain: "preferred_before,preferred_after", Right: true}, {Title: "DATA", Plain: "bytes_before,bytes_after", Right: true},
		{Title: "PEAK", Plain: "peak_percent", Right: true}}}
	for i := range r.Nodes {
		n := &r.Nodes[i]
		doc.Nodes = append(doc.Nodes, nodePlan(*n))
		peak := cli.Cell{Text: "-"}
		if n.DiskBytes > 0 {
			peak = cli.Amount(fmt.Sprintf("%.0f %%", 100*diskShare(n)), 100*diskShare(n))
		}
		g.Add(n.NodeID, fromTo(n.ReplicasBefore, n.ReplicasAfter), fromTo(n.LeadersBefore, n.LeadersAfter),
			cli.Cell{Text: cli.Bytes(n.BytesBefore) + " -> " + cli.Bytes(n.BytesAfter), Plain: fromTo(n.BytesBefore, n.BytesAfter).Plain}, peak)
	}
	v := cli.View{Kind: "OperationStart", Doc: doc, Table: g, Text: func(w io.Writer, st cli.Style) error {
		if _, err := fmt.Fprintln(w, text); err != nil || out.Format != cli.Wide || len(r.Nodes) == 0 {
			return err
		}
		return g.Write(w, st, true)
	}}
	if r.OperationID > 0 {
		v.Names = []string{fmt.Sprintf("operation/%d", r.OperationID)}
	}
	return app.Print(out, v)
}

// adviseTrash adds advice to the refusal of a plan. It suggests emptying the trash only if the plan is accepted without the deleted topics.
// If a disk is too full, it points to them, although they may be on other disks.
func adviseTrash(parent context.Context, app *cli.App, c *metaclient.Client, req chronikapi.StartOperationRequest, refused error) error {
	var e *cli.Error
	if !errors.As(refused, &e) || !errors.Is(refused, kerr.InvalidReplicaAssignment) {
		return refused
	}
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	trash, err := c.Trash(ctx)
	if err != nil || len(trash.Topics) == 0 {
		return refused
	}
	var bytes int64
	for i := range trash.Topics {
		bytes += max(0, trash.Topics[i].Bytes)
	}
	req.WithoutTrash = true
	if _, err := requestOperation(parent, app, c, &req, true); err == nil {
		e.Next = fmt.Sprintf("chronikctl topic delete --trash --all   (frees %s)\n%s", cli.Bytes(bytes), e.Next)
	} else if bytes > 0 && placement.NamesFullDisk(refused.Error()) {
		e.Next = fmt.Sprintf("chronikctl topic list --trash   (deleted topics use %s in the whole cluster)\n%s", cli.Bytes(bytes), e.Next)
	}
	return e
}

// fromTo returns a cell with a number before and after a change.
func fromTo[N int32 | int64](before, after N) cli.Cell {
	return cli.Cell{Text: fmt.Sprintf("%d -> %d", before, after), Plain: []string{fmt.Sprint(before), fmt.Sprint(after)}}
}

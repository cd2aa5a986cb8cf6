package cluster

import (
	"context"
	"fmt"
	"io"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func NewOperationCommand(app *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "operation", Aliases: []string{"operations"}, Short: "Follow and cancel rebalances, removals and other long changes"}
	cmd.AddCommand(operationListCommand(app), operationShowCommand(app), operationWatchCommand(app), operationCancelCommand(app))
	return cmd
}

func operationListCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var all bool
	cmd := &cobra.Command{
		Use: "list", Aliases: []string{"ls"}, Short: "List operations, the newest first", Example: "  chronikctl operation list\n  chronikctl operation list --all",
		Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			return withOperations(cmd.Context(), app, 0, func(_ *metaclient.Client, found []health.Operation) error {
				const shown = 20
				newest := []health.Operation{}
				for i := len(found) - 1; i >= 0; i-- {
					if found[i].Running() || all || len(newest) < shown {
						newest = append(newest, found[i])
					}
				}
				return app.Print(&out, operationsView(newest, app.Now()))
			})
		},
	}
	out.Register(cmd)
	cmd.Flags().BoolVar(&all, "all", false, "also list operations that ended long ago (the last 100 are kept)")
	return cmd
}

// withOperations calls fn with the operations of the cluster, or with the one that has the given id.
func withOperations(parent context.Context, app *cli.App, id int64, fn func(c *metaclient.Client, found []health.Operation) error) error {
	c, err := command.Connect(parent, app)
	if err != nil {
		return err
	}
	defer c.Close()
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	found, err := c.Operations(ctx, id)
	if err != nil {
		return err
	}
	if id != 0 && len(found) == 0 {
		return unknownOperation(id)
	}
	return fn(c, found)
}

func unknownOperation(id int64) error {
	return cli.Failf("there is no operation %d", id).WithNext("chronikctl operation list --all")
}

var operationLevels = map[string]cli.Level{"done": cli.LevelGood, "failed": cli.LevelBad, "cancelled": cli.LevelWarn}

func operationsView(all []health.Operation, now time.Time) cli.View {
	g := &cli.Grid{Empty: "no operations", Columns: []cli.Column{{Title: "ID", Right: true}, {Title: "OPERATION"}, {Title: "STATE"}, {Title: "COPIED", Plain: "copied_bytes", Right: true},
		{Title: "OF", Plain: "of_bytes", Right: true}, {Title: "RATE", Plain: "bytes_per_second", Right: true}, {Title: "LEFT", Plain: "left_ms", Right: true}, {Title: "STALLED", Right: true}, {Title: "STARTED", Plain: "started_ms_ago", Right: true}, {Title: "REASON"}}}
	v := cli.View{Kind: "OperationList", Doc: all, Table: g}
	for _, o := range all {
		none := cli.Cell{Text: "-"}
		left, stalled := none, "-"
		copied, rate := cli.BytesCell(o.DoneBytes), cli.Amount(cli.Bytes(o.BytesPerSecond)+"/s", o.BytesPerSecond)
		state := cli.Cell{Text: o.State, Level: operationLevels[o.State]}
		switch {
		case o.Blocked != "":
			state, rate = cli.Cell{Text: "blocked", Level: cli.LevelWarn}, none
			if !hasProgress(&o) {
				copied = none
			}
		case o.State == "done" && (o.Kind == "rebalance" && o.Detail != "" || o.SkippedPartitions()): // it has left out a node, or partitions
			state, copied, rate = cli.Cell{Text: "partly done", Level: cli.LevelWarn}, none, none
		case !o.Running() && o.State != "done", o.LeftItsMoves(): // how far it got is not recorded
			copied, rate = none, none
		}
		if o.Running() {
			stalled = strconv.Itoa(o.StalledCount)
			if o.LeftMs >= 0 {
				left = cli.AgeCell(o.Left(), "")
			}
		}
		g.Add(o.ID, o.Name(), state, copied, cli.BytesCell(o.PlannedBytes), rate, left,
			stalled, cli.AgeCell(now.Sub(time.UnixMilli(o.StartedMs)), " ago"), command.OrDash(o.Reason))
		v.Names = append(v.Names, fmt.Sprintf("operation/%d", o.ID))
	}
	return v
}

func operationID(s string) (int64, error) {
	id, err := strconv.ParseInt(strings.TrimPrefix(s, "operation/"), 10, 64)
	if err != nil || id < 1 {
		return 0, cli.Usagef("%q is not an operation id", s).WithNext("chronikctl operation list")
	}
	return id, nil
}

func operationShowCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	cmd := &cobra.Command{
		Use: "show ID", Short: "Show the progress of an operation and its stalled moves", Example: "  chronikctl operation show 12",
		Args: cobra.ExactArgs(1), ValidArgsFunction: command.CompleteOperations(app, false),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := operationID(args[0])
			if err != nil {
				return err
			}
			return withOperations(cmd.Context(), app, id, func(_ *metaclient.Client, found []health.Operation) error {
				return printOperation(app, &out, &found[0])
			})
		},
	}
	out.Register(cmd)
	return cmd
}

func printOperation(app *cli.App, out *cli.Output, o *health.Operation) error {
	v := operationsView([]health.Operation{*o}, app.Now())
	v.Kind, v.Doc = "Operation", o
	v.Text = func(w io.Writer, st cli.Style) error { return writeOperation(w, st, o) }
	return app.Print(out, v)
}

// writeOperation writes the state of an operation and what blocks it.
func writeOperation(w io.Writer, st cli.Style, o *health.Operation) error {
	var b strings.Builder
	state := o.State
	if o.Running() {
		state = progressText(o)
	} else if o.Detail != "" {
		state += ": " + o.Detail
	}
	fmt.Fprintf(&b, "%s   %s", st.Bold(fmt.Sprintf("operation %d (%s)", o.ID, o.Name())), st.Mark(operationLevels[o.State], cli.Printable(state)))
	if o.Reason != "" {
		fmt.Fprintf(&b, "   %s", st.Dim(cli.Printable(fmt.Sprintf("%q", o.Reason))))
	}
	b.WriteString("\n")
	if o.Running() && o.Moving+o.Waiting > 0 && o.Kind != "drain" {
		fmt.Fprintf(&b, "%s being copied, %s waiting for their turn\n", cli.Plural(o.Moving, "partition"), strconv.Itoa(o.Waiting))
	}
	if o.Blocked != "" {
		fmt.Fprintf(&b, "%s\n", st.Mark(cli.LevelWarn, "cannot be completed: "+cli.Printable(o.Blocked)))
	}
	if o.Note != "" {
		fmt.Fprintf(&b, "note: %s\n", cli.Printable(o.Note))
	}
	if o.StalledCount > 0 {
		fmt.Fprintf(&b, "%s without progress:\n", cli.Plural(o.StalledCount, "partition"))
	}
	for i, x := range o.Stalled {
		if i == 10 {
			fmt.Fprintf(&b, "  and %d more: -o json lists them\n", o.StalledCount-i)
			break
		}
		fmt.Fprintf(&b, "  %s-%d   %s\n", cli.Printable(x.Topic), x.Partition, cli.Printable(x.Reason))
	}
	_, err := io.WriteString(w, b.String())
	return err
}

// progressText returns how far a running operation is.
func progressText(o *health.Operation) string {
	if o.Kind == "drain" {
		if o.Waiting > 0 {
			return fmt.Sprintf("running, %s still to move", cli.Plural(o.Waiting, "leadership"))
		}
		return "drained until its next start" + leadsAlone(o)
	}
	if o.Kind == "remove-node" && o.Moving+o.Waiting+o.Leaders == 0 && o.Blocked == "" {
		return "running, nothing is being copied; an empty node gives up its vote and redirects clients before it leaves"
	}
	s := "running"
	if hasProgress(o) {
		s += fmt.Sprintf(", %s of %s, %s/s", cli.Bytes(o.DoneBytes), cli.Bytes(o.PlannedBytes), cli.Bytes(o.BytesPerSecond))
	}
	if o.LeftMs > 0 {
		s += ", " + cli.Age(o.Left()) + " left"
	}
	if o.WaitsFor != 0 {
		s += fmt.Sprintf(", queued behind operation %d", o.WaitsFor)
	}
	return s
}

// hasProgress reports whether the bytes of a running operation are worth showing. If a blocked one has nothing left to copy, the sizes of
// the remaining partitions are unknown.
func hasProgress(o *health.Operation) bool {
	return o.PlannedBytes > 0 && (o.Blocked == "" || o.DoneBytes < o.PlannedBytes)
}

// leadsAlone names the leaderships that a drained node keeps.
func leadsAlone(o *health.Operation) string {
	if o.Leaders == 0 {
		return ""
	}
	return fmt.Sprintf("; it leads %s that no other node can lead now", cli.Plural(o.Leaders, "partition"))
}

func operationCancelCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var change cli.Change
	cmd := &cobra.Command{
		Use: "cancel ID", Short: "End an operation and undo the moves in progress",
		Long: `End an operation and undo the moves in progress.

Partitions that have moved already stay where they are. A node that was leaving or drained is used as before. Cancelling a heal cordons its node.`,
		Example: "  chronikctl operation cancel 12",
		Args:    cobra.ExactArgs(1), ValidArgsFunction: command.CompleteOperations(app, true),
		RunE: func(cmd *cobra.Command, args []string) error {
			id, err := operationID(args[0])
			if err != nil {
				return err
			}
			return withOperations(cmd.Context(), app, id, func(c *metaclient.Client, found []health.Operation) error {
				return cancelOperation(cmd.Context(), app, c, &out, change, &found[0])
			})
		},
	}
	out.Register(cmd)
	change.Register(cmd)
	return cmd
}

func cancelOperation(parent context.Context, app *cli.App, c *metaclient.Client, out *cli.Output, change cli.Change, o *health.Operation) error {
	if !o.Running() {
		return cli.Failf("operation %d (%s) has ended: %s", o.ID, o.Name(), o.State)
	}
	switch {
	case o.Kind == string(metadata.OperationRepair):
		app.Hintf("plan: no more replicas are added; a node with a new disk still copies those that it had")
	case o.Moving > 0:
		app.Hintf("plan: %s back to the previous nodes", moving(o.Moving, "partition"))
	}
	if o.Heals() {
		app.Hintf("plan: node %d is cordoned, so that healing does not start again. To undo that: chronikctl cluster uncordon %d", o.Node, o.Node)
	}
	proceed, err := app.Confirm(change, fmt.Sprintf("Cancel operation %d (%s)?", o.ID, o.Name()), "")
	if err != nil {
		return err
	}
	ctx, cancel := app.WithTimeout(parent) // the timeout does not include the time at the prompt
	defer cancel()
	if proceed {
		if err := c.CancelOperation(ctx, o.ID); err != nil {
			return err
		}
	}
	now, err := c.Operations(ctx, o.ID)
	if err != nil {
		return err
	}
	if len(now) == 0 {
		return unknownOperation(o.ID)
	}
	if proceed && (o.Kind == string(metadata.OperationRemoveNode) || o.Kind == string(metadata.OperationDrain)) {
		defer app.Hintf("next: chronikctl cluster rebalance")
	}
	return printOperation(app, out, &now[0])
}

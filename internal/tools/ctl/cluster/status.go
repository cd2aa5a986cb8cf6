package cluster

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/health"
)

type statusOptions struct {
	out             cli.Output
	watch           command.Watch
	exitWhenHealthy bool
	canStop         int32 // -1: not asked
	wait            bool
}

func NewStatusCommand(app *cli.App) *cobra.Command {
	var o statusOptions
	cmd := &cobra.Command{
		Use: "status", Short: "Show cluster health and suggested actions",
		Long: `Show cluster health and suggested actions.

HEALTHY: all nodes and replicas are available. DEGRADED: all partitions are available, but redundancy is reduced. UNAVAILABLE: some
partitions or the metadata are unavailable. UNKNOWN: only a part of the cluster could be read, and nothing is wrong with that part.
The verdict includes topics that the user may not describe, without their names. With several racks, a line says whether any one may fail.
The exit code is 0 if healthy, 10 if not, 3 if no node could be reached, and 4 if access is denied.

--can-stop ID answers only whether the cluster can spare a node, for example for a restart: all partitions keep a leader and enough in-sync
replicas, and the metadata a majority. The exit code is 0 if it can, and 10 with the reason if not. If the state is not known yet, the answer is no.`,
		Example: "  chronikctl status\n  chronikctl status --watch\n  chronikctl status --exit-when-healthy --timeout 60s\n  chronikctl cluster status --can-stop 2 --wait\n  chronikctl status -o json",
		Args:    cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error {
			if cmd.Flags().Changed("can-stop") {
				return runCanStop(cmd.Context(), app, o)
			}
			if o.wait {
				return cli.Usagef("--wait needs --can-stop ID").WithNext("chronikctl status --exit-when-healthy")
			}
			return runStatus(cmd.Context(), app, o)
		},
	}
	o.out.Register(cmd)
	o.watch.Register(cmd)
	cmd.Flags().BoolVar(&o.exitWhenHealthy, "exit-when-healthy", false, "wait until the cluster is healthy, at most --timeout (with --watch: no limit)")
	cmd.Flags().Int32Var(&o.canStop, "can-stop", -1, "answer only whether the cluster can spare the node with this `ID`")
	cmd.Flags().BoolVar(&o.wait, "wait", false, "with --can-stop: wait until it can")
	return cmd
}

func runStatus(ctx context.Context, app *cli.App, o statusOptions) error {
	if err := o.watch.Check(); err != nil {
		return err
	}
	if o.exitWhenHealthy && !o.watch.On {
		return waitHealthy(ctx, app, o)
	}
	if !o.watch.On {
		s, err := readStatus(ctx, app)
		if err != nil {
			return reportUnreachable(app, o, err)
		}
		return printStatus(app, o, s)
	}
	return command.Follow(ctx, app, &o.out, o.watch, readStatus, func(s *health.Status, err error, newPage func()) (bool, error) {
		newPage()
		if err != nil {
			if cli.ExitCode(err) != cli.ExitUnreachable {
				return false, err
			}
			s = unreachableStatus(err)
		}
		err = printStatus(app, o, s)
		if err != nil && cli.ExitCode(err) != cli.ExitNo && (o.exitWhenHealthy || !deniedVerdict(s)) {
			return false, err
		}
		return o.exitWhenHealthy && s.State == health.Healthy, nil
	})
}

// waitHealthy polls until the cluster is healthy or --timeout has passed, and prints the last state.
func waitHealthy(ctx context.Context, app *cli.App, o statusOptions) error {
	ctx, cancel := app.WithTimeout(ctx)
	defer cancel()
	var last *health.Status
	var lastErr error
	for {
		s, err := readStatus(ctx, app)
		if err == nil {
			last = s
		}
		if ctx.Err() == nil {
			lastErr = err
		}
		if err == nil && (s.State == health.Healthy || deniedVerdict(s)) {
			return printStatus(app, o, s)
		}
		if code := cli.ExitCode(err); code == cli.ExitDenied || code == cli.ExitUsage {
			return err
		}
		if pause.For(ctx, min(o.watch.Interval, 500*time.Millisecond)) == nil {
			continue
		}
		if errors.Is(ctx.Err(), context.Canceled) {
			return ctx.Err()
		}
		if lastErr != nil || last == nil {
			return reportUnreachable(app, o, lastErr)
		}
		return printStatus(app, o, last)
	}
}

func readStatus(ctx context.Context, app *cli.App) (*health.Status, error) {
	c, err := command.Connect(ctx, app)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	ctx, cancel := app.WithTimeout(ctx)
	defer cancel()
	return c.Status(ctx)
}

func unreachableStatus(err error) *health.Status {
	return &health.Status{State: health.Unavailable, Tolerates: -1, Controller: -1, Nodes: []health.Node{},
		Findings: []health.Finding{{Code: health.ClusterUnreachable, Severity: health.Unavailable, Text: err.Error()}}}
}

// reportUnreachable prints a JSON document, as -o json guarantees, even if no node responds.
func reportUnreachable(app *cli.App, o statusOptions, err error) error {
	if err == nil {
		err = &cli.Error{Code: cli.ExitUnreachable, What: "the cluster did not answer in time"}
	}
	if cli.ExitCode(err) == cli.ExitUnreachable && (o.out.Format == cli.JSON || o.out.Format == cli.YAML || o.out.Format == cli.JSONL) {
		if perr := app.Print(&o.out, statusView(unreachableStatus(err))); perr != nil {
			return perr
		}
	}
	return err
}

func printStatus(app *cli.App, o statusOptions, s *health.Status) error {
	v := statusView(s)
	v.Text = func(w io.Writer, st cli.Style) error { return writeStatus(w, st, s, o.out.Format == cli.Wide) }
	if err := app.Print(&o.out, v); err != nil {
		return err
	}
	switch {
	case deniedVerdict(s):
		return cli.SilentExit(cli.ExitDenied)
	case s.State != health.Healthy:
		return cli.SilentExit(cli.ExitNo)
	}
	return nil
}

// deniedVerdict reports whether there is no verdict because the user lacks permissions.
func deniedVerdict(s *health.Status) bool {
	return s.State == health.Unknown && s.Gap != nil && s.Gap.Denied
}

func statusView(s *health.Status) cli.View {
	v := cli.View{Kind: "ClusterStatus", Doc: s, Table: nodeGrid(s)}
	for _, n := range s.Nodes {
		v.Names = append(v.Names, fmt.Sprintf("node/%d", n.ID))
	}
	return v
}

func writeStatus(w io.Writer, st cli.Style, s *health.Status, wide bool) error {
	var b strings.Builder
	fmt.Fprintf(&b, "%s   cluster %s   %s\n", st.Bold(st.Mark(command.StateLevels[s.State], string(s.State))), command.OrDash(s.ClusterID), tolerance(s))
	b.WriteString(st.Dim(countLine(s)) + "\n")
	if line := cli.Printable(s.RackLine()); s.AnyRackMayFail() {
		b.WriteString(st.Dim(line) + "\n")
	} else if line != "" {
		b.WriteString(st.Mark(cli.LevelWarn, line) + "\n")
	}
	b.WriteString("\n")
	if err := nodeGrid(s).Write(&b, st, wide); err != nil {
		return err
	}
	writeOperations(&b, st, s.Operations)
	writeMirrors(&b, st, s.Mirrors)
	if s.Store != nil {
		fmt.Fprintf(&b, "\n%s   %s\n", st.Bold("store"), cli.Printable(s.Store.Line()))
	}
	command.WriteFindings(&b, st, s.Findings)
	_, err := io.WriteString(w, b.String())
	return err
}

// writeOperations lists the running operations.
func writeOperations(b *strings.Builder, st cli.Style, running []health.Operation) {
	if len(running) > 0 {
		b.WriteString("\n" + st.Bold("operations") + "\n")
	}
	for i := range running {
		o := &running[i]
		next := fmt.Sprintf("chronikctl operation watch %d", o.ID)
		if o.Kind == "drain" && o.Waiting == 0 {
			next = fmt.Sprintf("restart node %d, or: chronikctl operation cancel %d", o.Node, o.ID)
		}
		fmt.Fprintf(b, "  %d (%s): %s   %s %s\n", o.ID, o.Name(), progressText(o), st.Dim("next:"), next)
		if o.Note != "" {
			fmt.Fprintf(b, "    note: %s\n", cli.Printable(o.Note))
		}
	}
}

func writeMirrors(b *strings.Builder, st cli.Style, all []health.MirrorSummary) {
	if len(all) > 0 {
		b.WriteString("\n" + st.Bold("mirrors") + "\n")
	}
	for _, m := range all {
		fmt.Fprintf(b, "  %s: %s\n", st.Mark(health.MirrorLevel(m.State), cli.Printable(m.Name)), m.Text())
	}
}

func tolerance(s *health.Status) string {
	switch {
	case s.Tolerates < 0:
		return ""
	case s.State == health.Unavailable:
		return ""
	case s.Tolerates == 0:
		return "tolerates no further failure"
	case s.Tolerates == 1:
		return "tolerates 1 further failure"
	}
	return fmt.Sprintf("tolerates %d further failures", s.Tolerates)
}

func countLine(s *health.Status) string {
	parts := []string{}
	if s.Controller >= 0 {
		parts = append(parts, fmt.Sprintf("controller %d", s.Controller))
	}
	if q := s.Quorum; q != nil {
		parts = append(parts, fmt.Sprintf("next metadata offset %s, epoch %d", cli.Count(q.HighWatermark), q.Epoch))
	}
	c := s.Counts
	parts = append(parts, cli.Plural(c.Topics, "topic"), cli.Plural(c.Partitions, "partition"),
		fmt.Sprintf("%d under-replicated", c.UnderReplicated), fmt.Sprintf("%d offline", c.Offline))
	if c.UnderMinISR > 0 {
		parts = append(parts, fmt.Sprintf("%d under min ISR", c.UnderMinISR))
	}
	if c.Damaged > 0 {
		parts = append(parts, fmt.Sprintf("%d damaged", c.Damaged))
	}
	if c.AtMinISR > 0 {
		parts = append(parts, fmt.Sprintf("%d at min ISR", c.AtMinISR))
	}
	return strings.Join(parts, " · ")
}

var nodeLevels = map[health.NodeState]cli.Level{health.Up: cli.LevelGood, health.Fenced: cli.LevelBad,
	health.Unreachable: cli.LevelBad, health.Missing: cli.LevelBad}

func nodeGrid(s *health.Status) *cli.Grid {
	g := &cli.Grid{Empty: "no node could be reached", Columns: []cli.Column{
		{Title: "NODE", Right: true}, {Title: "STATE"}, {Title: "ROLE"}, {Title: "RACK"}, {Title: "ADDRESS"}, {Title: "RTT", Plain: "rtt_ms", Right: true},
		{Title: "METADATA", Right: true}, {Title: "LAG", Right: true}, {Title: "HASH"}, {Title: "LEADERS", Right: true}, {Title: "REPLICAS", Right: true},
		{Title: "DATA", Plain: "data_bytes", Right: true}, {Title: "FREE", Plain: "free_bytes", Right: true}, {Title: "UPTIME", Plain: "uptime_ms", Right: true}, {Title: "DISK", Plain: "disk_bytes", Right: true, Wide: true}, {Title: "VERSION", Wide: true}, {Title: "ERROR", Wide: true}}}
	certificates := slices.ContainsFunc(s.Nodes, func(n health.Node) bool { return n.Info != nil && n.Info.CertificateEndsMs != 0 })
	if certificates {
		g.Columns = append(g.Columns, cli.Column{Title: "CERT", Plain: "cert_days", Right: true})
	}
	for _, n := range s.Nodes {
		rtt := "-"
		if n.RTTMs >= 0 {
			rtt = cli.Duration(time.Duration(n.RTTMs * float64(time.Millisecond)))
		}
		state := cli.Cell{Text: string(n.State), Level: nodeLevels[n.State]}
		if n.State == health.Up && n.DiskFull {
			state = cli.Cell{Text: "disk full", Level: cli.LevelBad}
		}
		for _, apart := range []struct {
			is   bool
			word string
		}{{n.Leaving, "leaving"}, {n.Draining, "drained"}, {n.Cordoned, "cordoned"}} {
			if apart.is {
				state.Text += ", " + apart.word
			}
		}
		row := []any{n.ID, state, n.Role, command.OrDash(n.Rack), command.OrDash(n.Address), cli.Amount(rtt, n.RTTMs),
			command.CountOrDash(n.MetadataOffset), command.CountOrDash(n.MetadataLag), nodeHash(&n), n.Leaders, n.Replicas,
			cli.BytesCell(n.UsedBytes), cli.BytesCell(n.FreeBytes), cli.Amount(uptime(&n), n.UptimeMs), cli.BytesCell(n.TotalBytes), command.OrDash(n.Version), n.Error}
		if certificates {
			row = append(row, certificateDays(&n))
		}
		g.Add(row...)
	}
	return g
}

// certificateDays returns how long the certificate of a node is valid, if the node has told it.
func certificateDays(n *health.Node) cli.Cell {
	if n.Info == nil {
		return cli.Cell{Text: "-"}
	}
	return cli.Cell{Text: fmt.Sprintf("%d d", n.CertificateDays), Plain: []string{fmt.Sprint(n.CertificateDays)}}
}

// nodeHash returns the first digits of the hash of the last entry that all nodes have. It must be equal on all of them.
func nodeHash(n *health.Node) string {
	if n.EntryHash == "" {
		return "-"
	}
	return n.EntryHash[:min(8, len(n.EntryHash))]
}

func uptime(n *health.Node) string {
	if n.UptimeMs < 0 {
		return "-"
	}
	return cli.Duration(n.Uptime())
}

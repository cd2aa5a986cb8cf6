package topic

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// NewPartitionCommand returns `chronikctl partition`.
func NewPartitionCommand(app *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "partition", Aliases: []string{"partitions"}, Short: "Inspect partitions, compare and move their replicas, and elect leaders"}
	cmd.AddCommand(partitionListCommand(app), partitionStatusCommand(app), partitionVerifyCommand(app), partitionMoveCommand(app), partitionElectCommand(app),
		partitionDiscardCommand(app))
	return cmd
}

// partitionFilter selects partitions that match at least one of the set flags, or all if none is set.
type partitionFilter struct {
	underReplicated, offline, atMin, underMin, damaged bool
}

func (f *partitionFilter) register(cmd *cobra.Command) {
	cmd.Flags().BoolVar(&f.underReplicated, "under-replicated", false, "some replicas are down or out of sync")
	cmd.Flags().BoolVar(&f.offline, "offline", false, "no leader: cannot be read or written")
	cmd.Flags().BoolVar(&f.atMin, "at-min-isr", false, "exactly min.insync.replicas live in-sync replicas")
	cmd.Flags().BoolVar(&f.underMin, "under-min-isr", false, "fewer than min.insync.replicas live in-sync replicas: acks=all is refused")
	cmd.Flags().BoolVar(&f.damaged, "damaged", false, "a node has found its own replica damaged")
}

func (f *partitionFilter) takes(p *health.Partition) bool {
	none := !f.underReplicated && !f.offline && !f.atMin && !f.underMin && !f.damaged
	return none || f.damaged && len(p.Damaged) > 0 || f.underReplicated && p.UnderReplicated || f.offline && p.Offline || f.atMin && p.AtMinISR || f.underMin && p.UnderMinISR
}

func partitionListCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var f partitionFilter
	sorted := order[sizedPartition]{keys: map[string]func(sizedPartition) int64{"size": func(p sizedPartition) int64 { return p.Bytes }}}
	cmd := &cobra.Command{
		Use: "list [TOPIC...]", Short: "List partitions with their leaders, in-sync replicas and sizes",
		Example:           "  chronikctl partition list --sort size\n  chronikctl partition list orders -o wide\n  chronikctl partition list --under-replicated -o name",
		ValidArgsFunction: command.CompleteTopics(app),
		RunE: func(cmd *cobra.Command, topics []string) error {
			s, some, err := readPartitions(cmd.Context(), app, topics)
			if err != nil {
				return err
			}
			rows := withSizes(s, slices.DeleteFunc(some, func(p health.Partition) bool { return !f.takes(&p) }))
			sorted.sort(app, rows)
			return app.Print(&out, sizedListView(rows))
		},
	}
	sorted.register(cmd)
	out.Register(cmd)
	f.register(cmd)
	return cmd
}

// sizedPartition is a partition in `partition list`.
type sizedPartition struct {
	health.Partition
	Bytes int64 `json:"bytes"` // of its largest replica on a disk; -1 if unknown
}

func withSizes(s *health.Status, some []health.Partition) []sizedPartition {
	rows := make([]sizedPartition, len(some))
	for i, p := range some {
		rows[i] = sizedPartition{p, -1}
		for k := range s.Nodes {
			if size, ok := s.Nodes[k].Sizes[p.Topic][p.Partition]; ok && !p.Offline { // else only stale replicas have answered
				rows[i].Bytes = max(rows[i].Bytes, size)
			}
		}
	}
	return rows
}

func sizedListView(rows []sizedPartition) cli.View {
	some := make([]health.Partition, len(rows))
	for i := range rows {
		some[i] = rows[i].Partition
	}
	v := partitionListView(some, "no such partition")
	v.Doc, v.Table.Columns = rows, append(v.Table.Columns, sizeColumn)
	for i := range rows {
		v.Table.Rows[i] = append(v.Table.Rows[i], cli.BytesCell(rows[i].Bytes))
	}
	return v
}

func partitionStatusCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var f partitionFilter
	cmd := &cobra.Command{
		Use: "status [TOPIC...]", Short: "List unhealthy partitions",
		Long: `List unhealthy partitions: without a leader, with replicas that are down or out of sync, with a damaged
replica, or with a leader that rejects records because its disk is full.

The exit code is 0 if there is none, 10 otherwise, also if the user may not describe it. Flags limit the list to some kinds of problems.`,
		Example:           "  chronikctl partition status\n  chronikctl partition status --offline --under-min-isr\n  chronikctl partition status orders -o json",
		ValidArgsFunction: command.CompleteTopics(app),
		RunE: func(cmd *cobra.Command, topics []string) error {
			s, some, err := readPartitions(cmd.Context(), app, topics)
			if err != nil {
				return err
			}
			fine := func(p health.Partition) bool {
				return !f.takes(&p) || !p.Offline && !p.UnderReplicated && !p.LeaderFull && len(p.Damaged) == 0
			}
			bad, hidden := slices.DeleteFunc(slices.Clone(some), fine), 0
			if len(topics) == 0 {
				hidden = len(slices.DeleteFunc(slices.Clone(s.Hidden), fine))
			}
			v := partitionStatusView(s, some, bad)
			if hidden > 0 {
				v.Table.Empty = "none that this user may describe"
				app.Hintf("▲ unhealthy, and not listed because this user may not describe them: %s", cli.Plural(hidden, "partition"))
			}
			if err := app.Print(&out, v); err != nil {
				return err
			}
			if len(bad)+hidden > 0 {
				return cli.SilentExit(cli.ExitNo)
			}
			return nil
		},
	}
	out.Register(cmd)
	f.register(cmd)
	return cmd
}

// readPartitions returns the state of the cluster, and the partitions of the given topics or of all.
func readPartitions(ctx context.Context, app *cli.App, topics []string) (*health.Status, []health.Partition, error) {
	var s *health.Status
	err := command.WithCluster(ctx, app, func(ctx context.Context, c *metaclient.Client) error {
		if _, err := c.RequireTopics(ctx, topics...); err != nil && len(topics) > 0 {
			return err
		}
		var err error
		if s, err = c.Status(ctx); err == nil && len(topics) == 0 {
			command.NoteFiltered(ctx, app, c, command.Topics)
		}
		return err
	})
	if err != nil {
		return nil, nil, err
	}
	some := []health.Partition{}
	named := map[string]bool{}
	for _, t := range topics {
		named[t] = true
	}
	for i := range s.Partitions {
		if len(topics) == 0 || named[s.Partitions[i].Topic] {
			some = append(some, s.Partitions[i])
		}
	}
	return s, some, nil
}

// partitionState returns a word for the most severe problem of a partition.
func partitionState(p *health.Partition) cli.Cell {
	switch {
	case p.Offline:
		return cli.Cell{Text: "offline", Level: cli.LevelBad}
	case slices.Contains(p.Damaged, p.Leader):
		return cli.Cell{Text: "damaged", Level: cli.LevelBad}
	case p.UnderMinISR:
		return cli.Cell{Text: "under min ISR", Level: cli.LevelBad}
	case p.LeaderFull:
		return cli.Cell{Text: "leader's disk is full", Level: cli.LevelBad}
	case len(p.Damaged) > 0:
		return cli.Cell{Text: "damaged on " + idList(p.Damaged), Level: cli.LevelWarn}
	case p.AtMinISR:
		return cli.Cell{Text: "at min ISR", Level: cli.LevelWarn}
	case p.UnderReplicated:
		return cli.Cell{Text: "under-replicated", Level: cli.LevelWarn}
	}
	return cli.Cell{Text: "ok", Level: cli.LevelGood}
}

func partitionListView(some []health.Partition, empty string) cli.View {
	g := &cli.Grid{Empty: empty, Columns: []cli.Column{{Title: "TOPIC"}, {Title: "PARTITION", Right: true}, {Title: "LEADER", Right: true}, {Title: "EPOCH", Right: true},
		{Title: "REPLICAS"}, {Title: "ISR"}, {Title: "MIN", Right: true}, {Title: "AWAY"}, {Title: "STATE"}}}
	v := cli.View{Kind: "PartitionList", Doc: some, Table: g}
	for i := range some {
		p := &some[i]
		v.Names = append(v.Names, fmt.Sprintf("partition/%s-%d", p.Topic, p.Partition))
		away := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return slices.Contains(p.Live, id) })
		g.Add(p.Topic, p.Partition, command.LeaderOf(p.Leader), p.LeaderEpoch, idList(p.Replicas), idList(p.ISR), command.CountOrDash(int64(p.MinISR)), idList(away), partitionState(p))
	}
	return v
}

type partitionStatusDoc struct {
	Partitions int                `json:"partitions"`
	Counts     partitionCounts    `json:"counts"`
	Items      []health.Partition `json:"items"`
	Findings   []health.Finding   `json:"findings"`
}

type partitionCounts struct {
	Offline         int `json:"offline"`
	UnderReplicated int `json:"underReplicated"`
	UnderMinISR     int `json:"underMinIsr"`
	AtMinISR        int `json:"atMinIsr"`
	Damaged         int `json:"damaged"`
	LeaderFull      int `json:"leaderDiskFull"`
}

func partitionStatusView(s *health.Status, all, bad []health.Partition) cli.View {
	d := partitionStatusDoc{Partitions: len(all), Items: bad, Findings: s.Findings}
	for i := range all {
		p := &all[i]
		for _, c := range []struct {
			is bool
			n  *int
		}{{p.Offline, &d.Counts.Offline}, {p.UnderReplicated, &d.Counts.UnderReplicated}, {p.UnderMinISR, &d.Counts.UnderMinISR}, {p.AtMinISR, &d.Counts.AtMinISR}, {len(p.Damaged) > 0, &d.Counts.Damaged},
			{p.LeaderFull, &d.Counts.LeaderFull}} {
			if c.is {
				*c.n++
			}
		}
	}
	v := partitionListView(bad, "none: every partition has a leader and all its replicas")
	v.Kind, v.Doc = "PartitionStatus", d
	g := v.Table
	v.Text = func(w io.Writer, st cli.Style) error {
		var b strings.Builder
		c := d.Counts
		line := fmt.Sprintf("%s · %d offline · %d under min ISR · %d at min ISR · %d under-replicated", cli.Plural(d.Partitions, "partition"), c.Offline, c.UnderMinISR, c.AtMinISR, c.UnderReplicated)
		if c.Damaged > 0 {
			line += fmt.Sprintf(" · %d damaged", c.Damaged)
		}
		if c.LeaderFull > 0 {
			line += fmt.Sprintf(" · %d on a full disk", c.LeaderFull)
		}
		b.WriteString(st.Dim(line) + "\n\n")
		if err := g.Write(&b, st, false); err != nil {
			return err
		}
		if len(bad) > 0 {
			command.WriteFindings(&b, st, d.Findings)
		}
		_, err := io.WriteString(w, b.String())
		return err
	}
	return v
}

package mirror

import (
	"context"
	"io"
	"slices"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

type statusOptions struct {
	scope
	out                cli.Output
	partitions, groups bool
	watch              command.Watch
}

func statusCommand(app *cli.App) *cobra.Command {
	var o statusOptions
	cmd := &cobra.Command{
		Use: "status [TOPIC...]", Aliases: []string{"list", "ls"}, Short: "Show how far mirrors have come, and what is wrong with them",
		Long: `Show how far mirrors have come, and what is wrong with them.

A topic is copying (for the first time), following, paused, halted, closing (in its cut-over), promoted, failed over, or unknown.
LAG counts the source's offsets that are not here yet. BEHIND is the age of the newest end of the source that is here.
Consumers of a group can move once its offsets are equal. Of many topics, the table shows those that need attention most; -o wide has all.
The exit code is 0 if nothing is wrong, even during the first copy, and 10 if there is a finding.`,
		Example: "  chronikctl mirror status\n  chronikctl mirror status --watch\n  chronikctl mirror status orders --partitions\n  chronikctl mirror status --groups -o csv",
		RunE: func(cmd *cobra.Command, _ []string) error {
			return command.ShowStatus(cmd.Context(), app, &o.out, o.watch, o.readStatus, o.view, func(r *statusResult) bool { return len(r.Findings) == 0 })
		},
	}
	o.out.Register(cmd)
	o.register(app, cmd)
	f := cmd.Flags()
	f.BoolVar(&o.partitions, "partitions", false, "list partitions instead of topics")
	f.BoolVar(&o.groups, "groups", false, "list groups instead of topics")
	o.watch.Register(cmd)
	cmd.MarkFlagsMutuallyExclusive("partitions", "groups")
	return cmd
}

// statusResult is the document of `mirror status`.
type statusResult struct {
	Mirrors  []health.Mirror  `json:"mirrors"`
	Findings []health.Finding `json:"findings"`
}

func (o *statusOptions) readStatus(ctx context.Context, app *cli.App) (*statusResult, error) {
	doc := &statusResult{Findings: []health.Finding{}}
	err := command.WithCluster(ctx, app, func(ctx context.Context, c *metaclient.Client) (err error) {
		doc.Mirrors, err = o.read(ctx, c, o.partitions)
		return err
	})
	for i := range doc.Mirrors {
		for _, f := range doc.Mirrors[i].Findings(app.Now()) {
			f.Severity, f.Next = health.Degraded, app.Connection().Add(f.Next) // a note for the cluster, but not for the mirror
			doc.Findings = append(doc.Findings, f)
		}
	}
	return doc, orNext(err, "chronikctl status")
}

// read returns the mirrors of the scope with their groups, and only with its topics.
func (s *scope) read(ctx context.Context, c *metaclient.Client, partitions bool) ([]health.Mirror, error) {
	all, err := c.Mirrors(ctx, chronikapi.DescribeMirrorsRequest{Partitions: partitions, Groups: true})
	if err != nil {
		return nil, err
	}
	if all, err = s.choose(all); err != nil || len(s.topics) == 0 {
		return all, err
	}
	for i := range all {
		m := &all[i]
		m.Topics = slices.DeleteFunc(m.Topics, func(t health.MirrorTopic) bool { return !s.has(&t) })
		m.Skipped = slices.DeleteFunc(m.Skipped, func(skip health.MirrorSkip) bool { return !slices.Contains(s.topics, skip.Topic) })
		m.SkippedTopics = nil                                              // the scope has only topics that are copied
		if m.MirrorProgress = health.UnknownProgress; len(m.Topics) == 1 { // the cluster's sum is over all topics
			m.MirrorProgress = m.Topics[0].MirrorProgress
		}
		m.Excluded, m.HiddenTopics, m.HiddenHalted = []string{}, 0, 0
	}
	return all, nil
}

func (o *statusOptions) view(doc *statusResult) cli.View {
	v := cli.View{Kind: "MirrorStatus", Doc: doc, Table: o.grid(doc.Mirrors...), Names: prefixed("topic/", topicNames(doc.Mirrors))}
	if o.groups {
		v.Names = nil
		for _, row := range v.Table.Rows {
			v.Names = append(v.Names, "group/"+row[0].Text)
		}
	}
	v.Text = func(w io.Writer, st cli.Style) error { return o.write(w, st, doc) }
	return v
}

var progressColumns = []cli.Column{{Title: "LAG", Right: true}, {Title: "BEHIND", Plain: "behind_ms", Right: true},
	{Title: "RATE", Plain: "bytes_per_second", Right: true}, {Title: "LEFT", Plain: "left_ms", Right: true}}

func progressCells(p health.MirrorProgress) []any {
	if p.Lag == 0 {
		p.LeftMs = -1
	}
	return []any{count(p.Lag), span(p.BehindMs), rate(p.BytesPerSecond), span(p.LeftMs)}
}

func (o *statusOptions) grid(all ...health.Mirror) *cli.Grid {
	switch {
	case o.groups:
		return groupGrid(all)
	case o.partitions:
		return partitionGrid(all)
	}
	g := &cli.Grid{Empty: "no topics", Columns: slices.Concat([]cli.Column{{Title: "TOPIC"}, {Title: "STATE"}}, progressColumns,
		[]cli.Column{{Title: "PARTITIONS", Right: true, Wide: true}, {Title: "MIRROR", Wide: true}, {Title: "DETAIL"}})}
	for _, m := range all {
		for _, t := range m.Topics {
			g.Add(slices.Concat([]any{t.Topic, stateCell(t.State)}, progressCells(t.MirrorProgress), []any{t.PartitionCount, m.Name, topicDetail(&t)})...)
		}
	}
	return g
}

func partitionGrid(all []health.Mirror) *cli.Grid {
	g := &cli.Grid{Empty: "no partitions", Columns: slices.Concat([]cli.Column{{Title: "TOPIC"}, {Title: "PARTITION", Right: true}, {Title: "STATE"},
		{Title: "LEADER", Right: true}, {Title: "SOURCE END", Right: true}, {Title: "END", Right: true}}, progressColumns,
		[]cli.Column{{Title: "MIRROR", Wide: true}, {Title: "DETAIL"}})}
	for _, m := range all {
		for _, t := range m.Topics {
			for _, p := range t.Partitions {
				g.Add(slices.Concat([]any{t.Topic, p.Partition, stateCell(p.State), command.LeaderOf(p.Leader), count(p.SourceEnd), count(p.End)},
					progressCells(p.MirrorProgress), []any{m.Name, partitionDetail(&p)})...)
			}
		}
	}
	return g
}

func groupGrid(all []health.Mirror) *cli.Grid {
	g := &cli.Grid{Empty: "no group offsets are copied", Columns: []cli.Column{{Title: "GROUP"}, {Title: "OFFSETS"}, {Title: "MIRROR", Wide: true}}}
	for _, m := range all {
		for _, group := range m.Groups {
			state := cli.Cell{Text: group.State, Level: cli.LevelWarn}
			if group.State == chronikapi.MirrorGroupEqual {
				state.Level = cli.LevelGood
			}
			g.Add(group.Group, state, m.Name)
		}
	}
	return g
}

func stateCell(state string) cli.Cell { return cli.Cell{Text: state, Level: health.MirrorLevel(state)} }

func count(n int64) string { return command.CountOrDash(n) }

func span(ms int64) cli.Cell { return cli.Amount(health.MirrorSpan(ms), ms) }

func rate(bytes int64) cli.Cell { return cli.Amount(health.MirrorRate(bytes), bytes) }

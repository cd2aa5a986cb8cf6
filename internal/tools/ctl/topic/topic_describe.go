package topic

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/ctl/settings"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/uuid"
)

type topicDoc struct {
	Name       string         `json:"name"`
	ID         string         `json:"id"`
	Internal   bool           `json:"internal"`
	Partitions []partitionDoc `json:"partitions"`
	Configs    []configDoc    `json:"configs"`
	// ConfigsError says why Configs is empty although the topic may have settings.
	ConfigsError string     `json:"configsError,omitempty"`
	Mirror       *mirrorDoc `json:"mirror,omitempty"`
	Tiered       *tieredDoc `json:"tiered,omitempty"`
}

type partitionDoc struct {
	Partition   int32   `json:"partition"`
	Leader      int32   `json:"leader"`
	LeaderEpoch int32   `json:"leaderEpoch"`
	Replicas    []int32 `json:"replicas"`
	ISR         []int32 `json:"isr"`
	StartOffset int64   `json:"startOffset"`
	EndOffset   int64   `json:"endOffset"`
	Error       string  `json:"error,omitempty"`
	// LocalStartOffset is where the leader's disk begins, -1 if that is unknown. Only tiered topics have it.
	LocalStartOffset *int64 `json:"localStartOffset,omitempty"`
	Bytes            int64  `json:"bytes"` // of its largest replica on a disk; -1 if unknown
}

type configDoc struct {
	Name   string  `json:"name"`
	Value  *string `json:"value"`
	Source string  `json:"source"`
}

func topicDescribeCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var all bool
	cmd := &cobra.Command{
		Use: "describe TOPIC...", Short: "Show partitions, leaders, replicas, offsets, sizes and settings of topics",
		Example:           "  chronikctl topic describe orders\n  chronikctl topic describe orders --all-configs -o yaml",
		Args:              cobra.MinimumNArgs(1),
		ValidArgsFunction: command.CompleteTopics(app),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			ctx, cancel := app.WithTimeout(cmd.Context())
			defer cancel()
			docs, err := describeTopics(ctx, c, command.TopicNames(args), all)
			if err != nil {
				return err
			}
			for _, d := range docs {
				if d.ConfigsError != "" {
					app.Hintf("note: the settings of %s are unknown: %s", d.Name, d.ConfigsError)
				}
			}
			return app.Print(&out, describeView(docs, out.Format == cli.Wide))
		},
	}
	out.Register(cmd)
	cmd.Flags().BoolVar(&all, "all-configs", false, "include settings at their defaults")
	return cmd
}

func describeTopics(ctx context.Context, c *metaclient.Client, names []string, allConfigs bool) ([]topicDoc, error) {
	slices.Sort(names)
	names = slices.Compact(names)
	topics, err := c.RequireTopics(ctx, names...)
	if err != nil {
		return nil, err
	}
	starts, startErr := c.Admin().ListStartOffsets(ctx, names...)
	ends, endErr := c.Admin().ListEndOffsets(ctx, names...)
	configs, configErr := c.Admin().DescribeTopicConfigs(ctx, names...)
	if ctx.Err() != nil {
		return nil, metaclient.Explain("describe "+strings.Join(names, ", "), ctx.Err())
	}
	mirrors, sizes := readMirrors(ctx, c, topics), partitionSizes(ctx, c, topics.TopicsSet())
	docs := []topicDoc{}
	for _, n := range names {
		t := topics[n]
		d := topicDoc{Name: n, ID: uuid.UUID(t.ID).String(), Internal: t.IsInternal, Partitions: []partitionDoc{}, Configs: []configDoc{}, Mirror: mirrors[n]}
		for _, p := range t.Partitions.Sorted() {
			pd := partitionDoc{Partition: p.Partition, Leader: p.Leader, LeaderEpoch: p.LeaderEpoch, Replicas: p.Replicas, ISR: p.ISR, StartOffset: -1, EndOffset: -1, Bytes: -1}
			if size, ok := sizes[command.PartitionID{Topic: n, Partition: p.Partition}]; ok && !leaderless(p) { // else only stale replicas have answered
				pd.Bytes = size
			}
			pd.StartOffset, pd.Error = listed(starts, startErr, n, p.Partition, pd.Error)
			pd.EndOffset, pd.Error = listed(ends, endErr, n, p.Partition, pd.Error)
			if p.Err != nil {
				pd.Error = metaclient.Cause(p.Err)
			}
			d.Partitions = append(d.Partitions, pd)
		}
		rc, err := configs.On(n, nil)
		if err != nil {
			err = cmp.Or(configErr, err)
		}
		if err = cmp.Or(err, rc.Err); err != nil {
			d.ConfigsError = metaclient.Cause(err)
		} else {
			d.Configs = topicConfigs(&rc, allConfigs)
		}
		docs = append(docs, d)
	}
	addTiered(ctx, c, docs, configs)
	return docs, nil
}

// listed returns an offset, or -1 and the reason.
func listed(l kadm.ListedOffsets, err error, topic string, partition int32, before string) (int64, string) {
	if err != nil && len(l) == 0 {
		return -1, metaclient.Cause(err)
	}
	o, ok := l.Lookup(topic, partition)
	switch {
	case !ok && err != nil:
		return -1, "the partition has no leader that answers"
	case !ok:
		return -1, before
	case o.Err != nil:
		return -1, metaclient.Cause(o.Err)
	}
	return o.Offset, before
}

func topicConfigs(rc *kadm.ResourceConfig, all bool) []configDoc {
	out := []configDoc{}
	for _, cfg := range rc.Configs {
		if !all && cfg.Source != kmsg.ConfigSourceDynamicTopicConfig {
			continue
		}
		v := cfg.Value
		if cfg.Sensitive {
			v = nil
		}
		out = append(out, configDoc{Name: cfg.Key, Value: v, Source: metaclient.SourceName(cfg.Source)})
	}
	slices.SortFunc(out, func(a, b configDoc) int { return strings.Compare(a.Name, b.Name) })
	return out
}

func describeView(docs []topicDoc, wide bool) cli.View {
	flat := partitionGrid(true)
	addLocalStart(flat, docs...)
	flat.Columns = append(flat.Columns, sizeColumn)
	v := cli.View{Kind: "TopicDescription", Doc: docs, Table: flat}
	for _, d := range docs {
		v.Names = append(v.Names, "topic/"+d.Name)
		addPartitions(flat, d, true)
	}
	v.Text = func(w io.Writer, st cli.Style) error {
		for i, d := range docs {
			if i > 0 {
				fmt.Fprintln(w)
			}
			if err := writeTopic(w, st, d, wide); err != nil {
				return err
			}
		}
		return nil
	}
	return v
}

func writeTopic(w io.Writer, st cli.Style, d topicDoc, wide bool) error {
	var records int64
	unknown := false
	for _, p := range d.Partitions {
		if p.StartOffset < 0 || p.EndOffset < 0 {
			unknown = true
			continue
		}
		records += p.EndOffset - p.StartOffset
	}
	count := recordCount{records, !unknown}
	kind := ""
	if d.Internal {
		kind = ", internal"
	}
	fmt.Fprintf(w, "%s   %s\n", st.Bold("topic "+cli.Printable(d.Name)), st.Dim(fmt.Sprintf("id %s · %s · %s%s", d.ID, cli.Plural(len(d.Partitions), "partition"), count, kind)))
	if d.Mirror != nil {
		fmt.Fprintf(w, "%s   %s\n", cli.Printable(d.Mirror.String()), st.Dim("("+cli.Ctl("mirror status", d.Name).String()+")"))
	}
	if d.Tiered != nil {
		fmt.Fprintf(w, "%s   %s\n", d.Tiered, st.Dim("("+cli.Ctl("store status", d.Name).String()+")"))
	}
	g := partitionGrid(false)
	addLocalStart(g, d)
	g.Columns = append(g.Columns, sizeColumn)
	addPartitions(g, d, false)
	if err := g.Write(w, st, wide); err != nil {
		return err
	}
	if len(d.Configs) == 0 {
		return nil
	}
	fmt.Fprintln(w)
	cg := &cli.Grid{Columns: []cli.Column{{Title: "SETTING"}, {Title: "VALUE"}, {Title: "SOURCE"}}}
	for _, c := range d.Configs {
		value := "(secret)"
		if c.Value != nil {
			value = settings.WithUnits(c.Name, c.Value)
		}
		cg.Add(c.Name, value, settings.SourceText(&metaclient.ConfigValue{Source: c.Source}))
	}
	return cg.Write(w, st, wide)
}

var sizeColumn = cli.Column{Title: "SIZE", Plain: "size_bytes", Right: true}

func partitionGrid(withTopic bool) *cli.Grid {
	g := &cli.Grid{Columns: []cli.Column{{Title: "PARTITION", Right: true}, {Title: "LEADER", Right: true}, {Title: "EPOCH", Right: true}, {Title: "REPLICAS"}, {Title: "ISR"},
		{Title: "START", Right: true}, {Title: "END", Right: true}, {Title: "RECORDS", Right: true}, {Title: "STATE"}}}
	if withTopic {
		g.Columns = append([]cli.Column{{Title: "TOPIC"}}, g.Columns...)
	}
	return g
}

func addPartitions(g *cli.Grid, d topicDoc, withTopic bool) {
	for _, p := range d.Partitions {
		records, start, end := "-", command.CountOrDash(p.StartOffset), command.CountOrDash(p.EndOffset)
		if p.StartOffset >= 0 && p.EndOffset >= 0 {
			records = cli.Count(p.EndOffset - p.StartOffset)
		}
		leader := "-"
		if p.Leader >= 0 {
			leader = fmt.Sprint(p.Leader)
		}
		state := cli.Cell{Text: "ok", Level: cli.LevelGood}
		switch {
		case p.Error == metaclient.Cause(kerr.ListenerNotFound):
			state = cli.Cell{Text: "leader has no address on this listener", Level: cli.LevelWarn}
		case p.Leader < 0, p.Error == kerr.LeaderNotAvailable.Message:
			state = cli.Cell{Text: "offline", Level: cli.LevelBad}
		case p.Error != "":
			state = cli.Cell{Text: p.Error, Level: cli.LevelBad}
		case len(p.ISR) < len(p.Replicas):
			state = cli.Cell{Text: "under-replicated", Level: cli.LevelWarn}
		}
		row := []any{p.Partition, leader, p.LeaderEpoch, idList(p.Replicas), idList(p.ISR), start, end, records, state, p.localStart()}
		if withTopic {
			row = append([]any{d.Name}, row...)
		}
		g.Add(append(row[:len(g.Columns)-1], cli.BytesCell(p.Bytes))...) // LOCAL START is optional
	}
}

func idList(ids []int32) string {
	if len(ids) == 0 {
		return "-"
	}
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(ids), "[]"), " ", ",")
}

package topic

import (
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/ctl/settings"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/uuid"
)

// NewCommand returns `chronikctl topic`.
func NewCommand(app *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "topic", Aliases: []string{"topics"}, Short: "List, describe, create, change, delete and restore topics"}
	cmd.AddCommand(topicListCommand(app), topicDescribeCommand(app), topicCreateCommand(app), topicAlterCommand(app), topicAddPartitionsCommand(app),
		topicOffsetsCommand(app), topicTrimCommand(app), topicDeleteCommand(app), topicRestoreCommand(app))
	return cmd
}

// topicRow is one topic in `topic list`.
type topicRow struct {
	Name              string `json:"name"`
	ID                string `json:"id"`
	Internal          bool   `json:"internal"`
	Partitions        int    `json:"partitions"`
	ReplicationFactor int    `json:"replicationFactor"`
	UnderReplicated   int    `json:"underReplicated"`
	Offline           int    `json:"offline"`
	Bytes             int64  `json:"bytes"` // of one copy of its partitions; -1 if unknown
	Error             string `json:"error,omitempty"`
	// BytesIncomplete is set if Bytes is a lower bound, because the size of some partitions is unknown.
	BytesIncomplete bool       `json:"bytesIncomplete,omitempty"`
	Mirror          *mirrorDoc `json:"mirror,omitempty"`
	Tiered          *tieredDoc `json:"tiered,omitempty"`
}

func topicListCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var internal, trash bool
	sorted := order[topicRow]{keys: map[string]func(topicRow) int64{
		"size": func(r topicRow) int64 { return r.Bytes }, "partitions": func(r topicRow) int64 { return int64(r.Partitions) }}}
	cmd := &cobra.Command{
		Use: "list [PATTERN...]", Aliases: []string{"ls"}, Short: "List topics",
		Example:           "  chronikctl topic list\n  chronikctl topic list 'orders*' -o name\n  chronikctl topic list --sort size\n  chronikctl topic list --internal -o json\n  chronikctl topic list --trash",
		ValidArgsFunction: command.CompleteTopics(app),
		RunE: func(cmd *cobra.Command, args []string) error {
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			ctx, cancel := app.WithTimeout(cmd.Context())
			defer cancel()
			if trash {
				return listTrash(ctx, app, c, &out, args)
			}
			rows, err := ListTopics(ctx, c, args, internal)
			if err != nil {
				return err
			}
			defer command.NoteFiltered(ctx, app, c, command.Topics)
			sorted.sort(app, rows)
			return app.Print(&out, topicListView(rows))
		},
	}
	out.Register(cmd)
	cmd.Flags().BoolVar(&internal, "internal", false, "include internal topics")
	cmd.Flags().BoolVar(&trash, "trash", false, "list deleted topics, which can be restored")
	sorted.register(cmd)
	cmd.MarkFlagsMutuallyExclusive("sort", "trash")
	return cmd
}

func ListTopics(ctx context.Context, c *metaclient.Client, patterns []string, internal bool) ([]topicRow, error) {
	for _, p := range patterns {
		if _, err := path.Match(p, ""); err != nil {
			return nil, cli.Usagef("pattern %q: %v", p, err)
		}
	}
	all, err := c.Admin().ListTopicsWithInternal(ctx)
	if err != nil {
		return nil, metaclient.Explain("list topics", err)
	}
	sizes, tiered := topicSizes(ctx, c)
	mirrors := readMirrors(ctx, c, all)
	factors, _ := c.ReplicationFactors(ctx, all) // without the moves, it shows the replicas that are listed
	rows := []topicRow{}
	for _, t := range all.Sorted() {
		if errors.Is(t.Err, kerr.UnknownTopicOrPartition) || t.IsInternal && !internal && len(patterns) == 0 || !command.MatchesAny(t.Topic, patterns) {
			continue
		}
		row := newTopicRow(t, sizes)
		row.ReplicationFactor = int(factors[t.Topic].Most)
		row.Mirror, row.Tiered = mirrors[t.Topic], tiered[t.Topic]
		rows = append(rows, row)
	}
	return rows, nil
}

func newTopicRow(t kadm.TopicDetail, sizes map[command.PartitionID]int64) topicRow {
	r := topicRow{Name: t.Topic, ID: uuid.UUID(t.ID).String(), Internal: t.IsInternal, Partitions: len(t.Partitions), Bytes: -1}
	if t.Err != nil {
		r.Error = metaclient.Cause(t.Err)
	}
	for n, p := range t.Partitions {
		if size, ok := sizes[command.PartitionID{Topic: t.Topic, Partition: n}]; ok {
			r.Bytes = max(r.Bytes, 0) + size
		} else {
			r.BytesIncomplete = true
		}
		h := health.Partition{Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR}
		h.Assess(health.AnyNode, -1)
		if h.UnderReplicated {
			r.UnderReplicated++
		}
		if leaderless(p) {
			r.Offline++
		}
	}
	r.BytesIncomplete = r.Bytes >= 0 && (r.BytesIncomplete || r.Offline > 0) // the replicas that answer for an offline partition are out of sync
	return r
}

func (r topicRow) state() cli.Cell {
	switch {
	case r.Error != "":
		return cli.Cell{Text: r.Error, Level: cli.LevelBad}
	case r.Offline > 0:
		return cli.Cell{Text: fmt.Sprintf("%d offline", r.Offline), Level: cli.LevelBad}
	case r.UnderReplicated > 0:
		return cli.Cell{Text: fmt.Sprintf("%d under-replicated", r.UnderReplicated), Level: cli.LevelWarn}
	}
	return cli.Cell{Text: "ok", Level: cli.LevelGood}
}

func topicListView(rows []topicRow) cli.View {
	g := &cli.Grid{Empty: "no topics", Columns: []cli.Column{{Title: "TOPIC"}, {Title: "PARTITIONS", Right: true}, {Title: "REPLICAS", Right: true},
		{Title: "SIZE", Plain: "size_bytes,size_incomplete", Right: true}, {Title: "STATE"}, {Title: "ID", Wide: true}, {Title: "INTERNAL", Wide: true}}}
	mirrored := slices.ContainsFunc(rows, func(r topicRow) bool { return r.Mirror != nil })
	if mirrored {
		g.Columns = append(g.Columns, cli.Column{Title: "MIRROR"})
	}
	if slices.ContainsFunc(rows, func(r topicRow) bool { return r.Tiered != nil }) { // SIZE is only the part on the disks
		g.Columns = append(g.Columns, cli.Column{Title: "TIERED", Plain: "tiered_bytes", Right: true})
	}
	v := cli.View{Kind: "TopicList", Doc: rows, Table: g}
	for _, r := range rows {
		size := cli.Amount(command.AtLeast(cli.Bytes(r.Bytes), r.BytesIncomplete), r.Bytes)
		size.Plain = append(size.Plain, strconv.FormatBool(r.BytesIncomplete))
		row := []any{r.Name, r.Partitions, r.ReplicationFactor, size, r.state(), r.ID, r.Internal}
		if mirrored {
			row = append(row, r.Mirror.String())
		}
		g.Add(append(row, r.Tiered.storedCell())...)
		v.Names = append(v.Names, "topic/"+r.Name)
	}
	return v
}

// finishItems prints the results for topics and returns an error with the exit code, as FinishNamed does.
func finishItems(app *cli.App, out *cli.Output, kind string, results []command.ItemResult) error {
	return command.FinishNamed(app, out, kind, "topic", results)
}

// parseConfigs parses key=value pairs.
func parseConfigs(pairs []string) (map[string]*string, error) {
	configs := map[string]*string{}
	for _, kv := range pairs {
		k, v, ok := strings.Cut(kv, "=")
		if !ok || k == "" {
			return nil, cli.Usagef("-c %s: must be key=value", kv)
		}
		v = settings.FromUnits(k, v)
		configs[k] = &v
	}
	return configs, nil
}

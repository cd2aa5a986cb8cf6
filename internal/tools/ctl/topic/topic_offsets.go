package topic

import (
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// offsetRow is a partition in `topic offsets`. Offsets are -1 if they are unknown.
type offsetRow struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Start     int64  `json:"start"`
	End       int64  `json:"end"`
	At        int64  `json:"at"`               // the offset of --at
	Newest    string `json:"newest,omitempty"` // the largest timestamp of a record
	Error     string `json:"error,omitempty"`
}

func topicOffsetsCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var at string
	cmd := &cobra.Command{
		Use: "offsets TOPIC[:PARTITIONS]...", Short: "Show the first and last offsets of partitions, and offsets by time",
		Long: `Show the first and last offsets of partitions, and offsets by time.

NEWEST is the largest timestamp of a record. ` + command.SelectionHelp,
		Example: "  chronikctl topic offsets orders\n  chronikctl topic offsets orders:0 --at @-1h",
		Args:    cobra.MinimumNArgs(1), ValidArgsFunction: command.CompleteTopics(app),
		RunE: func(cmd *cobra.Command, args []string) error {
			some, err := command.ParseSelection(args)
			if err != nil {
				return err
			}
			return command.WithCluster(cmd.Context(), app, func(ctx context.Context, c *metaclient.Client) error {
				rows, err := readOffsets(ctx, app, c, some, at)
				if err != nil {
					return err
				}
				if err := app.Print(&out, offsetsView(rows, at)); err != nil {
					return err
				}
				for _, r := range rows {
					if r.Error != "" {
						return command.Partly(fmt.Errorf("the offsets of %s-%d are unknown: %s", r.Topic, r.Partition, r.Error))
					}
				}
				return nil
			})
		},
	}
	out.Register(cmd)
	cmd.Flags().StringVar(&at, "at", "", "also show the offset of this `position`: @-1h, end-100, start+10")
	return cmd
}

func readOffsets(ctx context.Context, app *cli.App, c *metaclient.Client, some command.Selection, at string) ([]offsetRow, error) {
	names := some.Topics()
	topics, err := c.RequireTopics(ctx, names...)
	if err != nil {
		return nil, err
	}
	set, err := some.Resolve(topics)
	if err != nil {
		return nil, err
	}
	var spans map[string]map[int32]metaclient.Span
	if at != "" {
		pos, err := metaclient.ParsePosition(at, app.Now())
		if err != nil {
			return nil, err
		}
		if spans, err = c.Resolve(ctx, metaclient.Range{From: pos}, names...); err != nil {
			return nil, err
		}
	}
	starts, startErr := c.Admin().ListStartOffsets(ctx, names...)
	ends, endErr := c.Admin().ListEndOffsets(ctx, names...)
	newest, newestErr := c.Admin().ListMaxTimestampOffsets(ctx, names...)
	if ctx.Err() != nil {
		return nil, metaclient.Explain("read offsets", ctx.Err())
	}
	rows := []offsetRow{}
	for _, id := range command.SortedPartitions(set) {
		r := offsetRow{Topic: id.Topic, Partition: id.Partition, At: -1}
		r.Start, r.Error = listed(starts, startErr, id.Topic, id.Partition, "")
		r.End, r.Error = listed(ends, endErr, id.Topic, id.Partition, r.Error)
		n, answered := newest.Lookup(id.Topic, id.Partition)
		if !answered {
			n.Timestamp, n.Err = -1, newestErr
		}
		switch {
		case n.Err == nil && n.Timestamp >= 0:
			r.Newest = time.UnixMilli(n.Timestamp).UTC().Format(time.RFC3339Nano)
		case r.Error == "" && metaclient.ReadFailed(n.Err): // Kafka before 3.0 does not have the request
			r.Error = "read the newest timestamp: " + metaclient.Cause(n.Err)
		}
		if span, ok := spans[id.Topic][id.Partition]; ok {
			r.At = span.Start
		}
		rows = append(rows, r)
	}
	return rows, nil
}

func offsetsView(rows []offsetRow, at string) cli.View {
	g := &cli.Grid{Columns: []cli.Column{{Title: "TOPIC"}, {Title: "PARTITION", Right: true}, {Title: "START", Right: true}, {Title: "END", Right: true}, {Title: "RECORDS", Right: true}, {Title: "NEWEST"}}}
	if at != "" {
		g.Columns = append(g.Columns, cli.Column{Title: at, Right: true})
	}
	g.Columns = append(g.Columns, cli.Column{Title: "ERROR", Wide: true})
	v := cli.View{Kind: "OffsetList", Doc: rows, Table: g}
	for _, r := range rows {
		records := "-"
		if r.Start >= 0 && r.End >= 0 {
			records = cli.Count(r.End - r.Start)
		}
		row := []any{r.Topic, r.Partition, command.CountOrDash(r.Start), command.CountOrDash(r.End), records, command.OrDash(r.Newest)}
		if at != "" {
			row = append(row, command.CountOrDash(r.At))
		}
		g.Add(append(row, r.Error)...)
		v.Names = append(v.Names, command.PartitionID{Topic: r.Topic, Partition: r.Partition}.String())
	}
	return v
}

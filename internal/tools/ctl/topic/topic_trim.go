package topic

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func topicTrimCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var change cli.Change
	var before string
	cmd := &cobra.Command{
		Use: "trim TOPIC[:PARTITIONS]... --before POSITION", Short: "Delete the oldest records of partitions",
		Long: `Delete the oldest records of partitions: those before an offset or a time. They cannot be restored.

Positions: end (all records), N (offset), @TIME, start+N, end-N. TIME is -1h, a date, RFC 3339, or Unix seconds or milliseconds.
` + command.SelectionHelp,
		Example: "  chronikctl topic trim orders --before @-7d --dry-run\n  chronikctl topic trim orders:0 --before 10 --yes",
		Args:    cobra.MinimumNArgs(1), ValidArgsFunction: command.CompleteTopics(app),
		RunE: func(cmd *cobra.Command, args []string) error {
			some, err := command.ParseSelection(args)
			if err != nil {
				return err
			}
			if before == "" {
				return cli.Usagef("--before is required: the position before which records are deleted").WithNext("%s", cli.Ctl("topic trim", args).With("--before", "@-7d").With("--dry-run"))
			}
			pos, err := metaclient.ParsePosition(before, app.Now())
			if err != nil {
				return err
			}
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			return trimTopics(cmd.Context(), app, c, &out, change, some, pos)
		},
	}
	out.Register(cmd)
	change.Register(cmd)
	cmd.Flags().StringVar(&before, "before", "", "delete the records before this `position`")
	return cmd
}

// trimRow is a partition whose oldest records are deleted.
type trimRow struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Start     int64  `json:"start"`
	NewStart  int64  `json:"newStart"`
	End       int64  `json:"end"`
	Result    string `json:"result"`
	Error     string `json:"error,omitempty"`
}

func trimTopics(parent context.Context, app *cli.App, c *metaclient.Client, out *cli.Output, change cli.Change, some command.Selection, pos metaclient.Position) error {
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	rows, total, err := planTrim(ctx, c, some, pos)
	if err != nil {
		return err
	}
	if total == 0 {
		app.Hintf("there are no records before it")
		return app.Print(out, trimView(rows))
	}
	word := ""
	if !change.Yes && !change.DryRun {
		if err := trimView(rows).Table.Write(app.Err, app.ErrStyle(), false); err != nil {
			return err
		}
		if word, err = command.ClusterName(ctx, app, c); err != nil {
			return err
		}
	}
	proceed, err := app.Confirm(change, fmt.Sprintf("Delete %s permanently?", cli.Plural(total, "record")), word)
	if err != nil {
		return err
	}
	if !proceed {
		return app.Print(out, trimView(rows))
	}
	offsets := kadm.Offsets{}
	for _, r := range rows {
		if r.NewStart > r.Start {
			offsets.AddOffset(r.Topic, r.Partition, r.NewStart, -1)
		}
	}
	ctx, cancel = app.WithTimeout(parent) // the timeout does not include the time at the prompt
	defer cancel()
	var resp kadm.DeleteRecordsResponses
	err = metaclient.Retry(ctx, func() (err error) {
		if resp, err = c.Admin().DeleteRecords(ctx, offsets); err == nil {
			err = resp.Error()
		}
		return err
	})
	if len(resp) == 0 {
		return metaclient.Explain("delete records", err)
	}
	failed, code, refusals := 0, cli.ExitOK, map[string]string{}
	for i := range rows {
		r := &rows[i]
		if r.NewStart <= r.Start {
			continue
		}
		a, ok := resp[r.Topic][r.Partition]
		switch {
		case !ok:
			r.Result, r.Error, failed, code = "failed", "its leader did not answer", failed+1, cli.ExitUnreachable
		case a.Err != nil:
			r.Result, r.Error, failed, code = "failed", metaclient.Cause(a.Err), failed+1, max(code, metaclient.Code(a.Err))
			if why := whyNoTrim(r.Topic, a.Err); why != "" {
				refusals[r.Topic] = why
			}
		default:
			r.Result, r.NewStart = "deleted", a.LowWatermark
		}
	}
	if err := app.Print(out, trimView(rows)); err != nil {
		return err
	}
	for _, topic := range command.SortedTopics(refusals) {
		app.Hintf("%s\nTo get past damaged records: %s", refusals[topic], cli.Ctl("partition discard-damage", topic))
	}
	return command.PartlyFailed(failed, len(rows), code)
}

// whyNoTrim explains the refusals of DeleteRecords, which has no error messages. It returns "" for other errors.
func whyNoTrim(topic string, err error) string {
	switch {
	case errors.Is(err, kerr.PolicyViolation):
		return topic + " cannot be trimmed: it is compacted and its cleanup.policy lacks delete, or it is a read-only mirror."
	case errors.Is(err, kerr.InvalidTopicException):
		return topic + " cannot be trimmed: it is an internal topic."
	}
	return ""
}

func planTrim(ctx context.Context, c *metaclient.Client, some command.Selection, pos metaclient.Position) (rows []trimRow, total int64, err error) {
	names := some.Topics()
	topics, err := c.RequireTopics(ctx, names...)
	if err != nil {
		return nil, 0, err
	}
	set, err := some.Resolve(topics)
	if err != nil {
		return nil, 0, err
	}
	at, err := c.Resolve(ctx, metaclient.Range{From: pos}, names...)
	if err != nil {
		return nil, 0, err
	}
	whole, err := c.Resolve(ctx, metaclient.Range{To: metaclient.AtEnd, Bounded: true}, names...)
	if err != nil {
		return nil, 0, err
	}
	ids := command.SortedPartitions(set)
	for _, id := range ids {
		span := whole[id.Topic][id.Partition]
		if n := at[id.Topic][id.Partition].Start; n > span.End && len(ids) == 1 { // a typo, unless it is meant for several partitions
			return nil, 0, cli.Failf("%s-%d ends at offset %d; nothing was deleted", id.Topic, id.Partition, span.End).WithNext("--before end, to delete all records")
		}
		r := trimRow{Topic: id.Topic, Partition: id.Partition, Start: span.Start, NewStart: min(at[id.Topic][id.Partition].Start, span.End), End: span.End, Result: "unchanged"}
		if r.NewStart > r.Start {
			r.Result = "would be deleted"
		}
		total += r.NewStart - r.Start
		rows = append(rows, r)
	}
	return rows, total, nil
}

func trimView(rows []trimRow) cli.View {
	g := &cli.Grid{Columns: []cli.Column{{Title: "TOPIC"}, {Title: "PARTITION", Right: true}, {Title: "START", Right: true}, {Title: "NEW START", Right: true}, {Title: "END", Right: true},
		{Title: "DELETES", Right: true}, {Title: "RESULT"}}}
	v := cli.View{Kind: "TopicTrimResult", Doc: rows, Table: g}
	for _, r := range rows {
		result := cli.Cell{Text: r.Result}
		if r.Result == "deleted" {
			result.Level = cli.LevelGood
		}
		if r.Error != "" {
			result = cli.Cell{Text: r.Result + ": " + r.Error, Level: cli.LevelBad}
		}
		g.Add(r.Topic, r.Partition, cli.Count(r.Start), cli.Count(r.NewStart), cli.Count(r.End), cli.Count(r.NewStart-r.Start), result)
		v.Names = append(v.Names, command.PartitionID{Topic: r.Topic, Partition: r.Partition}.String())
	}
	return v
}

package group

import (
	"context"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

type seekOptions struct {
	out     cli.Output
	change  cli.Change
	to      string
	toGroup string
	typ     metaclient.GroupType // empty: that of the group
}

func groupSeekCommand(app *cli.App) *cobra.Command {
	var o seekOptions
	cmd := &cobra.Command{
		Use: "seek GROUP [TOPIC[:PARTITIONS]...] (--to POSITION | --to-group GROUP)", Short: "Set the committed offsets of a group, or the start offsets of a share group",
		Long: `Set the committed offsets of a group: in the given partitions, or in all in which the group has committed offsets.

Positions: start, end, N (offset), @TIME, start+N, end-N, and +N or -N from the committed offset.
TIME is -1h, a date, RFC 3339, or Unix seconds or milliseconds. ` + command.SelectionHelp + `

The members of the group must be stopped first, because their next commit would undo the change.

A share group gets new start offsets, and forgets which later records it has delivered or finished. A group that does not exist is
created, as a share group only with --type share. --to-group takes a group of any type. In partitions that are left without a start
offset, the group begins where its share.auto.offset.reset says, by default at the end.`,
		Example: `  chronikctl group seek billing --to start --dry-run
  chronikctl group seek billing --to @-1h --yes
  chronikctl group seek billing orders:0 --to -100 --yes
  chronikctl group seek billing orders --to end --yes
  chronikctl group seek billing-2 --to-group billing --yes
  chronikctl group seek workers orders --type share --to start --yes`,
		Args: cobra.MinimumNArgs(1), ValidArgsFunction: command.CompleteThen(command.CompleteGroups(app), command.CompleteTopics(app)),
		RunE: func(cmd *cobra.Command, args []string) error {
			some, err := command.ParseSelection(args[1:])
			if err != nil {
				return err
			}
			if (o.to == "") == (o.toGroup == "") {
				return cli.Usagef("specify either --to or --to-group").WithNext("%s", cli.Ctl("group seek", args).With("--to", "start").With("--dry-run"))
			}
			if cmd.Flags().Changed("type") {
				if o.typ, err = metaclient.ParseGroupType("--type", string(o.typ)); err != nil {
					return err
				}
			}
			if err := o.typ.CheckName(groupNames(args[:1])[0]); err != nil {
				return err
			}
			c, err := command.Connect(cmd.Context(), app)
			if err != nil {
				return err
			}
			defer c.Close()
			return seekGroup(cmd.Context(), app, c, &o, groupNames(args[:1])[0], some)
		},
	}
	o.out.Register(cmd)
	o.change.Register(cmd)
	cmd.Flags().StringVar(&o.to, "to", "", "the new `position`")
	cmd.Flags().StringVar(&o.toGroup, "to-group", "", "take the committed offsets of this `group`")
	cmd.Flags().StringVar((*string)(&o.typ), "type", "", "the `type` of a group that does not exist yet: share, or else classic or consumer, which use the same offsets")
	_ = cmd.RegisterFlagCompletionFunc("type", completeTypes)
	_ = cmd.RegisterFlagCompletionFunc("to", cobra.FixedCompletions([]string{"start", "end", "@-1h"}, cobra.ShellCompDirectiveNoFileComp))
	_ = cmd.RegisterFlagCompletionFunc("to-group", command.CompleteGroups(app))
	return cmd
}

// seekRow is one partition of a plan or result.
type seekRow struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"from"` // -1: the group had no position
	To        int64  `json:"to"`
	Result    string `json:"result"`
	Error     string `json:"error,omitempty"`
	code      int
}

func seekGroup(parent context.Context, app *cli.App, c *metaclient.Client, o *seekOptions, name string, some command.Selection) error {
	ctx, cancel := app.WithTimeout(parent)
	defer cancel()
	// A new Kafka cluster has no coordinators until some time after the first request for one.
	if err := metaclient.Retry(ctx, func() error { return c.Admin().FindGroupCoordinators(ctx, name).Error() }); err != nil {
		return metaclient.Explain("find the coordinator of group "+name, err)
	}
	found, err := c.Groups(ctx, app.Now(), name)
	if err != nil {
		return err
	}
	g := &found[0]
	if err := g.Err(); err != nil {
		return err
	}
	if err := checkSeek(ctx, app, c, o, g, some); err != nil {
		return err
	}
	rows, err := planSeek(ctx, app, c, o, g, some)
	if err != nil {
		return err
	}
	if len(rows) == 0 {
		return nothingToSeek(o, g, some)
	}
	if err := explainRest(ctx, app, c, o, g, some, rows); err != nil {
		return err
	}
	if !o.change.Yes && !o.change.DryRun && app.InTTY {
		if err := seekView(rows).Table.Write(app.Err, app.ErrStyle(), false); err != nil {
			return err
		}
	}
	proceed, err := app.Confirm(o.change, fmt.Sprintf("Set these offsets of group %s?", name), "")
	if err != nil {
		return err
	}
	if !proceed {
		return app.Print(&o.out, seekView(rows))
	}
	commit, done := app.WithTimeout(parent) // the timeout does not include the time at the prompt
	defer done()
	return commitRows(commit, app, c, &o.out, g, rows)
}

// checkSeek returns an error if the offsets of a group cannot be set as asked. It sets the type of a group that does not exist yet.
func checkSeek(ctx context.Context, app *cli.App, c *metaclient.Client, o *seekOptions, g *metaclient.Group, some command.Selection) error {
	if g.Type.Excludes(o.typ) {
		return cli.Failf("group %s is a %s group, and cannot become a %s group", g.Name, g.Type, o.typ).
			WithNext("leave out --type, use another name, or delete the group first: %s", cli.Ctl("group delete", g.Name))
	}
	if o.toGroup == "" {
		if err := requireOffsets(ctx, c, g, some); err != nil {
			return err
		}
	}
	why := "their next commit would undo the change"
	if g.Type == metaclient.ShareGroup {
		why = "the start offsets of a share group in use cannot be changed"
	}
	if err := refuseActive(g, why); err != nil || len(g.Partitions) > 0 {
		return err
	}
	switch exists, unnamed := g.State != "Dead", len(some) == 0 && o.toGroup == ""; {
	case unnamed && (exists || o.typ != ""):
		next := cli.Ctl("group seek", g.Name, "TOPIC").With("--to", o.to)
		if o.typ != "" {
			next = next.With("--type", string(o.typ))
		}
		return cli.Failf("group %s has no %s, so the topics must be named", g.Name, g.OffsetsNoun()).WithNext("%s", next)
	case unnamed:
		return c.UnknownGroup(ctx, g.Name)
	case exists:
		return nil
	case o.typ == metaclient.ShareGroup:
		if err := c.RequireGroupType(ctx, o.typ); err != nil {
			return err
		}
		g.Type = o.typ
	}
	app.Hintf("group %s does not exist yet: it will be created with these offsets", g.Name)
	if o.typ == "" && c.RequireGroupType(ctx, metaclient.ShareGroup) == nil {
		app.Hintf("share consumers cannot use it then; for them, add --type share")
	}
	return nil
}

// requireOffsets returns an error unless all committed offsets of a group in the selected topics, or in all topics, could be read.
func requireOffsets(ctx context.Context, c *metaclient.Client, g *metaclient.Group, some command.Selection) error {
	switch {
	case !g.HasHiddenOffsets():
		return g.Err()
	case len(some) == 0:
		return &cli.Error{Code: cli.ExitDenied, What: "group " + g.Name + " may have offsets in topics that this user may not describe, so the topics must be named",
			Next: cli.Ctl("group describe", g.Name).String()}
	}
	_, err := c.RequireTopics(ctx, some.Topics()...)
	return err
}

// refuseActive returns an error if the group has members. why completes the sentence "stop them first: ...".
func refuseActive(g *metaclient.Group, why string) error {
	if !g.HasMembers() {
		return nil
	}
	if g.MembersHidden {
		return cli.Failf("group %s has active members, which read topics that this user may not describe: %s", g.Name, why)
	}
	var who []string
	for i, m := range g.Members {
		if i == 3 {
			who = append(who, fmt.Sprintf("%d more", len(g.Members)-i))
			break
		}
		who = append(who, fmt.Sprintf("%s at %s", cli.Printable(m.ClientID), strings.TrimPrefix(cli.Printable(m.Host), "/")))
	}
	return cli.Failf("group %s has %s (%s): %s", g.Name, cli.Plural(len(g.Members), "active member"), strings.Join(who, ", "), why).
		WithNext("stop the members, and run this again when this shows none: %s", cli.Ctl("group describe", g.Name))
}

// planSeek returns the selected partitions with their new offsets.
func planSeek(ctx context.Context, app *cli.App, c *metaclient.Client, o *seekOptions, g *metaclient.Group, some command.Selection) ([]seekRow, error) {
	committed := map[command.PartitionID]metaclient.GroupPartition{}
	for _, p := range g.Partitions {
		committed[command.PartitionID{Topic: p.Topic, Partition: p.Partition}] = p
	}
	if o.toGroup != "" {
		return planCopy(ctx, app, c, o.toGroup, g, committed, some)
	}
	topics := some.Topics()
	share := g.Type == metaclient.ShareGroup // it would begin at the end of a partition that is left out
	if len(topics) == 0 {
		for _, p := range g.Partitions {
			if (p.Committed >= 0 || share) && !p.Deleted() {
				topics = append(topics, p.Topic)
			}
		}
		topics = slices.Compact(topics) // the partitions are sorted
	}
	if len(topics) == 0 {
		return nil, nil
	}
	details, err := c.RequireTopics(ctx, topics...)
	if err != nil {
		return nil, err
	}
	if _, err := some.Resolve(details); err != nil {
		return nil, err
	}
	target, err := seekTarget(ctx, app, c, o.to, committed, topics)
	if err != nil {
		return nil, err
	}
	rows := []seekRow{}
	for _, t := range topics {
		for _, n := range details[t].Partitions.Numbers() {
			id := command.PartitionID{Topic: t, Partition: n}
			p, known := committed[id]
			if !some.Has(t, n) || (len(some) == 0 && !share || relative(o.to)) && (!known || p.Committed < 0) {
				continue
			}
			rows = append(rows, newSeekRow(id, committed, target(id)))
		}
	}
	return rows, nil
}

func newSeekRow(id command.PartitionID, committed map[command.PartitionID]metaclient.GroupPartition, to int64) seekRow {
	r := seekRow{Topic: id.Topic, Partition: id.Partition, From: -1, To: to, Result: "would be set"}
	if p, ok := committed[id]; ok {
		r.From = p.Committed
	}
	return r
}

// relative reports whether a position counts from the committed offset.
func relative(to string) bool { return to[0] == '+' || to[0] == '-' }

// seekTarget returns a function with the new offset of a partition. Offsets outside a partition become its start or end.
func seekTarget(ctx context.Context, app *cli.App, c *metaclient.Client, to string, committed map[command.PartitionID]metaclient.GroupPartition, topics []string) (func(command.PartitionID) int64, error) {
	whole, err := c.Resolve(ctx, metaclient.Range{To: metaclient.AtEnd, Bounded: true}, topics...)
	if err != nil {
		return nil, err
	}
	if relative(to) {
		delta, err := strconv.ParseInt(to, 10, 64)
		if err != nil {
			return nil, cli.Usagef("--to %s: not a number of records", to)
		}
		return func(id command.PartitionID) int64 {
			span := whole[id.Topic][id.Partition]
			return min(max(committed[id].Committed+min(delta, span.End), span.Start), span.End)
		}, nil
	}
	pos, err := metaclient.ParsePosition(to, app.Now())
	if err != nil {
		return nil, err
	}
	spans, err := c.Resolve(ctx, metaclient.Range{From: pos}, topics...)
	if err != nil {
		return nil, err
	}
	return func(id command.PartitionID) int64 {
		return min(spans[id.Topic][id.Partition].Start, whole[id.Topic][id.Partition].End)
	}, nil
}

// commitRows commits the offsets and prints the result of each partition.
func commitRows(ctx context.Context, app *cli.App, c *metaclient.Client, out *cli.Output, g *metaclient.Group, rows []seekRow) error {
	offsets := kadm.Offsets{}
	for _, r := range rows {
		offsets.AddOffset(r.Topic, r.Partition, r.To, -1)
	}
	var resp kadm.OffsetResponses
	err := metaclient.Retry(ctx, func() (err error) {
		if resp, err = c.SetOffsets(ctx, g, offsets); err == nil {
			err = resp.Error()
		}
		return err
	})
	if resp == nil {
		if g.Type == metaclient.ShareGroup {
			return metaclient.Explain("set start offsets of group "+g.Name, err)
		}
		return metaclient.Explain("commit offsets of group "+g.Name, err)
	}
	failed, code := 0, cli.ExitOK
	for i := range rows {
		r := &rows[i]
		r.Result = "set"
		if a := resp[r.Topic][r.Partition]; a.Err != nil {
			r.Result, r.Error, r.code = "failed", metaclient.Cause(a.Err), metaclient.Code(a.Err)
			failed, code = failed+1, max(code, r.code)
		}
	}
	if err := app.Print(out, seekView(rows)); err != nil {
		return err
	}
	return command.PartlyFailed(failed, len(rows), code)
}

func seekView(rows []seekRow) cli.View {
	g := &cli.Grid{Columns: []cli.Column{{Title: "TOPIC"}, {Title: "PARTITION", Right: true}, {Title: "FROM", Right: true}, {Title: "TO", Right: true}, {Title: "EFFECT", Plain: "skipped_records"}, {Title: "RESULT"}}}
	v := cli.View{Kind: "GroupSeekResult", Doc: rows, Table: g}
	for _, r := range rows {
		effect, skipped := "-", ""
		if r.From >= 0 {
			skipped = fmt.Sprint(r.To - r.From)
		}
		switch {
		case r.From < 0:
		case r.To > r.From:
			effect = "skips " + cli.Plural(r.To-r.From, "record")
		case r.To < r.From:
			effect = "reads " + cli.Plural(r.From-r.To, "record") + " again"
		}
		result := cli.Cell{Text: r.Result}
		if r.Result == "set" {
			result.Level = cli.LevelGood
		}
		if r.Error != "" {
			result = cli.Cell{Text: r.Result + ": " + r.Error, Level: cli.LevelBad}
		}
		g.Add(r.Topic, r.Partition, command.CountOrDash(r.From), cli.Count(r.To), cli.Cell{Text: effect, Plain: []string{skipped}}, result)
		v.Names = append(v.Names, command.PartitionID{Topic: r.Topic, Partition: r.Partition}.String())
	}
	return v
}

package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func NewCommand(app *cli.App) *cobra.Command {
	cmd := &cobra.Command{Use: "group", Aliases: []string{"groups"}, Short: "Show the lag of consumer and share groups, and change their offsets"}
	cmd.AddCommand(groupListCommand(app), groupDescribeCommand(app), groupWatchCommand(app), groupSeekCommand(app), groupDeleteCommand(app), groupDeleteOffsetsCommand(app))
	return cmd
}

func groupListCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	var typeNames []string
	cmd := &cobra.Command{
		Use: "list [PATTERN...]", Aliases: []string{"ls"}, Short: "List groups with their type and lag",
		Long: `List groups with their type and lag.

TYPE is classic, consumer (KIP-848) or share (KIP-932).
LAG is the number of records that a group has not read, and BEHIND the age of the oldest of them.
If a partition is offline or hidden from this user, LAG is a lower bound (500+) or unknown (-), and the exit code is 5.
It is also 5 if BEHIND could not be read. BEHIND needs the permission to read the topic: without it, there is only a note.`,
		Example:           "  chronikctl group list\n  chronikctl group list 'billing*' -o json\n  chronikctl group list --type consumer,share",
		ValidArgsFunction: command.CompleteGroups(app),
		RunE: func(cmd *cobra.Command, patterns []string) error {
			for _, p := range patterns {
				if _, err := path.Match(p, ""); err != nil {
					return cli.Usagef("pattern %q: %v", p, err)
				}
			}
			var types []metaclient.GroupType
			for _, name := range typeNames {
				t, err := metaclient.ParseGroupType("--type", name)
				if err != nil {
					return err
				}
				types = append(types, t)
			}
			return command.WithCluster(cmd.Context(), app, func(ctx context.Context, c *metaclient.Client) error {
				return listGroups(ctx, app, c, &out, patterns, types)
			})
		},
	}
	out.Register(cmd)
	cmd.Flags().StringSliceVar(&typeNames, "type", nil, "only groups of these `types`: classic, consumer, share")
	_ = cmd.RegisterFlagCompletionFunc("type", command.CompleteList(completeTypes))
	return cmd
}

func completeTypes(*cobra.Command, []string, string) ([]string, cobra.ShellCompDirective) {
	return metaclient.GroupTypeNames(), cobra.ShellCompDirectiveNoFileComp
}

func listGroups(ctx context.Context, app *cli.App, c *metaclient.Client, out *cli.Output, patterns []string, types []metaclient.GroupType) error {
	listed, partial := c.ListGroups(ctx)
	if len(listed) == 0 && partial != nil {
		return partial
	}
	var names []string
	typeOf := map[string]metaclient.GroupType{}
	for _, g := range listed {
		if command.MatchesAny(g.Name, patterns) && (len(types) == 0 || slices.Contains(types, g.Type)) {
			names, typeOf[g.Name] = append(names, g.Name), g.Type
		}
	}
	groups := []metaclient.Group{}
	if len(names) > 0 {
		var err error
		if groups, err = c.Groups(ctx, app.Now(), names...); err != nil {
			return err
		}
	}
	for i := range groups {
		groups[i].Type = cmp.Or(groups[i].Type, typeOf[groups[i].Name]) // of a group that could not be described
	}
	if err := app.Print(out, groupListView(groups, out.Human())); err != nil {
		return err
	}
	command.NoteFiltered(ctx, app, c, command.Groups)
	return incomplete(app, groups, partial)
}

// incomplete returns the error of a command that has printed groups, or nil if they are complete.
// partial says why some groups may be missing.
func incomplete(app *cli.App, groups []metaclient.Group, partial error) error {
	err := command.Partly(cmp.Or(partial, unknownParts(app, groups)))
	coordinatorFailed := partial != nil || slices.ContainsFunc(groups, func(g metaclient.Group) bool {
		return cli.ExitCode(g.Err()) == cli.ExitUnreachable
	})
	var e *cli.Error
	if coordinatorFailed && errors.As(err, &e) {
		e.Next = "chronikctl status   (shows why a coordinator is not available)"
	}
	return err
}

// unknownParts returns an error if a lag or an age could not be read. For an age that this user can
// never learn it prints a note, so that the permission to describe stays enough to monitor the lag.
func unknownParts(app *cli.App, groups []metaclient.Group) error {
	failed, withheld := metaclient.UnknownAges(groups)
	if withheld != nil {
		app.Hintf("note: %s", cli.Printable(withheld.Error()))
	}
	return cmp.Or(metaclient.UnknownLag(groups), failed)
}

// groupState returns the state of a group with its severity.
func groupState(g *metaclient.Group) cli.Cell {
	switch g.State {
	case "Stable", "Assigning", "Reconciling":
		return cli.Cell{Text: g.State, Level: cli.LevelGood}
	case "Unknown":
		return cli.Cell{Text: g.State, Level: cli.LevelBad}
	case "PreparingRebalance", "CompletingRebalance":
		return cli.Cell{Text: g.State, Level: cli.LevelWarn}
	}
	return cli.Cell{Text: g.State}
}

// lagText describes the lag of a group in a sentence.
func lagText(g *metaclient.Group) string {
	switch {
	case g.Lag < 0:
		return "lag unknown"
	case g.LagError != "":
		return "lag at least " + cli.Plural(g.Lag, "record")
	}
	return "lag " + cli.Plural(g.Lag, "record")
}

// groupListView marks a lower bound in the column LAG for people, and only in the column ERROR for programs.
func groupListView(groups []metaclient.Group, human bool) cli.View {
	grid := &cli.Grid{Empty: "no groups", Columns: []cli.Column{{Title: "GROUP"}, {Title: "STATE"}, {Title: "MEMBERS", Right: true}, {Title: "TOPICS", Right: true},
		{Title: "LAG", Right: true}, {Title: "BEHIND", Plain: "behind_ms", Right: true}, {Title: "COORDINATOR", Right: true, Wide: true}, {Title: "PROTOCOL", Wide: true}, {Title: "ERROR", Wide: true},
		{Title: "TYPE"}}}
	v := cli.View{Kind: "GroupList", Doc: groups, Table: grid}
	for i := range groups {
		g := &groups[i]
		members := fmt.Sprint(len(g.Members))
		if g.MembersHidden {
			members = "-"
		}
		grid.Add(g.Name, groupState(g), members, len(g.Topics()), command.AtLeast(command.CountOrDash(g.Lag), human && g.LagError != ""), command.BehindCell(g.BehindMs),
			command.LeaderOf(g.Coordinator), command.OrDash(g.Protocol), cmp.Or(g.LagError, g.BehindError), command.OrDash(string(g.Type)))
		v.Names = append(v.Names, "group/"+g.Name)
	}
	return v
}

// groupNames returns the names of groups given as arguments, which may have the form that --output name prints.
func groupNames(args []string) []string {
	names := make([]string, len(args))
	for i, a := range args {
		names[i] = strings.TrimPrefix(a, "group/")
	}
	slices.Sort(names)
	return slices.Compact(names)
}

func groupDescribeCommand(app *cli.App) *cobra.Command {
	var out cli.Output
	cmd := &cobra.Command{
		Use: "describe GROUP...", Short: "Show the members, offsets and lag of groups by partition",
		Long: `Show the members, offsets and lag of groups by partition.

LAG is the number of records between the committed offset and the end of the partition, or all of its records if no offset is committed. BEHIND is the age of the next record to read.
Lines that begin with "why" name what is known about the cause: no members, a rebalance, partitions without a member, no commits, or one hot partition.

A share group has a start offset instead, below which it has finished all records. Its LAG leaves out later records that it has finished too.

Consumer and share groups also show their epochs and members. TARGET is what a member will read when a rebalance is complete, and
/EXPRESSION/ a subscription by regular expression. -o wide adds the ids of members, and the members of classic groups.`,
		Example: "  chronikctl group describe billing\n  chronikctl group describe billing -o json",
		Args:    cobra.MinimumNArgs(1), ValidArgsFunction: command.CompleteGroups(app),
		RunE: func(cmd *cobra.Command, args []string) error {
			return command.WithCluster(cmd.Context(), app, func(ctx context.Context, c *metaclient.Client) error {
				groups, err := c.RequireGroups(ctx, app.Now(), groupNames(args)...)
				if err != nil {
					return err
				}
				c.ReadCommitAges(ctx, groups)
				if err := app.Print(&out, groupDescribeView(groups, app.Now(), out.Format == cli.Wide)); err != nil {
					return err
				}
				return incomplete(app, groups, nil)
			})
		},
	}
	out.Register(cmd)
	return cmd
}

// groupDoc is a group in `group describe`.
type groupDoc struct {
	metaclient.Group
	Causes []lagCause `json:"causes,omitempty"`
}

func groupDescribeView(groups []metaclient.Group, now time.Time, wide bool) cli.View {
	flat, docs := groupGrid(true), make([]groupDoc, len(groups))
	v := cli.View{Kind: "GroupDescription", Doc: docs, Table: flat}
	for i := range groups {
		docs[i] = groupDoc{groups[i], lagCauses(&groups[i], now)}
		v.Names = append(v.Names, "group/"+groups[i].Name)
		addGroupPartitions(flat, &groups[i], true)
	}
	v.Text = func(w io.Writer, st cli.Style) error {
		for i := range groups {
			if i > 0 {
				fmt.Fprintln(w)
			}
			if err := writeGroup(w, st, &groups[i], docs[i].Causes, wide); err != nil {
				return err
			}
		}
		return nil
	}
	return v
}

func writeGroup(w io.Writer, st cli.Style, g *metaclient.Group, causes []lagCause, wide bool) error {
	state := groupState(g)
	facts := []string{g.MembersText(), lagText(g)}
	switch {
	case g.Lag <= 0 || g.LagError != "":
	case g.BehindError != "":
		facts = append(facts, "age unknown")
	default:
		facts = append(facts, command.Behind(g.BehindMs)+" behind")
	}
	if g.Coordinator >= 0 {
		facts = append(facts, fmt.Sprintf("coordinator node %d", g.Coordinator))
	}
	details := typeFacts(g)
	if g.Epoch == nil { // they are few
		facts, details = append(facts, details...), nil
	}
	if _, err := fmt.Fprintf(w, "%s   %s   %s\n", st.Bold("group "+cli.Printable(g.Name)), st.Mark(state.Level, state.Text), st.Dim(strings.Join(facts, " · "))); err != nil {
		return err
	}
	if len(details) > 0 {
		fmt.Fprintln(w, st.Dim(strings.Join(details, " · ")))
	}
	if g.Error != "" {
		fmt.Fprintln(w, st.Mark(cli.LevelBad, cli.Printable(g.Error)))
	}
	for _, c := range causes {
		fmt.Fprintln(w, st.Bold("why:"), cli.Printable(c.Text))
	}
	grid := groupGrid(false)
	addGroupPartitions(grid, g, false)
	grid.Empty = noOffsets(g)
	if g.Type == metaclient.ShareGroup {
		titles := map[string]string{"COMMITTED": "START OFFSET", "START": "LOG START"}
		for i, column := range grid.Columns {
			grid.Columns[i].Title = cmp.Or(titles[column.Title], column.Title)
		}
	}
	if err := grid.Write(w, st, wide); err != nil {
		return err
	}
	return writeMembers(w, st, g, wide)
}

// noOffsets returns the text in place of an empty table of partitions.
func noOffsets(g *metaclient.Group) string {
	if g.LagError != "" {
		return "no " + g.OffsetsNoun() + " could be read"
	}
	return "no " + g.OffsetsNoun()
}

func groupGrid(withGroup bool) *cli.Grid {
	g := &cli.Grid{Empty: "no committed offsets", Columns: []cli.Column{{Title: "TOPIC"}, {Title: "PARTITION", Right: true}, {Title: "COMMITTED", Right: true},
		{Title: "END", Right: true}, {Title: "LAG", Right: true}, {Title: "BEHIND", Plain: "behind_ms", Right: true}, {Title: "CLIENT"}, {Title: "HOST"}, {Title: "NOTE"}, {Title: "START", Right: true, Wide: true}}}
	if withGroup {
		g.Columns = slices.Concat([]cli.Column{{Title: "GROUP"}}, g.Columns, []cli.Column{{Title: "TYPE"}})
	}
	return g
}

func addGroupPartitions(grid *cli.Grid, g *metaclient.Group, withGroup bool) {
	for i := range g.Partitions {
		p := &g.Partitions[i]
		client, host := p.ClientID, p.Host
		if p.Members > 1 && !withGroup {
			client, host = cli.Plural(p.Members, "member"), ""
		}
		row := []any{p.Topic, p.Partition, command.CountOrDash(p.Committed), command.CountOrDash(p.End), command.CountOrDash(p.Lag), command.BehindCell(p.BehindMs), command.OrDash(client), command.OrDash(host),
			partitionNote(g, p), command.CountOrDash(p.Start)}
		if withGroup {
			row = slices.Concat([]any{g.Name}, row, []any{command.OrDash(string(g.Type))})
		}
		grid.Add(row...)
	}
}

// partitionNote explains what is unusual about a group's position.
func partitionNote(g *metaclient.Group, p *metaclient.GroupPartition) cli.Cell {
	switch {
	case p.Error != "":
		return cli.Cell{Text: p.Error, Level: cli.LevelBad}
	case p.DeletedUnread > 0:
		return cli.Cell{Text: cli.Plural(p.DeletedUnread, "record") + " deleted before the group read them", Level: cli.LevelWarn}
	case p.NoRecords:
		return cli.Cell{Text: "only markers, aborted records or gaps are left"}
	case p.Committed < 0 && g.Type == metaclient.ShareGroup:
		return cli.Cell{Text: "no start offset yet"}
	case p.Committed < 0 && p.Lag > 0:
		return cli.Cell{Text: "no committed offset", Level: cli.LevelWarn}
	case p.Committed > p.End && p.End >= 0:
		return cli.Cell{Text: "committed beyond the end", Level: cli.LevelWarn}
	case stalled(p) && g.HasMembers():
		return cli.Cell{Text: "no commit for " + command.Behind(*p.CommitAgeMs), Level: cli.LevelWarn}
	case p.BehindError != "":
		return cli.Cell{Text: "age unknown: " + p.BehindError, Level: cli.LevelWarn}
	}
	return cli.Cell{}
}

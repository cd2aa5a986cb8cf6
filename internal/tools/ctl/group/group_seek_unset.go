package group

import (
	"context"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// nothingToSeek returns the error for a plan without partitions.
func nothingToSeek(o *seekOptions, g *metaclient.Group, some command.Selection) error {
	if o.toGroup != "" {
		from := strings.TrimPrefix(o.toGroup, "group/")
		return cli.Failf("group %s has no offsets there", from).WithNext("%s", cli.Ctl("group describe", from))
	}
	e := cli.Failf("group %s has no %s there", g.Name, g.OffsetsNoun())
	if !relative(o.to) {
		return e.WithNext("%s", cli.Ctl("group describe", g.Name))
	}
	return e.WithNext("count from the start or the end instead: %s", seekAgain(g, some, absolute(o.to)))
}

// absolute turns +N into start+N, and -N into end-N.
func absolute(to string) string {
	if to[0] == '+' {
		return "start" + to
	}
	return "end" + to
}

func seekAgain(g *metaclient.Group, some command.Selection, to string) cli.Command {
	next := cli.Ctl("group seek", g.Name, selectionArgs(some)).With("--to", to)
	if g.Type == metaclient.ShareGroup {
		return next.With("--type", "share")
	}
	return next
}

// selectionArgs returns a selection in the form TOPIC[:PARTITIONS].
func selectionArgs(some command.Selection) (args []string) {
	for _, t := range some.Topics() {
		var numbers []string
		for _, n := range slices.Sorted(slices.Values(some[t])) {
			numbers = append(numbers, strconv.Itoa(int(n)))
		}
		args = append(args, strings.TrimSuffix(t+":"+strings.Join(numbers, ","), ":"))
	}
	return args
}

func selectionText(some command.Selection) string { return strings.Join(selectionArgs(some), " ") }

// planCopy takes the offsets of another group. Between consumer groups, a partition without an offset is left out, because the clients decide
// where they begin. Those of a share group do not, so with one on either side the partition is set to where the other group's lag begins.
func planCopy(ctx context.Context, app *cli.App, c *metaclient.Client, from string, g *metaclient.Group, committed map[command.PartitionID]metaclient.GroupPartition, some command.Selection) ([]seekRow, error) {
	other, err := c.RequireGroup(ctx, app.Now(), strings.TrimPrefix(from, "group/"))
	if err != nil {
		return nil, err
	}
	if err := requireOffsets(ctx, c, other, some); err != nil {
		return nil, err
	}
	fromShare := other.Type == metaclient.ShareGroup
	fill := fromShare || g.Type == metaclient.ShareGroup
	atEnd := fromShare && c.ShareResets(ctx, other.Name)[other.Name] == metaclient.ShareResetDefault
	rows, unset, finished := []seekRow{}, command.Selection{}, int64(0)
	for _, p := range other.Partitions {
		id, to := command.PartitionID{Topic: p.Topic, Partition: p.Partition}, p.Committed
		switch {
		case !some.Has(p.Topic, p.Partition) || to < 0 && p.Deleted():
			continue
		case to >= 0:
			finished += p.Progress() - p.Next()
		case !fill:
		case p.Error != "":
			return nil, &cli.Error{Code: cli.ExitUnreachable, What: "group " + other.Name + " has no offset in " + id.String() + ", which cannot be read: " + p.Error,
				Next: cli.Ctl("status").String()}
		case atEnd:
			to = p.End
		default:
			to = p.Start
		}
		if p.Committed < 0 {
			unset[p.Topic] = append(unset[p.Topic], p.Partition)
		}
		if to >= 0 {
			rows = append(rows, newSeekRow(id, committed, to))
		}
	}
	if len(unset) > 0 {
		app.Hintf("group %s has no %s in %s: %s", other.Name, other.OffsetsNoun(), selectionText(unset), unsetOutcome(g.Name, fill, atEnd))
	}
	if finished > 0 {
		app.Hintf("group %s will also get %s that group %s has finished after its start offsets", g.Name, cli.Plural(finished, "record"), other.Name)
	}
	return rows, nil
}

func unsetOutcome(group string, fill, atEnd bool) string {
	switch {
	case !fill:
		return "group " + group + " is not changed there"
	case atEnd:
		return "it would begin at the end there, and so does group " + group
	}
	return "group " + group + " begins at the start there"
}

// explainRest names the partitions that a plan leaves without a position: all in the topics of a share group, and the selected ones that a
// relative position cannot move.
func explainRest(ctx context.Context, app *cli.App, c *metaclient.Client, o *seekOptions, g *metaclient.Group, some command.Selection, rows []seekRow) error {
	share, moved := g.Type == metaclient.ShareGroup, o.to != "" && relative(o.to)
	if !share && (!moved || len(some) == 0) {
		return nil
	}
	placed := kadm.TopicsSet{}
	for _, r := range rows {
		placed.Add(r.Topic, r.Partition)
	}
	topics := slices.Compact(slices.Sorted(slices.Values(append(placed.Topics(), some.Topics()...))))
	details, err := c.RequireTopics(ctx, topics...)
	if err != nil {
		return err
	}
	for _, p := range g.Partitions {
		if p.Committed >= 0 {
			placed.Add(p.Topic, p.Partition)
		}
	}
	rest := command.Selection{}
	for _, t := range topics {
		for _, n := range details[t].Partitions.Numbers() {
			if !placed.Lookup(t, n) && (share || some.Has(t, n)) {
				rest[t] = append(rest[t], n)
			}
		}
	}
	switch {
	case len(rest) == 0:
	case share:
		app.Hintf("share group %s gets no start offsets in %s, and begins there %s; to choose: %s", g.Name, selectionText(rest),
			shareBeginning(c.ShareResets(ctx, g.Name)[g.Name]), seekAgain(g, rest, "start"))
	default:
		app.Hintf("group %s has no committed offsets in %s, and is not changed there; to set them: %s", g.Name, selectionText(rest), seekAgain(g, rest, absolute(o.to)))
	}
	return nil
}

// shareBeginning describes a value of share.auto.offset.reset, which is empty if it is unknown.
func shareBeginning(reset string) string {
	switch reset {
	case metaclient.ShareResetDefault:
		return "at the end, which skips the existing records"
	case "":
		return "where its " + metaclient.ShareResetSetting + " says, by default at the end"
	}
	return "as " + metaclient.ShareResetSetting + "=" + reset + " says"
}

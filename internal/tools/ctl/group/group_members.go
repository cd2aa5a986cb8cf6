package group

import (
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// mostTopics is the number of topics that a cell names unless the output is wide.
const mostTopics = 3

// typeFacts returns the type of a group, and what only groups of that type have.
func typeFacts(g *metaclient.Group) (facts []string) {
	if g.Type != "" {
		facts = append(facts, string(g.Type)+" group")
	}
	if g.Epoch != nil {
		facts = append(facts, fmt.Sprintf("epoch %d", *g.Epoch), fmt.Sprintf("assignment epoch %d", *g.AssignmentEpoch))
	}
	if g.Assignor != "" {
		facts = append(facts, "assignor "+cli.Printable(g.Assignor))
	}
	if n := classicMembers(g); n > 0 && g.Type == metaclient.ConsumerGroup {
		facts = append(facts, "migrating: "+cli.Plural(n, "classic member"))
	}
	return facts
}

func classicMembers(g *metaclient.Group) (n int) {
	for i := range g.Members {
		if g.Members[i].Type == metaclient.ClassicGroup {
			n++
		}
	}
	return n
}

// writeMembers writes a table of the members. For a classic group it names only the idle ones, unless the output is wide.
func writeMembers(w io.Writer, st cli.Style, g *metaclient.Group, wide bool) error {
	switch {
	case g.MembersHidden:
		_, err := fmt.Fprintln(w, st.Dim("the members are hidden: some read topics that this user may not describe"))
		return err
	case len(g.Members) > 0 && (wide || g.Type != metaclient.ClassicGroup):
		fmt.Fprintln(w)
		return memberGrid(g, wide).Write(w, st, wide)
	}
	for _, m := range g.Members {
		if m.Partitions == 0 {
			fmt.Fprintf(w, "%s\n", st.Dim(fmt.Sprintf("member %s at %s has no partition", cli.Printable(m.ClientID), cli.Printable(m.Host))))
		}
	}
	return nil
}

func memberGrid(g *metaclient.Group, wide bool) *cli.Grid {
	grid := &cli.Grid{Columns: []cli.Column{{Title: "CLIENT"}, {Title: "HOST"}, {Title: "EPOCH", Right: true}, {Title: "SUBSCRIPTION"}, {Title: "ASSIGNMENT"}}}
	hasTarget := g.Type == metaclient.ConsumerGroup
	if hasTarget {
		grid.Columns = append(grid.Columns, cli.Column{Title: "TARGET"}, cli.Column{Title: "PROTOCOL"})
	}
	grid.Columns = append(grid.Columns, cli.Column{Title: "MEMBER", Wide: true}, cli.Column{Title: "INSTANCE", Wide: true}, cli.Column{Title: "RACK", Wide: true})
	for i := range g.Members {
		m, epoch := &g.Members[i], "-"
		if m.Epoch != nil {
			epoch = fmt.Sprint(*m.Epoch)
		}
		subscription := slices.Sorted(slices.Values(m.Topics))
		if m.Regex != "" {
			subscription = slices.Insert(subscription, 0, "/"+m.Regex+"/")
		}
		row := []any{command.OrDash(m.ClientID), command.OrDash(m.Host), epoch, someOf(subscription, wide), assignmentText(m.Assignment, wide)}
		if hasTarget {
			row = append(row, targetCell(m, wide), command.OrDash(string(m.Type)))
		}
		grid.Add(append(row, m.ID, command.OrDash(m.InstanceID), command.OrDash(m.Rack))...)
	}
	return grid
}

// targetCell shows the target assignment of a member that has not reached it.
func targetCell(m *metaclient.GroupMember, wide bool) cli.Cell {
	if maps.EqualFunc(m.Assignment, m.Target, slices.Equal) {
		return cli.Cell{Text: "reached"}
	}
	return cli.Cell{Text: assignmentText(m.Target, wide), Level: cli.LevelWarn}
}

// assignmentText formats partitions as the arguments of commands name them: orders:0,2,5-7.
func assignmentText(a metaclient.Assignment, wide bool) string {
	var topics []string
	for _, topic := range command.SortedTopics(a) {
		var runs []string
		for rest := a[topic]; len(rest) > 0; {
			n := 1
			for n < len(rest) && rest[n] == rest[n-1]+1 {
				n++
			}
			run := fmt.Sprint(rest[0])
			if n > 1 {
				run += fmt.Sprint("-", rest[n-1])
			}
			runs, rest = append(runs, run), rest[n:]
		}
		topics = append(topics, topic+":"+strings.Join(runs, ","))
	}
	return someOf(topics, wide)
}

func someOf(items []string, wide bool) string {
	switch {
	case len(items) == 0:
		return "none"
	case len(items) > mostTopics && !wide:
		return fmt.Sprintf("%s and %d more", strings.Join(items[:mostTopics], " "), len(items)-mostTopics)
	}
	return strings.Join(items, " ")
}

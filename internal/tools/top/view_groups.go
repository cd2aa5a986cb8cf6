package top

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

func newGroupList() list[GroupRate] {
	return list[GroupRate]{name: func(g *GroupRate) string { return g.Name }, orders: []order[GroupRate]{
		{"lag", func(a, b GroupRate) int { return cmp.Compare(b.Lag, a.Lag) }},
		{"time behind", func(a, b GroupRate) int { return cmp.Compare(b.BehindMs, a.BehindMs) }},
		{"records at risk", func(a, b GroupRate) int { return cmp.Compare(b.atRisk, a.atRisk) }},
		{"name", func(a, b GroupRate) int { return strings.Compare(a.Name, b.Name) }},
	}}
}

// selectGroups returns the groups that the filter selects.
func (m *model) selectGroups() []GroupRate {
	var out []GroupRate
	for _, g := range m.activity().Groups {
		if m.filter.empty() || m.filter.matchRow(g.Name, "state", g.State, "type", string(g.Type), "topic", strings.Join(g.Topics(), "\n")) {
			out = append(out, g)
		}
	}
	return out
}

// positionRow is the position of the open group in a partition.
type positionRow struct {
	metaclient.GroupPartition
	forecast
}

func newPositionList() list[positionRow] {
	return list[positionRow]{name: func(r *positionRow) string { return fmt.Sprintf("%s/%09d", r.Topic, r.Partition) }, orders: []order[positionRow]{
		{"lag", func(a, b positionRow) int { return cmp.Compare(b.Lag, a.Lag) }},
		{"time behind", func(a, b positionRow) int { return cmp.Compare(b.BehindMs, a.BehindMs) }},
		{"records at risk", func(a, b positionRow) int { return cmp.Compare(b.atRisk, a.atRisk) }},
		{"partition", func(positionRow, positionRow) int { return 0 }}, // by name
	}}
}

// openGroup returns the open group, or nil if it is gone.
func (m *model) openGroup() *GroupRate {
	i, ok := slices.BinarySearchFunc(m.activity().Groups, m.item, func(g GroupRate, name string) int { return strings.Compare(g.Name, name) })
	if !ok {
		return nil
	}
	return &m.activity().Groups[i]
}

// selectPositions returns the partitions of the open group that the filter selects.
func (m *model) selectPositions() []positionRow {
	var out []positionRow
	if g := m.openGroup(); g != nil {
		for i, p := range g.Group.Partitions {
			if m.filter.empty() || m.filter.matchRow(fmt.Sprintf("%s-%d %s %s", p.Topic, p.Partition, p.ClientID, p.Host), "topic", p.Topic) {
				out = append(out, positionRow{p, g.forecasts[i]})
			}
		}
	}
	return out
}

// groupTable shows type, state, lag and rates in 80 columns. groupSummary has the rest for the selected group.
var groupTable = []column{{title: "GROUP", name: true, width: 16, grow: true, most: 50}, {title: "TYPE", width: 8, priority: 3}, {title: "STATE", width: 13, priority: 2},
	{title: "MEMBERS", width: 7, right: true, priority: 9}, {title: "LAG", width: 13, right: true}, {title: "BEHIND", width: 7, right: true, priority: 1}, {title: "TREND", width: 12, priority: 8},
	{title: "READ/S", width: 6, right: true, priority: 4}, {title: "WRITTEN/S", width: 9, right: true, priority: 5},
	{title: "CAUGHT UP", width: 9, right: true, priority: 7}, {title: "DELETED UNREAD", width: 16, right: true, priority: 6}}

// groupsView shows all groups and the open transactions, or the open group.
func (m *model) groupsView(t theme, width, height int) []string {
	a := m.activity()
	if a.GroupsAt.IsZero() && a.GroupsErr == "" {
		text := "reading the groups"
		if m.asOfEvent() != nil {
			text = m.notSampled()
		}
		return []string{t.section("GROUPS", "", width), " " + t.dim.Render(cut(text, width-1))}
	}
	if m.item != "" {
		return m.groupView(t, width, height)
	}
	out := append([]string{t.section("GROUPS"+m.sampledAt(a.GroupsAt), m.groupList.note()+m.hint(t, "s sorts, enter opens"), width)}, m.groupTrouble(t, width)...)
	below := m.transactions(t, width, max(4, height/3))
	if m.groupList.size() == 0 {
		return append(append(out, " "+t.dim.Render(m.nothing("no groups"))), below...)
	}
	groups, at := m.groupList.window(height - len(out) - 2 - len(below))
	var rows [][]cell
	for i := range groups {
		g := &groups[i]
		members, lag, risk := count(len(g.Members)), cell{lagText(g.Lag, g.LagError != ""), t.plain}, t.risk(g.deleted(), &g.forecast)
		if g.MembersHidden {
			members = "-"
		}
		if g.Lag >= 0 && (g.deleted() > 0 || g.atRisk > 0) { // a narrow table has no column for it
			lag = cell{t.glyphs.warn + " " + lag.text, risk.style}
		}
		rows = append(rows, []cell{{printable(g.Name), t.plain}, {orDash(string(g.Type)), t.plain}, t.groupState(&g.Group), {members, t.plain}, lag, {behindTime(g.BehindMs), t.plain},
			{t.spark(g.Series, 12), t.accent}, t.shortRate(g.read), t.shortRate(g.written), t.caughtUp(g.Lag, &g.forecast), risk})
	}
	out = append(out, t.table(groupTable, rows, width, at)...)
	if g := m.groupList.current(); g != nil {
		out = append(out, " "+t.dim.Render(cut(t.groupSummary(g), width-1)))
	}
	return append(out, below...)
}

// shortRate formats a rate in six columns.
func (t theme) shortRate(v float64) cell {
	if v >= 99_999.5 {
		return cell{cli.Rate(v), t.plain}
	}
	return t.rate(v, false)
}

// groupSummary describes the selected group in a line, with the most urgent fact first.
func (t theme) groupSummary(g *GroupRate) string {
	var facts []string
	if g.deleted() > 0 || g.atRisk > 0 {
		facts = append(facts, t.glyphs.warn+" deleted unread: "+t.risk(g.deleted(), &g.forecast).text)
	}
	if when := t.caughtUp(g.Lag, &g.forecast).text; when != "-" {
		facts = append(facts, "caught up: "+when)
	}
	facts = append(facts, g.MembersText())
	if g.Epoch != nil {
		facts = append(facts, fmt.Sprintf("epoch %d", *g.Epoch))
	}
	if g.Assignor != "" {
		facts = append(facts, "assignor "+printable(g.Assignor))
	}
	return strings.Join(facts, " "+t.glyphs.dot+" ")
}

// groupTrouble describes what could not be read, and that the groups are out of date.
func (m *model) groupTrouble(t theme, width int) []string {
	a := m.activity()
	text := printable(a.GroupsErr)
	if age := a.knownAt.Sub(a.GroupsAt); !a.GroupsAt.IsZero() && age > 4*groupInterval {
		text = strings.TrimSuffix(cli.Age(age)+" old; "+text, "; ")
	}
	if text == "" {
		return nil
	}
	return []string{t.warn.Render(cut(" "+t.glyphs.warn+" "+text, width))}
}

func (t theme) groupState(g *metaclient.Group) cell {
	switch g.State {
	case "Stable", "Assigning", "Reconciling":
		return cell{t.glyphs.good + " " + g.State, t.good}
	case "Unknown":
		return cell{t.glyphs.bad + " " + g.State, t.bad}
	case "Empty", "Dead":
		return cell{t.glyphs.dot + " " + g.State, t.dim}
	}
	return cell{t.glyphs.warn + " " + strings.TrimSuffix(g.State, "Rebalance"), t.warn}
}

// deleted returns the number of offsets that were deleted before the group read them.
func (g *GroupRate) deleted() (n int64) {
	for i := range g.Group.Partitions {
		n += g.Group.Partitions[i].DeletedUnread
	}
	return n
}

// lagText formats the lag in several partitions.
func lagText(lag int64, incomplete bool) string {
	if incomplete {
		return atLeast(lag, cli.Count)
	}
	return cli.Count(lag)
}

func behindTime(ms int64) string {
	if ms < 0 {
		return "-"
	}
	return cli.Age(time.Duration(ms) * time.Millisecond)
}

// caughtUp shows the time until a lag is gone.
func (t theme) caughtUp(lag int64, f *forecast) cell {
	switch {
	case lag >= 0 && f.left == 0:
		return cell{"now", t.good}
	case lag < 0 || f.read < 0:
		return cell{"-", t.dim}
	case f.left < 0:
		return cell{"never", t.warn}
	}
	return cell{"in " + cli.Age(f.left), t.plain}
}

// risk shows how many records are lost to retention before they are read: those already deleted, or else the forecast
// and the time until the first loss.
func (t theme) risk(deleted int64, f *forecast) cell {
	switch {
	case deleted > 0:
		return cell{cli.Rate(float64(deleted)) + " already", t.bad}
	case f.atRisk > 0 && f.lossIn < time.Second:
		return cell{cli.Rate(float64(f.atRisk)) + " now", t.bad}
	case f.atRisk > 0:
		return cell{cli.Rate(float64(f.atRisk)) + " in " + cli.Age(f.lossIn), t.warn}
	case f.read < 0:
		return cell{"-", t.dim}
	}
	return cell{"0", t.dim}
}

var positionTable = []column{{title: "PARTITION", name: true, width: 18, grow: true, most: 50}, {title: "LAG", width: 11, right: true}, {title: "BEHIND", width: 7, right: true, priority: 1}, {title: "READ/S", width: 9, right: true, priority: 4},
	{title: "WRITTEN/S", width: 9, right: true, priority: 5}, {title: "CAUGHT UP", width: 9, right: true, priority: 2}, {title: "DELETED UNREAD", width: 16, right: true, priority: 3}, {title: "READ BY", width: 24, priority: 6}}

// groupView shows the position of the open group in each partition.
func (m *model) groupView(t theme, width, height int) []string {
	g := m.openGroup()
	if g == nil {
		return []string{t.section("GROUP "+printable(m.item), "", width), " " + t.dim.Render("this group does not exist any more (esc returns)")}
	}
	note := fmt.Sprintf("%s %s %s %s %s", g.State, t.glyphs.dot, g.MembersText(), t.glyphs.dot, cli.Plural(m.positionList.size(), "partition")+" "+m.positionList.by())
	if g.Type != "" {
		note = fmt.Sprintf("%s %s %s", g.Type, t.glyphs.dot, note)
	}
	out := append([]string{t.section("GROUP "+cutMiddle(printable(g.Name), width/2), note, width)}, m.groupTrouble(t, width)...)
	if g.Error != "" {
		out = append(out, t.warn.Render(cut(" "+t.glyphs.warn+" "+printable(g.Error), width)))
	}
	if m.positionList.size() == 0 {
		return append(out, " "+t.dim.Render(m.nothing("no "+g.OffsetsNoun())))
	}
	positions, at := m.positionList.window(height - len(out) - 1)
	var rows [][]cell
	for i := range positions {
		p := &positions[i]
		reader := cell{orDash(strings.TrimSpace(p.ClientID + " " + p.Host)), t.dim}
		if p.Members > 1 {
			reader.text = cli.Plural(p.Members, "member")
		}
		if p.Error != "" {
			reader = cell{printable(p.Error), t.warn}
		}
		rows = append(rows, []cell{{printable(fmt.Sprintf("%s-%d", p.Topic, p.Partition)), t.plain}, {dash(p.Lag), t.plain}, {behindTime(p.BehindMs), t.plain}, t.rate(p.read, false), t.rate(p.written, false),
			t.caughtUp(p.Lag, &p.forecast), t.risk(p.DeletedUnread, &p.forecast), reader})
	}
	return append(out, t.table(positionTable, rows, width, at)...)
}

var transactionTable = []column{{title: "OPEN FOR", width: 8, right: true}, {title: "TRANSACTIONAL ID", width: 16, grow: true, most: 50}, {title: "STATE", width: 13, priority: 1}, {title: "PRODUCER", width: 10, right: true, priority: 3},
	{title: "PARTITIONS", width: 30, priority: 2}}

// transactions lists the transactions that have been open for a long time: consumers that read committed records wait for them.
func (m *model) transactions(t theme, width, height int) []string {
	out := []string{"", t.section("TRANSACTIONS", fmt.Sprintf("open for more than %d s", int(longOpen.Seconds())), width)}
	s := m.activity()
	switch {
	case s.TxnsErr != "":
		if out = append(out, t.warn.Render(cut(" "+t.glyphs.warn+" "+printable(s.TxnsErr), width))); len(s.Transactions) == 0 {
			return out
		}
	case s.TxnsAt.IsZero():
		return append(out, " "+t.dim.Render("looking for them"))
	case len(s.Transactions) == 0:
		return append(out, " "+t.dim.Render("none"))
	}
	var rows [][]cell
	for _, x := range s.Transactions[:min(len(s.Transactions), max(1, height-len(out)-1))] {
		id, st := cell{printable(x.ID), t.plain}, cell{t.glyphs.warn + " " + x.State, t.warn}
		if x.Hanging() {
			id, st = cell{"no coordinator knows it", t.dim}, cell{t.glyphs.bad + " " + x.State, t.bad}
		} else if x.Coordinator < 0 {
			id = cell{"-", t.dim}
		}
		var where []string
		for _, p := range x.Partitions {
			where = append(where, fmt.Sprintf("%s-%d", p.Topic, p.Partition))
		}
		rows = append(rows, []cell{{behindTime(x.OpenMs), t.title}, id, st, {fmt.Sprint(x.ProducerID), t.plain}, {printable(strings.Join(where, " ")), t.dim}})
	}
	return append(out, t.table(transactionTable, rows, width, -1)...)
}

// topicReaders lists the groups that read the open topic, with their lag in it.
func (m *model) topicReaders(t theme, width, height int) []string {
	out := []string{t.section("GROUPS", "c shows all", width)}
	type reader struct {
		name string
		sum  metaclient.LagSum
	}
	var readers []reader
	groups := m.activity().Groups
	for i := range groups {
		g := &groups[i]
		r, reads := reader{name: g.Name}, false
		for _, p := range g.Group.Partitions {
			if p.Topic == m.item {
				r.sum.Add(&p)
				reads = true
			}
		}
		if reads {
			readers = append(readers, r)
		}
	}
	slices.SortStableFunc(readers, func(a, b reader) int { return cmp.Compare(b.sum.Lag(), a.sum.Lag()) })
	for _, r := range readers[:min(len(readers), height-1)] {
		out = append(out, cut(fmt.Sprintf(" %s behind  %s", right(lagText(r.sum.Lag(), r.sum.Incomplete), 12), printable(r.name)), width))
	}
	if len(readers) == 0 {
		text := "none"
		switch {
		case m.asOfEvent() != nil && m.activity().GroupsAt.IsZero():
			text = "no sample from that time"
		case m.activity().GroupsAt.IsZero():
			text = "reading the groups"
		case m.activity().GroupsErr != "":
			text = "none of those that could be read"
		}
		out = append(out, " "+t.dim.Render(text))
	}
	return out
}

// groupCommand returns the command for the selected group.
func (m *model) groupCommand() cli.Command {
	name := m.item
	if g := m.groupList.current(); name == "" && g != nil {
		name = g.Name
	}
	if name == "" {
		return cli.Ctl("group list")
	}
	return cli.Ctl("group describe", name)
}

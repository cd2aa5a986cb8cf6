package top

import (
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
)

var topicTable = []column{{title: "TOPIC", name: true, width: 24, grow: true, most: 64}, {title: "RECORDS/S", width: 10, right: true}, {title: "HEALTH", width: 22, priority: 2}, {title: "SIZE", width: 8, right: true, priority: 1},
	{title: "LAST MINUTE", width: 20, priority: 3}, {title: "PARTITIONS", width: 10, right: true, priority: 5}, {title: "REPLICAS", width: 8, right: true, priority: 7}, {title: "RECORDS", width: 15, right: true, priority: 6}}

// topicsView shows all topics, or the open one.
func (m *model) topicsView(t theme, width, height int) []string {
	if m.status() == nil && len(m.snap.Topics) == 0 {
		return m.noStatus(t)
	}
	if m.item != "" {
		return m.topicView(t, width, height)
	}
	note := m.topicList.note() + m.hint(t, "enter opens, r shows records")
	if m.asOfEvent() == nil {
		note = m.offsetsNote(t, note)
	}
	out := []string{t.section("TOPICS", note, width)}
	if m.snap.Offsets != "" && m.asOfEvent() == nil {
		out = append(out, t.warn.Render(cut(" "+t.glyphs.warn+" "+printable(m.snap.Offsets), width)))
	}
	if m.topicList.size() == 0 {
		return append(out, " "+t.dim.Render(m.nothing("no topics")))
	}
	topics, at := m.topicList.window(height - len(out) - 1)
	columns, stored := m.topicColumns()
	var rows [][]cell
	for i := range topics {
		r := &topics[i]
		rows = append(rows, []cell{{printable(r.Name), t.plain}, t.rate(r.Rate, r.Unread == r.Partitions), t.health(r.worst, r.troubled), {r.bytesText(), t.plain},
			{t.spark(r.Series, 20), t.accent}, {count(r.Partitions), t.plain}, {count(r.replicas), t.plain}, {r.recordsText(), t.plain}})
		if stored {
			rows[i] = append(rows[i], cell{r.storedText(), t.plain})
		}
	}
	return append(out, t.table(columns, rows, width, at)...)
}

// rate renders a rate in records per second, which is negative or unread if it is not known.
func (t theme) rate(v float64, unread bool) cell {
	switch {
	case v < 0 || unread:
		return cell{"-", t.dim}
	case v < 0.5:
		return cell{"0", t.dim}
	}
	return cell{cli.Count(int64(v + 0.5)), t.plain}
}

// nothing returns the message for an empty table.
func (m *model) nothing(text string) string {
	if m.filter.empty() {
		return text
	}
	return text + " match the filter (esc clears it)"
}

var partitionTable = []column{{title: "PARTITION", width: 9, right: true}, {title: "HEALTH", width: 18}, {title: "LEADER", width: 6, right: true, priority: 2}, {title: "RECORDS/S", width: 10, right: true, priority: 1},
	{title: "SIZE", width: 8, right: true, priority: 3}, {title: "RECORDS", width: 15, right: true, priority: 6}, {title: "IN SYNC", width: 14, grow: true, most: 30, priority: 4}, {title: "END", width: 15, right: true, priority: 7}}

// topicView shows the partitions of the open topic, the replicas of the selected one, and the topic's latest changes.
func (m *model) topicView(t theme, width, height int) []string {
	r := m.ratesOf(m.item)
	note := []string{cli.Plural(m.partitionList.size(), "partition") + " " + m.partitionList.by()}
	if r.Bytes >= 0 {
		note = append(note, right(r.bytesText(), 8)) // a fixed width, so that the rest of the line does not move
	}
	columns := partitionTable
	if r.Tiered {
		columns, note = localSizes(columns), append(note, "tiered, "+r.storedText()+" stored")
	}
	if r.Rate >= 0 {
		note = append(note, right(cli.Count(int64(r.Rate)), 7)+" records/s")
	}
	if m.hint(t, "r") != "" {
		note = append(note, "r records")
	}
	if s := m.settings(); s != "" {
		note = append(note, s)
	}
	out := []string{t.section("TOPIC "+cutMiddle(printable(m.item), width/2), printable(strings.Join(note, " "+t.glyphs.dot+" ")), width)}
	if m.partitionList.size() == 0 {
		text := "no partitions"
		if m.filter.empty() {
			text = "this topic does not exist"
		}
		return append(out, " "+t.dim.Render(m.nothing(text)))
	}
	free := height - len(out) - 1 - m.partitionList.size() // without scrolling the partitions
	below := m.topicDetails(t, width, max(free, min(height*3/5, height-4)))
	partitions, at := m.partitionList.window(height - len(out) - 1 - len(below))
	var rows [][]cell
	for i := range partitions {
		p := &partitions[i]
		leader := cell{fmt.Sprint(p.Leader), t.plain}
		if p.Leader < 0 {
			leader = cell{"none", t.bad}
		}
		rows = append(rows, []cell{{fmt.Sprint(p.Partition.Partition), t.title}, t.health(troubleOf(&p.Partition), 0), leader, t.rate(p.rate, false), {cli.Bytes(p.bytes), t.plain},
			{dash(p.records), t.plain}, {fmt.Sprintf("%d of %d: %s", len(p.ISR), len(p.Replicas), health.IDs(p.ISR)), t.plain}, {dash(p.end), t.dim}})
	}
	return append(append(out, t.table(columns, rows, width, at)...), below...)
}

// settings lists the settings of the open topic, as far as the metadata log is known.
func (m *model) settings() string {
	im := m.snap.Image
	if e := m.asOfEvent(); e != nil {
		im = m.around(e).after
	}
	if im == nil {
		return ""
	}
	var out []string
	for name, value := range im.Config(metadata.ResourceTopic, m.item) {
		out = append(out, name+"="+value)
	}
	slices.Sort(out)
	return strings.Join(out, " ")
}

// topicDetails shows the replicas of the selected partition, the topic's consumer groups and its latest changes: side by side, or one below
// the other.
func (m *model) topicDetails(t theme, width, height int) []string {
	if height < 4 {
		return nil
	}
	if width >= threeColumns {
		left := (width - 3) / 2
		block := m.replicas(t, left, height-1)
		if rest := height - 1 - len(block) - 1; rest >= 2 {
			block = append(append(block, ""), m.topicReaders(t, left, rest)...)
		}
		return append([]string{""}, beside(block, left, m.topicHistory(t, width-left-3, height-1), 3)...)
	}
	out := append([]string{""}, m.replicas(t, width, height-1)...)
	if rest := height - len(out) - 1; rest >= 2 {
		out = append(append(out, ""), m.topicReaders(t, width, min(rest, 3))...)
	}
	if rest := height - len(out) - 1; rest >= 2 {
		out = append(append(out, ""), m.topicHistory(t, width, min(rest, 6))...)
	}
	return out
}

// replicas shows where the replicas of the selected partition are, and how far they are behind.
func (m *model) replicas(t theme, width, height int) []string {
	p := m.partitionList.current()
	out := []string{t.section(fmt.Sprintf("REPLICAS of partition %d", p.Partition.Partition), fmt.Sprintf("epoch %d", p.LeaderEpoch), width)}
	for _, id := range p.Replicas {
		if len(out) == height {
			break
		}
		out = append(out, cut(fmt.Sprintf(" %s  %s", right(fmt.Sprintf("node %d", id), 9), m.replicaState(t, &p.Partition, id)), width))
	}
	return out
}

func (m *model) replicaState(t theme, p *health.Partition, id int32) string {
	word := func(st cell) string { return st.style.Render(st.text) }
	nodes := m.status().Nodes
	i := slices.IndexFunc(nodes, func(n health.Node) bool { return n.ID == id })
	lag := int64(-1)
	if m.asOfEvent() == nil {
		lag = m.lagOf(p, id)
	}
	behind := "not in sync"
	if lag >= 0 {
		behind = cli.Plural(lag, "record") + " behind"
	}
	switch {
	case i >= 0 && nodes[i].State != health.Up:
		return word(cell{t.glyphs.bad + " its node is down (" + string(nodes[i].State) + ")", t.bad})
	case slices.Contains(p.Damaged, id):
		return word(cell{t.glyphs.bad + " damaged, being rebuilt", t.bad})
	case id == p.Leader:
		return word(cell{t.glyphs.good + " leader", t.good})
	case slices.Contains(p.ISR, id):
		return word(cell{t.glyphs.good + " in sync", t.good})
	case slices.Contains(p.Adding, id):
		return word(cell{t.glyphs.warn + " being added, " + behind, t.warn})
	}
	return word(cell{t.glyphs.warn + " " + behind, t.warn})
}

// topicHistory lists the latest changes of the open topic, the newest first.
func (m *model) topicHistory(t theme, width, height int) []string {
	out := []string{t.section("HISTORY", "enter shows all", width)}
	s := m.snap
	if len(s.Events) == 0 {
		return append(out, " "+t.dim.Render(cut(m.logState(), width-1)))
	}
	for i := len(s.Events) - 1; i >= 0 && len(out) < height; i-- {
		if e := s.Events[i]; isOf(e.Key, m.item) && (m.asOf < 0 || e.Offset <= m.asOf) {
			out = append(out, m.eventLine(t, e, width))
		}
	}
	if len(out) == 1 {
		out = append(out, " "+t.dim.Render("no changes in the retained log"))
	}
	return out
}

// isOf reports whether an entity of the metadata belongs to a topic.
func isOf(key, topic string) bool {
	if rest, ok := strings.CutPrefix(key, "partition/"); ok {
		return rest[:max(0, strings.LastIndexByte(rest, '/'))] == topic
	}
	name, ok := strings.CutPrefix(strings.TrimPrefix(key, "config/"), "topic/")
	return ok && name == topic
}

// topicCommand returns the command for the selected topic or partition.
func (m *model) topicCommand() cli.Command {
	if m.item == "" {
		if r := m.topicList.current(); r != nil {
			return cli.Ctl("topic describe", r.Name)
		}
		return cli.Ctl("topic list")
	}
	if p := m.partitionList.current(); p != nil && troubleOf(&p.Partition) != fine {
		return cli.Ctl("partition status", m.item)
	}
	return cli.Ctl("topic describe", m.item)
}

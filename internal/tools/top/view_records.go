package top

import (
	"fmt"
	"strings"

	"github.com/charmbracelet/x/ansi"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// recordPane is the state of the screen with the newest records of a topic.
type recordPane struct {
	list[record]
	wanted watches // nil if there is no cluster to read
	watch  watch
	// shown and newest differ while paused. They are nil before the first answer.
	shown, newest *recordsMsg
}

func newRecordPane() recordPane {
	return recordPane{list: list[record]{name: func(r *record) string { return fmt.Sprint(r.partition, "/", r.offset) }, orders: []order[record]{
		{"arrival", newerFirst},
		{"size", func(a, b record) int { return b.size - a.size }},
	}}}
}

// topicRecords shows the newest records of the open or selected topic.
func (m *model) topicRecords() {
	name := m.item
	if r := m.topicList.current(); name == "" && r != nil {
		name = r.Name
	}
	if name != "" {
		m.visit(screenRecords, name, filter{})
	}
}

// watchRecords tells the reader which topic is on the screen, if that has changed, and forgets the records of the previous one.
func (m *model) watchRecords() {
	p, topic := &m.records, ""
	if m.screen == screenRecords && m.asOf < 0 {
		topic = m.item
	}
	if topic == p.watch.topic {
		return
	}
	p.watch, p.shown, p.newest, p.rows, p.selected = watch{topic, p.watch.number + 1}, nil, nil, nil, ""
	if p.wanted != nil {
		p.wanted.put(p.watch)
	}
}

func (m *model) takeRecords(msg recordsMsg) {
	if msg.watch == m.records.watch.number {
		m.records.newest = &msg
		m.refreshRecords()
	}
}

// refreshRecords lists the records that the filter selects. They stand still while paused, and while a row below the first is selected.
func (m *model) refreshRecords() {
	p := &m.records
	if p.shown == nil || !m.paused && p.selected == "" {
		p.shown = p.newest
	}
	var rows []record
	if p.shown != nil {
		for _, r := range p.shown.records {
			if m.filter.empty() || m.filter.matchRow(r.key+" "+r.value+" "+strings.Join(r.headers, " ")) {
				rows = append(rows, r)
			}
		}
	}
	p.show(rows)
}

var recordTable = []column{{title: "TIME", width: 12, priority: 2}, {title: "PART", width: 4, right: true, priority: 3}, {title: "OFFSET", width: 13, right: true, priority: 4},
	{title: "KEY", width: 14, priority: 1}, {title: "VALUE", width: 36, grow: true}}

// recordsView shows the newest records of the open topic, and the selected one in more detail.
func (m *model) recordsView(t theme, width, height int) []string {
	p := &m.records
	out := []string{t.section("RECORDS of "+cutMiddle(printable(m.item), width/3), m.recordsNote(t), width)}
	if p.shown != nil && p.newest.trouble != "" {
		out = append(out, hanging(t.warn, t.glyphs.warn, p.newest.trouble, width)...)
	}
	if p.size() == 0 {
		if why := m.noRecords(); why != "" {
			out = append(out, hanging(t.dim, "", why, width)...)
		}
		return out
	}
	var below []string
	if height >= 14 {
		below = m.recordDetails(t, p.current(), width, height/3)
	}
	records, at := p.window(height - len(out) - 1 - len(below))
	var rows [][]cell
	for i := range records {
		r := &records[i]
		rows = append(rows, []cell{{m.recordTime(r), t.dim}, {fmt.Sprint(r.partition), t.plain}, {cli.Count(r.offset), t.dim}, {r.key, t.accent}, {r.value, t.plain}})
	}
	out = append(out, t.table(recordTable, rows, width, at)...)
	return append(append(out, make([]string, max(0, height-len(out)-len(below)))...), below...)
}

func (m *model) recordsNote(t theme) string {
	p := &m.records
	if p.shown == nil || len(p.shown.records) == 0 {
		return ""
	}
	note := []string{p.note()}
	if p.selected != "" {
		note = []string{"held; home follows again"}
	}
	if p.shown.skipped > 0 {
		note = append(note, cli.Rate(float64(p.shown.skipped))+" skipped")
	}
	if p.shown.waiting > 0 {
		note = append(note, cli.Plural(p.shown.waiting, "partition")+" to read")
	}
	return strings.Join(note, " "+t.glyphs.dot+" ")
}

// noRecords explains an empty list, unless an error does.
func (m *model) noRecords() string {
	switch p := &m.records; {
	case m.snap.Replay:
		return "a recording contains no records (! shows the command that reads them)"
	case m.asOf >= 0:
		return "records are shown only live (0 returns to live)"
	case p.shown == nil:
		return "reading the newest records"
	case len(p.shown.records) > 0:
		return m.nothing("no records")
	case p.newest.trouble == "":
		return "no records near the end of the topic; new ones appear here"
	}
	return ""
}

// recordTime returns the time of day, or the date of a record from another day.
func (m *model) recordTime(r *record) string {
	const date = "2006-01-02"
	switch at := r.time.In(m.snap.At.Location()); {
	case at.UnixMilli() <= 0:
		return "-"
	case at.Format(date) != m.snap.At.Format(date):
		return at.Format(date)
	default:
		return at.Format("15:04:05.000")
	}
}

// recordDetails returns exactly height lines, so that the table above keeps its size.
func (m *model) recordDetails(t theme, r *record, width, height int) []string {
	note := fmt.Sprintf("partition %d, offset %s, %s", r.partition, cli.Count(r.offset), cli.Bytes(int64(r.size)))
	out := []string{t.section("RECORD", note, width)}
	field := func(name, text string, most int) {
		lines := strings.Split(ansi.Hardwrap(text, width-10, true), "\n")
		if len(lines) > most {
			lines = append(lines[:most-1], cut(lines[most-1]+lines[most], width-10))
		}
		for _, l := range lines {
			out, name = append(out, " "+t.dim.Render(fit(name, 8))+l), ""
		}
	}
	field("key", r.key, max(1, height/5))
	if len(r.headers) > 0 {
		field("headers", strings.Join(r.headers, "  "), max(1, height/5))
	}
	field("value", r.value, max(1, height-len(out)))
	return append(out, make([]string, max(0, height-len(out)))...)
}

package top

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient/logreader"
)

// overview shows throughput, health, nodes, topics, groups and the latest events.
func (m *model) overview(t theme, width, height int) []string {
	if e := m.asOfEvent(); e != nil {
		return m.overviewAsOf(t, e, width, height)
	}
	s := m.snap
	if s.Status == nil {
		if s.Cluster != "" {
			return []string{" " + t.dim.Render("no data yet; retrying every second")}
		}
		return nil
	}
	var gap []string
	if height >= roomy {
		gap = []string{""}
	}
	out := slices.Concat(m.summary(t, width, height >= roomy), m.racks(t, width), m.heals(t, width))
	if findings := m.findings(t, width, max(2, height/4)); len(findings) > 0 {
		out = slices.Concat(out, gap, findings)
	}
	fits := height - len(out) - len(gap) - 2 // minus the section's title and the table's header
	lists := 2 * (len(gap) + 3)              // the least that topics, groups and events need
	out = slices.Concat(out, gap, m.nodes(t, width, max(1, min(fits, max(3, min(height/4, fits-lists))))))
	if room := height - len(out) - len(gap) - 2; len(s.Status.Mirrors) > 0 && room > 0 {
		out = slices.Concat(out, gap, m.mirrors(t, width, min(room, max(1, height/8))))
	}
	if room := height - len(out) - len(gap); s.Status.Store != nil && room >= 2 {
		out = slices.Concat(out, gap, m.store(t, width, min(room, max(3, height/6))))
	}
	if height-len(out) < len(gap)+3 {
		return out
	}
	rest := height - len(out) - 2*len(gap)
	out = slices.Concat(out, gap, m.topicsAndGroups(t, width, max(3, rest-max(2, rest*2/5))))
	if rest = height - len(out) - len(gap); rest >= 2 {
		out = slices.Concat(out, gap, m.newestEvents(t, width, rest))
	}
	return out
}

// roomy is the height from which the overview has blank lines between its sections, and all counts.
const roomy = 26

// summary shows the throughput and the counts of the cluster.
func (m *model) summary(t theme, width int, all bool) []string {
	if width < twoColumns {
		return append(m.throughputLine(t, width), m.countLine(t, width))
	}
	const right = 30
	counts, left := m.counts(t, right, all), width-right-3
	return beside(m.throughput(t, left, len(counts)-2), left, counts, 3)
}

// topicsAndGroups shows the busiest topics and the groups with the most lag, side by side if they fit.
func (m *model) topicsAndGroups(t theme, width, height int) []string {
	if width >= twoColumns {
		left := (width - 3) * 55 / 100
		return beside(m.topics(t, left, height), left, m.laggingGroups(t, width-left-3, height), 3)
	}
	topics := m.topics(t, width, max(3, height/2))
	return append(topics, m.laggingGroups(t, width, max(3, height-len(topics)))...)
}

var lagColumns = []column{{title: "GROUP", name: true, width: 12, grow: true}, {title: "LAG", width: 11, right: true}, {title: "BEHIND", width: 7, right: true, priority: 1},
	{title: "TREND", width: 12, priority: 3}, {title: "CAUGHT UP", width: 9, right: true, priority: 2}}

func (m *model) laggingGroups(t theme, width, height int) []string {
	note, empty := m.lagList.note(), m.nothing("no groups")
	switch {
	case len(m.groupTrouble(t, width)) > 0 && m.lagList.size() == 0:
		note, empty = t.warn.Render(t.glyphs.warn+" incomplete"), "none that could be read"
	case len(m.groupTrouble(t, width)) > 0:
		note = t.warn.Render(t.glyphs.warn+" incomplete") + t.dim.Render(", by lag")
	case m.snap.GroupsAt.IsZero():
		note, empty = "", "reading the groups"
	}
	out := []string{t.section("GROUPS", note, width)}
	if m.lagList.size() == 0 {
		return append(out, " "+t.dim.Render(cut(empty, width-1)))
	}
	var rows [][]cell
	for i := range min(m.lagList.size(), height-2) {
		g := &m.lagList.rows[i]
		rows = append(rows, []cell{{printable(g.Name), t.plain}, {lagText(g.Lag, g.LagError != ""), t.plain}, {behindTime(g.BehindMs), t.plain},
			{t.spark(g.Series, 12), t.accent}, t.caughtUp(g.Lag, &g.forecast)})
	}
	return append(out, t.table(lagColumns, rows, width, -1)...)
}

func (m *model) throughput(t theme, width, rows int) []string {
	s := m.snap
	head := t.section("THROUGHPUT", m.offsetsNote(t, "records per second, all topics"), width)
	big := " " + t.title.Render(fmt.Sprintf("%12s", cli.Count(int64(s.Rate)))) + t.dim.Render(fmt.Sprintf("   peak %s   last %s", cli.Rate(s.Peak), cli.Age(s.Span)))
	out := []string{head, big}
	for _, l := range t.chart(s.Series, width-2, rows) {
		out = append(out, " "+t.accent.Render(l))
	}
	return out
}

// offsetsNote returns a warning if the offsets are incomplete or out of date, and otherwise the text what.
func (m *model) offsetsNote(t theme, what string) string {
	s := m.snap
	age := s.At.Sub(s.TopicsAt)
	switch {
	case s.TopicsAt.IsZero() && s.Status != nil:
		return "reading the topics' offsets"
	case age > staleOther+m.slack:
		return t.warn.Render(fmt.Sprintf("%s %s old", t.glyphs.warn, cli.Age(age)))
	case s.Unread == 1:
		return t.warn.Render(t.glyphs.warn + " 1 partition unread")
	case s.Unread > 0:
		return t.warn.Render(fmt.Sprintf("%s %s partitions unread", t.glyphs.warn, count(s.Unread)))
	}
	return what
}

func (m *model) throughputLine(t theme, width int) []string {
	s := m.snap
	return []string{t.section("THROUGHPUT", m.offsetsNote(t, "records/s"), width),
		" " + t.title.Render(fmt.Sprintf("%10s", cli.Count(int64(s.Rate)))) + "  " + t.accent.Render(t.spark(s.Series, width-15))}
}

// counts shows the numbers of the cluster. Unless all is set, only the worst state of partitions has a row.
func (m *model) counts(t theme, width int, all bool) []string {
	s := m.snap.Status
	up := 0
	for _, n := range s.Nodes {
		if n.State == health.Up {
			up++
		}
	}
	row := func(name, value string, st style) string {
		return " " + spread(t.dim.Render(name), st.Render(value), width-1)
	}
	level := func(n int, bad style) style {
		if n > 0 {
			return bad
		}
		return t.plain
	}
	offset := "-"
	if s.Quorum != nil {
		offset = cli.Count(s.Quorum.HighWatermark)
	}
	rows := []string{t.section("CLUSTER", "", width),
		row("nodes up", fmt.Sprintf("%d of %d", up, len(s.Nodes)), level(len(s.Nodes)-up, t.bad)),
		row("topics / partitions", fmt.Sprintf("%s / %s", count(s.Counts.Topics), count(s.Counts.Partitions)), t.plain),
		row("under-replicated", count(s.Counts.UnderReplicated), level(s.Counts.UnderReplicated, t.warn)),
		row("offline", count(s.Counts.Offline), level(s.Counts.Offline, t.bad))}
	switch c := s.Counts; {
	case all:
	case c.Offline > 0:
		return slices.Delete(rows, 3, 4)
	case c.UnderMinISR > 0, c.UnderReplicated == 0 && c.AtMinISR > 0:
		rows = rows[:3]
	default:
		return rows[:4]
	}
	switch c := s.Counts; { // the last row shows a problem if there is one
	case c.UnderMinISR > 0:
		return append(rows, row("under min ISR", count(c.UnderMinISR), t.bad))
	case c.AtMinISR > 0:
		return append(rows, row("at min ISR", count(c.AtMinISR), t.warn))
	}
	return append(rows, row("metadata offset", offset, t.plain))
}

func (m *model) countLine(t theme, width int) string {
	c := m.snap.Status.Counts
	text := fmt.Sprintf(" %s topics %s %s partitions %s %d under-replicated %s %d offline", count(c.Topics), t.glyphs.dot, count(c.Partitions), t.glyphs.dot, c.UnderReplicated, t.glyphs.dot, c.Offline)
	if c.UnderMinISR > 0 {
		text += fmt.Sprintf(" %s %d under min ISR", t.glyphs.dot, c.UnderMinISR)
	}
	if c.AtMinISR > 0 {
		text += fmt.Sprintf(" %s %d at min ISR", t.glyphs.dot, c.AtMinISR)
	}
	return t.dim.Render(cut(text, width))
}

var nodeColumns = []column{{title: "NODE", width: 4, right: true}, {title: "STATE", width: 13}, {title: "ROLE", width: 10, priority: 2}, {title: "ADDRESS", width: 15, grow: true, priority: 3},
	{title: "RTT", width: 7, right: true, priority: 4}, {title: "METADATA", width: 9, right: true, priority: 5}, {title: "LAG", width: 6, right: true, priority: 1}, {title: "HASH", width: 8, priority: 2},
	{title: "LEADERS", width: 7, right: true, priority: 6}, {title: "REPLICAS", width: 8, right: true, priority: 7}, {title: "DATA", width: 8, right: true, priority: 8}, {title: "FREE", width: 8, right: true, priority: 9}}

func (m *model) nodes(t theme, width, limit int) []string {
	var rows [][]cell
	nodes := m.snap.Status.Nodes
	for _, n := range nodes[:min(limit, len(nodes))] {
		rtt := "-"
		if n.RTTMs >= 0 {
			rtt = cli.Duration(time.Duration(n.RTTMs * float64(time.Millisecond)))
		}
		rows = append(rows, []cell{{fmt.Sprint(n.ID), t.title}, t.nodeState(&n), {n.Role, t.plain}, {printable(n.Address), t.dim}, {rtt, t.plain},
			{dash(n.MetadataOffset), t.plain}, {dash(n.MetadataLag), t.plain}, {shortHash(n.EntryHash), t.dim}, {count(n.Leaders), t.plain}, {count(n.Replicas), t.plain},
			{cli.Bytes(n.UsedBytes), t.plain}, {cli.Bytes(n.FreeBytes), t.plain}})
	}
	note := ""
	if hidden := len(nodes) - len(rows); hidden > 0 {
		note = fmt.Sprintf("and %d more", hidden)
	}
	return append([]string{t.section("NODES", note, width)}, t.table(nodeColumns, rows, width, -1)...)
}

var topicColumns = []column{{title: "TOPIC", name: true, width: 12, grow: true}, {title: "RECORDS/S", width: 10, right: true}, {title: "LAST MINUTE", width: 20, priority: 1},
	{title: "PARTITIONS", width: 10, right: true, priority: 3}, {title: "RECORDS", width: 14, right: true, priority: 2}}

func (m *model) topics(t theme, width, height int) []string {
	out := []string{t.section("TOPICS", m.topicList.note(), width)}
	if m.snap.Offsets != "" && height > 3 { // else the title of the throughput has a warning
		out = append(out, t.warn.Render(cut(" "+t.glyphs.warn+" "+printable(m.snap.Offsets), width)))
		height--
	}
	if m.topicList.size() == 0 {
		return append(out, " "+t.dim.Render("no topics"))
	}
	var rows [][]cell
	for _, tr := range m.topicList.rows[:min(m.topicList.size(), max(0, height-2))] {
		rows = append(rows, []cell{{printable(tr.Name), t.plain}, t.rate(tr.Rate, tr.Unread == tr.Partitions), {t.spark(tr.Series, 20), t.accent}, {count(tr.Partitions), t.plain}, {tr.recordsText(), t.plain}})
	}
	return append(out, t.table(topicColumns, rows, width, -1)...)
}

// bookkeeping reports whether an entry only maintains the log or the cluster's own tables, and changes nothing that users see.
func (e *Event) bookkeeping() bool {
	switch e.Event.(type) {
	case *metadata.ProducerIDsAllocated, *metadata.TombstonesPurged, *metadata.MirrorProgressRecorded:
		return true
	}
	return e.Type == "noop" || e.Type == logreader.TypeImageHash
}

// newestEvents lists the latest events, newest first. Bookkeeping is shown only on request, or if a filter selects it.
func (m *model) newestEvents(t theme, width, height int) []string {
	s := m.snap
	var lines []string
	recent, hidden := 0, 0
	for _, i := range slices.Backward(m.events()) {
		e := &s.Events[i]
		old := s.At.Sub(e.Time) >= time.Minute
		if old && len(lines) == height-1 {
			break
		}
		if !m.bookkeeping && m.filter.empty() && e.bookkeeping() {
			hidden++
			continue
		}
		if !old {
			recent++
		}
		if len(lines) < height-1 {
			lines = append(lines, m.eventLine(t, *e, width))
		}
	}
	if len(s.Events) == 0 {
		lines = []string{" " + t.dim.Render(cut(m.logState(), width-1))}
	}
	return append([]string{t.section("NEWEST EVENTS", cmp.Or(m.behind(t), m.eventsNote(t, recent, hidden)), width)}, lines...)
}

func (m *model) eventsNote(t theme, recent, hidden int) string {
	var note []string
	if recent > 0 {
		note = append(note, count(recent)+" in the last minute")
	}
	switch {
	case m.bookkeeping:
		note = append(note, "b hides bookkeeping")
	case hidden > 0 && m.bare:
		note = append(note, "without bookkeeping")
	case hidden > 0:
		note = append(note, "b shows bookkeeping")
	}
	return strings.Join(note, " "+t.glyphs.dot+" ")
}

// eventLine shows an event with its age.
func (m *model) eventLine(t theme, e Event, width int) string {
	age := "-"
	if when := e.Time; !when.IsZero() {
		age = cli.Age(m.snap.At.Sub(when))
	}
	return cut(fmt.Sprintf(" %s %s  %s", right(cli.Count(e.Offset), 9), t.dim.Render(right(age, 6)), m.painted(t, e)), width)
}

// behind returns a warning if committed entries have not been received for some time, or "".
func (m *model) behind(t theme) string {
	s := m.snap
	since := s.At.Sub(s.BehindSince)
	if s.Behind == 0 || since < staleHealthy {
		return ""
	}
	return t.warn.Render(fmt.Sprintf("%s %s entries behind for %s", t.glyphs.warn, cli.Count(s.Behind), cli.Age(since)))
}

// painted returns the description of an event, coloured by its severity.
func (m *model) painted(t theme, e Event) string {
	text := printable(e.What)
	if !e.Author.IsCluster() {
		text += " by " + printable(e.Author.Name())
	}
	switch ev := e.Event.(type) {
	case *metadata.BrokerFenced, *metadata.BrokerUnregistered, *metadata.TopicDeleted, *metadata.MirrorHalted:
		return t.warn.Render(t.glyphs.warn + " " + text)
	case *metadata.SetLeader:
		if ev.Leader < 0 {
			return t.bad.Render(t.glyphs.bad + " " + text)
		}
	}
	if e.Err != nil {
		return t.bad.Render(t.glyphs.bad + " " + text)
	}
	return t.glyphs.dot + " " + text
}

// logState returns the reason why there are no events.
func (m *model) logState() string {
	switch {
	case m.snap.NoLog:
		return "this cluster has no metadata log (not a Chronik cluster)"
	case m.snap.Log != "":
		return printable(m.snap.Log)
	}
	return "reading the metadata log"
}

// overviewAsOf shows the state of the cluster at an event, as far as the log contains it.
func (m *model) overviewAsOf(t theme, e *Event, width, height int) []string {
	im := m.around(e).after
	leaders, replicas := map[int32]int{}, map[int32]int{}
	under, offline := 0, 0
	for tp := range im.Topics() {
		for _, p := range tp.Partitions {
			for _, r := range p.Replicas {
				replicas[r]++
			}
			leaders[p.Leader]++
			h := health.Partition{Leader: p.Leader, Replicas: p.Replicas, ISR: p.ISR}
			h.Assess(health.AnyNode, -1)
			if h.Offline {
				offline++
			}
			if h.UnderReplicated {
				under++
			}
		}
	}
	out := []string{t.section("CLUSTER", fmt.Sprintf("as of offset %s; the log contains no rates", cli.Count(e.Offset)), width),
		cut(fmt.Sprintf(" %s topics %s %s partitions %s %d under-replicated %s %d offline", count(im.TopicCount()-im.TrashSize().Topics), t.glyphs.dot, count(im.PartitionCount()-im.TrashSize().Partitions), t.glyphs.dot, under, t.glyphs.dot, offline), width),
		cut(" "+t.dim.Render("image hash "+im.Hash().String()), width), "", t.section("NODES", "", width)}
	var rows [][]cell
	for b := range im.Brokers() {
		state := cell{t.glyphs.good + " serving", t.good}
		if b.Fenced {
			state = cell{t.glyphs.bad + " fenced", t.bad}
		}
		addr := logreader.ClientAddress(b.Endpoints)
		rows = append(rows, []cell{{fmt.Sprint(b.ID), t.title}, state, {addr, t.dim}, {cli.Count(b.Epoch), t.plain}, {count(leaders[b.ID]), t.plain}, {count(replicas[b.ID]), t.plain}})
	}
	out = append(out, t.table([]column{{title: "NODE", width: 4, right: true}, {title: "STATE", width: 13}, {title: "ADDRESS", width: 15, grow: true, priority: 3},
		{title: "EPOCH", width: 8, right: true, priority: 2}, {title: "LEADERS", width: 7, right: true}, {title: "REPLICAS", width: 8, right: true, priority: 1}}, rows, width, -1)...)
	out = append(out, "", t.section("TOPICS", "", width))
	var topics [][]cell
	for tp := range im.ClientTopics() {
		if len(out)+len(topics)+1 >= height {
			break
		}
		if m.filter.matchRow(tp.Name) {
			topics = append(topics, []cell{{printable(tp.Name), t.plain}, {count(len(tp.Partitions)), t.plain}, {tp.ID.String(), t.dim}})
		}
	}
	if len(topics) == 0 {
		return append(out, " "+t.dim.Render("no topics"))
	}
	return append(out, t.table([]column{{title: "TOPIC", name: true, width: 12, grow: true}, {title: "PARTITIONS", width: 10, right: true}, {title: "ID", width: 22, priority: 1}}, topics, width, -1)...)
}

// shortHash returns the first digits of a hash that must be equal on all nodes.
func shortHash(h string) string {
	if h == "" {
		return "-"
	}
	return h[:min(8, len(h))]
}

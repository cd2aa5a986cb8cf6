package top

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
)

var tieredColumns = []column{{title: "TIERED TOPIC", name: true, width: 24, grow: true, most: 64}, {title: "STORED", width: 9, right: true},
	{title: "LOCAL", width: 9, right: true, priority: 1}, {title: "WAITING", width: 9, right: true, priority: 2}}

// store is the overview's section about the object store. It has at most height lines, and needs two.
func (m *model) store(t theme, width, height int) []string {
	s := m.snap.Status.Store
	out := []string{t.section("STORE", printable(s.URL), width), cut(" "+printable(s.Text), width)}
	for _, running := range s.Running[:min(len(s.Running), height-len(out))] {
		out = append(out, t.accent.Render(cut(" "+t.glyphs.arrow+" "+printable(running), width)))
	}
	shown := min(len(s.Tiered), height-len(out)-1)
	if shown <= 0 {
		return out
	}
	if more := len(s.Tiered) - shown; more > 0 {
		out[0] = t.section("STORE", fmt.Sprintf("%s %s and %d more tiered", printable(s.URL), t.glyphs.dot, more), width)
	}
	largest := slices.SortedStableFunc(slices.Values(s.Tiered), func(a, b chronikapi.StoreTopic) int { return cmp.Compare(b.StoredBytes, a.StoredBytes) })
	var rows [][]cell
	for _, topic := range largest[:shown] {
		rows = append(rows, []cell{{printable(topic.Topic), t.plain}, {cli.Bytes(topic.StoredBytes), t.plain}, {cli.Bytes(topic.LocalBytes), t.plain},
			{cli.Bytes(topic.WaitingBytes), t.plain}})
	}
	return append(out, t.table(tieredColumns, rows, width, -1)...)
}

// markTiered notes what the store has of each tiered topic.
func markTiered(topics []TopicGauge, st *health.Status) {
	if st.Store == nil {
		return
	}
	stored := make(map[string]int64, len(st.Store.Tiered))
	for _, t := range st.Store.Tiered {
		stored[t.Topic] = t.StoredBytes
	}
	for i := range topics {
		topics[i].StoredBytes, topics[i].Tiered = stored[topics[i].Name]
	}
}

// topicColumns returns the columns of the table of topics. If some are tiered, the size is called local, and the stored one follows.
func (m *model) topicColumns() (columns []column, stored bool) {
	if st := m.status(); st == nil || st.Store == nil || len(st.Store.Tiered) == 0 {
		return topicTable, false
	}
	return append(localSizes(topicTable), column{title: "STORED", width: 9, right: true, priority: 1}), true
}

// localSizes renames the column SIZE.
func localSizes(columns []column) []column {
	columns = slices.Clone(columns)
	for i := range columns {
		if columns[i].title == "SIZE" {
			columns[i].title = "LOCAL"
		}
	}
	return columns
}

func (g *TopicGauge) storedText() string {
	if !g.Tiered {
		return ""
	}
	return cli.Bytes(g.StoredBytes)
}

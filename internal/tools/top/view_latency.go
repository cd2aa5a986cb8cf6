package top

import (
	"cmp"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// latencyRow is a node with its latencies, which are nil if it does not report them.
type latencyRow struct {
	health.Node
	kinds []LatencyRate
}

func newLatencyList() list[latencyRow] {
	l := list[latencyRow]{name: func(r *latencyRow) string { return fmt.Sprint(r.ID) }, orders: []order[latencyRow]{
		{"id", func(a, b latencyRow) int { return cmp.Compare(a.ID, b.ID) }}}}
	for i, k := range latencyKinds {
		l.orders = append(l.orders, order[latencyRow]{"p99 of " + k.name, func(a, b latencyRow) int { return cmp.Compare(b.p99(i), a.p99(i)) }})
	}
	return l
}

// p99 returns the latest p99 of a kind in microseconds, -1 if there is none.
func (r *latencyRow) p99(kind int) float64 {
	if r.kinds == nil || len(r.kinds[kind].Series) == 0 {
		return -1
	}
	return r.kinds[kind].Series[len(r.kinds[kind].Series)-1]
}

// selectLatencies returns the nodes that the filter selects.
func (m *model) selectLatencies() []latencyRow {
	var out []latencyRow
	for _, n := range m.selectNodes() {
		r := latencyRow{Node: n}
		for _, l := range m.activity().Latencies {
			if l.Node == n.ID {
				r.kinds = l.Kinds
			}
		}
		out = append(out, r)
	}
	return out
}

// latencyTable shows the median and the p99 of each kind.
var latencyTable = func() []column {
	out := []column{{title: "NODE", width: 4, right: true}}
	for i, k := range latencyKinds {
		out = append(out, column{title: k.title, width: 7, right: true, priority: 2*i + 1}, column{title: "p99", width: 7, right: true, priority: 2 * i})
	}
	return append(out, column{title: "RTT", width: 7, right: true, priority: 9})
}()

// latencyView shows the latencies of all nodes, and more about the selected one.
func (m *model) latencyView(t theme, width, height int) []string {
	out := []string{t.section("LATENCY", "", width)}
	s := m.activity()
	if m.asOfEvent() != nil && s.LatenciesAt.IsZero() {
		return append(out, " "+t.dim.Render(cut(m.notSampled(), width-1)))
	}
	if m.status() == nil {
		return m.noStatus(t)
	}
	note := fmt.Sprintf("median and p99 of the last %d s, %s", int(latencyWindow.Seconds()), m.latencyList.by())
	if age := s.knownAt.Sub(s.LatenciesAt); !s.LatenciesAt.IsZero() && age > staleOther+m.slack {
		note = t.warn.Render(fmt.Sprintf("%s %s old", t.glyphs.warn, cli.Age(age)))
	}
	out[0] = t.section("LATENCY"+m.sampledAt(s.LatenciesAt), note, width)
	if !s.LatenciesAt.IsZero() && len(s.Latencies) == 0 {
		out = append(out, t.dim.Render(cut(" these nodes do not report latencies (only Chronik's do); RTT is measured from here", width)))
	}
	if m.latencyList.size() == 0 {
		return append(out, " "+t.dim.Render(m.nothing("no nodes")))
	}
	below := m.latencyDetails(t, width)
	if len(below) > height-len(out)-3 {
		below = nil
	}
	nodes, at := m.latencyList.window(height - len(out) - 1 - len(below))
	var rows [][]cell
	for i := range nodes {
		n := &nodes[i]
		row := []cell{{fmt.Sprint(n.ID), t.title}}
		for k := range latencyKinds {
			row = append(row, t.percentile(n.kinds, k, 0.50), t.percentile(n.kinds, k, 0.99))
		}
		rtt := "-"
		if n.RTTMs >= 0 && m.asOf < 0 {
			rtt = cli.Duration(time.Duration(n.RTTMs * float64(time.Millisecond)))
		}
		rows = append(rows, append(row, cell{rtt, t.dim}))
	}
	return append(append(out, t.table(latencyTable, rows, width, at)...), below...)
}

func (t theme) percentile(kinds []LatencyRate, kind int, share float64) cell {
	if kinds != nil {
		if d, ok := kinds[kind].Percentile(share); ok {
			return cell{cli.Duration(d), t.plain}
		}
	}
	return cell{"-", t.dim}
}

const latencyChart = 30

var latencyDetailTable = []column{{title: "REQUEST", width: 8}, {title: "PER SECOND", width: 10, right: true, priority: 4}, {title: "p50", width: 7, right: true}, {title: "p90", width: 7, right: true, priority: 2},
	{title: "p99", width: 7, right: true}, {title: "p99.9", width: 7, right: true, priority: 1}, {title: "LONGEST", width: 7, right: true, priority: 3}, {title: "p99 OVER TIME", width: latencyChart, priority: 5},
	{title: "WHAT IS MEASURED", width: 64, priority: 6}}

// latencyDetails shows all percentiles of the selected node.
func (m *model) latencyDetails(t theme, width int) []string {
	n := m.latencyList.current()
	if n.kinds == nil {
		return nil
	}
	var rows [][]cell
	for i, k := range latencyKinds {
		row := []cell{{k.name, t.title}, t.rate(n.kinds[i].Rate, false)}
		for _, share := range []float64{0.50, 0.90, 0.99, 0.999, 1} {
			row = append(row, t.percentile(n.kinds, i, share))
		}
		rows = append(rows, append(row, cell{t.spark(n.kinds[i].Series, latencyChart), t.accent}, cell{k.help, t.dim}))
	}
	return append([]string{"", t.section(fmt.Sprintf("NODE %d", n.ID), printable(n.Address), width)}, t.table(latencyDetailTable, rows, width, -1)...)
}

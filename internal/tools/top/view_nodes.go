package top

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
)

func newNodeList() list[health.Node] {
	return list[health.Node]{name: func(n *health.Node) string { return fmt.Sprint(n.ID) }, orders: []order[health.Node]{
		{"id", func(a, b health.Node) int { return cmp.Compare(a.ID, b.ID) }},
		{"disk", func(a, b health.Node) int { return cmp.Compare(diskShare(&b), diskShare(&a)) }},
		{"leaders", func(a, b health.Node) int { return cmp.Compare(b.Leaders, a.Leaders) }},
		{"replicas", func(a, b health.Node) int { return cmp.Compare(b.Replicas, a.Replicas) }},
		{"state", func(a, b health.Node) int { return cmp.Compare(nodeRank(&a), nodeRank(&b)) }},
	}}
}

// selectNodes returns the nodes that the filter selects.
func (m *model) selectNodes() []health.Node {
	var out []health.Node
	if st := m.status(); st != nil {
		for _, n := range st.Nodes {
			word, _ := nodeState(&n)
			if m.filter.matchRow(fmt.Sprint(n.ID, " ", word, " ", n.Role, " ", n.Rack, " ", n.Address), "node", fmt.Sprint(n.ID), "state", word, "role", n.Role, "rack", n.Rack) {
				out = append(out, n)
			}
		}
	}
	return out
}

// nodeRank orders nodes by their need for attention.
func nodeRank(n *health.Node) int {
	switch {
	case n.State != health.Up:
		return 0
	case n.DiskFull:
		return 1
	case n.Leaving || n.Draining || n.Cordoned:
		return 2
	}
	return 3
}

// nodeState returns the word for the state of a node, and whether it serves.
func nodeState(n *health.Node) (word string, serves bool) {
	switch {
	case n.State != health.Up:
		return string(n.State), false
	case n.DiskFull:
		return "disk full", false
	case n.Leaving:
		return "leaving", true
	case n.Draining:
		return "drained", true
	case n.Cordoned:
		return "cordoned", true
	}
	return string(n.State), true
}

func (t theme) nodeState(n *health.Node) cell {
	word, serves := nodeState(n)
	switch {
	case !serves:
		return cell{t.glyphs.bad + " " + word, t.bad}
	case nodeRank(n) == 2:
		return cell{t.glyphs.warn + " " + word, t.warn}
	}
	return cell{t.glyphs.good + " " + word, t.good}
}

// diskShare returns the used share of a node's disk, or -1 if it is unknown.
func diskShare(n *health.Node) float64 {
	if n.TotalBytes <= 0 || n.FreeBytes < 0 {
		return -1
	}
	return float64(n.TotalBytes-n.FreeBytes) / float64(n.TotalBytes)
}

const diskBar = 10

// diskUse shows how full a disk is.
func (t theme) diskUse(n *health.Node) cell {
	share := diskShare(n)
	if share < 0 {
		return cell{"-", t.dim}
	}
	st := t.good
	switch {
	case n.DiskFull:
		st = t.bad
	case n.NearlyFull():
		st = t.warn
	}
	return cell{fmt.Sprintf("%s %3.0f%%", t.bar(share, diskBar), share*100), st}
}

var nodeTable = []column{{title: "NODE", width: 4, right: true}, {title: "STATE", width: 13}, {title: "ROLE", width: 10, priority: 5}, {title: "DISK", width: diskBar + 5, priority: 1},
	{title: "FREE", width: 8, right: true, priority: 2}, {title: "LIMIT", width: 8, right: true, priority: 4}, {title: "DATA", width: 8, right: true, priority: 7},
	{title: "LEADERS", width: 7, right: true, priority: 3}, {title: "REPLICAS", width: 8, right: true, priority: 3}, {title: "ADDRESS", width: 15, grow: true, most: 50, priority: 8},
	{title: "RACK", width: 8, priority: 9}, {title: "RTT", width: 6, right: true, priority: 10}, {title: "UPTIME", width: 7, right: true, priority: 6}, {title: "VERSION", width: 12, priority: 11}}

// nodesView shows all nodes, what is running on them, and what is wrong with the selected one.
func (m *model) nodesView(t theme, width, height int) []string {
	st := m.status()
	if st == nil {
		return m.noStatus(t)
	}
	below := slices.Concat(m.racks(t, width), m.nodeDetails(t, width), m.operations(t, width, max(3, height/3)))
	if len(below) > height-4 {
		below = below[:max(0, height-4)]
	}
	out := []string{t.section("NODES", m.nodeList.note()+m.hint(t, "s sorts"), width)}
	if m.nodeList.size() == 0 {
		return append(out, " "+t.dim.Render("no node matches the filter (esc clears it)"))
	}
	nodes, at := m.nodeList.window(height - len(below) - 2)
	var rows [][]cell
	for i := range nodes {
		n := &nodes[i]
		rtt, up, limit := "-", "-", "-"
		if n.RTTMs >= 0 {
			rtt = cli.Duration(time.Duration(n.RTTMs * float64(time.Millisecond)))
		}
		if n.UptimeMs >= 0 {
			up = cli.Age(n.Uptime())
		}
		if n.MinFreeBytes > 0 {
			limit = cli.Bytes(n.MinFreeBytes)
		}
		rows = append(rows, []cell{{fmt.Sprint(n.ID), t.title}, t.nodeState(n), {n.Role, t.plain}, t.diskUse(n), {cli.Bytes(n.FreeBytes), t.plain}, {limit, t.dim}, {cli.Bytes(n.UsedBytes), t.plain},
			{count(n.Leaders), t.plain}, {count(n.Replicas), t.plain}, {printable(n.Address), t.dim}, {orDash(n.Rack), t.dim}, {rtt, t.plain}, {up, t.plain}, {orDash(n.Version), t.dim}})
	}
	return append(append(out, t.table(nodeTable, rows, width, at)...), below...)
}

// nodeDetails describes the selected node and what is wrong with it.
func (m *model) nodeDetails(t theme, width int) []string {
	n := m.nodeList.current()
	if n == nil {
		return nil
	}
	facts := slices.DeleteFunc([]string{n.Role, n.Address}, func(s string) bool { return s == "" })
	if n.Rack != "" {
		facts = append(facts, "rack "+n.Rack)
	}
	if n.CertificateDays > 0 {
		facts = slices.Insert(facts, 0, "certificate valid for "+cli.Plural(n.CertificateDays, "day"))
	}
	out := []string{" " + printable(strings.Join(facts, " "+t.glyphs.dot+" "))}
	if n.MinFreeBytes > 0 {
		out = append(out, " "+t.dim.Render("accepts no records with less than "+cli.Bytes(n.MinFreeBytes)+" free (LIMIT)"))
	}
	for _, f := range m.status().Findings {
		if slices.Contains(f.Nodes, n.ID) {
			out = append(out, t.finding(f, width)...)
		}
	}
	if n.Error != "" && n.State == health.Up {
		out = append(out, hanging(t.warn, t.glyphs.warn, n.Error, width)...)
	}
	return append([]string{"", t.section(fmt.Sprintf("NODE %d", n.ID), "", width)}, out...)
}

var operationTable = []column{{title: "ID", width: 4, right: true, priority: 5}, {title: "OPERATION", width: 14, grow: true, most: 40}, {title: "PROGRESS", width: 15, priority: 1}, {title: "COPIED", width: 8, right: true, priority: 4},
	{title: "OF", width: 8, right: true, priority: 4}, {title: "RATE", width: 10, right: true, priority: 2}, {title: "LEFT", width: 7, right: true}, {title: "MOVING", width: 6, right: true, priority: 3},
	{title: "WAITING", width: 7, right: true, priority: 3}, {title: "STALLED", width: 7, right: true, priority: 3}}

// operations lists the running operations with their rate and the time left.
func (m *model) operations(t theme, width, height int) []string {
	if m.asOf >= 0 {
		return nil
	}
	out := []string{"", t.section("OPERATIONS", "running", width)}
	all := m.snap.Status.Operations
	if m.snap.NoLog {
		return append(out, " "+t.dim.Render("this cluster does not report them (not a Chronik cluster)"))
	}
	if len(all) == 0 {
		return append(out, " "+t.dim.Render("none"))
	}
	var rows [][]cell
	for i := range all[:min(len(all), height)] {
		o := &all[i]
		progress, left, stalled := "-", "-", cell{count(o.StalledCount), t.plain}
		if o.PlannedBytes > 0 {
			share := float64(o.DoneBytes) / float64(o.PlannedBytes)
			progress = fmt.Sprintf("%s %3.0f%%", t.bar(share, diskBar), share*100)
		}
		if o.LeftMs >= 0 {
			left = cli.Age(o.Left())
		}
		if o.StalledCount > 0 || o.Blocked != "" {
			stalled.style = t.warn
		}
		rows = append(rows, []cell{{fmt.Sprint(o.ID), t.dim}, {o.Name(), t.plain}, {progress, t.accent}, {cli.Bytes(o.DoneBytes), t.plain}, {cli.Bytes(o.PlannedBytes), t.plain},
			{cli.Bytes(o.BytesPerSecond) + "/s", t.plain}, {left, t.title}, {count(o.Moving), t.plain}, {count(o.Waiting), t.plain}, stalled})
	}
	return append(out, t.table(operationTable, rows, width, -1)...)
}

// racks says in one line whether any rack may fail. An image of the past does not tell.
func (m *model) racks(t theme, width int) []string {
	s := m.snap.Status
	switch {
	case m.asOf >= 0 || len(s.Racks) == 0:
		return nil
	case s.AnyRackMayFail():
		return []string{t.dim.Render(cut(" "+printable(s.RackLine()), width))}
	}
	return []string{t.warn.Render(cut(" "+t.glyphs.warn+" "+printable(s.RackLine()), width))}
}

// heals shows the progress of a running heal, which no operator has started.
func (m *model) heals(t theme, width int) (out []string) {
	for _, o := range m.snap.Status.Operations {
		if !o.Heals() {
			continue
		}
		text := fmt.Sprintf(" healing node %d: %s of %s copied, %s moving, %s waiting", o.Node, cli.Bytes(o.DoneBytes), cli.Bytes(o.PlannedBytes), count(o.Moving), count(o.Waiting))
		if o.LeftMs > 0 {
			text += ", " + cli.Age(o.Left()) + " left"
		}
		out = append(out, t.accent.Render(cut(text, width)))
	}
	return out
}

// nodeCommand returns the command for the selected node: the one that follows its operation, or that checks whether it can be restarted.
func (m *model) nodeCommand() cli.Command {
	n := m.nodeList.current()
	if n == nil {
		return cli.Ctl("status")
	}
	if st := m.snap.Status; st != nil {
		for _, o := range st.Operations {
			if o.Node == n.ID {
				return cli.Ctl("operation watch", o.ID)
			}
		}
	}
	if n.State != health.Up {
		return cli.Ctl("doctor")
	}
	return cli.Ctl("status").With("--can-stop", n.ID)
}

// noStatus is shown before the first answer of the cluster.
func (m *model) noStatus(t theme) []string {
	if m.snap.Cluster != "" {
		return []string{" " + t.dim.Render("no data yet; retrying every second")}
	}
	return nil
}

func orDash(s string) string {
	if s == "" {
		return "-"
	}
	return printable(s)
}

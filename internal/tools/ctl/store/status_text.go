package store

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// mostRows bounds each table unless the output is wide.
const mostRows = 20

// write prints the status for people. named is set if the user has chosen the topics.
func (r *statusResult) write(w io.Writer, st cli.Style, wide, named bool) error {
	var b strings.Builder
	b.WriteString(st.Bold(r.Headline()) + "\n")
	for _, line := range r.details() {
		b.WriteString(cli.Printable(line) + "\n")
	}
	if r.State == chronikapi.StoreReady {
		topics := r.Topics
		if len(topics) > mostRows && !wide && !named {
			topics = slices.SortedStableFunc(slices.Values(topics), func(a, b chronikapi.StoreTopic) int {
				return cmp.Compare(b.StoredBytes+b.WaitingBytes, a.StoredBytes+a.WaitingBytes)
			})
		}
		writeSection(&b, st, "", storedTopicGrid(topics), wide || named)
		if r.HiddenTopics > 0 {
			b.WriteString(st.Dim("and "+cli.Plural(int(r.HiddenTopics), "topic")+" that this user may not describe") + "\n")
		}
	}
	if wide && r.State != chronikapi.StoreNone {
		writeSection(&b, st, "nodes", r.nodeGrid(), wide)
	}
	writeSection(&b, st, "transactions that uploads wait for", r.blockedGrid(), wide)
	writeSection(&b, st, "records that cannot be read", r.lostGrid(), wide)
	command.WriteFindings(&b, st, r.Findings)
	_, err := io.WriteString(w, b.String())
	return err
}

// details are the lines below the headline.
func (r *statusResult) details() (lines []string) {
	if r.State == chronikapi.StoreNone {
		lines = append(lines, "For backups and tiered topics, set url in a [store] section on every node, and restart the nodes one by one.")
	} else {
		lines = append(lines, strings.Join(append([]string{r.URL}, r.schedule()...), " · "))
	}
	if u := r.Usage; u.MeasuredMs > 0 {
		lines = append(lines, fmt.Sprintf("With older backups and garbage: %s in %s, as of %s ago.", cli.Bytes(u.Bytes), cli.Plural(u.Objects, "object"),
			health.RoughSpan(r.NowMs-u.MeasuredMs)))
	}
	if why := r.Backups.ExpiryPaused; why != "" {
		lines = append(lines, "No backup expires: "+why+".")
	}
	for _, running := range r.Running() {
		lines = append(lines, "In progress: "+running)
	}
	if silent := r.NodesWith(chronikapi.AccessSilent); len(silent) > 0 {
		lines = append(lines, "No answer from "+health.NodeList(silent)+".")
	}
	return lines
}

func (r *statusResult) schedule() (parts []string) {
	switch ms := r.Backups.IntervalMs; {
	case r.State != chronikapi.StoreReady:
		return nil
	case ms == 0:
		parts = append(parts, "no scheduled backups")
	case ms > 0:
		parts = append(parts, "a backup every "+health.RoughSpan(ms))
	}
	if s := &r.Sweep; s.LastMs > 0 {
		parts = append(parts, fmt.Sprintf("last sweep %s ago, %s deleted", health.RoughSpan(r.NowMs-s.LastMs), cli.Bytes(s.DeletedBytes)))
	}
	return parts
}

// writeSection writes a table. One with a title is left out if it is empty.
func writeSection(b *strings.Builder, st cli.Style, title string, g *cli.Grid, all bool) {
	if title != "" && len(g.Rows) == 0 {
		return
	}
	b.WriteString("\n")
	if title != "" {
		b.WriteString(st.Bold(title) + "\n")
	}
	more := len(g.Rows) - mostRows
	if more > 0 && !all {
		g.Rows = g.Rows[:mostRows]
	}
	_ = g.Write(b, st, all) // a Builder does not fail
	if more > 0 && !all {
		b.WriteString(st.Dim(fmt.Sprintf("and %s more; -o wide shows all", cli.Count(int64(more)))) + "\n")
	}
}

func storedTopicGrid(topics []chronikapi.StoreTopic) *cli.Grid {
	g := &cli.Grid{Empty: "no topics", Columns: []cli.Column{{Title: "TOPIC"}, {Title: "MODE", Plain: "mode,frozen"}, {Title: "STORED", Plain: "stored_bytes", Right: true},
		{Title: "LOCAL", Plain: "local_bytes", Right: true}, {Title: "WAITING", Plain: "waiting_bytes", Right: true}}}
	for _, t := range topics {
		mode := cli.Cell{Text: t.Mode, Plain: []string{t.Mode, fmt.Sprint(t.Frozen)}}
		if t.Frozen {
			mode.Text += ", frozen"
		}
		g.Add(t.Topic, mode, cli.BytesCell(t.StoredBytes), cli.BytesCell(t.LocalBytes), cli.BytesCell(t.WaitingBytes))
	}
	return g
}

func (r *statusResult) nodeGrid() *cli.Grid {
	g := &cli.Grid{Columns: []cli.Column{{Title: "NODE", Right: true}, {Title: "ACCESS"}, {Title: "ROOM", Right: true}, {Title: "TIERED GROWTH", Right: true}, {Title: "ERROR"}}}
	for _, n := range r.Nodes {
		access := cli.Cell{Text: n.Access, Level: cli.LevelBad}
		switch n.Access {
		case chronikapi.AccessOK:
			access.Level = cli.LevelGood
		case chronikapi.AccessUnknown, chronikapi.AccessSilent:
			access.Level = cli.LevelWarn
		}
		g.Add(n.ID, access, cli.Bytes(n.RoomBytes), health.MirrorRate(n.GrowthBytesPerSecond), n.Error)
	}
	return g
}

func (r *statusResult) blockedGrid() *cli.Grid {
	g := &cli.Grid{Columns: []cli.Column{{Title: "PARTITION"}, {Title: "TRANSACTIONAL ID"}, {Title: "PRODUCER", Right: true}, {Title: "OFFSET", Right: true}, {Title: "FOR", Right: true}}}
	for _, t := range r.Transactions {
		producer := "-"
		if t.ProducerID >= 0 {
			producer = fmt.Sprint(t.ProducerID)
		}
		g.Add(health.PartitionName(t.Topic, t.Partition), command.OrDash(t.TransactionalID), producer, command.CountOrDash(t.Offset), health.RoughSpan(t.ForMs))
	}
	return g
}

func (r *statusResult) lostGrid() *cli.Grid {
	g := &cli.Grid{Columns: []cli.Column{{Title: "PARTITION"}, {Title: "FIRST", Right: true}, {Title: "LAST", Right: true}, {Title: "STATE"}, {Title: "OBJECT"}}}
	for _, l := range r.Lost {
		state := cli.Cell{Text: "damaged", Level: cli.LevelBad}
		if l.Missing {
			state.Text = "missing"
		}
		g.Add(health.PartitionName(l.Topic, l.Partition), command.CountOrDash(l.FirstOffset), command.CountOrDash(l.LastOffset), state, command.OrDash(l.Object))
	}
	return g
}

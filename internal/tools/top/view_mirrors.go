package top

import (
	"fmt"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
)

var mirrorColumns = []column{{title: "MIRROR", name: true, width: 10}, {title: "STATE", width: 13}, {title: "LAG", width: 13, right: true},
	{title: "BEHIND", width: 7, right: true, priority: 1}, {title: "RATE", width: 11, right: true, priority: 3}, {title: "LEFT", width: 7, right: true, priority: 2},
	{title: "TOPICS", width: 24, grow: true, priority: 4}}

// mirrors is the overview's section about mirrors.
func (m *model) mirrors(t theme, width, limit int) []string {
	all := m.snap.Status.Mirrors
	var rows [][]cell
	for _, s := range all[:min(limit, len(all))] {
		state := cell{t.glyphs.good + " " + printable(s.State), t.good}
		switch health.MirrorLevel(s.State) {
		case cli.LevelWarn:
			state = cell{t.glyphs.warn + " " + s.State, t.warn}
		case cli.LevelBad:
			state = cell{t.glyphs.bad + " " + s.State, t.bad}
		}
		if s.Lag == 0 {
			s.LeftMs = -1
		}
		rows = append(rows, []cell{{printable(s.Name), t.plain}, state, {dash(s.Lag), t.plain}, {health.MirrorSpan(s.BehindMs), t.plain},
			{health.MirrorRate(s.BytesPerSecond), t.plain}, {health.MirrorSpan(s.LeftMs), t.plain}, {printable(s.Topics), t.dim}})
	}
	note := ""
	if hidden := len(all) - len(rows); hidden > 0 {
		note = fmt.Sprintf("and %d more", hidden)
	}
	return append([]string{t.section("MIRRORS", note, width)}, t.table(mirrorColumns, rows, width, -1)...)
}

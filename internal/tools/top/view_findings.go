package top

import (
	"fmt"
	"slices"
	"strings"

	"github.com/charmbracelet/x/ansi"

	"github.com/chronik-io/chronik/internal/tools/health"
)

// hanging wraps a text. Its further lines are indented past the mark.
func hanging(st style, mark, text string, width int) []string {
	lead := " "
	if mark != "" {
		lead += mark + " "
	}
	indent := ansi.StringWidth(lead)
	var out []string
	for _, line := range wrapWords(printable(text), width-indent) {
		for part := range strings.SplitSeq(ansi.Hardwrap(line, width-indent, true), "\n") { // a word may be longer than a line
			out, lead = append(out, st.Render(lead+part)), strings.Repeat(" ", indent)
		}
	}
	return out
}

func (t theme) finding(f health.Finding, width int) []string {
	glyph, st := t.glyphs.warn, t.warn
	switch f.Severity {
	case health.Unavailable:
		glyph, st = t.glyphs.bad, t.bad
	case health.Healthy:
		if !f.NeedsAction() {
			glyph, st = t.glyphs.dot, t.dim
		}
	}
	return hanging(st, glyph, f.Text, width)
}

// findings lists the reasons why the cluster is not healthy, or tolerates no failure, as far as they fit into two or more lines.
func (m *model) findings(t theme, width, height int) []string {
	all := m.snap.Status.Findings
	var out []string
	for i, f := range all {
		lines := t.finding(f, width)
		if len(out)+len(lines)+min(1, len(all)-1-i) <= height { // with a line to spare for the hint
			out = append(out, lines...)
			continue
		}
		rest, where := fmt.Sprintf("and %d more", len(all)-i), "w shows all"
		if i == 0 {
			out, rest = lines[:height-1], "…"
		}
		if m.bare {
			where = "chronikctl status"
		}
		return append(out, t.dim.Render("   "+rest+": "+where))
	}
	return out
}

// showFindings opens the page with all findings, or leaves it.
func (m *model) showFindings() {
	if m.screen == screenFindings {
		m.filter = filter{}
		m.leave()
		return
	}
	m.visit(screenFindings, "", filter{})
	m.findingsTop = 0
}

// findingLines returns every finding with its next step, and what could not be read.
func (m *model) findingLines(t theme, width int) []string {
	var out []string
	if st := m.status(); st != nil {
		for _, f := range st.Findings {
			if !m.filter.matchRow(f.Text) {
				continue
			}
			out = append(out, t.finding(f, width)...)
			for next := range strings.Lines(m.withConnection(f.Next)) {
				out = append(out, hanging(t.plain, "  "+t.glyphs.arrow, next, width)...)
			}
			out = append(out, "")
		}
	}
	if s := m.snap; m.asOf < 0 {
		for _, text := range slices.Compact([]string{s.Cluster, s.Offsets, s.GroupsErr, s.TxnsErr}) {
			if text != "" && m.filter.matchRow(text) {
				out = append(append(out, hanging(t.warn, t.glyphs.warn, text, width)...), "")
			}
		}
	}
	return out
}

func (m *model) withConnection(text string) string {
	if m.connection == nil {
		return text
	}
	return m.connection.Add(text)
}

func (m *model) scrollFindings(by int) {
	lines := m.findingLines(newTheme("plain", false, m.ascii), max(m.width, minWidth))
	m.findingsTop = max(0, min(m.findingsTop+by, len(lines)-m.page()))
}

func (m *model) findingsView(t theme, width, height int) []string {
	lines := m.findingLines(t, width)
	if len(lines) == 0 && m.status() == nil {
		return m.noStatus(t)
	}
	if len(lines) == 0 {
		return []string{t.section("FINDINGS", "", width), " " + t.dim.Render(m.nothing("no findings"))}
	}
	room := max(1, height-1)
	first, note := 0, ""
	if len(lines)-1 > room { // the last line is blank
		first = min(m.findingsTop, len(lines)-1)
		note = fmt.Sprintf("from line %d of %d; the arrow keys scroll", first+1, len(lines)-1)
	}
	return append([]string{t.section("FINDINGS", note, width)}, lines[first:]...)
}

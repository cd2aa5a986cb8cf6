package top

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"charm.land/lipgloss/v2"
	"github.com/charmbracelet/x/ansi"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// Thresholds of the layout, in columns and lines.
const (
	minWidth, minHeight = 40, 10
	twoColumns          = 80
	threeColumns        = 120
)

// render returns the whole window as text. It is a pure function of the model.
func (m *model) render() string {
	if m.width <= 0 || m.height <= 0 {
		return ""
	}
	t := newTheme(m.themeName, m.dark, m.ascii)
	if m.bare {
		t.glyphs.cursor = " "
	}
	if m.width < minWidth || m.height < minHeight {
		msg := fmt.Sprintf("chronik-top needs %d×%d, this is %d×%d", minWidth, minHeight, m.width, m.height)
		if m.ascii {
			msg = strings.ReplaceAll(msg, "×", "x")
		}
		return strings.Join(clamp(wrapWords(msg, m.width), m.width, m.height), "\n")
	}
	head := m.header(t)
	foot := m.footer(t)
	room := m.height - len(head) - len(foot)
	var body []string
	switch {
	case m.help:
		body = m.helpView(t, m.width, room)
	case m.screen == screenRecords:
		body = m.recordsView(t, m.width, room)
	case m.screen == screenFindings:
		body = m.findingsView(t, m.width, room)
	case m.screen == screenMetadata:
		body = m.metadataView(t, m.width, room)
	case m.screen == screenNodes:
		body = m.nodesView(t, m.width, room)
	case m.screen == screenTopics:
		body = m.topicsView(t, m.width, room)
	case m.screen == screenLatency:
		body = m.latencyView(t, m.width, room)
	case m.screen == screenClients:
		body = m.clientsView(t, m.width, room)
	case m.screen == screenGroups:
		body = m.groupsView(t, m.width, room)
	default:
		body = m.overview(t, m.width, room)
	}
	lines := make([]string, m.height)
	copy(lines[copy(lines, head):], body[:min(len(body), max(0, room))])
	copy(lines[max(0, len(lines)-len(foot)):], foot)
	text := strings.Join(clamp(lines, m.width, m.height), "\n")
	if m.ascii {
		return asciiMarks.Replace(text)
	}
	return text
}

// asciiMarks replaces the marks for shortened text and for unprintable characters.
var asciiMarks = strings.NewReplacer("…", "~", "·", ".")

func wrapWords(s string, width int) []string {
	var lines []string
	line := ""
	for _, w := range strings.Fields(s) {
		if line != "" && len([]rune(line))+1+len([]rune(w)) > width {
			lines, line = append(lines, line), ""
		}
		if line != "" {
			line += " "
		}
		line += w
	}
	return append(lines, line)
}

// header returns the headline, followed by notices about time travel and errors.
func (m *model) header(t theme) []string {
	s := m.snap
	out := []string{m.headline(t)}
	if e := m.asOfEvent(); e != nil {
		text := fmt.Sprintf(" %s AS OF offset %s", t.glyphs.cursor, cli.Count(m.asOf))
		if when := e.Time; !when.IsZero() {
			text += fmt.Sprintf(" %s %s, %s before now", t.glyphs.dot, when.In(s.At.Location()).Format("15:04:05"), cli.Age(s.At.Sub(when)))
		}
		out = append(out, t.strong.Render(fit(text+fmt.Sprintf(" %s 0 returns to live", t.glyphs.dot), m.width)))
	}
	if s.Cluster != "" {
		const most = 3
		lines := wrapWords(printable(s.Cluster), m.width-4)
		for i, l := range lines[:min(len(lines), most)] {
			mark := " " + t.glyphs.bad + " "
			if i > 0 {
				mark = "   "
			}
			if i == most-1 && len(lines) > most {
				l += " …"
			}
			out = append(out, t.bad.Render(cut(mark+l, m.width)))
		}
	}
	return append(out, "")
}

// headline returns the first line. Parts that do not fit are dropped in this order: all addresses but the first, the first address, the
// number of tolerated failures, the time, the tool's name. The verdict, and whether it is current, always remain.
func (m *model) headline(t theme) string {
	s := m.snap
	verdict, spare := "", ""
	switch {
	case s.Status == nil && s.Cluster == "":
		verdict = t.dim.Render("connecting to " + printable(s.Target))
	case s.Status == nil:
		verdict = t.bad.Render(t.glyphs.bad + " UNREACHABLE")
	default:
		verdict = m.verdict(t)
		if w := tolerance(s.Status); w != "" && !m.past() {
			spare = "  " + t.dim.Render(w)
		}
	}
	mode, clock := m.mode(t), ""
	if !s.At.IsZero() {
		clock = s.At.Format("15:04:05")
	}
	places := []string{""}
	if s.Status != nil || s.Cluster != "" {
		places = shorter(printable(s.Target))
	}
	name := " " + t.title.Render("chronik-top") + "  "
	join := func(parts ...string) string {
		return strings.Join(slices.DeleteFunc(parts, func(p string) bool { return p == "" }), "  ")
	}
	type line struct{ left, right string }
	var tries []line
	for _, p := range places {
		tries = append(tries, line{name + verdict + spare, join(t.dim.Render(p), clock, mode)})
	}
	tries = append(tries, line{name + verdict, join(clock, mode)}, line{name + verdict, mode}, line{" " + verdict, mode})
	for _, l := range tries {
		if ansi.StringWidth(l.left)+1+ansi.StringWidth(l.right)+1 <= m.width {
			return spread(l.left, l.right+" ", m.width)
		}
	}
	last := tries[len(tries)-1]
	return spread(last.left, last.right+" ", m.width)
}

// shorter returns the ways to show the cluster's addresses, the longest first.
func shorter(target string) []string {
	first, rest, several := strings.Cut(target, ",")
	if !several {
		return []string{target, ""}
	}
	return []string{target, fmt.Sprintf("%s +%d", first, strings.Count(rest, ",")+1), ""}
}

// mode returns whether the data is live, stale, paused or replayed.
func (m *model) mode(t theme) string {
	age, stale := m.stale()
	switch {
	case m.paused:
		return t.warn.Render(t.glyphs.paused + " paused")
	case stale:
		return t.warn.Render(fmt.Sprintf("%s stale %s", t.glyphs.warn, cli.Age(age)))
	case m.snap.Replay:
		return t.accent.Render(t.glyphs.dot + " replay")
	case m.snap.Status == nil:
		return ""
	}
	return t.good.Render(t.glyphs.good + " live")
}

// past reports whether the verdict is out of date.
func (m *model) past() bool {
	_, stale := m.stale()
	return stale
}

// verdict returns the cluster's state. An outdated one is marked as such, and never shown as good.
func (m *model) verdict(t theme) string {
	st := m.snap.Status.State
	if m.past() {
		style, glyph := t.warn, t.glyphs.warn
		if st == health.Unavailable {
			style, glyph = t.bad, t.glyphs.bad
		}
		return style.Render(glyph + " was " + string(st))
	}
	return m.state(t, st)
}

func (m *model) state(t theme, st health.State) string {
	switch st {
	case health.Healthy:
		return t.good.Render(t.glyphs.good + " " + string(st))
	case health.Degraded:
		return t.warn.Render(t.glyphs.warn + " " + string(st))
	}
	return t.bad.Render(t.glyphs.bad + " " + string(st))
}

func tolerance(s *health.Status) string {
	switch {
	case s.Tolerates < 0 || s.State == health.Unavailable:
		return ""
	case s.Tolerates == 0:
		return "tolerates no failure"
	case s.Tolerates == 1:
		return "tolerates 1 failure"
	}
	return fmt.Sprintf("tolerates %d failures", s.Tolerates)
}

// footer returns the prompt, a notice or the keys, and above it the command for the selection if it is shown.
func (m *model) footer(t theme) []string {
	if m.bare {
		return nil
	}
	var out []string
	if m.height >= 24 {
		out = append(out, "")
	}
	if m.command {
		lines := strings.Split(ansi.Hardwrap(" "+t.accent.Render("!")+" "+printable(m.commandLine()), m.width, true), "\n")
		out = append(out, lines[:min(len(lines), m.height/2)]...)
	}
	cursor := "▏"
	if m.ascii {
		cursor = "_"
	}
	switch {
	case m.prompt != promptNone:
		label := "filter"
		if m.prompt == promptGoto {
			label = "as of offset or time"
		}
		line := " " + t.accent.Render(label+":") + " " + m.input + cursor
		if m.notice != "" {
			line += "  " + t.bad.Render(m.notice)
		}
		return append(out, cut(line, m.width))
	case m.notice != "":
		return append(out, cut(" "+t.warn.Render(m.notice), m.width))
	}
	return append(out, m.keyLine(t))
}

// keyLine shows the screens and the most important keys. Without space for all screens it names only the displayed one.
func (m *model) keyLine(t theme) string {
	filtered := ""
	if !m.filter.empty() {
		filtered = "  " + t.accent.Render(cut(cmp.Or(m.filter.label, "/"+m.filter.text), max(8, m.width/3)))
	}
	tabs := func(names bool, gap string) string {
		line := ""
		for _, s := range screens {
			text, st := fmt.Sprint(int(s.screen)), t.dim
			shown := m.tab() == s.screen && !m.help
			if names && (s.screen != screenClients || m.width >= twoColumns+len(" clients")) || shown { // 80 columns have room for six names
				text += " " + s.name
			}
			if shown {
				st = t.strong
			}
			line += gap + st.Render(text)
		}
		return " " + strings.TrimPrefix(line, gap) + filtered
	}
	left := tabs(true, "  ")
	for _, shorter := range []string{tabs(true, " "), tabs(false, "  ")} {
		if lipgloss.Width(left)+len("  ? help  q quit    ") > m.width {
			left = shorter
		}
	}
	own := []string{"s sort"}
	switch {
	case m.screen == screenMetadata:
		own = []string{"enter as of here", "d diff"}
	case m.screen == screenTopics && m.item != "":
		own = []string{"esc back", "r records", "enter history"}
	case m.screen == screenTopics:
		own = []string{"enter open", "r records", "s sort"}
	case m.screen == screenClients:
		own = []string{"! quota", "s sort"}
	case m.screen == screenRecords, m.screen == screenFindings:
		own = []string{"esc back"}
	case m.screen == screenGroups && m.item != "":
		own = []string{"esc back", "s sort"}
	case m.screen == screenGroups:
		own = []string{"enter open", "s sort"}
	}
	hints := slices.Concat([]string{"q quit", "? help"}, own, []string{"/ filter", "space pause", "@ as of"})
	line := ""
	for _, h := range hints { // in descending importance
		next := h + "  " + line
		if lipgloss.Width(left)+lipgloss.Width(next)+4 > m.width {
			break
		}
		line = next
	}
	return spread(left, t.dim.Render(strings.TrimSpace(line))+" ", m.width)
}

// hint returns keys for the title of a table, if the window is too narrow to show them in the last line.
func (m *model) hint(t theme, keys string) string {
	if m.bare || m.width >= threeColumns {
		return ""
	}
	return " " + t.glyphs.dot + " " + keys
}

// commandLine returns the chronikctl command for what is on the screen. For a change made by a user, it returns the
// command that undoes the change (B12).
func (m *model) commandLine() string {
	command := cli.Ctl("status")
	switch m.screen {
	case screenMetadata:
		if e := m.selected(); e != nil && !e.Author.IsCluster() {
			command = cli.Ctl("cluster rollback").With("--undo", e.Offset)
		} else if e != nil {
			command = cli.Ctl("metadata tail").With("--from", e.Offset).With("--entity", e.Key).With("--diff")
		}
	case screenNodes:
		command = m.nodeCommand()
	case screenTopics:
		command = m.topicCommand()
	case screenRecords:
		command = cli.Ctl("consume", m.item).With("--offset", -10)
	case screenGroups:
		command = m.groupCommand()
	case screenClients:
		command = m.clientCommand()
	}
	if m.connection == nil {
		return command.With("-b", m.snap.Target).String()
	}
	return m.connection.Add(command.String())
}

func count(n int) string { return cli.Count(int64(n)) }

func dash(n int64) string {
	if n < 0 {
		return "-"
	}
	return cli.Count(n)
}

package top

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	tea "charm.land/bubbletea/v2"

	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// binding is a key binding and its line in the help. Handlers only modify the model.
type binding struct {
	keys []string
	show string // how the help shows the keys
	text string
	do   func(m *model) tea.Cmd
	on   screen // the screen on which it applies; 0 for all, tables for those with a list
}

// tables stands for all screens with a table in which a row is selected.
const tables screen = -1

func (m *model) applies(b *binding) bool {
	return b.on == 0 || b.on == m.screen || b.on == tables && m.list() != nil
}

// bindings are all key bindings. The help is generated from this table.
var bindings []binding

func init() {
	do := func(f func(m *model)) func(*model) tea.Cmd {
		return func(m *model) tea.Cmd { f(m); return nil }
	}
	for _, s := range screens {
		key := fmt.Sprint(int(s.screen))
		bindings = append(bindings, binding{[]string{key}, key, s.help, do(func(m *model) { m.open(s.screen) }), 0})
	}
	bindings = append(bindings, []binding{
		{[]string{"tab"}, "tab", "next screen; shift+tab: previous screen", do(func(m *model) { m.turn(1) }), 0},
		{[]string{"shift+tab"}, "", "", do(func(m *model) { m.turn(-1) }), 0},
		{[]string{"/"}, "/", "filter: regular expression, !not, field:value", do(func(m *model) { m.prompt, m.input = promptFilter, m.filter.text }), 0},
		{[]string{"space"}, "space", "pause or resume", do((*model).togglePause), 0},
		{[]string{"0"}, "0", "return to live data and the latest event", do((*model).live), 0},
		{[]string{"@"}, "@", "go to an offset or a time (1234, -5m, 15:04:05)", do(func(m *model) { m.prompt, m.input = promptGoto, "" }), 0},
		{[]string{"["}, "[ ]", "previous event, next event", do(func(m *model) { m.step(-1) }), 0},
		{[]string{"]"}, "", "", do(func(m *model) { m.step(1) }), 0},
		{[]string{"f"}, "f", "follow the latest event", do(func(m *model) {
			if m.follow = !m.follow; m.follow {
				m.toNewest()
			}
		}), screenMetadata},
		{[]string{"up", "k"}, "↑ ↓ home end", "move through the events", do(func(m *model) { m.step(-1) }), screenMetadata},
		{[]string{"down", "j"}, "", "", do(func(m *model) { m.step(1) }), screenMetadata},
		{[]string{"pgup"}, "", "", do(func(m *model) { m.step(-m.page()) }), screenMetadata},
		{[]string{"pgdown"}, "", "", do(func(m *model) { m.step(m.page()) }), screenMetadata},
		{[]string{"home", "g"}, "", "", do(func(m *model) { m.follow = false; m.moveTo(0) }), screenMetadata},
		{[]string{"end", "G"}, "", "", do(func(m *model) { m.follow = true; m.toNewest() }), screenMetadata},
		{[]string{"enter"}, "enter", "show the cluster as of the selected event", do(func(m *model) {
			if e := m.selected(); e != nil {
				m.follow, m.asOf, m.asOfTime, m.screen = false, e.Offset, time.Time{}, screenOverview
			}
		}), screenMetadata},
		{[]string{"d"}, "d", "show or hide what the event changed", do(func(m *model) { m.diff = !m.diff }), screenMetadata},
		{[]string{"J"}, "J K", "scroll what the event changed", do(func(m *model) { m.scroll++ }), screenMetadata},
		{[]string{"K"}, "", "", do(func(m *model) { m.scroll = max(0, m.scroll-1) }), screenMetadata},
		{[]string{"h"}, "h", "history of the selected entity", do((*model).history), screenMetadata},
		{[]string{"b"}, "b", "show or hide heads, backups and sweeps", do((*model).toggleBookkeeping), screenMetadata},
		{[]string{"s"}, "s S", "sort topics by the next column, reverse", do(func(m *model) { m.topicList.nextOrder() }), screenOverview},
		{[]string{"S"}, "", "", do(func(m *model) { m.topicList.reverse() }), screenOverview},
		{[]string{"b"}, "b", "show or hide bookkeeping events", do((*model).toggleBookkeeping), screenOverview},
		{[]string{"up", "k"}, "", "", do(func(m *model) { m.scrollFindings(-1) }), screenFindings},
		{[]string{"down", "j"}, "", "", do(func(m *model) { m.scrollFindings(1) }), screenFindings},
		{[]string{"pgup"}, "", "", do(func(m *model) { m.scrollFindings(-m.page()) }), screenFindings},
		{[]string{"pgdown"}, "", "", do(func(m *model) { m.scrollFindings(m.page()) }), screenFindings},
		{[]string{"r"}, "r", "newest records of the topic, live", do((*model).topicRecords), screenTopics},
		{[]string{"enter"}, "enter", "open a topic; again: its history", do((*model).enterTopic), screenTopics},
		{[]string{"c"}, "c", "groups of the topic", do((*model).topicGroups), screenTopics},
		{[]string{"u"}, "u", "clients that use the topic", do((*model).topicClients), screenTopics},
		{[]string{"h"}, "h", "history of the topic", do((*model).topicEvents), screenTopics},
		{[]string{"enter"}, "enter", "open a group: its lag in each partition", do((*model).enterGroup), screenGroups},
		{[]string{"w"}, "w", "what is wrong: all findings and next steps", do((*model).showFindings), 0},
		{[]string{"!"}, "!", "show the chronikctl command for the selection", do(func(m *model) { m.command = !m.command }), 0},
		{[]string{"t"}, "t", "next theme", do(func(m *model) {
			i := slices.Index(themeNames, m.themeName)
			m.themeName = themeNames[(i+1)%len(themeNames)]
			m.notice = "theme " + m.themeName
		}), 0},
		{[]string{"?"}, "?", "show or hide this help", do(func(m *model) { m.help = !m.help }), 0},
		{[]string{"esc"}, "esc", "back: close help, filter or time travel", do((*model).back), 0},
		{[]string{"q", "ctrl+c"}, "q", "quit", func(*model) tea.Cmd { return tea.Quit }, 0},
		{[]string{"up", "k"}, "↑ ↓ home end", "select a row", do(func(m *model) { m.list().step(-1) }), tables},
		{[]string{"down", "j"}, "", "", do(func(m *model) { m.list().step(1) }), tables},
		{[]string{"pgup"}, "", "", do(func(m *model) { m.list().step(-m.page()) }), tables},
		{[]string{"pgdown"}, "", "", do(func(m *model) { m.list().step(m.page()) }), tables},
		{[]string{"home", "g"}, "", "", do(func(m *model) { m.list().moveTo(0) }), tables},
		{[]string{"end", "G"}, "", "", do(func(m *model) { m.list().moveTo(m.list().size() - 1) }), tables},
		{[]string{"s"}, "s S", "sort by the next column, reverse", do(func(m *model) { m.list().nextOrder() }), tables},
		{[]string{"S"}, "", "", do(func(m *model) { m.list().reverse() }), tables},
	}...)
}

// turn shows another screen, relative to the displayed one.
func (m *model) turn(by int) {
	i := slices.IndexFunc(screens, func(s screenInfo) bool { return s.screen == m.tab() })
	m.open(screens[(i+by+len(screens))%len(screens)].screen)
}

// key handles one key press.
func (m *model) key(name, text string) tea.Cmd {
	m.notice = ""
	defer m.refresh()
	if m.prompt != promptNone && name != "ctrl+c" {
		m.promptKey(name, text)
		return nil
	}
	if m.help && (name == "down" || name == "pgdown" || name == "space") {
		m.helpPage++
		return nil
	}
	m.helpPage = 0
	for _, b := range bindings {
		if m.applies(&b) && slices.Contains(b.keys, name) {
			if m.help && name != "?" && name != "esc" && name != "q" && name != "ctrl+c" && name != "t" {
				m.help = false
			}
			return b.do(m)
		}
	}
	return nil
}

func (m *model) promptKey(name, text string) {
	switch name {
	case "esc":
		m.prompt = promptNone
	case "enter":
		m.accept()
	case "backspace":
		if r := []rune(m.input); len(r) > 0 {
			m.input = string(r[:len(r)-1])
		}
	case "ctrl+u":
		m.input = ""
	default:
		if len(m.input)+len(text) <= 200 {
			m.input += text
		}
	}
}

// accept applies the input of the prompt. The prompt stays open if the input is invalid.
func (m *model) accept() {
	switch m.prompt {
	case promptFilter:
		f, err := parseFilter(m.input)
		if err != nil {
			m.notice = err.Error()
			return
		}
		m.filter = f
		if m.follow {
			m.toNewest()
		}
	case promptGoto:
		if !m.goTo(strings.TrimSpace(m.input)) {
			return
		}
	}
	m.prompt = promptNone
}

// goTo shows the cluster as of an offset or a time. It returns false if the input is invalid.
func (m *model) goTo(s string) bool {
	if s == "" {
		return true
	}
	if len(m.snap.Events) == 0 {
		m.notice = m.logState()
		return false
	}
	offset, at, ok := m.findOffset(s)
	if !ok {
		return false
	}
	if offset < m.snap.Events[0].Offset {
		m.notice = fmt.Sprintf("offset %d is no longer available", offset)
		return false
	}
	m.follow, m.filter = false, filter{}
	m.cursor, m.asOf, m.scroll = offset, offset, 0
	m.moveTo(m.at())
	m.asOfTime = at
	return true
}

// findOffset returns the offset that the input refers to, and the time if the input is one.
func (m *model) findOffset(s string) (int64, time.Time, bool) {
	if n, err := strconv.ParseInt(strings.ReplaceAll(s, ",", ""), 10, 64); err == nil && n >= 0 {
		return n, time.Time{}, true
	}
	at, err := time.ParseInLocation("15:04:05", s, m.snap.At.Location())
	if err == nil {
		y, mo, d := m.snap.At.Date()
		at = time.Date(y, mo, d, at.Hour(), at.Minute(), at.Second(), 0, m.snap.At.Location())
	} else if at, err = metaclient.ParseTime(s, m.snap.At); err != nil {
		m.notice = s + " is neither an offset nor a time"
		return 0, at, false
	}
	found := int64(-1)
	for _, e := range m.snap.Events {
		if !e.Time.IsZero() && !e.Time.After(at) {
			found = e.Offset
		}
	}
	if found < 0 {
		m.notice = "no events are available from that time"
		return 0, at, false
	}
	return found, at, true
}

func (m *model) togglePause() {
	if m.paused = !m.paused; !m.paused && m.newest != nil {
		m.show(m.newest)
	}
}

func (m *model) live() {
	m.asOf, m.follow, m.records.selected = -1, true, ""
	if m.paused {
		m.togglePause()
	}
	m.toNewest()
}

func (m *model) history() {
	e := m.selected()
	if e == nil || e.Key == "" {
		return
	}
	m.filterEntity(e.Key)
}

// filterEntity shows only the events of an entity. For a partition, it shows those of the whole topic.
func (m *model) filterEntity(name string) {
	if rest, ok := strings.CutPrefix(name, "partition/"); ok {
		name = "topic/" + rest[:max(0, strings.LastIndexByte(rest, '/'))]
	}
	pattern := "^" + escape(name) + "$"
	if topic, ok := strings.CutPrefix(name, "topic/"); ok {
		pattern = "^((config/)?topic/" + escape(topic) + "|partition/" + escape(topic) + "/[0-9]+)$"
	}
	if f, err := parseFilter("entity:" + pattern); err == nil {
		f.label = "history of " + printable(name)
		m.filter = f
		m.moveTo(m.at())
	}
}

// escape quotes the special characters of regular expressions. Its result contains no spaces, unlike regexp.QuoteMeta's.
func escape(s string) string {
	var b strings.Builder
	for _, r := range s {
		if strings.ContainsRune(`\.+*?()|[]{}^$`, r) {
			b.WriteByte('\\')
		}
		b.WriteRune(r)
	}
	return b.String()
}

// back closes one thing: the help, else the command line, else the filter, else time travel.
func (m *model) back() {
	switch {
	case m.help:
		m.help = false
	case m.command:
		m.command = false
	case len(m.trail) > 0:
		m.leave()
	case !m.filter.empty():
		m.filter = filter{}
	case m.asOf >= 0:
		m.live()
	}
}

// page returns the number of lines that page-up and page-down move.
func (m *model) page() int { return max(1, m.height/3) }

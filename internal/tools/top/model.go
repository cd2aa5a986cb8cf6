package top

import (
	"strings"
	"time"

	tea "charm.land/bubbletea/v2"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// screen is one of the screens.
type screen int

// The value of each screen is the key that opens it.
const (
	screenOverview screen = 1
	screenNodes    screen = 2
	screenTopics   screen = 3
	screenGroups   screen = 4
	screenMetadata screen = 5
	screenLatency  screen = 6
	screenClients  screen = 7
)

// These screens are opened from others.
const (
	screenRecords screen = 8 + iota
	screenFindings
)

// tab returns the screen of the last line to which the displayed one belongs.
func (m *model) tab() screen {
	s := m.screen
	for i := len(m.trail) - 1; i >= 0 && s >= screenRecords; i-- {
		s = m.trail[i].screen
	}
	return s
}

type screenInfo struct {
	screen screen
	name   string
	help   string
}

// screens are all screens sorted by key.
var screens = []screenInfo{
	{screenOverview, "overview", "overview"},
	{screenNodes, "nodes", "nodes, disks and operations"},
	{screenTopics, "topics", "topics, their partitions and replicas"},
	{screenGroups, "groups", "consumer and share groups, and open transactions"},
	{screenMetadata, "metadata", "metadata, live"},
	{screenLatency, "latency", "latency of requests and syncs"},
	{screenClients, "clients", "clients, the busiest first"},
}

func screenNames() []string {
	var names []string
	for _, s := range screens {
		names = append(names, s.name)
	}
	return names
}

// prompt is the kind of input that the bottom line asks for.
type prompt int

const (
	promptNone prompt = iota
	promptFilter
	promptGoto
)

// SnapshotMsg carries a new snapshot to the program.
type SnapshotMsg struct{ *Snapshot }

// model is the program's state. Update modifies it; View only reads it.
type model struct {
	snap   *Snapshot // the displayed snapshot
	newest *Snapshot // the latest snapshot, which differs while paused
	paused bool

	width, height int
	screen        screen
	bare          bool // set for --once: no keys are shown
	help          bool
	helpPage      int // the first page follows the last
	themeName     string
	dark, ascii   bool
	slack         time.Duration // how much --interval exceeds one second; data may be older by this much

	prompt prompt
	input  string
	notice string // message about the last key press, shown until the next one

	filter filter
	item   string // the open topic or group of the displayed screen, or ""
	trail  []crumb

	// Metadata screen. cursor is the offset of the selected event; follow keeps it on the latest one.
	cursor int64
	follow bool
	diff   bool
	scroll int // of the diff
	// asOf is the offset as of which the cluster is shown, -1 for live.
	asOf     int64
	asOfTime time.Time // the time that the user asked for; zero for that of the event
	// connection is nil in a replay, which knows only the addresses.
	connection *cli.Connection
	command    bool // show the chronikctl command for the selection

	bookkeeping bool // the overview and the list of events show all events
	findingsTop int  // the first line on the screen of findings
	records     recordPane

	shown         shownEvents
	lagList       list[GroupRate] // of the overview, always by lag
	nodeList      list[health.Node]
	topicList     list[topicRow]
	partitionList list[partitionRow]
	groupList     list[GroupRate]
	positionList  list[positionRow]
	latencyList   list[latencyRow]
	clients       clientPane
	then          moment
}

// shownEvents caches the events that the filter selects, for one snapshot and one filter.
type shownEvents struct {
	snap   *Snapshot
	filter string
	list   []int
}

func newModel(themeName string, ascii bool, start screen) *model {
	return &model{snap: &Snapshot{HashOffset: -1}, screen: start, themeName: themeName, dark: true, ascii: ascii, follow: true, diff: true, cursor: -1, asOf: -1,
		nodeList: newNodeList(), topicList: newTopicList(), partitionList: newPartitionList(), groupList: newGroupList(), positionList: newPositionList(), latencyList: newLatencyList(),
		lagList: newGroupList(), clients: newClientPane(), records: newRecordPane()}
}

// refresh updates the rows of the displayed screen. It is called after everything that may change them.
func (m *model) refresh() {
	m.watchRecords()
	m.refreshClients()
	switch {
	case m.screen == screenRecords:
		m.refreshRecords()
	case m.screen == screenOverview:
		m.topicList.show(m.selectTopics())
		m.lagList.show(m.selectGroups())
	case m.screen == screenNodes:
		m.nodeList.show(m.selectNodes())
	case m.screen == screenTopics && m.item != "":
		m.partitionList.show(m.selectPartitions())
	case m.screen == screenTopics:
		m.topicList.show(m.selectTopics())
	case m.screen == screenLatency:
		m.latencyList.show(m.selectLatencies())
	case m.screen == screenGroups && m.item != "":
		m.positionList.show(m.selectPositions())
	case m.screen == screenGroups:
		m.groupList.show(m.selectGroups())
	}
}

// list returns the table whose rows can be selected on the displayed screen, or nil.
func (m *model) list() selector {
	switch {
	case m.screen == screenRecords:
		return &m.records.list
	case m.screen == screenNodes:
		return &m.nodeList
	case m.screen == screenTopics && m.item != "":
		return &m.partitionList
	case m.screen == screenTopics:
		return &m.topicList
	case m.screen == screenLatency:
		return &m.latencyList
	case m.screen == screenClients:
		return &m.clients.list
	case m.screen == screenGroups && m.item != "":
		return &m.positionList
	case m.screen == screenGroups:
		return &m.groupList
	}
	return nil
}

// Init requests the terminal's background colour, which the automatic theme needs.
func (m *model) Init() tea.Cmd { return tea.RequestBackgroundColor }

// Update handles a message. It does no I/O.
func (m *model) Update(msg tea.Msg) (tea.Model, tea.Cmd) {
	switch msg := msg.(type) {
	case SnapshotMsg:
		m.newest = msg.Snapshot
		if !m.paused {
			m.show(msg.Snapshot)
		}
	case recordsMsg:
		m.takeRecords(msg)
	case clientsMsg:
		m.clients.newest = &msg
		m.refreshClients()
	case tea.WindowSizeMsg:
		m.width, m.height = msg.Width, msg.Height
	case tea.BackgroundColorMsg:
		m.dark = isDark(msg.Color)
	case tea.KeyPressMsg:
		return m, m.key(msg.String(), msg.Text)
	case tea.PasteMsg:
		if m.prompt != promptNone {
			m.input += strings.ReplaceAll(msg.Content, "\n", " ")
		}
	}
	return m, nil
}

// show displays a snapshot.
func (m *model) show(s *Snapshot) {
	if m.asOf >= 0 && len(s.Events) > 0 && s.Events[0].Offset > m.asOf {
		m.paused, m.notice = true, "paused to keep this offset; 0 returns to live"
		return
	}
	sampled := s.samples != m.snap.samples
	m.snap = s
	if m.follow {
		m.toNewest()
	}
	if sampled || m.asOf >= 0 { // sorting the rows of a large cluster again for each frame would take most of its time
		m.refresh()
	}
}

// View renders the model.
func (m *model) View() tea.View {
	v := tea.NewView(m.render())
	v.AltScreen = true
	v.WindowTitle = "chronik-top " + m.snap.Target
	return v
}

// events returns the events that the filter selects, as indexes into the snapshot. Without a filter, routine events need bookkeeping.
func (m *model) events() []int {
	if m.shown.snap == m.snap && m.shown.filter == m.filter.text {
		return m.shown.list
	}
	list, from := m.shown.list[:0], 0
	if old := m.shown.snap; old != nil && m.shown.filter == m.filter.text && old.logs == m.snap.logs { // match only the new events
		dropped := int(m.snap.Dropped - old.Dropped)
		for _, i := range m.shown.list {
			if i >= dropped {
				list = append(list, i-dropped)
			}
		}
		from = max(0, len(old.Events)-dropped)
	}
	for i := from; i < len(m.snap.Events); i++ {
		if e := &m.snap.Events[i]; m.filter.empty() && (m.bookkeeping || !e.Routine()) || !m.filter.empty() && m.filter.match(*e) {
			list = append(list, i)
		}
	}
	m.shown = shownEvents{m.snap, m.filter.text, list}
	return list
}

// toggleBookkeeping shows or hides bookkeeping in the overview, and routine events everywhere.
func (m *model) toggleBookkeeping() {
	m.bookkeeping, m.shown = !m.bookkeeping, shownEvents{}
	if m.follow {
		m.toNewest()
	}
}

// at returns the cursor's index in events(), or -1 if there are no events.
func (m *model) at() int {
	list := m.events()
	for i := len(list) - 1; i >= 0; i-- {
		if m.snap.Events[list[i]].Offset <= m.cursor {
			return i
		}
	}
	if len(list) > 0 {
		return 0
	}
	return -1
}

// selected returns the event under the cursor, or nil.
func (m *model) selected() *Event {
	i := m.at()
	if i < 0 {
		return nil
	}
	return &m.snap.Events[m.events()[i]]
}

func (m *model) toNewest() {
	if list := m.events(); len(list) > 0 {
		m.moveTo(len(list) - 1)
	}
}

// moveTo moves the cursor to an index in events().
func (m *model) moveTo(i int) {
	list := m.events()
	if len(list) == 0 {
		return
	}
	i = min(max(i, 0), len(list)-1)
	if o := m.snap.Events[list[i]].Offset; o != m.cursor {
		m.cursor, m.scroll = o, 0
	}
	if m.asOf >= 0 {
		m.asOf, m.asOfTime = m.cursor, time.Time{}
	}
}

// step moves the cursor by a number of events and stops following the latest one.
func (m *model) step(by int) {
	m.follow = false
	m.moveTo(m.at() + by)
}

// asOfEvent returns the event as of which the cluster is shown, or nil if it is shown live.
func (m *model) asOfEvent() *Event {
	if m.asOf < 0 {
		return nil
	}
	var found *Event
	for i := range m.snap.Events {
		if m.snap.Events[i].Offset <= m.asOf {
			found = &m.snap.Events[i]
		}
	}
	return found
}

// The age from which the status counts as stale. The limit for a healthy status is lower. An unhealthy one is regularly older, because
// reading it waits for the silent node.
const (
	staleHealthy = 3 * time.Second
	staleOther   = 5 * time.Second
)

// stale returns the age of the status, and whether it is stale.
func (m *model) stale() (time.Duration, bool) {
	s := m.snap
	if s.Status == nil {
		return 0, false
	}
	age, limit := s.At.Sub(s.StatusAt), staleOther
	if s.Status.State == health.Healthy {
		limit = staleHealthy
	}
	return age, age > limit+m.slack || s.Cluster != ""
}

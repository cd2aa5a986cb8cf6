package top

// crumb is a position in the screens to which esc returns.
type crumb struct {
	screen  screen
	item    string
	filter  filter
	arrived string // text of the filter with which the next place was entered
}

// open shows a screen from its beginning. The filter of another screen would hide its rows, so it is cleared.
func (m *model) open(s screen) {
	if s != m.screen || len(m.trail) > 0 {
		m.filter = filter{}
	}
	if m.follow {
		m.toNewest()
	}
	m.screen, m.item, m.trail = s, "", nil
}

// visit shows a screen with another filter, and remembers the current place.
func (m *model) visit(s screen, item string, f filter) {
	m.trail = append(m.trail, crumb{m.screen, m.item, m.filter, f.text})
	m.screen, m.item, m.filter = s, item, f
}

// leave clears a filter that was entered at this place, or else returns to the previous place.
func (m *model) leave() {
	last := m.trail[len(m.trail)-1]
	if m.filter.text != last.arrived {
		m.filter, _ = parseFilter(last.arrived)
		return
	}
	m.trail = m.trail[:len(m.trail)-1]
	m.screen, m.item, m.filter = last.screen, last.item, last.filter
}

// enterTopic opens the selected topic. If one is open, it shows the topic's history.
func (m *model) enterTopic() {
	if m.item != "" {
		m.topicEvents()
		return
	}
	if r := m.topicList.current(); r != nil {
		m.visit(screenTopics, r.Name, filter{})
		m.partitionList.selected = ""
	}
}

// topicEvents shows the events of the open or selected topic.
func (m *model) topicEvents() {
	name := m.item
	if r := m.topicList.current(); name == "" && r != nil {
		name = r.Name
	}
	if name != "" {
		m.visit(screenMetadata, "", filter{})
		m.filterEntity("topic/" + name)
		m.trail[len(m.trail)-1].arrived = m.filter.text
		m.follow = m.asOf < 0
		if m.follow {
			m.toNewest()
		}
	}
}

// topicGroups shows the groups that read the open or selected topic.
func (m *model) topicGroups() {
	name := m.item
	if r := m.topicList.current(); name == "" && r != nil {
		name = r.Name
	}
	if f, err := parseFilter("topic:^" + escape(name) + "$"); err == nil && name != "" {
		m.visit(screenGroups, "", f)
	}
}

// enterGroup opens the selected group.
func (m *model) enterGroup() {
	if r := m.groupList.current(); m.item == "" && r != nil {
		m.visit(screenGroups, r.Name, filter{})
		m.positionList.selected = ""
	}
}

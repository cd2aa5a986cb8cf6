package top

import (
	"fmt"
	"slices"
	"strings"
)

// helpView lists all key bindings, those of the displayed screen first.
func (m *model) helpView(t theme, width, height int) []string {
	column := width
	if width >= threeColumns {
		column = (width - 3) / 2
	}
	list := func(on screen, title string) []string {
		out := []string{t.section(title, "", column)}
		for _, b := range bindings {
			if b.on == on && b.show != "" {
				show := b.show
				if m.ascii {
					show = asciiKeys(show)
				}
				w := 24
				if column < twoColumns-20 {
					w = 14
				}
				out = append(out, cut(" "+t.accent.Render(fit(show, w))+" "+b.text, column))
			}
		}
		return append(out, "")
	}
	var own, others []string
	if m.list() != nil {
		own = list(tables, "TABLES")
	}
	for _, s := range screens {
		if section := list(s.screen, strings.ToUpper(s.name)); len(section) > 2 && s.screen == m.screen {
			own = append(section, own...)
		} else if len(section) > 2 {
			others = append(others, section...)
		}
	}
	if m.list() == nil {
		others = append(list(tables, "TABLES"), others...)
	}
	var out []string
	if column < width {
		out = beside(append(own, others...), column, list(0, "ALL SCREENS"), 3)
	} else {
		out = slices.Concat(own, list(0, "ALL SCREENS"), others)
	}
	out = out[:len(out)-1]
	if len(out) > height {
		pages := slices.Collect(slices.Chunk(out, max(1, height-1)))
		at := m.helpPage % len(pages)
		out = append(pages[at], t.dim.Render(fmt.Sprintf(" page %d of %d: space shows more keys", at+1, len(pages))))
	}
	return out
}

func asciiKeys(s string) string {
	out := ""
	for _, r := range s {
		switch r {
		case '↑':
			out += "up"
		case '↓':
			out += "down"
		default:
			out += string(r)
		}
	}
	return out
}

package top

import (
	"slices"
	"strings"

	"github.com/charmbracelet/x/ansi"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// printable makes text from the cluster safe to show in one line.
func printable(s string) string { return cli.Printable(strings.ReplaceAll(s, "\n", " ")) }

// cutMiddle shortens a name in the middle, because long names often differ only at the end.
func cutMiddle(s string, width int) string {
	if len(s) <= width {
		return s
	}
	whole := ansi.StringWidth(s)
	if whole <= width {
		return s
	}
	end := ansi.TruncateLeft(s, whole-width/2, "")
	return cut(s, width-ansi.StringWidth(end)) + end
}

// cut truncates a styled string to a width, with an ellipsis.
func cut(s string, width int) string {
	if width <= 0 {
		return ""
	}
	if len(s) <= width || ansi.StringWidth(s) <= width { // no character is wider than its bytes
		return s
	}
	return ansi.Truncate(s, width, "…")
}

// fit truncates or pads a styled string to exactly a width.
func fit(s string, width int) string {
	s = cut(s, width)
	return s + strings.Repeat(" ", max(0, width-ansi.StringWidth(s)))
}

// right is like fit, but aligns the string to the right.
func right(s string, width int) string {
	s = cut(s, width)
	return strings.Repeat(" ", max(0, width-ansi.StringWidth(s))) + s
}

// spread places two strings at the ends of a line. The left one is truncated first.
func spread(left, rightText string, width int) string {
	r := cut(rightText, width)
	room := width - ansi.StringWidth(r)
	if room < 8 {
		return fit(left, width)
	}
	return fit(left, room-1) + " " + r
}

// column describes a table column. If the columns do not fit, the one with the highest priority number is dropped first.
type column struct {
	title    string
	width    int  // minimum; a column with grow gets the remaining space
	right    bool // right-aligned, for numbers, so that digits do not move
	grow     bool
	name     bool // shortened in the middle
	most     int  // bounds a column with grow, so that its row stays readable; 0 for none
	priority int
}

// cell is a value with its style.
type cell struct {
	text  string
	style style
}

// table renders rows with the columns that fit into width. selected is the index of a row, or -1.
func (t theme) table(columns []column, rows [][]cell, width, selected int) []string {
	keep := make([]int, 0, len(columns))
	for i := range columns {
		keep = append(keep, i)
	}
	need := func() int {
		n := 1 // for the cursor
		for _, i := range keep {
			n += columns[i].width + 1
		}
		return n
	}
	for need() > width && len(keep) > 1 {
		worst := 0
		for k := range keep {
			if columns[keep[k]].priority >= columns[keep[worst]].priority {
				worst = k
			}
		}
		keep = slices.Delete(keep, worst, worst+1)
	}
	widths := make([]int, len(columns))
	spare := width - need() // negative if the last column alone is too wide
	for _, i := range keep {
		widths[i] = columns[i].width
		if columns[i].grow && spare > 0 {
			if widths[i] += spare; columns[i].most > 0 {
				widths[i] = min(widths[i], columns[i].most)
			}
			spare = 0
		}
	}
	line := func(mark string, get func(i int) (string, style)) string {
		var b strings.Builder
		b.WriteString(mark)
		for n, i := range keep {
			if n > 0 {
				b.WriteByte(' ')
			}
			text, st := get(i)
			if columns[i].name {
				text = cutMiddle(text, widths[i])
			}
			if columns[i].right {
				text = right(text, widths[i])
			} else {
				text = fit(text, widths[i])
			}
			b.WriteString(st.Render(text))
		}
		if spare < 0 {
			return cut(b.String(), width)
		}
		return b.String()
	}
	out := []string{line(" ", func(i int) (string, style) { return columns[i].title, t.dim })}
	for r, row := range rows {
		mark := " "
		if r == selected {
			mark = t.glyphs.cursor
		}
		text := line(mark, func(i int) (string, style) { return row[i].text, row[i].style })
		if r == selected {
			text = t.selected.Render(fit(ansi.Strip(text), width))
		}
		out = append(out, text)
	}
	return out
}

// section renders a title, followed by a rule to the end of the line.
func (t theme) section(title, note string, width int) string {
	head := t.title.Render(title)
	if note != "" {
		head += " " + t.dim.Render(note)
	}
	head = cut(head, width)
	rest := width - ansi.StringWidth(head) - 1
	if rest > 0 {
		head += " " + t.dim.Render(strings.Repeat(t.glyphs.rule, rest))
	}
	return head
}

// beside places two blocks next to each other.
func beside(left []string, leftWidth int, rightBlock []string, gap int) []string {
	n := max(len(left), len(rightBlock))
	out := make([]string, n)
	for i := range out {
		l, r := "", ""
		if i < len(left) {
			l = left[i]
		}
		if i < len(rightBlock) {
			r = rightBlock[i]
		}
		out[i] = fit(l, leftWidth) + strings.Repeat(" ", gap) + r
	}
	return out
}

// clamp returns exactly height lines of at most width columns.
func clamp(lines []string, width, height int) []string {
	out := make([]string, height)
	for i := range out {
		if i < len(lines) {
			out[i] = strings.TrimRight(cut(lines[i], width), " ")
		}
	}
	return out
}

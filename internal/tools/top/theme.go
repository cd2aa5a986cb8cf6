package top

import (
	"image/color"
	"strings"

	"charm.land/lipgloss/v2"
)

// theme is a set of colours and glyphs. The text is the same in all themes.
type theme struct {
	name                                   string
	accent, good, warn, bad, dim, selected style
	title, plain, strong                   style // strong marks the current screen and time travel
	glyphs                                 glyphs
}

type glyphs struct {
	good, warn, bad, dot, arrow, rule, cursor, paused string
	spark                                             []rune
	full, empty                                       string
}

var unicodeGlyphs = glyphs{good: "●", warn: "▲", bad: "✗", dot: "·", arrow: "→", rule: "─", cursor: "▌", paused: "‖", spark: []rune(" ▁▂▃▄▅▆▇█"), full: "█", empty: "░"}
var asciiGlyphs = glyphs{good: "*", warn: "!", bad: "x", dot: "-", arrow: "->", rule: "-", cursor: ">", paused: "=", spark: []rune(" .:-=+*#@"), full: "#", empty: "."}

// themeNames are the values of --theme, in the order in which the t key selects them.
var themeNames = []string{"auto", "dark", "light", "colorblind", "mono"}

// newTheme returns a theme. dark is set if the terminal has a dark background, which matters only for auto.
func newTheme(name string, dark, ascii bool) theme {
	t := theme{name: name, glyphs: unicodeGlyphs}
	if ascii {
		t.glyphs = asciiGlyphs
	}
	if name == "plain" {
		return t
	}
	base := lipgloss.NewStyle()
	fg := func(c string) style { return styleOf(base.Foreground(lipgloss.Color(c))) }
	t.title = styleOf(base.Bold(true))
	kind := name
	if kind == "auto" {
		kind = "light"
		if dark {
			kind = "dark"
		}
	}
	switch kind {
	case "dark":
		t.accent, t.good, t.warn, t.bad, t.dim = fg("#7aa2f7"), fg("#9ece6a"), fg("#e0af68"), fg("#f7768e"), fg("#737aa2")
		t.selected = styleOf(base.Background(lipgloss.Color("#283457")))
	case "light":
		t.accent, t.good, t.warn, t.bad, t.dim = fg("#2e5cb8"), fg("#3f7a1f"), fg("#96610b"), fg("#b3261e"), fg("#6b7089")
		t.selected = styleOf(base.Background(lipgloss.Color("#dbe4ff")))
	case "colorblind": // Okabe and Ito's palette, which is distinguishable with every kind of colour vision
		t.accent, t.good, t.warn, t.bad, t.dim = fg("#56B4E9"), fg("#009E73"), fg("#E69F00"), fg("#D55E00"), fg("#999999")
		t.selected = styleOf(base.Background(lipgloss.Color("#0072B2")).Foreground(lipgloss.Color("#ffffff")))
	default:
		t.bad, t.dim, t.selected = t.title, styleOf(base.Faint(true)), styleOf(base.Reverse(true))
	}
	t.strong = style{t.title.on + t.accent.on, t.title.off}
	return t
}

// style is the pair of escape sequences around a text. Rendering every cell with lipgloss took most of the time of a frame.
type style struct{ on, off string }

func styleOf(s lipgloss.Style) style {
	on, off, _ := strings.Cut(s.Render("x"), "x")
	return style{on, off}
}

// Render returns one line of text in the style.
func (s style) Render(text string) string {
	if text == "" {
		return ""
	}
	return s.on + text + s.off
}

// isDark reports whether a background colour is dark.
func isDark(c color.Color) bool {
	if c == nil {
		return true
	}
	r, g, b, _ := c.RGBA()
	return 299*r+587*g+114*b < 500*0xffff
}

// spark renders values as one line of bars, the latest on the right, scaled to the largest.
func (t theme) spark(values []float64, width int) string {
	if width <= 0 {
		return ""
	}
	out := make([]rune, width)
	for i := range out {
		out[i] = t.glyphs.spark[0]
	}
	values = values[max(0, len(values)-width):]
	top := 0.0
	for _, v := range values {
		top = max(top, v)
	}
	levels := len(t.glyphs.spark) - 1
	for i, v := range values {
		level := 0
		if top > 0 && v > 0 {
			level = max(1, int(v/top*float64(levels)+0.5))
		}
		out[width-len(values)+i] = t.glyphs.spark[min(level, levels)]
	}
	return string(out)
}

// bar renders a share from 0 to 1.
func (t theme) bar(share float64, width int) string {
	full := min(width, max(0, int(share*float64(width)+0.5)))
	return strings.Repeat(t.glyphs.full, full) + strings.Repeat(t.glyphs.empty, width-full)
}

// chart renders values as bars that are several lines high.
func (t theme) chart(values []float64, width, height int) []string {
	lines := make([][]rune, height)
	for i := range lines {
		lines[i] = make([]rune, width)
		for j := range lines[i] {
			lines[i][j] = ' '
		}
	}
	values = values[max(0, len(values)-width):]
	top := 0.0
	for _, v := range values {
		top = max(top, v)
	}
	levels := len(t.glyphs.spark) - 1
	for i, v := range values {
		eighths := 0
		if top > 0 && v > 0 {
			eighths = max(1, int(v/top*float64(levels*height)+0.5))
		}
		for row := height - 1; row >= 0 && eighths > 0; row-- {
			lines[row][width-len(values)+i] = t.glyphs.spark[min(eighths, levels)]
			eighths -= levels
		}
	}
	out := make([]string, height)
	for i, l := range lines {
		out[i] = string(l)
	}
	return out
}

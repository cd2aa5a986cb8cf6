package cli

import "runtime"

// Style adds colour to text if it is enabled.
type Style struct{ on bool }

// OutStyle returns the style for standard output.
func (a *App) OutStyle() Style { return Style{a.useColor(a.OutTTY)} }

// ErrStyle returns the style for standard error.
func (a *App) ErrStyle() Style { return Style{a.useColor(a.ErrTTY)} }

func (a *App) useColor(tty bool) bool {
	switch a.Color {
	case "always":
		return true
	case "never":
		return false
	}
	return tty && a.Getenv("NO_COLOR") == "" && a.Getenv("TERM") != "dumb"
}

func (s Style) paint(code, text string) string {
	if !s.on || text == "" {
		return text
	}
	return "\x1b[" + code + "m" + text + "\x1b[0m"
}

// Good colours text that reports a healthy state.
func (s Style) Good(t string) string { return s.paint("32", t) }

// Warn colours text that needs attention.
func (s Style) Warn(t string) string { return s.paint("33", t) }

// Bad colours text that reports a failure.
func (s Style) Bad(t string) string { return s.paint("31", t) }

// Dim renders less important text.
func (s Style) Dim(t string) string { return s.paint("2", t) }

// Bold renders important text.
func (s Style) Bold(t string) string { return s.paint("1", t) }

// Level is the severity of a state.
type Level int

// The levels, in ascending severity. LevelNone has neither symbol nor colour.
const (
	LevelNone Level = iota
	LevelGood
	LevelWarn
	LevelBad
)

// Mark renders a state with a symbol, a word and a colour.
func (s Style) Mark(l Level, word string) string {
	switch l {
	case LevelGood:
		return s.Good("● " + word)
	case LevelWarn:
		return s.Warn("▲ " + word)
	case LevelBad:
		return s.Bad("✗ " + word)
	}
	return word
}

func goVersion() string { return runtime.Version() }

package cli

import (
	"bytes"
	"fmt"
	"regexp"
	"strings"
	"unicode/utf8"

	"github.com/chronik-io/chronik/internal/shellword"
)

// Any client can choose the name of a group, a transactional id or a client id. This file keeps such text inert in each output format.

// Printable replaces control characters and line breaks, so that a name can neither control the terminal nor forge a line.
func Printable(s string) string {
	return strings.Map(func(r rune) rune { // Map also replaces bytes that are not UTF-8
		if shellword.Control(r) {
			return '·'
		}
		return r
	}, s)
}

// PrintableLines is like Printable, but keeps line breaks.
func PrintableLines(s string) string {
	lines := strings.Split(s, "\n")
	for i := range lines {
		lines[i] = Printable(lines[i])
	}
	return strings.Join(lines, "\n")
}

var (
	ownColour = regexp.MustCompile("\x1b\\[(?:[012]|3[123])m")
	anyColour = regexp.MustCompile("\x1b\\[[0-9;]*m")
)

// screen is like PrintableLines, but keeps the colours that the style may have added, or all of a painted text.
func (s Style) screen(text string, painted bool) string {
	if !s.on {
		return PrintableLines(text)
	}
	colour := ownColour
	if painted {
		colour = anyColour
	}
	var b strings.Builder
	from := 0
	for _, at := range colour.FindAllStringIndex(text, -1) {
		b.WriteString(PrintableLines(text[from:at[0]]))
		b.WriteString(text[at[0]:at[1]])
		from = at[1]
	}
	return b.String() + PrintableLines(text[from:])
}

// Lines is text of several lines that the tool has put together. Messages keep its line breaks, unlike those of a string.
type Lines string

// message formats a message whose strings may come from anybody. Strings for %q are escaped by that verb.
func message(format string, args ...any) string {
	inert := make([]any, len(args))
	for i, arg := range args {
		inert[i] = arg
		if s, ok := arg.(string); ok && s != Printable(s) {
			inert[i] = foreign(s)
		}
	}
	return fmt.Sprintf(format, inert...)
}

type foreign string

func (s foreign) Format(w fmt.State, verb rune) {
	fmt.Fprint(w, Printable(fmt.Sprintf(fmt.FormatString(w, verb), string(s))))
}

// signedAmount matches the cells that begin with a sign and are harmless: a dash for "none", numbers with or without a unit, and
// the name of a flag.
var signedAmount = regexp.MustCompile(`^[-+]$|^--[a-z]+$|^[-+][0-9][0-9.,]*(e[-+][0-9]+)? ?[A-Za-zµ%]*(/s)?$`)

// csvCell returns a cell that is one line, and that spreadsheets do not take for a formula.
func csvCell(s string) string {
	s = oneLine(s)
	if rest := strings.TrimLeft(s, " "); rest != "" && strings.ContainsRune("=+-@", rune(rest[0])) && !signedAmount.MatchString(rest) {
		return "'" + s
	}
	return s
}

// InertJSON escapes the control characters that encoding/json leaves as they are. The document means the same.
func InertJSON(doc []byte) []byte {
	unescaped := func(r rune) bool { return r > '~' && shellword.Control(r) }
	var out []byte
	for {
		i := bytes.IndexFunc(doc, unescaped)
		if i < 0 && out == nil {
			return doc
		}
		if i < 0 {
			return append(out, doc...)
		}
		r, size := utf8.DecodeRune(doc[i:])
		out, doc = fmt.Appendf(append(out, doc[:i]...), `\u%04x`, r), doc[i+size:]
	}
}

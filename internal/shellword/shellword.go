// Package shellword quotes the words of the commands that nodes and tools suggest.
//
// Invariants:
//  1. A shell reads a quoted word as exactly that word, or refuses it.
//  2. A quoted word has no character that a terminal acts on.
//
// Concurrency: the package has no state.
package shellword

import (
	"fmt"
	"regexp"
	"runtime"
	"strings"
	"unicode"
	"unicode/utf8"
)

// Control reports whether a terminal would act on a character instead of showing it.
func Control(r rune) bool {
	return unicode.IsControl(r) || r > unicode.MaxLatin1 && unicode.In(r, unicode.Zl, unicode.Zp, unicode.Bidi_Control)
}

var plainWord = regexp.MustCompile(`^[\w./:@,+-][\w./:@,+=-]*$`)

// Quote returns a word as bash, zsh and fish read it, on one line. fish refuses a word with control characters. On Windows it
// quotes for PowerShell.
func Quote(word string) string {
	switch {
	case runtime.GOOS == "windows":
		return quotePowerShell(word)
	case word == "":
		return "''"
	case plainWord.MatchString(word):
		return word
	}
	var b strings.Builder
	quoted := false
	quote := func(on bool) {
		if quoted != on {
			b.WriteByte('\'')
		}
		quoted = on
	}
	for i := 0; i < len(word); {
		r, size := utf8.DecodeRuneInString(word[i:])
		switch {
		case r == '\'' || r == '\\': // fish treats both specially within quotes
			quote(false)
			b.WriteString(`\` + string(r))
		case Control(r) || r == utf8.RuneError && size == 1:
			quote(false)
			b.WriteString("$'")
			for _, c := range []byte(word[i : i+size]) {
				fmt.Fprintf(&b, `\x%02x`, c)
			}
			b.WriteByte('\'')
		default:
			if r == ' ' && strings.HasSuffix(word[:i], "chronikctl") { // or the tools would take the rest for a command
				quote(false)
			}
			quote(true)
			b.WriteRune(r)
		}
		i += size
	}
	quote(false)
	return b.String()
}

package textfile

import (
	"bytes"
	"unicode/utf8"
)

// lookalikes come with text that is copied from web pages and word processors.
var lookalikes = map[rune]string{
	'\u00a0': "a no-break space", '\u200b': "a zero-width space", '\ufeff': "a byte order mark",
	'‘': "a typographic quote", '’': "a typographic quote", '“': "a typographic quote", '”': "a typographic quote",
}

// Lookalike returns a remark for a syntax error in a line, counted from 1, if the line has a character that only looks right. Else it returns "".
func Lookalike(text []byte, line int) string {
	for l := range bytes.Lines(text) {
		if line--; line != 0 {
			continue
		}
		if i := bytes.IndexFunc(l, func(r rune) bool { return lookalikes[r] != "" }); i >= 0 {
			r, _ := utf8.DecodeRune(l[i:])
			return "; the line has " + lookalikes[r]
		}
	}
	return ""
}

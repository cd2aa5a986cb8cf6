package shellword

import (
	"fmt"
	"regexp"
	"strings"
)

// plainInPowerShell matches flags, whole numbers, and words that PowerShell takes for nothing else, such as 1kb or a,b.
var plainInPowerShell = regexp.MustCompile(`^(--?[A-Za-z][\w-]*|--|0|[1-9]\d{0,8}|(\.?[A-Za-z_/\\]|\d+\.\d+\.)[\w./\\:+=-]*)$`)

// quotePowerShell returns a word as PowerShell reads it, on one line.
func quotePowerShell(word string) string {
	if plainInPowerShell.MatchString(word) {
		return word
	}
	var b strings.Builder
	b.WriteByte('"')
	for i, r := range word {
		switch {
		case Control(r):
			fmt.Fprintf(&b, "$([char]%#x)", r)
		case strings.ContainsRune("`$\"“”„", r), r == ' ' && strings.HasSuffix(word[:i], "chronikctl"): // typographic quotes end a string too
			b.WriteString("`" + string(r))
		default:
			b.WriteRune(r)
		}
	}
	return b.String() + `"`
}

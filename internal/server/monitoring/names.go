package monitoring

import (
	"crypto/sha256"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"
)

// Limits bound the topics and groups that the metrics of a node name. With 0 they name none.
type Limits struct{ Topics, Groups int }

const (
	// other is the label of the sum of everything over a limit. No topic can have this name.
	other = "(other)"
	// topicsPerGroup bounds the topics that are named in the lag of one group.
	topicsPerGroup = 20
	// maxLabelBytes bounds the part of a group's name that its label shows.
	maxLabelBytes = 255
)

// groupLabel returns the label of a group, whose name may be any bytes. Different groups get different labels: a name that is no short, printable
// text, or that could be taken for another label, is quoted as in Go. A long one is cut and followed by its hash.
func groupLabel(name string) string {
	if len(name) > maxLabelBytes {
		sum := sha256.Sum256([]byte(name))
		return fmt.Sprintf("%q...%x", name[:maxLabelBytes], sum[:16])
	}
	unprintable := func(r rune) bool { return !strconv.IsPrint(r) }
	if name == "" || name == other || name[0] == '"' || !utf8.ValidString(name) || strings.ContainsFunc(name, unprintable) {
		return strconv.Quote(name)
	}
	return name
}

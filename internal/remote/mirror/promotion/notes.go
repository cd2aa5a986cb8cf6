package promotion

import (
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/remote/mirror/round"
)

var (
	errOffsetsChanged = errors.New("they have changed on the source")
	errOffsetsLeft    = errors.New("some belong to partitions that are not being copied")
)

// maxNotes bounds each list of obstacles or warnings.
const maxNotes = 20

// notes are sentences for the operator.
type notes struct {
	first []string
	count int
}

func (n *notes) add(format string, args ...any) {
	if n.count++; n.count <= maxNotes {
		n.first = append(n.first, fmt.Sprintf(format, args...))
	}
}

func (n *notes) list() []string {
	all := slices.Clone(n.first)
	if n.count > maxNotes {
		all = append(all, fmt.Sprintf("and %d more", n.count-maxNotes))
	}
	return all
}

// NotCopied returns the warnings about what a round has not copied of these groups.
func NotCopied(groups []round.GroupStatus) []string {
	var n notes
	for i := range groups {
		n.warnOf(&groups[i])
	}
	return n.list()
}

// warnOf names what the last round has not copied of a group.
func (n *notes) warnOf(g *round.GroupStatus) {
	switch g.State {
	case round.MembersHere:
		n.add("group %q has members here, so its offsets were not copied", g.ID)
	case round.ShareGroupHere:
		n.add("group %q is a share group here, so its offsets were not copied", g.ID)
	case round.CommittedHere:
		n.add("group %q keeps the offsets that it has committed here, in %d of %d partitions", g.ID, g.Own, g.Offsets)
	}
	if g.BelowStart > 0 {
		n.add("group %q has not read records that were not copied, in %d of %d partitions", g.ID, g.BelowStart, g.Offsets)
	}
}

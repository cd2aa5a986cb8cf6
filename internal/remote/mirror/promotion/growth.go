package promotion

import "github.com/chronik-io/chronik/internal/remote/mirror/round"

// Growth is a topic that has got records on the source after its promotion. This cluster does not have them.
type Growth struct {
	Topic      string
	Partitions int
	Offsets    int64 // records and markers
}

// Grown compares the cut-over offsets of promoted topics with the source's ends, and returns the topics that have grown, in the order of ends.
// A partition that the source has added counts from 0. The caller passes a topic only when all its partitions are cut over.
func Grown(cutOver, ends []round.Position) (grown []Growth) {
	offsets, promoted := make(map[round.Name]int64, len(cutOver)), map[string]bool{}
	for _, c := range cutOver {
		offsets[c.Name], promoted[c.Topic] = c.Offset, true
	}
	index := map[string]int{}
	for _, e := range ends {
		more := e.Offset - offsets[e.Name]
		if !promoted[e.Topic] || more <= 0 {
			continue
		}
		i, ok := index[e.Topic]
		if !ok {
			i, index[e.Topic] = len(grown), len(grown)
			grown = append(grown, Growth{Topic: e.Topic})
		}
		grown[i].Partitions++
		grown[i].Offsets += more
	}
	return grown
}

package assign

import (
	"cmp"

	"github.com/chronik-io/chronik/internal/uuid"
)

// Range divides each topic into consecutive ranges for its subscribers, the longer ranges first. Topics with the same subscribers and the
// same number of partitions are divided alike, so that a member can join them. Static members come first, in the order of their instance
// IDs, and so keep their ranges when they return with new member IDs.
func Range(members []Member, partitions map[uuid.UUID]int32) []Assignment {
	l := newLayout(members, partitions, staticFirst)
	assigned := make([][]int32, len(members))
	for _, p := range l.pools {
		subscribers := int32(len(p.subscribers))
		for _, t := range p.topics {
			next := t.first
			for j, rank := range p.subscribers[:min(subscribers, t.count)] {
				length := t.count / subscribers
				if int32(j) < t.count%subscribers {
					length++
				}
				for range length {
					assigned[rank] = append(assigned[rank], next)
					next++
				}
			}
		}
	}
	return l.result(assigned)
}

func staticFirst(a, b *Member) int {
	if (a.InstanceID == "") != (b.InstanceID == "") {
		return cmp.Compare(b.InstanceID, a.InstanceID)
	}
	return cmp.Or(cmp.Compare(a.InstanceID, b.InstanceID), byID(a, b))
}

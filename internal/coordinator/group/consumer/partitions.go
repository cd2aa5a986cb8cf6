package consumer

import (
	"cmp"
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/group/assign"
	"github.com/chronik-io/chronik/internal/coordinator/group/codec"
	"github.com/chronik-io/chronik/internal/uuid"
)

type partition struct {
	topic uuid.UUID
	index int32
}

func (p partition) compare(o partition) int {
	if p.topic != o.topic {
		return codec.CompareTopics(p.topic, o.topic)
	}
	return cmp.Compare(p.index, o.index)
}

// grant is a partition, and the member epoch in which its member got it.
type grant struct {
	partition
	epoch int32
}

// grants is a sorted set of partitions.
type grants []grant

// grantsOf returns the partitions of an assignment, all with the same epoch.
func grantsOf(a assign.Assignment, epoch int32) (all grants) {
	for topic, indexes := range a {
		all = slices.Grow(all, len(indexes))
		for _, index := range indexes {
			all = append(all, grant{partition{topic, index}, epoch})
		}
	}
	return all.sort()
}

// sort turns a list into a set, in place.
func (s grants) sort() grants {
	slices.SortFunc(s, func(a, b grant) int { return a.compare(b.partition) })
	return slices.CompactFunc(s, samePartition)
}

func samePartition(a, b grant) bool { return a.partition == b.partition }

func (s grants) find(p partition) (epoch int32, ok bool) {
	i, ok := slices.BinarySearchFunc(s, p, grant.compare)
	if !ok {
		return 0, false
	}
	return s[i].epoch, true
}

func (s grants) has(p grant) bool {
	_, ok := s.find(p.partition)
	return ok
}

// split returns the partitions that are in other, and the rest.
func (s grants) split(other grants) (in, out grants) {
	for _, p := range s {
		if other.has(p) {
			in = append(in, p)
		} else {
			out = append(out, p)
		}
	}
	return in, out
}

// byTopic cuts the set into one part for each topic.
func (s grants) byTopic() (parts []grants) {
	from := 0
	for i := range s {
		if i+1 == len(s) || s[i+1].topic != s[i].topic {
			parts, from = append(parts, s[from:i+1]), i+1
		}
	}
	return parts
}

func (s grants) indexes() []int32 {
	all := make([]int32, len(s))
	for i, p := range s {
		all[i] = p.index
	}
	return all
}

// assignment never returns nil.
func (s grants) assignment() assign.Assignment {
	a := assign.Assignment{}
	for _, part := range s.byTopic() {
		a[part[0].topic] = part.indexes()
	}
	return a
}

// report is what a member says that it owns.
type report struct {
	sent  bool
	owned grants
}

func reportOf(owned assign.Assignment) report { return report{owned != nil, grantsOf(owned, 0)} }

// mayOwn reports whether the member may still use one of the partitions.
func (r report) mayOwn(s grants) bool {
	return len(s) > 0 && (!r.sent || slices.ContainsFunc(s, r.owned.has))
}

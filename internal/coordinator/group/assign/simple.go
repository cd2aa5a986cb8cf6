package assign

import (
	"slices"

	"github.com/chronik-io/chronik/internal/uuid"
)

// Simple assigns the partitions of a share group. Among topics with the same subscribers, each partition gets the same number of members:
// the smallest with which every member has a partition. The numbers of those partitions differ by at most one between members, and
// members keep their partitions where that allows.
func Simple(members []Member, partitions map[uuid.UUID]int32) []Assignment {
	l := newLayout(members, partitions, byID)
	held, assigned := l.previous(), make([][]int32, len(members))
	for i := range l.pools {
		s := newSharing(&l.pools[i])
		s.keep(l, held)
		s.deal()
		for j, rank := range s.subscribers {
			assigned[rank] = append(assigned[rank], s.got[j]...)
		}
	}
	return l.result(assigned)
}

// sharing is the assignment of one pool.
type sharing struct {
	*pool
	open  []int     // how many more members a partition needs, by its number in the pool
	got   [][]int32 // by index of subscriber
	each  int       // the number of partitions that every subscriber gets
	extra int       // how many subscribers are still to get one more
}

func newSharing(p *pool) *sharing {
	partitions, members := int(p.end-p.first), len(p.subscribers)
	perPartition := (members + partitions - 1) / partitions
	places := partitions * perPartition
	return &sharing{pool: p, open: slices.Repeat([]int{perPartition}, partitions), got: make([][]int32, members),
		each: places / members, extra: places % members}
}

func (s *sharing) give(j int, n int32) {
	s.got[j] = append(s.got[j], n)
	s.open[n-s.first]--
}

// keep gives the subscribers their previous partitions: first the number that all get, then the extra ones.
func (s *sharing) keep(l *layout, held [][]int32) {
	rest := make([][]int32, len(s.subscribers))
	keepUpTo := func(j, limit int) {
		for ; len(rest[j]) > 0 && len(s.got[j]) < limit; rest[j] = rest[j][1:] {
			if n := rest[j][0]; s.open[n-s.first] > 0 {
				s.give(j, n)
			}
		}
	}
	for j, rank := range s.subscribers {
		if rest[j] = s.within(held[rank]); len(rest[j]) > s.each {
			rest[j] = l.byPartition(rest[j])
		}
		keepUpTo(j, s.each)
	}
	for j := 0; j < len(rest) && s.extra > 0; j++ {
		if keepUpTo(j, s.each+1); len(s.got[j]) > s.each {
			s.extra--
		}
	}
}

// deal hands out the open places in turn, which spreads each topic.
func (s *sharing) deal() {
	next := s.first
	nextOpen := func() int32 {
		for s.open[next-s.first] == 0 {
			next++
		}
		return next
	}
	served := func(j int) bool { return len(s.got[j]) >= s.each }
	waiting := make([]int, len(s.subscribers))
	for j := range waiting {
		waiting[j] = j
	}
	// Where partitions are shared, each is 1, so nobody gets a partition twice.
	for waiting = slices.DeleteFunc(waiting, served); len(waiting) > 0; waiting = slices.DeleteFunc(waiting, served) {
		for _, j := range waiting {
			s.give(j, nextOpen())
		}
	}
	// This ends because more subscribers are without an extra partition than share any one partition.
	for j := 0; s.extra > 0; j = (j + 1) % len(s.got) {
		if n := nextOpen(); len(s.got[j]) == s.each && !slices.Contains(s.got[j], n) {
			s.give(j, n)
			s.extra--
		}
	}
}

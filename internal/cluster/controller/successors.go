package controller

import (
	"cmp"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// successors chooses the next leaders for one batch of changes (Z5).
type successors struct {
	im    *metadata.Image
	avoid []int32 // brokers that lead only what no other can; see retiring
	// leads has the leaderships of each broker in the image, and gained what the batch has changed. Counting reads all partitions, so leads is
	// nil until a choice depends on it.
	leads, gained map[int32]int
}

func newSuccessors(im *metadata.Image) *successors {
	return &successors{im: im, avoid: retiring(im), gained: map[int32]int{}}
}

// choose returns the next leader among the replicas in from that are in service, other than gone, and counts the change. It returns false
// if there is none. It prefers brokers that are not retiring, then the fittest, then the preferred replica, then the one that leads least.
func (s *successors) choose(p *metadata.Partition, from []int32, gone int32, fit Fitness) (int32, bool) {
	best := metadata.NoLeader
	for _, id := range p.Replicas {
		if id != gone && slices.Contains(from, id) && s.im.InService(id) && (best == metadata.NoLeader || s.better(p, id, best, fit)) {
			best = id
		}
	}
	if best == metadata.NoLeader {
		return best, false
	}
	s.gained[best]++
	s.gained[p.Leader]--
	return best, true
}

// better reports whether a should lead instead of b, which precedes it in the assignment.
func (s *successors) better(p *metadata.Partition, a, b int32, fit Fitness) bool {
	if retires := slices.Contains(s.avoid, b); retires != slices.Contains(s.avoid, a) {
		return retires
	}
	if c := cmp.Compare(fit[a], fit[b]); c != 0 || b == p.Replicas[0] {
		return c < 0
	}
	if s.leads == nil {
		s.leads = map[int32]int{}
		for t := range s.im.Topics() {
			for _, p := range t.Partitions {
				s.leads[p.Leader]++
			}
		}
	}
	return s.leads[a]+s.gained[a] < s.leads[b]+s.gained[b]
}

// moveLeaders returns a hand-over for each partition that must move, given the fitness for its topic. must may return true only if an
// in-sync replica in service is a better leader.
func moveLeaders(im *metadata.Image, fit Fitness, must func(Fitness, *metadata.Partition) bool) []metadata.HandOver {
	var moves []metadata.HandOver
	next := newSuccessors(im)
	for t := range im.Topics() {
		f := fit.of(im, t)
		for n, p := range t.Partitions {
			if !must(f, p) {
				continue
			}
			if to, ok := next.choose(p, p.ISR, p.Leader, f); ok {
				moves = append(moves, metadata.HandOver{TopicID: t.ID, Partition: int32(n), LeaderEpoch: p.LeaderEpoch, From: p.Leader, To: to})
			}
		}
	}
	return moves
}

// ChooseSuccessors sets the targets of a stopping leader's hand-overs by the controller's rule, but without fitness, which only the
// controller knows. A hand-over for which there is no successor is not changed.
func ChooseSuccessors(im *metadata.Image, moves []metadata.HandOver) {
	next := newSuccessors(im)
	for i, m := range moves {
		if _, p := im.Partition(m.TopicID, m.Partition); p != nil {
			if to, ok := next.choose(p, p.ISR, m.From, nil); ok {
				moves[i].To = to
			}
		}
	}
}

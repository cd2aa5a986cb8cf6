package placement

import "slices"

// cursor is where the searches for a partition to move from one host to another continue. If each
// search began at the first partition, a plan would be quadratic in the number of partitions.
//
// A partition that a search has rejected rarely becomes suitable while the source only loses replicas
// and the destination only gains some. level finds those that do: it ends only after a round with
// new cursors.
type cursor struct {
	gained, lost int // of the source and the destination, when the cursor was made
	// bytes is the first index of a partition that pickBytes has not rejected.
	bytes int
	// The searches of pickReplica have rejected the partitions from these indexes on.
	spreads, harmless, helps int
}

// cursor returns the cursor for moves from host a to host b.
func (s *state) cursor(a, b int) *cursor {
	c, gained, lost := s.cursors[[2]int{a, b}], s.hosts[a].gained, s.hosts[b].lost
	if c == nil || c.gained != gained || c.lost != lost {
		end := len(s.parts)
		c = &cursor{gained: gained, lost: lost, spreads: end, harmless: end, helps: end}
		s.cursors[[2]int{a, b}] = c
	}
	return c
}

// smallest returns the smallest suitable partition of a host with at most the given size, or none. It
// looks only at indexes below end, and lowers end to the last one that it has rejected.
func (s *state) smallest(host int, end *int, size int64, suitable func(i int) bool) int {
	held := s.hosts[host].held
	below, _ := slices.BinarySearch(held, *end)
	for _, i := range slices.Backward(held[:below]) {
		s.visited++
		if s.parts[i].size > size {
			break
		}
		if suitable(i) {
			return i
		}
		*end = i
	}
	return none
}

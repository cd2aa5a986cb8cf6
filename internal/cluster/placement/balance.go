package placement

import (
	"cmp"
	"math"
	"math/bits"
	"slices"
	"sort"
)

// Loads within 5 % of a node's share are balanced, and so are those within byteSlack.
const (
	slackPercent = 5
	byteSlack    = 256 << 20
)

// band is the range of loads that count as balanced.
type band struct{ least, most int64 }

// off returns how far a load is outside the band.
func (b band) off(load int64) int64 { return max(0, load-b.most, b.least-load) }

// gain returns by how much moving a load from one host to another brings both closer to their bands.
func gain(from, to band, a, b, load int64) int64 {
	return from.off(a) + to.off(b) - from.off(a-load) - to.off(b+load)
}

// share is what a host should hold. Hosts with larger disks should hold more.
type share struct{ bytes, replicas band }

// balanced reports whether the host takes part in balancing.
func (h *host) balanced() bool { return h.open() && !h.Cordoned }

// shares divides the load of the balanced hosts, plus the given replicas and bytes, among these hosts in proportion to their capacity.
func (s *state) shares(replicas, bytes int64) []share {
	var capacity int64
	for i := range s.hosts {
		if h := &s.hosts[i]; h.balanced() {
			capacity += h.Capacity
			replicas += int64(h.Replicas)
			bytes += h.Bytes
		}
	}
	shares := make([]share, len(s.hosts))
	for i := range s.hosts {
		if h := &s.hosts[i]; h.balanced() {
			shares[i] = share{bytes: bandOf(bytes, h.Capacity, capacity), replicas: bandOf(replicas, h.Capacity, capacity)}
			even := proportion(bytes, h.Capacity, capacity)
			shares[i].bytes.least = min(shares[i].bytes.least, even-byteSlack)
			shares[i].bytes.most = max(shares[i].bytes.most, even+byteSlack)
		}
	}
	return shares
}

// bandOf returns the band around total*part/whole. It contains at least one integer.
func bandOf(total, part, whole int64) band {
	least := proportion(total/100*(100-slackPercent)+total%100*(100-slackPercent)/100, part, whole)
	most := proportion(total/100*(100+slackPercent)+(total%100*(100+slackPercent)+99)/100, part, whole)
	return band{least, most + 1}
}

// proportion returns total*part/whole, rounded down. part is not greater than whole.
func proportion(total, part, whole int64) int64 {
	high, low := bits.Mul64(uint64(total), uint64(part))
	q, _ := bits.Div64(high, low, uint64(whole))
	return int64(q)
}

// may reports whether a replica of partition i may move from host a to host b to improve the balance.
func (s *state) may(i, a, b int) bool {
	p, h := &s.parts[i], &s.hosts[b]
	return h.balanced() && !p.busy && p.movable() && !p.has(b) && h.fits(p.size) && s.sharing(p, b, a) <= s.sharing(p, a, none)
}

// balance improves racks, then full disks, bytes and replicas, none at the cost of an earlier one, until no single move helps. The result
// depends only on the state, so a second run finds nothing to do.
func (s *state) balance() {
	for {
		s.share = s.shares(0, 0)
		if !s.spread() && !s.relieve() && !s.level(s.bytesOf, s.pickBytes) && !s.level(s.replicasOf, s.pickReplica) {
			break
		}
	}
	s.evenLeaders()
}

// spread moves replicas that share a rack to racks with fewer replicas of the same partition.
func (s *state) spread() bool {
	if !slices.ContainsFunc(s.hosts, func(h host) bool { return h.rack > 0 }) {
		return false // there is only one rack
	}
	byRack := make([][]int, s.known) // the hosts that may get replicas
	for b := range s.known {
		if h := &s.hosts[b]; h.balanced() {
			byRack[h.rack] = append(byRack[h.rack], b)
		}
	}
	byRack = slices.DeleteFunc(byRack, func(hosts []int) bool { return hosts == nil })
	moved := false
	for i := range s.parts {
		for again := true; again; {
			again = false
			p := &s.parts[i]
			for _, a := range p.replicas {
				shared := s.sharing(p, a, none)
				if shared == 0 || !s.hosts[a].Live {
					continue
				}
				best := none
				for _, hosts := range byRack {
					for _, b := range hosts {
						if !p.has(b) && s.sharing(p, b, a) >= shared {
							break // no host of this rack is better
						}
						if s.may(i, a, b) && (best == none || s.better(p, a, b, best)) {
							best = b
						}
					}
				}
				if best != none {
					s.move(i, a, best)
					moved, again = true, true
					break
				}
			}
		}
	}
	return moved
}

// relieve moves replicas away from disks above the limit, as far as racks and the other disks allow (Z3).
func (s *state) relieve() (moved bool) {
	for a := range s.hosts {
		for h := &s.hosts[a]; h.open() && h.ahead() > 0; moved = true {
			i, b := s.evict(a, h.ahead())
			if i == none {
				break
			}
			s.move(i, a, b)
		}
	}
	return moved
}

func (s *state) bytesOf(h int) (int64, band) { return s.hosts[h].Bytes, s.share[h].bytes }
func (s *state) replicasOf(h int) (int64, band) {
	return int64(s.hosts[h].Replicas), s.share[h].replicas
}

// level moves replicas from hosts with a high load to hosts with a low one while that helps. pick returns a partition that should move from
// host a to host b, or none.
func (s *state) level(load func(h int) (int64, band), pick func(a, b int) int) bool {
	var order []int
	for h := range s.hosts {
		if s.hosts[h].balanced() {
			order = append(order, h)
		}
	}
	surplus := func(h int) int64 {
		have, b := load(h)
		return have - (b.least+b.most)/2
	}
	off := func(h int) bool {
		have, b := load(h)
		return b.off(have) > 0
	}
	n := len(s.hosts)
	failed := make([]bool, n*n) // pairs of hosts without a move; later moves may have enabled one
	next := func() (i, a, b int) {
		slices.SortFunc(order, func(a, b int) int { return cmp.Or(cmp.Compare(surplus(b), surplus(a)), cmp.Compare(a, b)) })
		for _, a := range order {
			for _, b := range slices.Backward(order) {
				if a == b || surplus(a) <= surplus(b) {
					break
				}
				if failed[a*n+b] || !off(a) && !off(b) {
					continue
				}
				if i := pick(a, b); i != none {
					return i, a, b
				}
				failed[a*n+b] = true
			}
		}
		return none, none, none
	}
	moved, fresh := false, true
	clear(s.cursors)
	for {
		i, a, b := next()
		switch {
		case i != none:
			s.move(i, a, b)
			moved, fresh = true, false
		case fresh:
			return moved
		default:
			clear(failed)
			clear(s.cursors)
			fresh = true
		}
	}
}

// pickBytes returns the largest partition whose whole size improves the balance, else the smallest larger one that gains at least half of
// its size.
func (s *state) pickBytes(a, b int) int {
	x, y := s.share[a].bytes, s.share[b].bytes
	from, to := s.hosts[a].Bytes, s.hosts[b].Bytes
	useful := max(0, min(from-x.most, y.most-to), min(y.least-to, from-x.least))
	held := s.hosts[a].held
	first := sort.Search(len(held), func(k int) bool { return s.parts[held[k]].size <= useful })
	c := s.cursor(a, b)
	resume, _ := slices.BinarySearch(held, c.bytes)
	for _, i := range held[max(first, resume):] {
		if s.parts[i].size == 0 {
			break
		}
		c.bytes = i
		if s.may(i, a, b) {
			return i
		}
	}
	for _, i := range slices.Backward(held[:first]) {
		size := s.parts[i].size
		if size > 2*(x.off(from)+y.off(to)) {
			break
		}
		if 2*gain(x, y, from, to, size) >= size && s.may(i, a, b) {
			return i
		}
	}
	return none
}

// pickReplica returns the smallest partition that does not worsen the balance of bytes. Among those that cost little, it prefers one whose
// move spreads a user's topic, and then one whose move does not concentrate any topic. Otherwise a new node in a small cluster would get only
// the empty partitions of internal topics, or all partitions of an empty one.
func (s *state) pickReplica(a, b int) int {
	from, to := &s.hosts[a], &s.hosts[b]
	if gain(s.share[a].replicas, s.share[b].replicas, int64(from.Replicas), int64(to.Replicas), 1) <= 0 {
		return none
	}
	helps := func(i int) bool {
		return gain(s.share[a].bytes, s.share[b].bytes, from.Bytes, to.Bytes, s.parts[i].size) >= 0 && s.may(i, a, b)
	}
	more := func(i int) int32 { return from.topics[s.parts[i].topic] - to.topics[s.parts[i].topic] }
	spreads := func(i int) bool { return more(i) > 1 && !s.parts[i].Internal && helps(i) }
	harmless := func(i int) bool { return more(i) > 0 && helps(i) }
	c, cheap := s.cursor(a, b), max(0, byteSlack-to.Bytes)
	if i := s.smallest(a, &c.spreads, cheap, spreads); i != none {
		return i
	}
	if i := s.smallest(a, &c.harmless, cheap, harmless); i != none {
		return i
	}
	return s.smallest(a, &c.helps, math.MaxInt64, helps)
}

package placement

import (
	"cmp"
	"slices"
)

// place gives a replica to every partition that needs one for the goal, the largest first, and returns what cannot be placed in this stage.
func (s *state) place() *Refusal {
	s.share = s.shares(s.needed())
	var refused *Refusal
	for i := range s.parts {
		p := &s.parts[i]
		if s.goal == Restore {
			for n := len(p.replicas); n < p.factor; n++ {
				refused = s.replace(i, none, refused)
			}
			continue
		}
		for _, a := range p.before {
			if s.hosts[a].Leaving {
				refused = s.replace(i, a, refused)
			}
		}
	}
	if refused != nil {
		s.explain(refused)
	}
	return refused
}

// needed returns the number and the bytes of the replicas that the goal requires.
func (s *state) needed() (replicas, bytes int64) {
	for i := range s.parts {
		p := &s.parts[i]
		n := max(0, p.factor-len(p.replicas))
		if s.goal != Restore {
			n = 0
			for _, a := range p.replicas {
				if s.hosts[a].Leaving {
					n++
				}
			}
		}
		replicas, bytes = replicas+int64(n), bytes+int64(n)*p.size
	}
	return replicas, bytes
}

// replace finds a host for the replacement of partition i's replica on host a. If there is none, it adds the cause to the refusal.
func (s *state) replace(i, a int, r *Refusal) *Refusal {
	p := &s.parts[i]
	b := none
	if a == none || len(p.replicas) <= p.factor || !s.spare(p, a) {
		keep := s.keepsRack(p, a)
		b = s.choose(p, a, keep)
		if p.movable() && b != none && !s.hosts[b].fits(p.size) && s.makeRoom(p, a, keep) {
			b = s.choose(p, a, keep)
		}
		if !p.movable() || b == none || !s.hosts[b].fits(p.size) {
			if r == nil {
				r = &Refusal{Goal: s.goal, holders: map[int32]bool{}, keepers: map[int32]bool{}}
			}
			s.refuse(r, p, a, b, keep)
			return r
		}
	}
	s.substitute(i, a, b)
	return r
}

// substitute moves a replica like move, and chooses another preferred leader if it was that one.
func (s *state) substitute(i, a, b int) {
	p := &s.parts[i]
	led := a != none && p.replicas[0] == a
	s.move(i, a, b)
	if led {
		s.elect(p)
	}
}

// keepsRack reports whether the replica of p on host a may move only to a rack that has no other: it is alone in its rack, and such a host
// stays in the cluster, even if it is down, cordoned or full now (Z3).
func (s *state) keepsRack(p *part, a int) bool {
	if a == none || p.BelowMinISR || len(p.replicas) == 1 || s.sharing(p, a, none) > 0 {
		return false
	}
	for b := range s.hosts {
		if s.keeper(p, a, b) {
			return true
		}
	}
	return false
}

// keeper reports whether host b stays, and would be alone in its rack with the replica of p from host a.
func (s *state) keeper(p *part, a, b int) bool {
	return !s.hosts[b].Leaving && !p.has(b) && s.sharing(p, b, a) == 0
}

// refuse records why the replica of p on host a has no replacement. b is the best host, or none.
func (s *state) refuse(r *Refusal, p *part, a, b int, keep bool) {
	forRack := false
	if other := s.choose(p, a, false); keep && p.movable() && other != none {
		forRack = s.hosts[other].fits(p.size)
		if forRack && r.waiting != p.Partition {
			r.waiting = p.Partition
			r.ForRack++
		}
		absent := false
		for h := range s.hosts {
			if forRack && s.keeper(p, a, h) && !s.hosts[h].open() {
				r.keepers[s.hosts[h].ID], absent = true, true
			}
		}
		if absent {
			return
		}
		if b == none {
			b = other
		}
	}
	if r.add(p, b) {
		s.hosts[b].refused += p.size
		r.noRoom = r.noRoom || !forRack
	}
}

// spare reports whether a live replica with all data remains without the one on host a.
func (s *state) spare(p *part, a int) bool {
	return slices.ContainsFunc(p.replicas, func(h int) bool {
		return h != a && s.hosts[h].Live && !(p.busy && slices.Contains(p.Copying, s.hosts[h].ID))
	})
}

// choose returns the best host for a new replica of a partition instead of the one on host a, or none if every open host has a replica. It
// returns a host without enough space only if no host has enough. With keep, it considers only hosts that keep the number of racks.
func (s *state) choose(p *part, a int, keep bool) int {
	best := none
	for b := range s.hosts {
		if keep && !s.keeper(p, a, b) {
			continue
		}
		if s.hosts[b].open() && !p.has(b) && (best == none || s.better(p, a, b, best)) {
			best = b
		}
	}
	return best
}

// better reports whether host b is a better place than host c for a replica of p instead of the one on host a.
func (s *state) better(p *part, a, b, c int) bool {
	x, y := &s.hosts[b], &s.hosts[c]
	if fits := x.fits(p.size); fits != y.fits(p.size) {
		return fits
	} else if !fits {
		return x.excess() < y.excess()
	}
	u, v := s.sharing(p, b, a), s.sharing(p, c, a)
	if single := a != none && len(p.replicas) == 1; !single && (u == 0) != (v == 0) { // a rack counts before a cordon
		return u == 0
	}
	return cmp.Or(
		cmp.Compare(bit(x.Cordoned), bit(y.Cordoned)),
		cmp.Compare(u, v),
		cmp.Compare(max(0, x.Bytes+p.size-s.share[b].bytes.most), max(0, y.Bytes+p.size-s.share[c].bytes.most)),
		cmp.Compare(int64(x.Replicas)-s.share[b].replicas.most, int64(y.Replicas)-s.share[c].replicas.most),
		cmp.Compare(x.Bytes, y.Bytes),
		cmp.Compare(b, c)) < 0
}

// elect makes the replica whose host leads the fewest other partitions the preferred leader.
func (s *state) elect(p *part) {
	if len(p.replicas) == 0 {
		return
	}
	first := p.replicas[0]
	s.hosts[first].Leaders--
	best := slices.MinFunc(p.replicas, func(a, b int) int {
		x, y := &s.hosts[a], &s.hosts[b]
		if x.balanced() != y.balanced() {
			if x.balanced() {
				return -1
			}
			return 1
		}
		return cmp.Compare(x.Leaders, y.Leaders)
	})
	s.hosts[first].Leaders++
	s.lead(p, best)
}

// lead makes the replica on host h the preferred leader.
func (s *state) lead(p *part, h int) {
	at := slices.Index(p.replicas, h)
	s.hosts[p.replicas[0]].Leaders--
	s.hosts[h].Leaders++
	p.replicas[0], p.replicas[at] = h, p.replicas[0]
}

// makeRoom moves other partitions away from a host that has no replica of p, so that p fits there now or in the next stage. It reports
// whether it fits now, and changes nothing if no host can get enough room. a and keep are as for choose.
func (s *state) makeRoom(p *part, a int, keep bool) bool {
	var hosts []int
	for b := range s.hosts {
		if h := &s.hosts[b]; h.open() && !p.has(b) && p.size <= h.limit && (!keep || s.keeper(p, a, b)) {
			hosts = append(hosts, b)
		}
	}
	slices.SortStableFunc(hosts, func(a, b int) int { return cmp.Compare(s.hosts[a].ahead(), s.hosts[b].ahead()) })
	for _, b := range hosts {
		if s.clear(b, p.size) {
			if s.hosts[b].fits(p.size) {
				return true
			}
			s.hosts[b].promised += p.size
			return false
		}
	}
	return false
}

// clear moves partitions away from host a until its disk will have room for the given bytes at the end of the stage. If that is impossible,
// it returns false and changes nothing.
func (s *state) clear(a int, bytes int64) bool {
	type step struct{ i, b int }
	var done []step
	for {
		missing := s.hosts[a].ahead() + bytes
		if missing <= 0 {
			return true
		}
		i, b := s.evict(a, missing)
		if i == none {
			for _, d := range slices.Backward(done) {
				s.move(d.i, d.b, a)
			}
			return false
		}
		s.move(i, a, b)
		done = append(done, step{i, b})
	}
}

// evict returns the partition that should leave host a to free the given bytes, and its destination. It picks the smallest partition that
// suffices, or else the largest.
func (s *state) evict(a int, bytes int64) (i, b int) {
	held := s.hosts[a].held
	enough, _ := slices.BinarySearchFunc(held, bytes, func(i int, bytes int64) int {
		if s.parts[i].size >= bytes {
			return -1
		}
		return 1
	})
	for _, i := range slices.Backward(held[:enough]) {
		if b := s.destination(i, a); b != none {
			return i, b
		}
	}
	for _, i := range held[enough:] {
		if s.parts[i].size == 0 {
			break
		}
		if b := s.destination(i, a); b != none {
			return i, b
		}
	}
	return none, none
}

// destination returns the host with the most free space that may take partition i from host a, or none.
func (s *state) destination(i, a int) int {
	best := none
	for b := range s.hosts {
		if s.may(i, a, b) && (best == none || s.hosts[b].ahead() < s.hosts[best].ahead()) {
			best = b
		}
	}
	return best
}

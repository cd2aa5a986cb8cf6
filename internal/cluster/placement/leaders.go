package placement

import (
	"cmp"
	"slices"
)

// evenLeaders reorders replicas until preferred leaders are spread over the hosts as evenly as the assignment allows. It finds chains: if
// host 1 leads too many and shares no partition with host 3, host 2 may take one from host 1 and give one to host 3.
func (s *state) evenLeaders() {
	n := len(s.hosts)
	// edges[a*n+b] are partitions that host a leads and host b could. Entries stay when the leader changes, and are then skipped.
	edges := make([][]int, n*n)
	add := func(i int) {
		p := &s.parts[i]
		if p.busy || len(p.replicas) == 0 || !s.hosts[p.replicas[0]].balanced() {
			return
		}
		for _, b := range p.replicas[1:] {
			if s.hosts[b].balanced() {
				e := &edges[p.replicas[0]*n+b]
				*e = append(*e, i)
			}
		}
	}
	for i := range s.parts {
		add(i)
	}
	for {
		chain := s.leaderChain(edges)
		if chain == nil {
			return
		}
		for k := range len(chain) - 1 {
			a, b := chain[k], chain[k+1]
			e := &edges[a*n+b]
			i := (*e)[len(*e)-1]
			*e = (*e)[:len(*e)-1]
			s.lead(&s.parts[i], b)
			add(i)
		}
	}
}

// leaderChain returns the hosts of a shortest chain along which a leadership should move, or nil if the leaders are balanced.
func (s *state) leaderChain(edges [][]int) []int {
	n := len(s.hosts)
	order := make([]int, 0, n)
	for h := range s.hosts {
		if s.hosts[h].balanced() {
			order = append(order, h)
		}
	}
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(s.hosts[b].Leaders, s.hosts[a].Leaders) })
	for _, from := range order {
		previous := make([]int, n)
		for h := range previous {
			previous[h] = none
		}
		previous[from] = from
		best, fewest := from, s.hosts[order[len(order)-1]].Leaders
		for queue := []int{from}; len(queue) > 0 && s.hosts[best].Leaders > fewest; queue = queue[1:] {
			a := queue[0]
			for _, b := range order {
				if previous[b] == none && s.leads(&edges[a*n+b], a) {
					previous[b] = a
					queue = append(queue, b)
					if s.hosts[b].Leaders < s.hosts[best].Leaders {
						best = b
					}
				}
			}
		}
		if s.hosts[from].Leaders-s.hosts[best].Leaders < 2 {
			continue
		}
		chain := []int{best}
		for h := best; h != from; h = previous[h] {
			chain = append(chain, previous[h])
		}
		slices.Reverse(chain)
		return chain
	}
	return nil
}

// leads drops the trailing partitions of edge that host a no longer leads, and reports whether any partition remains.
func (s *state) leads(edge *[]int, a int) bool {
	for k := len(*edge); k > 0; k-- {
		if s.parts[(*edge)[k-1]].replicas[0] == a {
			*edge = (*edge)[:k]
			return true
		}
	}
	*edge = nil
	return false
}

package replica

import (
	"slices"
	"testing"
)

// A follower that is connected and cannot join the ISR is reported, and only as long as that lasts.
func TestFollowerThatDoesNotCatchUp(t *testing.T) {
	n := newNetwork(t, 3)
	id := n.topic("t", 7, 1, 2, 3)
	r, s := n.replica(1, id), n.nodes[1].set
	n.stop(3)
	n.until("the ISR is without node 3", func() bool { return !slices.Contains(n.isr("t"), 3) })
	n.mu.Lock()
	n.still = true
	n.mu.Unlock()
	n.start(3)
	n.until("node 3 is measured", func() bool {
		r.chaseFollowers(s.nowMs())
		r.mu.Lock()
		defer r.mu.Unlock()
		return linkTo(r.links.Load(), 3).chase.sinceMs > 0
	})
	if all := s.Behind(10); len(all) > 0 {
		t.Errorf("reported too early: %+v", all)
	}
	r.mu.Lock()
	linkTo(r.links.Load(), 3).chase.sinceMs -= behindAfter.Milliseconds()
	r.mu.Unlock()
	if all := s.Behind(10); len(all) != 1 || all[0].Node != 3 || all[0].Topic != "t" || all[0].For < behindAfter {
		t.Errorf("reported: %+v", all)
	}
	n.mu.Lock()
	n.still = false
	n.mu.Unlock()
	n.until("node 3 is in sync", func() bool { return slices.Contains(n.isr("t"), 3) })
	if all := s.Behind(10); len(all) > 0 {
		t.Errorf("reported although it is in sync: %+v", all)
	}
}

func TestChase(t *testing.T) {
	c := chase{}
	for at, left := range []int64{1000, 999, 1005, 995, 900, 905} {
		c.closer(left, int64(at+1))
	}
	if c.left != 900 || c.sinceMs != 5 {
		t.Errorf("closest %+v", c)
	}
}

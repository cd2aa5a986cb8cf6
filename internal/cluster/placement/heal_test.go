package placement

import (
	"slices"
	"testing"
)

func TestPlanHeal(t *testing.T) {
	for _, tt := range []struct {
		name, racks string
		change      func(c *Cluster)
		moves       int
		reason      string // of the others; node 6 has 6 replicas of 100 GiB
	}{
		{"two nodes in the rack", "abcabc", func(*Cluster) {}, 6, ""},
		{"no racks", "------", func(*Cluster) {}, 6, ""},
		{"another node leaves", "abcabc", func(c *Cluster) { c.Nodes[0].Leaving = true }, 6, ""},
		{"the other node is cordoned", "abcabc", func(c *Cluster) { c.Nodes[2].Cordoned = true }, 0, skipRack},
		{"the other node is down", "abcabc", func(c *Cluster) { c.Nodes[2].Live = false }, 0, skipRack},
		{"the third copy would reach 75 %", "abcabc", func(c *Cluster) { c.Nodes[2].Used = 1200 * gib }, 2, skipRoom},
		{"room could be made", "abcabc", func(c *Cluster) { c.Nodes[2].Used = 1520 * gib }, 0, skipRoom},
		{"held", "abcabc", func(c *Cluster) {
			for i := range c.Partitions {
				c.Partitions[i].Hold = "held"
			}
		}, 0, "held"},
	} {
		c := zoned(tt.racks, 12, 100*gib)
		c.Nodes[5].Live = false
		tt.change(&c)
		moves, r := PlanHeal(c, 6)
		if len(moves) != tt.moves || len(r.Skipped) != 6-tt.moves || slices.ContainsFunc(r.Skipped, func(s Skip) bool { return s.Reason != tt.reason }) {
			t.Errorf("%s: %d moves, skipped %v", tt.name, len(moves), r.Skipped)
		}
		for _, n := range r.Nodes {
			if n.ID != 6 && n.After.Replicas < n.Before.Replicas || n.ID == 6 && n.After.Replicas != len(r.Skipped) || r.Replicas != tt.moves {
				t.Errorf("%s: %d replicas move; node %+v", tt.name, r.Replicas, n)
			}
		}
		if _, err := run(c, moves); err != nil || c.Nodes[5].Leaving {
			t.Errorf("%s: %v, input %+v", tt.name, err, c.Nodes[5])
		}
	}
}

// A rack whose only other replica is on a cordoned node counts as lost.
func TestHealCountsRacksOnUncordonedNodes(t *testing.T) {
	c := zoned("acca", 1, gib)
	c.Partitions[0].Replicas = []int32{1, 2, 3}
	c.Nodes[2].Live = false
	if moves, _ := PlanHeal(c, 3); len(moves) != 1 {
		t.Errorf("node 2 keeps rack c: %v", moves)
	}
	c.Nodes[1].Cordoned = true
	if moves, r := PlanHeal(c, 3); len(moves) > 0 || r.Skipped[0].Reason != skipRack {
		t.Errorf("node 2 is cordoned: %v, %v", moves, r.Skipped)
	}
}

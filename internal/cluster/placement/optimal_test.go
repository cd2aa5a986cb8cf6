package placement

import (
	"math"
	"math/rand/v2"
	"slices"
	"testing"
)

// smallCluster returns four equal nodes with few partitions of one or two replicas.
func smallCluster(rng *rand.Rand, capacity int64) Cluster {
	c := Cluster{Nodes: make([]Node, 4)}
	for i := range c.Nodes {
		c.Nodes[i] = Node{Broker: Broker{ID: int32(i), Live: true}, Capacity: capacity * gib}
	}
	members := 2 + rng.IntN(3)
	for i := range 2 + rng.IntN(4) {
		p := Partition{Topic: "t", Number: int32(i), Size: int64(1+rng.IntN(40)) * gib}
		for _, id := range rng.Perm(members)[:1+rng.IntN(2)] {
			p.Replicas = append(p.Replicas, int32(id))
			c.Nodes[id].Used += p.Size
		}
		c.Partitions = append(c.Partitions, p)
	}
	return c
}

// eachPlacement calls fn with the bytes on each node and the bytes copied, for every way to place all replicas on allowed nodes.
func eachPlacement(c Cluster, allowed func(p *Partition, nodes []int32) bool, fn func(held [4]int64, copied int64)) {
	var place func(i int, held [4]int64, copied int64)
	place = func(i int, held [4]int64, copied int64) {
		if i == len(c.Partitions) {
			fn(held, copied)
			return
		}
		p := &c.Partitions[i]
		for set := range 16 {
			var nodes []int32
			for id := range int32(4) {
				if set>>id&1 == 1 {
					nodes = append(nodes, id)
				}
			}
			if len(nodes) != len(p.Replicas) || !allowed(p, nodes) {
				continue
			}
			next, more := held, copied
			for _, id := range nodes {
				next[id] += p.Size
				if !slices.Contains(p.Replicas, id) {
					more += p.Size
				}
			}
			place(i+1, next, more)
		}
	}
	place(0, [4]int64{}, 0)
}

// TestVacateIsMinimal compares plans with all possible ones: a node is vacated if that is possible by moving only its own replicas, and then
// nearly always by copying nothing else.
func TestVacateIsMinimal(t *testing.T) {
	possible, more := 0, 0
	for seed := range uint64(1000) {
		rng := rand.New(rand.NewPCG(seed, 8))
		c := smallCluster(rng, 100)
		c.Nodes[0].Leaving = true
		c.Nodes[0].Live = rng.IntN(2) == 0
		least := int64(math.MaxInt64)
		stays := func(p *Partition, nodes []int32) bool {
			return !slices.Contains(nodes, 0) && !slices.ContainsFunc(p.Replicas, func(id int32) bool { return id != 0 && !slices.Contains(nodes, id) })
		}
		eachPlacement(c, stays, func(held [4]int64, copied int64) {
			if slices.Max(held[:]) <= c.Nodes[0].Capacity/100*DiskLimitPercent {
				least = min(least, copied)
			}
		})
		_, r := Plan(c, Vacate)
		if least == math.MaxInt64 || !c.Nodes[0].Live && slices.ContainsFunc(c.Partitions, func(p Partition) bool { return slices.Equal(p.Replicas, []int32{0}) }) {
			continue
		}
		possible++
		if r.Unmet != nil {
			t.Errorf("seed %d: %v, but it is possible", seed, r.Unmet)
		} else if r.Copy > least {
			more++
		}
	}
	t.Logf("%d possible, %d copy more than needed", possible, more)
	if possible < 500 || more*50 > possible {
		t.Errorf("%d plans of %d copy more than needed", more, possible)
	}
}

// TestRebalanceIsNearlyMinimal compares the bytes that plans copy with the fewest for a balance that is at least as good.
func TestRebalanceIsNearlyMinimal(t *testing.T) {
	var copied, needed int64
	exact, plans := 0, 0
	for seed := range uint64(80) {
		c := smallCluster(rand.New(rand.NewPCG(seed, 9)), 1000)
		_, r := Plan(c, Rebalance)
		share := newState(c, Rebalance).shares(0, 0)
		off := func(held [4]int64) (sum int64) {
			for i, h := range held {
				sum += share[i].bytes.off(h)
			}
			return sum
		}
		var after [4]int64
		for i, n := range r.Nodes {
			after[i] = n.After.Bytes
		}
		reached, least := off(after), int64(math.MaxInt64)
		eachPlacement(c, func(*Partition, []int32) bool { return true }, func(held [4]int64, copied int64) {
			if copied < least && off(held) <= reached {
				least = copied
			}
		})
		if r.Copy > 0 {
			plans++
			if r.Copy == least {
				exact++
			}
		}
		copied, needed = copied+r.Copy, needed+least
	}
	t.Logf("%d of %d plans are minimal; all copy %.3f times the minimum", exact, plans, float64(copied)/float64(needed))
	if copied*10 > needed*12 {
		t.Errorf("plans copy %d GiB, and %d would do", copied/gib, needed/gib)
	}
}

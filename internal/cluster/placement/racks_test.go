package placement

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
)

// zoned returns nodes with disks of 2,000 GiB in the racks that the letters name, "-" for none, and partitions of three replicas.
func zoned(letters string, partitions int, bytes int64) Cluster {
	var c Cluster
	for i, l := range letters {
		c.Nodes = append(c.Nodes, Node{Broker: Broker{ID: int32(i + 1), Rack: strings.Trim(string(l), "-"), Live: true}, Capacity: 2000 * gib})
	}
	lists, err := Assign(brokersOf(c), partitions, 3, 0, 2)
	if err != nil {
		panic(err)
	}
	for i, l := range lists {
		c.Partitions = append(c.Partitions, Partition{Topic: fmt.Sprintf("t%04d", i/10), Number: int32(i % 10), Replicas: l, Size: bytes})
		for _, id := range l {
			c.Nodes[id-1].Used += bytes
		}
	}
	return c
}

func brokersOf(c Cluster) (all []Broker) {
	for _, n := range c.Nodes {
		all = append(all, n.Broker)
	}
	return all
}

// racksWhere returns the racks of the nodes that meet a condition.
func racksWhere(c Cluster, is func(Node) bool) Racks {
	racks := Racks{}
	for _, n := range c.Nodes {
		if is(n) {
			racks[n.ID] = n.Rack
		}
	}
	return racks
}

func anyNode(Node) bool { return true }

func TestRacks(t *testing.T) {
	r, all := Racks{1: "a", 2: "a", 3: "a", 4: "b", 5: "c", 6: ""}, []int32{1, 2, 3, 4, 5, 6, 7}
	got := fmt.Sprint(r.Names(), r.Missing(), Racks{1: ""}.Missing(), r.Count(all), r.Without(all, "a"), r.Without(all, "b"))
	if want := "[a b c] [6] [] 3 2 4"; got != want {
		t.Errorf("%s, want %s", got, want)
	}
	for n, want := range []int{0, 0, 1, 2, 2, 2, 2} {
		if got := r.BestWithout(n); got != want {
			t.Errorf("%d of %d remain at best, want %d", got, n, want)
		}
	}
	if set := []int32{1, 4}; r.Crowding(4, set) != 0 || r.Crowding(5, set) != 0 || r.Crowding(6, set) != 1 || r.Crowding(2, set) != 2 {
		t.Error("a node without a rack must rank after a new rack, and before a shared one")
	}
}

// New partitions get every rack that they can have, with nodes that are down, cordoned, full or without a rack.
func TestAssignKeepsRacks(t *testing.T) {
	for seed := range uint64(3000) {
		rng := rand.New(rand.NewPCG(seed, 11))
		var c Cluster
		for id := range int32(2 + rng.IntN(8)) {
			c.Nodes = append(c.Nodes, Node{Broker: Broker{ID: id, Rack: []string{"a", "b", "c", "a", "b", "c", "d", ""}[rng.IntN(8)],
				Live: id == 0 || rng.IntN(4) > 0, Cordoned: rng.IntN(5) == 0, Rank: rng.IntN(6) / 5, NearlyFull: rng.IntN(5) == 0}})
		}
		factor, minISR := 2+rng.IntN(min(4, len(c.Nodes)-1)), 1+rng.IntN(3)
		lists, err := Assign(brokersOf(c), 12, factor, rng.IntN(100), minISR)
		if err != nil {
			t.Fatal(err)
		}
		all, live := racksWhere(c, anyNode), racksWhere(c, func(n Node) bool { return n.Live })
		spare := max(0, factor-max(2, minISR))
		for _, l := range lists {
			down := len(slices.DeleteFunc(slices.Clone(l), func(id int32) bool { return c.Nodes[id].Live }))
			leaderless := bit(all[l[0]] == "") // it leads if the other nodes are cordoned or in too few racks
			want := min(factor-leaderless, len(all.Names()), len(live.Names())+spare)
			if all.Count(l) < want || live.Count(l) < min(factor-leaderless, len(live.Names())) || down > max(spare, factor-len(live)) {
				t.Fatalf("seed %d: %v has %d racks of %d, and %d replicas down with min.insync.replicas %d: %+v", seed, l, all.Count(l), want, down, minISR, c.Nodes)
			}
		}
	}
}

func TestAssignAvoidsNodes(t *testing.T) {
	full, cordon := func(b *Broker) { b.NearlyFull = true }, func(b *Broker) { b.Cordoned = true }
	down := func(b *Broker) { b.Live = false }
	for _, tt := range []struct {
		name, racks                    string
		change                         func(*Broker)
		factor, minISR, replicas, lead int // the last two of node 3, in 12 partitions
	}{
		{"nearly full", "abcabc", full, 3, 2, 0, 0},
		{"nearly full, without racks", "----", full, 3, 2, 0, 0},
		{"nearly full and alone in its rack", "abca", full, 3, 2, 12, 3},
		{"nearly full, single replicas", "abc", full, 1, 1, 0, 0},
		{"cordoned", "abcabc", cordon, 3, 2, 0, 0},
		{"cordoned and alone in its rack", "abcab", cordon, 3, 2, 12, 0},
		{"cordoned, with enough other racks", "abcab", cordon, 2, 2, 0, 0},
		{"down", "abcabc", down, 3, 2, 0, 0},
		{"down and alone in its rack", "abcab", down, 3, 2, 12, 0},
		{"down, and all replicas must be in sync", "abcab", down, 3, 3, 0, 0},
		{"down, and one live replica would remain", "aaca", down, 2, 1, 0, 0},
		{"without a rack", "ab-c", func(*Broker) {}, 3, 2, 0, 0},
	} {
		brokers := brokersOf(zoned(tt.racks, 1, 0))
		tt.change(&brokers[2])
		lists, err := Assign(brokers, 12, tt.factor, 0, tt.minISR)
		replicas, lead := 0, 0
		for _, l := range lists {
			replicas, lead = replicas+bit(slices.Contains(l, 3)), lead+bit(l[0] == 3)
		}
		if err != nil || replicas != tt.replicas || lead != tt.lead {
			t.Errorf("%s: node 3 has %d replicas and leads %d, want %d and %d; %v", tt.name, replicas, lead, tt.replicas, tt.lead, err)
		}
	}
}

// heirs returns how many partitions that prefer a node each other node would get, if each went to the follower that has got the fewest.
func heirs(c Cluster, node int32) (got map[int32]int, led, most int) {
	got = map[int32]int{}
	for _, p := range c.Partitions {
		if p.Replicas[0] == node {
			heir := slices.MinFunc(p.Replicas[1:], func(a, b int32) int { return got[a] - got[b] })
			got[heir]++
			led, most = led+1, max(most, got[heir])
		}
	}
	return got, led, most
}

func TestAssignVariesFollowers(t *testing.T) {
	together := zoned("abcabcabc", 72, 0)
	singly, held := Cluster{}, map[int32]int{}
	for start := range 72 {
		lists, _ := Assign(brokersOf(together), 1, 3, start, 2)
		singly.Partitions = append(singly.Partitions, Partition{Replicas: lists[0]})
		for _, id := range lists[0] {
			held[id]++
		}
	}
	for _, n := range together.Nodes {
		for _, c := range []Cluster{together, singly} {
			if got, led, most := heirs(c, n.ID); len(got) < 4 || 2*most > led {
				t.Errorf("the %d leaderships of node %d go to %v", led, n.ID, got)
			}
		}
		if held[n.ID] != 24 {
			t.Errorf("node %d has %d replicas of 72 topics", n.ID, held[n.ID])
		}
	}
}

// No plan leaves a partition in fewer racks than it had, unless too few racks stay in the cluster or it is below min.insync.replicas.
func TestPlansKeepRacks(t *testing.T) {
	moved, waited := map[Goal]int{}, 0
	for seed := range uint64(2000) {
		rng := rand.New(rand.NewPCG(seed, 12))
		c, goal := randomCluster(rng), Goal(seed%4)
		for i := range c.Nodes {
			if rng.IntN(8) == 0 {
				c.Nodes[i].Rack = ""
			}
		}
		for i := range c.Partitions {
			c.Partitions[i].Factor *= bit(goal == Restore) // as in the controller
		}
		var moves []Move
		var report Report
		if goal == Heal {
			c.Nodes[0].Live = false
			moves, report = PlanHeal(c, 1)
		} else {
			moves, report = Plan(c, goal)
		}
		before, _ := run(c, nil)
		after, err := run(c, moves)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		all, staying := racksWhere(c, anyNode), len(racksWhere(c, func(n Node) bool { return !n.Leaving }).Names())
		for i, p := range after.Partitions {
			was := before.Partitions[i].Replicas
			want := all.Count(was)
			if goal != Heal {
				want = min(want, staying)
			}
			if len(was) > 1 && all.Count(p.Replicas) < want {
				t.Fatalf("seed %d, goal %d: %v -> %v in %+v", seed, goal, was, p.Replicas, c.Nodes)
			}
		}
		moved[goal] += len(moves)
		waited += bit(report.Unmet != nil && report.Unmet.ForRack > 0)
	}
	if waited < 10 || min(moved[Vacate], moved[Restore], moved[Rebalance], moved[Heal]) < 100 {
		t.Errorf("%d plans waited for a rack; moves by goal: %v", waited, moved)
	}
}

func TestRemovalKeepsTheRack(t *testing.T) {
	const cannot = "node 6 cannot leave: "
	for _, tt := range []struct {
		name          string
		change        func(c *Cluster, mate *Node)
		moves         int
		starts, unmet string // starts: "always", "if down", or "" for never
	}{
		{"down", func(_ *Cluster, n *Node) { n.Live = false }, 0, "always", cannot + "6 partitions would lose a rack by moving now; start node 3, " +
			"add a node to that rack, or give the rack up: chronikctl cluster remove-node 3 --force"},
		{"unreported", func(_ *Cluster, n *Node) { n.Capacity = 0 }, 0, "always",
			cannot + "6 partitions would lose a rack by moving now; they wait for the disk usage of node 3"},
		{"full", func(_ *Cluster, n *Node) { n.Used = 1800 * gib }, 0, "if down", cannot + "the disk of node 3 would exceed 85 % (91 %); free 106 GiB, " +
			"or add a node; 6 partitions would lose a rack by moving now; a new node must be in a rack that they need"},
		{"cordoned", func(_ *Cluster, n *Node) { n.Cordoned = true }, 6, "", ""},
		{"leaving too", func(_ *Cluster, n *Node) { n.Live, n.Leaving = false, true }, 12, "", ""},
		{"below min.insync.replicas", func(c *Cluster, n *Node) {
			n.Live = false
			for i := range c.Partitions {
				c.Partitions[i].BelowMinISR = true
			}
		}, 6, "", ""},
	} {
		c := zoned("abcabc", 12, gib)
		c.Nodes[5].Leaving = true
		tt.change(&c, &c.Nodes[2])
		moves, r := Plan(c, Vacate)
		starts := ""
		if r.Unmet != nil && r.Unmet.OnlyAwaits() {
			starts = []string{"if down", "always"}[bit(r.Unmet.OnlyAbsent())]
		}
		if len(moves) != tt.moves || r.Shortfall() != tt.unmet || starts != tt.starts || c.Nodes[2].Cordoned && r.OnCordoned != 6 {
			t.Errorf("%s: %d moves, %d to cordoned nodes, starts %q: %s", tt.name, len(moves), r.OnCordoned, starts, r.Shortfall())
		}
	}
}

func TestRebalanceRelievesDisks(t *testing.T) {
	c := zoned("abca", 40, 10*gib)
	c.Nodes[2].Used, c.Nodes[3].Used = 1800*gib, 1740*gib // by other files; node 3 is alone in its rack
	_, r := Plan(c, Rebalance)
	if n := r.Nodes[3]; n.Before.Bytes-n.After.Bytes != 40*gib || r.SharedRacks > 0 || r.Unmet != nil {
		t.Errorf("node 4 is 40 GiB above the limit: %+v", r)
	}
	if text := r.Shortfall(); !strings.HasPrefix(text, "1 disk stays above 85 %: node 3 (90 %);") {
		t.Error(text)
	}
}

// BenchmarkLargeCluster plans for 100 nodes in three racks with 100,000 partitions. Bytes are all allocations, and so above the peak.
func BenchmarkLargeCluster(b *testing.B) {
	letters := strings.Repeat("abc", 34)[:100]
	sized := func(letters string) Cluster {
		c, rng := zoned(letters, 100_000, 0), rand.New(rand.NewPCG(1, 1))
		for i := range c.Partitions {
			p := &c.Partitions[i]
			p.Size = int64(rng.ExpFloat64() * 200 * (1 << 20))
			for _, id := range p.Replicas {
				c.Nodes[id-1].Used += p.Size
			}
		}
		return c
	}
	base := sized(letters)
	plan := func(name string, change func(*Cluster), plan func(Cluster) ([]Move, Report)) {
		b.Run(name, func(b *testing.B) {
			c := Cluster{slices.Clone(base.Nodes), base.Partitions}
			change(&c)
			b.ReportAllocs()
			for b.Loop() {
				moves, r := plan(c)
				if len(moves) == 0 || r.Unmet != nil || r.SharedRacks+len(r.Skipped) > 0 {
					b.Fatal(len(moves), r.Unmet, r.SharedRacks, len(r.Skipped))
				}
				b.ReportMetric(float64(len(moves)), "moves")
			}
		})
	}
	rebalance := func(c Cluster) ([]Move, Report) { return Plan(c, Rebalance) }
	plan("heal", func(c *Cluster) { c.Nodes[5].Live = false }, func(c Cluster) ([]Move, Report) { return PlanHeal(c, 6) })
	plan("remove", func(c *Cluster) { c.Nodes[5].Leaving = true }, func(c Cluster) ([]Move, Report) { return Plan(c, Vacate) })
	plan("relieve", func(c *Cluster) { c.Nodes[5].Used = 1900 * gib }, rebalance)
	plan("join", func(c *Cluster) {
		c.Nodes = append(c.Nodes, Node{Broker: Broker{ID: 101, Rack: "b", Live: true}, Capacity: 2000 * gib})
	}, rebalance)
	base = sized(strings.Repeat("ab", 33))
	for _, racks := range []string{"a", strings.Repeat("c", 34)} {
		plan("two racks, join "+racks[:1], func(c *Cluster) {
			for _, rack := range racks {
				c.Nodes = append(c.Nodes, Node{Broker: Broker{ID: int32(len(c.Nodes) + 1), Rack: string(rack), Live: true}, Capacity: 2000 * gib})
			}
		}, rebalance)
	}
	b.Run("assign", func(b *testing.B) {
		b.ReportAllocs()
		for b.Loop() {
			base = zoned(letters, 100_000, 0)
		}
		fewest, largest := len(base.Nodes), 0.0
		for _, n := range base.Nodes {
			got, led, most := heirs(base, n.ID)
			fewest, largest = min(fewest, len(got)), max(largest, 100*float64(most)/float64(led))
		}
		b.ReportMetric(float64(fewest), "fewest-heirs")
		b.ReportMetric(largest, "largest-heir-%")
	})
}

package placement

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/mutation"
)

const gib = 1 << 30

var goals = []Goal{Vacate, Restore, Rebalance}

// randomCluster returns a cluster with all kinds of nodes and partitions, in which every replica is on a different node.
func randomCluster(rng *rand.Rand) Cluster {
	var c Cluster
	n := 2 + rng.IntN(7)
	racks := 1 + rng.IntN(3)
	full := rng.IntN(3) == 0 // disks with little free space
	for i := range n {
		node := Node{Broker: Broker{ID: int32(i + 1), Rack: string(rune('a' + rng.IntN(racks))), Live: rng.IntN(8) > 0,
			Cordoned: rng.IntN(8) == 0}, Leaving: rng.IntN(5) == 0, Capacity: int64(2+rng.IntN(2)) * 1000 * gib}
		if rng.IntN(20) == 0 {
			node.Capacity = 0
		}
		c.Nodes = append(c.Nodes, node)
	}
	members := 1 + rng.IntN(n) // the others are new
	most := 1 + rng.IntN(200)
	for i := range rng.IntN(80) {
		p := Partition{Topic: fmt.Sprintf("t%d", i/6), Number: int32(i % 6), Internal: i < 6, Size: int64(rng.IntN(most)) * gib}
		for _, h := range rng.Perm(members)[:1+rng.IntN(min(3, members))] {
			p.Replicas = append(p.Replicas, int32(h+1))
		}
		if rng.IntN(3) == 0 {
			p.Factor = 1 + rng.IntN(3)
		}
		if k := len(p.Replicas); k > 1 && rng.IntN(10) == 0 && c.Nodes[p.Replicas[0]-1].Live {
			p.Copying = p.Replicas[k-1:]
			if rng.IntN(2) == 0 {
				p.Removing = p.Replicas[:1]
			}
		}
		c.Partitions = append(c.Partitions, p)
		for _, id := range p.Replicas {
			if !slices.Contains(p.Copying, id) {
				c.Nodes[id-1].Used += p.Size
			}
		}
	}
	for i := range c.Nodes {
		if node := &c.Nodes[i]; node.Capacity > 0 && (full || node.Used > node.Capacity) {
			node.Capacity = node.Used*100/int64(60+rng.IntN(35)) + gib
		}
	}
	return c
}

// settle returns the cluster after the reassignments in progress and the moves of one stage, which it checks.
func settle(c Cluster, moves []Move) (Cluster, error) {
	next := Cluster{Nodes: slices.Clone(c.Nodes), Partitions: slices.Clone(c.Partitions)}
	byID := map[int32]*Node{}
	peak := map[int32]int64{}
	for i := range next.Nodes {
		byID[next.Nodes[i].ID] = &next.Nodes[i]
		peak[next.Nodes[i].ID] = next.Nodes[i].Used
	}
	target := map[string][]int32{}
	for _, m := range moves {
		target[fmt.Sprint(m.Topic, "-", m.Partition)] = m.Replicas
	}
	receives := map[int32]bool{}
	for i := range next.Partitions {
		p := &next.Partitions[i]
		old := slices.DeleteFunc(slices.Clone(p.Replicas), func(id int32) bool { return slices.Contains(p.Removing, id) })
		now, moved := target[fmt.Sprint(p.Topic, "-", p.Number)]
		if !moved {
			now = old
		}
		leaving := 0
		for j, id := range now {
			if slices.Contains(now[:j], id) {
				return c, fmt.Errorf("%s-%d has two replicas on node %d: %v", p.Topic, p.Number, id, now)
			}
			if n := byID[id]; !slices.Contains(old, id) {
				receives[id] = true
				if n.Leaving || !n.Live || n.Capacity == 0 {
					return c, fmt.Errorf("%s-%d gets a replica on node %+v: %v -> %v", p.Topic, p.Number, n, old, now)
				}
			}
		}
		for _, id := range old {
			if byID[id].Leaving {
				leaving++
			}
		}
		if len(now) < len(old) && (len(now) < p.Factor || leaving == 0) || len(now) == 0 && len(old) > 0 {
			return c, fmt.Errorf("%s-%d loses a replica: %v -> %v, factor %d", p.Topic, p.Number, old, now, p.Factor)
		}
		for _, id := range now {
			if !slices.Contains(p.Replicas, id) || slices.Contains(p.Copying, id) {
				byID[id].Used += p.Size
				peak[id] += p.Size
			}
		}
		for _, id := range p.Replicas {
			if !slices.Contains(now, id) {
				if !slices.Contains(p.Copying, id) {
					byID[id].Used -= p.Size
				}
			}
		}
		p.Replicas, p.Removing, p.Copying = now, nil, nil
	}
	for id := range receives {
		if n := byID[id]; peak[id] > n.Capacity/100*DiskLimitPercent {
			return c, fmt.Errorf("the disk of node %d reaches %d of %d GiB", id, peak[id]/gib, n.Capacity/gib)
		}
	}
	return next, nil
}

// run executes a plan, stage by stage.
func run(c Cluster, moves []Move) (Cluster, error) {
	for stage := 0; stage == 0 || len(moves) > 0; stage++ {
		n := 0
		for n < len(moves) && moves[n].Stage == stage {
			n++
		}
		var err error
		if c, err = settle(c, moves[:n]); err != nil {
			return c, err
		}
		moves = moves[n:]
		if stage > maxStages {
			return c, fmt.Errorf("moves are not in the order of their stages: %+v", moves)
		}
	}
	return c, nil
}

// checkPlan checks on a random cluster that each stage of a plan keeps the rules, that the plan reaches its goal, and that a plan for the
// result has no moves. It returns what kind of plan it was.
func checkPlan(seed uint64) (kind string, err error) {
	rng := rand.New(rand.NewPCG(seed, 7))
	c := randomCluster(rng)
	goal := goals[rng.IntN(len(goals))]
	moves, report := Plan(c, goal)
	after, err := run(c, moves)
	if err != nil {
		return "", err
	}
	if again, _ := Plan(after, goal); len(again) > 0 {
		return "", fmt.Errorf("goal %d: after %d moves, the next plan has %d: %+v", goal, len(moves), len(again), again)
	}
	if err := errors.Join(checkGoal(after, goal, report.Unmet), checkReport(after, moves, report)); err != nil {
		return "", err
	}
	rng.Shuffle(len(c.Nodes), func(i, j int) { c.Nodes[i], c.Nodes[j] = c.Nodes[j], c.Nodes[i] })
	rng.Shuffle(len(c.Partitions), func(i, j int) { c.Partitions[i], c.Partitions[j] = c.Partitions[j], c.Partitions[i] })
	if same, _ := Plan(c, goal); !reflect.DeepEqual(same, moves) {
		return "", errors.New("the order of the input changes the plan")
	}
	switch {
	case goal == Vacate && report.Unmet != nil:
		return "refused", nil
	case len(moves) == 0:
		return "empty", nil
	case moves[len(moves)-1].Stage > 0:
		return "several stages", nil
	}
	return fmt.Sprint("goal ", goal), nil
}

func TestPlans(t *testing.T) {
	kinds := map[string]int{}
	for seed := range uint64(600) {
		kind, err := checkPlan(seed)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		kinds[kind]++
	}
	for _, k := range []string{"refused", "goal 0", "goal 1", "goal 2", "several stages"} {
		if kinds[k] < 10 {
			t.Errorf("%s: only %d plans of %v", k, kinds[k], kinds)
		}
	}
}

// TestScorecard checks that TestPlans finds every mutation.
func TestScorecard(t *testing.T) {
	if !mutation.Compiled() {
		mutation.Run(t, ".")
		return
	}
	for _, name := range mutation.Names() {
		if err := mutation.Select(name); err != nil {
			t.Fatal(err)
		}
		var err error
		for seed := uint64(0); seed < 1000 && err == nil; seed++ {
			_, err = checkPlan(seed)
		}
		if err == nil {
			t.Errorf("%s was not found", name)
		}
	}
}

func checkGoal(c Cluster, goal Goal, unmet *Refusal) error {
	if unmet != nil {
		return nil
	}
	leaving := map[int32]bool{}
	for _, n := range c.Nodes {
		leaving[n.ID] = n.Leaving
	}
	for _, p := range c.Partitions {
		if goal == Restore && len(p.Replicas) < p.Factor {
			return fmt.Errorf("%s-%d has replicas %v, factor %d", p.Topic, p.Number, p.Replicas, p.Factor)
		}
		if goal != Restore && slices.ContainsFunc(p.Replicas, func(id int32) bool { return leaving[id] }) {
			return fmt.Errorf("%s-%d has replicas %v on leaving nodes", p.Topic, p.Number, p.Replicas)
		}
	}
	return nil
}

func checkReport(after Cluster, moves []Move, r Report) error {
	want := map[int32]Load{}
	for _, p := range after.Partitions {
		for j, id := range p.Replicas {
			l := want[id]
			l.Replicas++
			l.Bytes += p.Size
			if j == 0 {
				l.Leaders++
			}
			want[id] = l
		}
	}
	for _, n := range r.Nodes {
		if n.After != want[n.ID] {
			return fmt.Errorf("node %d holds %+v, reported %+v", n.ID, want[n.ID], n.After)
		}
	}
	var copied int64
	for _, m := range moves {
		copied += m.Remaining
	}
	if r.Copy != copied || r.Copy < r.LeastCopy {
		return fmt.Errorf("moves copy %d, reported %d, at least %d", copied, r.Copy, r.LeastCopy)
	}
	return nil
}

// even returns nodes with disks of 2,000 GiB, and partitions with the given number of replicas and a size in GiB.
func even(nodes, partitions, replicas int, size int64) Cluster {
	var c Cluster
	var brokers []Broker
	for i := range nodes {
		brokers = append(brokers, Broker{ID: int32(i + 1), Live: true})
		c.Nodes = append(c.Nodes, Node{Broker: brokers[i], Capacity: 2000 * gib})
	}
	lists, err := Assign(brokers, partitions, replicas, 0, 1)
	if err != nil {
		panic(err)
	}
	for i, l := range lists {
		c.Partitions = append(c.Partitions, Partition{Topic: fmt.Sprintf("t%03d", i/10), Number: int32(i % 10), Replicas: l, Size: size * gib})
		for _, id := range l {
			c.Nodes[id-1].Used += size * gib
		}
	}
	return c
}

func TestNodeJoins(t *testing.T) {
	for _, size := range []int64{0, 3} {
		c := even(3, 128, 3, size)
		c.Nodes = append(c.Nodes, Node{Broker: Broker{ID: 4, Live: true}, Capacity: 2000 * gib})
		moves, r := Plan(c, Rebalance)
		for _, n := range r.Nodes {
			if n.After.Replicas < 90 || n.After.Replicas > 102 || n.After.Leaders != 32 {
				t.Errorf("size %d: node %d: %+v", size, n.ID, n.After)
			}
		}
		if r.Replicas > 96 || r.Copy != r.LeastCopy {
			t.Errorf("size %d: %d replicas are copied, %d bytes, at least %d", size, r.Replicas, r.Copy, r.LeastCopy)
		}
		if _, err := run(c, moves); err != nil {
			t.Error(err)
		}
	}
}

// The bytes of a small cluster are balanced wherever they are. A new node still gets its share of the user's topic, and not only the empty
// partitions of an internal one.
func TestNodeJoinsASmallCluster(t *testing.T) {
	for _, size := range []int64{0, 2 << 20} {
		c := even(3, 58, 3, 0)
		for i := range c.Partitions {
			p := &c.Partitions[i]
			p.Topic, p.Number, p.Internal = "__consumer_offsets", int32(i), true
			if i < 8 {
				p.Topic, p.Internal, p.Size = "orders", false, size
			}
		}
		c.Nodes = append(c.Nodes, Node{Broker: Broker{ID: 4, Live: true}, Capacity: 2000 * gib})
		moves, _ := Plan(c, Rebalance)
		moves = slices.DeleteFunc(moves, func(m Move) bool { return m.Internal || !slices.Contains(m.Replicas, 4) })
		if len(moves) != 6 {
			t.Errorf("size %d: %d of the 24 replicas of the topic move, want 6", size, len(moves))
		}
	}
}

// TestPlansWhileMovesRun executes only the most urgent moves of each plan and then plans again, as the controller does. That must end, and
// copy little more than the first plan said.
func TestPlansWhileMovesRun(t *testing.T) {
	var planned, copied int64
	for seed := range uint64(20) {
		rng := rand.New(rand.NewPCG(seed, 10))
		c := even(4, 200, 3, 0)
		for i := range c.Partitions {
			p := &c.Partitions[i]
			p.Size = int64(rng.ExpFloat64() * 5 * gib)
			for _, id := range p.Replicas {
				c.Nodes[id-1].Used += p.Size
			}
		}
		goal := Rebalance
		if seed%2 == 0 {
			goal = Vacate
			c.Nodes[1].Leaving = true
		}
		c.Nodes = append(c.Nodes, Node{Broker: Broker{ID: 5, Live: true}, Capacity: 2000 * gib})
		for round := 0; ; round++ {
			moves, r := Plan(c, goal)
			if r.Unmet != nil || round > 1000 {
				t.Fatalf("seed %d, round %d: %v", seed, round, r.Unmet)
			}
			if round == 0 {
				planned += r.Copy
			}
			if len(moves) == 0 {
				break
			}
			moves = moves[:min(len(moves), 1+rng.IntN(20))]
			for _, m := range moves {
				copied += m.Remaining
			}
			var err error
			if c, err = settle(c, moves); err != nil {
				t.Fatal(err)
			}
		}
	}
	t.Logf("%d GiB planned, %d GiB copied", planned/gib, copied/gib)
	if copied*10 > planned*11 {
		t.Errorf("%d GiB planned, %d GiB copied", planned/gib, copied/gib)
	}
}

// BenchmarkNodeJoins plans for a node that joins seven others with 1,000 topics of 10 partitions.
func BenchmarkNodeJoins(b *testing.B) {
	c := even(7, 10000, 3, 0)
	rng := rand.New(rand.NewPCG(1, 1))
	for i := range c.Partitions {
		p := &c.Partitions[i]
		p.Size = int64(rng.ExpFloat64() * 200 * (1 << 20))
		for _, id := range p.Replicas {
			c.Nodes[id-1].Used += p.Size
		}
	}
	c.Nodes = append(c.Nodes, Node{Broker: Broker{ID: 8, Live: true}, Capacity: 2000 * gib})
	for b.Loop() {
		if moves, _ := Plan(c, Rebalance); len(moves) < 1000 {
			b.Fatal(len(moves))
		}
	}
}

func TestRefusals(t *testing.T) {
	few := even(3, 12, 3, 1)
	few.Nodes[2].Leaving = true
	down := even(4, 1, 3, 1)
	down.Nodes[2].Leaving, down.Nodes[3].Live = true, false
	full := even(3, 30, 2, 70)
	full.Nodes[2].Leaving = true
	lost := even(2, 2, 1, 1)
	lost.Nodes[1].Leaving, lost.Nodes[1].Live = true, false
	for _, tt := range []struct {
		c    Cluster
		want string
	}{
		{few, "node 3 cannot leave: 12 partitions need 3 replicas and only 2 nodes remain; add a node, or lower the replication factor of: t000, t001"},
		{down, "node 3 cannot leave: 1 partition needs 3 replicas and only 2 nodes remain; start node 4, add a node, or lower the replication factor of: t000"},
		{full, "node 3 cannot leave: the disks of nodes 1 and 2 would exceed 85 % (105 %, 105 %); free 800 GiB, or add a node"},
		{lost, "node 2 cannot leave: 1 partition has no in-sync replica to copy from: t000-1; start node 2, or give up the records on node 2: chronikctl cluster remove-node 2 --force"},
	} {
		if _, r := Plan(tt.c, Vacate); r.Unmet == nil || r.Unmet.Error() != tt.want {
			t.Errorf("unmet\n%v, want\n%s", r.Unmet, tt.want)
		}
		if _, r := Plan(tt.c, Rebalance); r.Unmet == nil || !strings.Contains(r.Unmet.Error(), "cannot leave") {
			t.Errorf("rebalance: %v", r.Unmet)
		}
	}
}

// TestPreferences checks that plans keep replicas in different racks and off cordoned nodes, and report those on cordoned nodes if there is
// no other way.
func TestPreferences(t *testing.T) {
	c := even(5, 40, 2, 10)
	for i, rack := range []string{"a", "a", "b", "b", "b"} {
		c.Nodes[i].Rack = rack
	}
	c.Nodes[1].Cordoned, c.Nodes[4].Leaving = true, true
	_, r := Plan(c, Rebalance)
	if r.Unmet != nil || r.SharedRacks > 0 || r.OnCordoned > 0 || r.Nodes[4].After.Replicas > 0 {
		t.Errorf("rebalance: %+v", r)
	}
	c.Nodes[2].Leaving, c.Nodes[3].Leaving = true, true
	_, r = Plan(c, Vacate)
	if r.Unmet != nil || r.SharedRacks > 0 || r.OnCordoned == 0 || r.Nodes[0].After.Replicas != 40 {
		t.Errorf("only one node is not cordoned: %+v", r)
	}
	if n, ok := r.Fullest(); !ok || n.PeakPercent() != 20 {
		t.Errorf("the fullest disk is %+v", n)
	}
}

func TestUrgency(t *testing.T) {
	order := []Urgency{{true, true, 9}, {true, false, 1}, {true, false, 2}, {false, true, 5}, {false, false, 0}, {false, false, 3}}
	for i, u := range order {
		for j, v := range order {
			if got, want := u.Compare(v), i-j; (got < 0) != (want < 0) || (got > 0) != (want > 0) {
				t.Errorf("%+v and %+v: %d", u, v, got)
			}
		}
	}
}

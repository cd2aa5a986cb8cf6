package topic

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/cluster/placement"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/health"
)

func TestReplicasAreChosen(t *testing.T) {
	node := func(id int32, rack string) health.Node {
		return health.Node{ID: id, Rack: rack, State: health.Up, Address: "h:1"}
	}
	s := &health.Status{Nodes: []health.Node{node(1, "a"), node(2, "a"), node(3, "b"), node(4, "b"), node(5, "b")}}
	s.Nodes[4].Cordoned = true
	s.Partitions = []health.Partition{{Topic: "x", Replicas: []int32{3, 3, 3}}}
	for _, c := range []struct {
		replicas, isr []int32
		factor        int
		want          string
	}{
		{[]int32{1}, []int32{1}, 2, "[1 4]"},               // the other rack, and there the node with fewer replicas
		{[]int32{1}, []int32{1}, 4, "[1 4 2 3]"},           // a cordoned node gets none
		{[]int32{1, 2, 3}, []int32{1, 3}, 2, "[1 3]"},      // a replica that is not in sync goes first
		{[]int32{1, 2, 3}, []int32{1, 2, 3}, 1, "[1]"},     // the preferred leader stays
		{[]int32{2, 3, 1}, []int32{2, 3, 1}, 3, "no move"}, // nothing changes
	} {
		d := kadm.TopicDetail{Topic: "t", Partitions: kadm.PartitionDetails{0: {Partition: 0, Replicas: c.replicas, ISR: c.isr}}}
		rows, err := planReplicas(s, d, c.factor, nil)
		got := "no move"
		if len(rows) > 0 {
			got = fmt.Sprint(rows[0].To)
		}
		if err != nil || got != c.want {
			t.Errorf("%v with %d replicas: %s, %v; want %s", c.replicas, c.factor, got, err, c.want)
		}
	}
	s.Nodes[3].Address, s.Nodes[3].Unlisted = "", true // as through the admin socket of another node
	s.Nodes[3].TotalBytes, s.Nodes[3].FreeBytes = 100, 30
	two := kadm.TopicDetail{Topic: "t", Partitions: kadm.PartitionDetails{0: {Replicas: []int32{1}}, 1: {Partition: 1, Replicas: []int32{1}}}}
	if rows, err := planReplicas(s, two, 2, map[command.PartitionID]int64{{Topic: "t", Partition: 0}: 10, {Topic: "t", Partition: 1}: 10}); err != nil || rows[0].To[1] != 4 || rows[1].To[1] != 3 {
		t.Errorf("node 4 has room for one of two partitions: %v, %v", rows, err)
	}
	s.Partitions = []health.Partition{{Topic: "t", Replicas: []int32{1, 2}, Adding: []int32{2}}}
	if rows, err := planReplicas(s, kadm.TopicDetail{Topic: "t"}, 2, nil); err == nil {
		t.Errorf("a partition that moves from node 1 to 2 counts as one with 2 replicas: %v", rows)
	}
}

// Another replication factor keeps as many racks as it can, and adds those of cordoned nodes too.
func TestAnotherFactorKeepsRacks(t *testing.T) {
	for seed := range uint64(2000) {
		rng := rand.New(rand.NewPCG(seed, 1))
		s, racks := &health.Status{}, placement.Racks{}
		var p kadm.PartitionDetail
		for id := range int32(7) {
			racks[id] = []string{"a", "b", "c", "d", ""}[rng.IntN(5)]
			s.Nodes = append(s.Nodes, health.Node{ID: id, Rack: racks[id], State: health.Up, Address: "h:1", Cordoned: id < 2})
		}
		for _, id := range rng.Perm(7)[:1+rng.IntN(5)] {
			p.Replicas = append(p.Replicas, int32(id))
		}
		p.ISR = slices.DeleteFunc(slices.Clone(p.Replicas), func(int32) bool { return rng.IntN(4) == 0 })
		factor := 2 + rng.IntN(4)
		rows, err := planReplicas(s, kadm.TopicDetail{Topic: "t", Partitions: kadm.PartitionDetails{0: p}}, factor, nil)
		if err != nil {
			t.Fatal(err)
		}
		want := min(factor, len(racks.Names()), racks.Count(p.Replicas)+max(0, factor-len(p.Replicas)))
		if factor != len(p.Replicas) && (len(rows[0].To) != factor || racks.Count(rows[0].To) != want) {
			t.Fatalf("seed %d: %v -> %v, want %d of the racks %v", seed, p.Replicas, rows[0].To, want, racks)
		}
	}
}

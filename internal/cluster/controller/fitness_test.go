package controller

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/placement"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// A broker with a full disk leads only what no other broker can, until it has space again.
func TestFullDisksLeadNothing(t *testing.T) {
	w := newWorld(t, 3)
	w.topic("t", 9, 3, gib)
	w.topic("single", 3, 1, gib)
	back := settling{}
	back.check(w.log.Image())
	before := w.leaders(2)
	w.c.ReportCondition(2, Condition{DiskFull: true})
	w.c.ReportCondition(2, Condition{DiskFull: true})
	w.c.relieve(t.Context())
	if n := w.leaders(2); n != 1 { // of the topic with one replica
		t.Errorf("node 2 leads %d partitions", n)
	}
	if n, err := w.c.rebalance(t.Context(), &back); n != 0 || err != nil {
		t.Errorf("%d leaderships were given back to a full broker: %v", n, err)
	}
	w.c.ReportCondition(2, Condition{})
	w.c.relieve(t.Context())
	if _, err := w.c.rebalance(t.Context(), &back); err != nil || w.leaders(2) != before {
		t.Errorf("node 2 has space and leads %d partitions, had %d: %v", w.leaders(2), before, err)
	}
}

func TestBlockedWALHandsOver(t *testing.T) {
	w := newWorld(t, 3)
	w.topic("t", 9, 3, gib)
	w.c.ReportCondition(2, Condition{WALBlocked: true})
	w.c.relieve(t.Context())
	if n := w.leaders(2); n != 0 {
		t.Errorf("node 2 leads %d partitions", n)
	}
}

// tieredWorld has three brokers and the topics local and tiered. Each broker leads one partition of each.
func tieredWorld(t *testing.T) *world {
	w := newWorld(t, 3)
	w.commit(&metadata.StoreCreated{URL: "/store", TimestampMs: 1})
	mustCreate(t, w.c, topic("local", 3, 3), topic("tiered", 3, 3, "remote.storage.enable", "true"))
	return w
}

// live runs for some seconds, in each of which all brokers report, and the controller relieves and rebalances. It returns the changes of leader.
func (w *world) live(seconds int, is func(second int, broker int32) Condition) int {
	w.t.Helper()
	before, back := len(w.log.events), settling{}
	back.check(w.log.Image())
	for second := range seconds {
		w.now = w.now.Add(time.Second)
		for b := range w.log.Image().Brokers() {
			w.c.ReportCondition(b.ID, is(second, b.ID))
		}
		w.c.relieve(w.t.Context())
		if _, err := w.c.rebalance(w.t.Context(), &back); err != nil {
			w.t.Fatal(err)
		}
	}
	return len(w.log.events) - before
}

// Under any lasting conditions the fittest replica leads after at most one hand-over, and no rebalance or election takes that back.
func TestLeadersSettleUnderAllConditions(t *testing.T) {
	for all := range 64 {
		w := tieredWorld(t)
		rank := func(id int32) int { return all >> (2 * (id - 1)) & 3 }
		is := func(_ int, id int32) Condition { return Condition{NoStore: rank(id)&1 != 0, DiskFull: rank(id)&2 != 0} }
		w.live(3, is)
		if _, err := w.c.ElectLeaders(t.Context(), ElectPreferred, nil); err != nil {
			t.Fatal(err)
		}
		w.live(3, is)
		for name, needs := range map[string]int{"local": 2, "tiered": 3} {
			best := min(rank(1)&needs, rank(2)&needs, rank(3)&needs)
			for n, p := range w.log.Image().Topic(name).Partitions {
				if moves := min(1, rank(p.Replicas[0])&needs-best); rank(p.Leader)&needs != best || int(p.LeaderEpoch) != moves {
					t.Errorf("conditions %06b: %s-%d has leader %d in epoch %d", all, name, n, p.Leader, p.LeaderEpoch)
				}
			}
		}
	}
}

func TestLeadersDoNotFlap(t *testing.T) {
	for _, tt := range []struct {
		name        string
		least, most int
		is          func(s int, id int32) Condition
	}{
		{"a disk is full every other minute", 6, 6, func(s int, id int32) Condition { return Condition{DiskFull: id == 1 && s/60%2 == 0} }},
		{"all disks take turns", 1, 24, func(s int, id int32) Condition { return Condition{DiskFull: s%3 != int(id)-1} }},
		{"the nodes notice an outage of the store one by one", 0, 0, func(s int, id int32) Condition {
			return Condition{StoreFails: s > 100+30*int(id) && s < 600+10*int(id)}
		}},
		{"one node loses the store briefly", 0, 0, func(s int, id int32) Condition { return Condition{StoreFails: id == 1 && s%100 < 60} }},
		{"one node loses the store", 1, 1, func(_ int, id int32) Condition { return Condition{StoreFails: id == 1} }},
	} {
		w := tieredWorld(t)
		if n := w.live(1000, tt.is); n < tt.least || n > tt.most {
			t.Errorf("%s: %d changes of leader, want %d to %d", tt.name, n, tt.least, tt.most)
		}
		w.live(int(steadyAfter/time.Second)+1, func(int, int32) Condition { return Condition{} })
		if w.leaders(1) != 2 || w.leaders(2) != 2 {
			t.Errorf("%s: the leaderships have not returned", tt.name)
		}
	}
}

func TestFailoverElectsUnfitReplicasLast(t *testing.T) {
	w := tieredWorld(t)
	replicas := w.log.Image().Topic("tiered").Partition(0).Replicas
	w.c.ReportCondition(replicas[1], Condition{NoStore: true})
	for _, step := range [][2]int32{{replicas[0], replicas[2]}, {replicas[2], replicas[1]}} {
		if err := w.c.FenceBroker(t.Context(), step[0], w.log.Image().Broker(step[0]).Epoch); err != nil {
			t.Fatal(err)
		}
		if got := w.log.Image().Topic("tiered").Partition(0).Leader; got != step[1] {
			t.Errorf("%d leads after %d, want %d", got, step[0], step[1])
		}
	}
}

func TestPlacementAvoidsUnfitBrokersOrWarns(t *testing.T) {
	w := newWorld(t, 3) // 1 and 3 share a rack
	w.c.ReportCondition(3, Condition{DiskFull: true})
	results, err := w.c.CreateTopics(t.Context(), []NewTopic{topic("one", 6, 1), topic("two", 6, 2), topic("three", 6, 3)}, false)
	if err != nil || results[0].Warning+results[1].Warning != "" || results[2].Warning != "node 3 gets replicas although its disk is full" {
		t.Fatalf("%+v, %v", results, err)
	}
	if _, err := w.c.CreatePartitions(t.Context(), []NewPartitions{{Topic: "one", Count: 12}}, false); err != nil {
		t.Fatal(err)
	}
	if w.replicas(3) != 6 || w.leaders(1) != 12 || w.leaders(2) != 12 {
		t.Errorf("node 3 has %d replicas; the others lead %d and %d", w.replicas(3), w.leaders(1), w.leaders(2))
	}
}

// A rebalance does not move the only replica of a tiered partition to a broker that could not read it.
func TestRebalanceKeepsTieredPartitionsReadable(t *testing.T) {
	w := tieredWorld(t)
	w.c.ReportCondition(3, Condition{NoStore: true})
	mustCreate(t, w.c, topic("single", 12, 1, "remote.storage.enable", "true"))
	for _, lacks := range []bool{true, false} {
		w.c.ReportCondition(3, Condition{NoStore: lacks})
		moves, _ := planMoves(w.log.Image(), w.c.readDisks(t.Context(), w.log.Image()), placement.Rebalance)
		if slices.ContainsFunc(moves, func(m placement.Move) bool { return m.Topic == "single" && m.Replicas[0] == 3 }) == lacks {
			t.Errorf("node 3 lacks the store: %t; moves: %+v", lacks, moves)
		}
	}
}

func TestApplicantWarning(t *testing.T) {
	im := tieredWorld(t).log.Image()
	for a, want := range map[*Applicant]string{{}: "", {StoreURL: new("/store")}: "", {StoreURL: new("")}: "[store]", {StoreURL: new("/b")}: "[store]", {DiskFull: true}: "full"} {
		if got := a.Warning(im); (got == "") != (want == "") || !strings.Contains(got, want) {
			t.Errorf("%+v: %q", a, got)
		}
	}
}

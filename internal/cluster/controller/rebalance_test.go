package controller

import (
	"context"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"testing"
)

// A broker that has returned gets its leaderships back from the second check on, if it is in sync.
func TestRebalance(t *testing.T) {
	c, log := trio(t, "2")
	c.settings.static = map[string]string{}
	var back settling
	round := func(what string, want int) {
		t.Helper()
		if n, err := c.rebalance(t.Context(), &back); n != want || err != nil {
			t.Errorf("%s: %d moved, want %d: %v", what, n, want, err)
		}
	}
	round("1 leads", 0)
	fence(t, c, log, 1)
	round("1 is gone", 0)
	expect(t, "1 is back", restart(t, c, 1, 1, false), nil)
	expect(t, "1 has caught up", change(t, c, log, proposal(log, 1, 2, 3)), nil)
	round("in service since the last check", 0)
	expect(t, "1 is back again", restart(t, c, 1, 1, false), nil)
	round("another incarnation", 0)
	expect(t, "1 lags", change(t, c, log, proposal(log, 2, 3)), nil)
	round("not in sync", 0)
	expect(t, "1 has caught up", change(t, c, log, proposal(log, 1, 2, 3)), nil)
	c.settings.static["auto.leader.rebalance.enable"] = "false"
	round("switched off", 0)
	delete(c.settings.static, "auto.leader.rebalance.enable")
	round("settled", 1)
	wantPartition(t, "given back", theOne(log), 1, []int32{1, 2, 3}, nil)
	round("1 leads again", 0)
	expect(t, "1 is about to end", c.ResignBroker(t.Context(), 1, epochOfBroker(log, 1), true), nil)
	round("1 is about to end", 0)
}

// Leaderships do not move while others lead only few of the partitions that prefer a broker.
func TestRebalanceOnlyWhenOff(t *testing.T) {
	c, log := cluster(t, 3, map[string]string{})
	n := topic("t", Default, Default)
	for p := range int32(20) {
		n.Assignment = append(n.Assignment, Assignment{p, []int32{1, 2, 3}})
	}
	mustCreate(t, c, n)
	var back settling
	back.check(log.Image())
	for moved, want := range []int{0, 0, 0, 3} { // of 20: more than a tenth
		if got, err := c.rebalance(t.Context(), &back); got != want || err != nil {
			t.Fatalf("%d are led by others: %d moved, want %d: %v", moved, got, want, err)
		}
		p := log.Image().Topic("t").Partitions[moved]
		if errs, err := handsOver(context.Background(), c, 1, []metadata.HandOver{{TopicID: log.Image().Topic("t").ID, Partition: int32(moved),
			LeaderEpoch: p.LeaderEpoch, From: 1, To: 2}}); err != nil || errs[0] != nil {
			t.Fatal(errs, err)
		}
	}
}

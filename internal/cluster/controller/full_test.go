package controller

import (
	"testing"
)

// A broker with a full disk leads only what no other broker can, until it has space again.
func TestFullDisksLeadNothing(t *testing.T) {
	w := newWorld(t, 3)
	w.topic("t", 9, 3, gib)
	w.topic("single", 3, 1, gib)
	back := settling{}
	back.check(w.log.Image())
	before := w.leaders(2)
	w.c.full.report(2, true)
	w.c.full.report(2, true)
	w.c.relieve(t.Context())
	if n := w.leaders(2); n != 1 { // of the topic with one replica
		t.Errorf("node 2 leads %d partitions", n)
	}
	if n, err := w.c.rebalance(t.Context(), &back); n != 0 || err != nil {
		t.Errorf("%d leaderships were given back to a full broker: %v", n, err)
	}
	w.c.full.report(2, false)
	w.c.relieve(t.Context())
	if _, err := w.c.rebalance(t.Context(), &back); err != nil || w.leaders(2) != before {
		t.Errorf("node 2 has space and leads %d partitions, had %d: %v", w.leaders(2), before, err)
	}
}

// Nothing moves between brokers that are all full.
func TestAllDisksAreFull(t *testing.T) {
	w := newWorld(t, 3)
	w.topic("t", 9, 3, gib)
	for id := range int32(3) {
		w.c.full.report(id+1, true)
	}
	if moves := moveLeaders(w.log.Image(), w.c.full.list(), w.c.full.list()); len(moves) > 0 {
		t.Errorf("%+v", moves)
	}
}

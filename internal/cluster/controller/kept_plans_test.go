package controller

import (
	"fmt"
	"runtime"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/testkit/sim/seeds"
)

// keeping returns a world whose controller stays, with topics of 100 partitions of one byte.
func keeping(t *testing.T, brokers, topics int) *world {
	w := newWorld(t, brokers)
	w.stays = true
	for i := range topics {
		w.topic(fmt.Sprint("t", i), 100, 3, 1)
	}
	return w
}

// stepCost returns the bytes that the decision of the next step allocates, the replicas that brokers report for it, and its moves.
func (w *world) stepCost() (bytes uint64, listed int64, moves int) {
	var before, after runtime.MemStats
	w.listed.Store(0)
	runtime.ReadMemStats(&before)
	s, _ := w.c.nextStep(w.t.Context(), w.log.Image())
	runtime.ReadMemStats(&after)
	return after.TotalAlloc - before.TotalAlloc, w.listed.Load(), len(s.moves)
}

func TestScaleStepCostsWhatItStarts(t *testing.T) {
	scale := int(seeds.Number(t, "CHRONIK_SCALE", 1))
	for name, begin := range map[string]func(w *world){
		"rebalance": func(w *world) {
			w.addNode(5)
			w.start(metadata.OperationRebalance, -1)
		},
		"remove-node": func(w *world) { w.start(metadata.OperationRemoveNode, 3) },
		"heal": func(w *world) {
			fence(w.t, w.c, w.log, 3)
			w.down[3] = true
			w.commit(&metadata.OperationStarted{ID: w.log.Image().NextOperationID(), Kind: metadata.OperationHeal, Node: 3})
		},
		"drain": func(w *world) { w.start(metadata.OperationDrain, 3) },
	} {
		t.Run(name, func(t *testing.T) {
			var listed [2]int64
			var moves [2]int
			for i, topics := range []int{6 * scale, 60 * scale} {
				w := keeping(t, 4, topics)
				begin(w)
				if name == "heal" || name == "drain" { // they start without a plan
					w.c.nextStep(t.Context(), w.log.Image())
				}
				if name == "drain" {
					w.step()
				}
				var bytes uint64
				bytes, listed[i], moves[i] = w.stepCost()
				t.Logf("%d partitions: %d bytes and %d sizes for %d moves", 100*topics, bytes, listed[i], moves[i])
				if bytes > 2<<20 || (moves[i] == 0) != (name == "drain") {
					t.Errorf("%d partitions: a step with %d moves allocates %d bytes", 100*topics, moves[i], bytes)
				}
			}
			if listed[1] > 4*listed[0] {
				t.Errorf("a step reads %d sizes, and %d with ten times the partitions", listed[0], listed[1])
			}
		})
	}
}

func TestKeptPlanReachesTheGoal(t *testing.T) {
	w := keeping(t, 3, 8)
	w.addNode(4)
	plan := w.start(metadata.OperationRebalance, -1)
	w.plans.Store(0)
	steps := w.until("the operation ends", func(im *metadata.Image) bool { return !isRunning(im.Operation(1)) })
	if n := w.replicas(4); n != plan.Replicas || w.log.Image().Operation(1).State != metadata.OperationDone {
		t.Errorf("node 4 has %d replicas, want %d: %+v", n, plan.Replicas, w.log.Image().Operation(1))
	}
	if plans := int(w.plans.Load()); plans == 0 || plans > steps/3 {
		t.Errorf("%d plans in %d steps", plans, steps)
	}
}

// Each change happens after the first step of a removal, whose plan has moves for many more.
func TestKeptPlanReacts(t *testing.T) {
	for _, c := range []struct {
		name    string
		change  func(w *world)
		replans bool
		spared  int32 // a broker that must get no more replicas
	}{
		{name: "nothing", change: func(*world) {}},
		{name: "time", change: func(w *world) { w.now = w.now.Add(keepLeast) }, replans: true},
		{name: "new topic", change: func(w *world) { w.topic("new", 3, 3, 1) }, replans: true},
		{name: "new controller", change: func(w *world) { w.c.Lead(true, 2) }, replans: true},
		{name: "deleted topic", replans: true, change: func(w *world) {
			w.commit(&metadata.TopicDeleted{Name: "t1", TopicID: w.log.Image().Topic("t1").ID})
		}},
		{name: "topic recreated before the plan is due", change: func(w *world) {
			w.commit(&metadata.TopicDeleted{Name: "t1", TopicID: w.log.Image().Topic("t1").ID})
			w.topic("t1", 1, 3, 1)
			w.now = w.c.kept.Load().made
		}},
		{name: "dead node", change: func(w *world) { fence(w.t, w.c, w.log, 5) }, replans: true, spared: 5},
		{name: "silent node", change: func(w *world) { w.down[5] = true }, replans: true, spared: 5},
		{name: "full node", change: func(w *world) { w.other[5] = 95 * gib }, replans: true, spared: 5},
		{name: "node just over the limit", change: func(w *world) { w.other[5] += gib }, replans: true, spared: 5},
		{name: "cancel", change: func(w *world) { expect(w.t, "cancel", w.c.CancelOperation(w.t.Context(), 1), nil) }, spared: 5},
	} {
		t.Run(c.name, func(t *testing.T) {
			w := keeping(t, 5, 3)
			w.other = map[int32]int64{5: 84*gib + gib/2}
			w.start(metadata.OperationRemoveNode, 3)
			w.step()
			c.change(w)
			w.plans.Store(0)
			had, started := w.replicas(c.spared), w.started()
			expect(t, "step", w.c.stepOperations(t.Context(), func() {}), nil)
			if replanned := w.plans.Load() > 0; replanned != c.replans {
				t.Errorf("planned again: %t", replanned)
			}
			if has := w.replicas(c.spared); has > had {
				t.Errorf("broker %d has %d replicas, had %d", c.spared, has, had)
			}
			if continues := w.started() > started; continues == (c.name == "cancel") {
				t.Errorf("more moves have started: %t", continues)
			}
		})
	}
}

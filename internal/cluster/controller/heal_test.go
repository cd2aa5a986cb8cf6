package controller

import (
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// sixNodes returns two nodes in each rack, with six replicas each. Nodes 3 and 6 share a rack.
func sixNodes(t *testing.T, version int32) *healRig {
	r := newHealRig("abcabc", version)
	r.create(12, func(partition int32, n int) int { return int(partition) % n })
	t.Cleanup(func() {
		if r.failure != "" {
			t.Error(r.failure)
		}
	})
	return r
}

// healing returns six nodes of which node 3 is dead, and its heal, which has started four of six moves.
func healing(t *testing.T) (*healRig, *metadata.Operation) {
	r := sixNodes(t, metadata.LatestVersion)
	r.kill(3)
	r.run(20)
	o := runningHeal(r.Image())
	if o == nil || r.moves != copiesPerNode {
		t.Fatalf("%d moves; %+v", r.moves, r.c.Healing.Decisions())
	}
	return r, o
}

func (r *healRig) says(t *testing.T, id int32, want string) {
	t.Helper()
	all := r.c.Healing.Decisions()
	if !slices.ContainsFunc(all, func(h chronikapi.Healing) bool { return h.NodeID == id && strings.Contains(h.Text(), want) }) {
		t.Errorf("the decisions are %+v, want %q for node %d", all, want, id)
	}
}

func (r *healRig) begin(t *testing.T, kind metadata.OperationKind, id int32) int64 {
	t.Helper()
	plan, err := r.c.StartOperation(t.Context(), NewOperation{Kind: kind, Node: id, Force: true}, false)
	if err != nil || plan.ID == 0 {
		t.Fatalf("%s: %+v, %v", kind, plan, err)
	}
	return plan.ID
}

func TestDeadNodeIsHealed(t *testing.T) {
	r := sixNodes(t, metadata.LatestVersion)
	r.kill(3)
	r.run(5)
	r.says(t, 3, "healing starts in 15s")
	r.run(15)
	r.says(t, 3, "being rebuilt")
	if _, all := r.c.OperationProgress(t.Context()); all[1].Moving != 4 || all[1].Waiting != 2 {
		t.Errorf("progress: %+v", all)
	}
	r.elect() // a new controller continues at once
	r.run(15)
	if im := r.Image(); im.Operation(1).State != metadata.OperationDone || holdsReplicas(im, 3) || im.Node(3).Leaving || im.Node(3).Cordoned {
		t.Errorf("%+v, %+v", im.Operation(1), im.Node(3))
	}
	r.kill(1)
	r.run(60)
	r.says(t, 1, "node 3 is down too") // failures cannot chain
}

func TestHealingMovesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		do   func(t *testing.T, r *healRig)
		says string
	}{
		"a zone is down": {func(_ *testing.T, r *healRig) { r.kill(3, 6) }, "node 6 is down too"},
		"cordoned":       {func(t *testing.T, r *healRig) { r.must(r.c.CordonNode(t.Context(), 3, true)); r.kill(3) }, "node 3 is cordoned"},
		"off":            {func(_ *testing.T, r *healRig) { r.must(r.setDelay("-1")); r.kill(3) }, "healing.delay.ms=1800000"},
		"another drain":  {func(t *testing.T, r *healRig) { r.begin(t, metadata.OperationDrain, 1); r.kill(3) }, "(drain 1) is running"},
		"a full disk":    {func(_ *testing.T, r *healRig) { r.c.ReportCondition(1, Condition{DiskFull: true}); r.kill(3) }, "node 1 is full"},
		"disks at 76 %": {func(_ *testing.T, r *healRig) {
			for _, id := range r.ids() {
				r.fill(id, 76)
			}
			r.kill(3)
		}, "partitions skipped: 6 because"},
		"a rolling restart": {func(_ *testing.T, r *healRig) {
			for _, id := range r.ids() {
				r.kill(id)
				r.run(19)
				r.restart(id)
				r.run(3)
			}
		}, ""},
		"flapping": {func(_ *testing.T, r *healRig) {
			for range 6 {
				r.kill(3)
				r.run(19)
				r.reconnect(3)
			}
		}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			r := sixNodes(t, metadata.LatestVersion)
			c.do(t, r)
			if r.run(100); r.seen["heal"] > 0 || reassigning(r.Image()) {
				t.Errorf("%d heals, %d moves", r.seen["heal"], r.moves)
			}
			if c.says != "" {
				r.says(t, 3, c.says)
			}
		})
	}
}

func TestCancelledHealDoesNotStartAgain(t *testing.T) {
	for name, cancel := range map[string]func(r *healRig, id int64){
		"by the operator": func(r *healRig, id int64) { r.must(r.c.CancelOperation(t.Context(), id)) },
		"by a full disk":  func(r *healRig, _ int64) { r.fill(6, 80); r.run(1); clear(r.filled) },
	} {
		r, o := healing(t)
		cancel(r, o.ID)
		r.run(100)
		if im := r.Image(); len(im.Operations()) != 1 || im.Operation(o.ID).State != metadata.OperationCancelled || len(r.usage(im, 6).Replicas) != 6 {
			t.Errorf("%s: %+v, node 6 has %d replicas", name, im.Operation(o.ID), len(r.usage(im, 6).Replicas))
		}
		r.says(t, 3, "node 3 is cordoned")
	}
}

func TestOnlyFoundingTurnsHealingOn(t *testing.T) {
	if ms := newWorld(t, 3).log.Image().Config(metadata.ResourceBroker, "")[config.HealingDelayMs]; ms != "1800000" {
		t.Errorf("a new cluster has %q", ms)
	}
	r := sixNodes(t, metadata.HealingVersion-1)
	expect(t, "before finalizing", r.setDelay("20000"), ErrInvalidConfig)
	_, err := following(r.Image(), []metadata.Event{&metadata.OperationStarted{ID: 1, Kind: metadata.OperationHeal, Node: 3}})
	expect(t, "the operation before finalizing", err, metadata.ErrVersion)
	r.commit(&metadata.VersionFinalized{MetadataVersion: metadata.HealingVersion})
	r.restart(1)
	r.c.settings.static = map[string]string{config.HealingDelayMs: "20000"} // the file of one node decides nothing
	r.kill(3)
	r.run(2000)
	r.says(t, 3, "it is off")
	expect(t, "too short", r.setDelay("9999"), ErrInvalidConfig)
	r.must(r.setDelay("20000"))
	if r.run(20); holdsReplicas(r.Image(), 3) {
		t.Error("node 3 is not healed")
	}
}

func TestNodeThatDiesWhileDrainedIsHealed(t *testing.T) {
	r := sixNodes(t, metadata.LatestVersion)
	r.begin(t, metadata.OperationDrain, 3)
	r.run(2)
	r.kill(3)
	if r.run(40); holdsReplicas(r.Image(), 3) {
		t.Errorf("%+v", r.c.Healing.Decisions())
	}
}

func TestDestinationOfRebalanceIsHealed(t *testing.T) {
	r := newHealRig("abcabc", metadata.LatestVersion)
	r.create(24, func(partition int32, _ int) int { return min(1, int(partition)/2) }) // nodes 1 to 3 have two replicas each
	rebalance := r.begin(t, metadata.OperationRebalance, -1)
	r.run(1)
	r.kill(3)
	r.run(100)
	stuck := 0
	for n, p := range r.Image().Topic("t").Partitions {
		if slices.Contains(p.Adding, 3) {
			stuck++
		} else if p.HasReplica(3) {
			t.Errorf("partition %d is not healed: %v, %+v", n, p.Replicas, r.c.Healing.Decisions())
		}
	}
	if r.failure != "" || stuck == 0 || r.seen["heal done"] != 1 || !isRunning(r.Image().Operation(rebalance)) {
		t.Errorf("%d moves wait for node 3; %v; %s", stuck, r.seen, r.failure)
	}
}

func TestRebalanceDoesNotOwnTheMovesOfAHeal(t *testing.T) {
	r, o := healing(t)
	r.commit(&metadata.OperationStarted{ID: o.ID + 1, Kind: metadata.OperationRebalance, Node: -1})
	r.must(r.c.CancelOperation(t.Context(), o.ID+1))
	if own := movesOf(r.Image(), o); len(own) != copiesPerNode {
		t.Errorf("the heal has the moves %v", own)
	}
}

func TestRemovalAndNewDiskEndAHealAndKeepItsMoves(t *testing.T) {
	for name, end := range map[string]func(r *healRig){
		"remove-node": func(r *healRig) { r.begin(t, metadata.OperationRemoveNode, 3) },
		"replace-disk": func(r *healRig) {
			evs, err := decideReplacement(r.Image(), 3, uuid.UUID{3}, nil, &metadata.DiskReplaced{NodeID: 3, DiskID: uuid.UUID{33}})
			r.must(err)
			r.commit(evs...)
		},
	} {
		r, o := healing(t)
		end(r)
		r.run(10)
		if im := r.Image(); im.Operation(o.ID).State != metadata.OperationDone || r.seen["heal"] != 1 || len(r.usage(im, 3).Replicas) > 2 {
			t.Errorf("%s: %+v, node 3 has %d replicas", name, im.Operation(o.ID), len(r.usage(im, 3).Replicas))
		}
	}
}

func TestSkippedPartitionsDoNotBlockAHeal(t *testing.T) {
	r := sixNodes(t, metadata.LatestVersion)
	r.fill(6, 72) // it has room for only some of the replicas
	r.kill(3)
	r.run(20)
	_, all := r.c.OperationProgress(t.Context())
	if p := all[1]; p.Moving == 0 || p.Blocked != "" || !strings.HasPrefix(p.Note, "partitions skipped: ") {
		t.Errorf("while it copies: %+v", p)
	}
	r.kill(1)
	_, all = r.c.OperationProgress(t.Context())
	if p := all[1]; !strings.HasPrefix(p.Blocked, "node 1 is down too") {
		t.Errorf("with a second node down: %+v", p)
	}
}

func TestUndoneHealIsNotDone(t *testing.T) {
	r, o := healing(t)
	r.restart(3)
	if _, all := r.c.OperationProgress(t.Context()); all[o.ID].Blocked != "" || all[o.ID].Note == "" {
		t.Errorf("after the return: %+v", all[o.ID])
	}
	r.run(20)
	im := r.Image()
	if o = im.Operation(o.ID); o.State != metadata.OperationCancelled || o.Detail != "node 3 has returned" {
		t.Errorf("%+v", o)
	}
	if im.Node(3).Cordoned || !holdsReplicas(im, 3) {
		t.Errorf("node 3 is not in use: %+v", im.Node(3))
	}
}

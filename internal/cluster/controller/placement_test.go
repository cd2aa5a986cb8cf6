package controller

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/placement"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// rackedWorld is a world whose nodes are in the racks that the letters name.
type rackedWorld struct {
	*world
	letters string
}

func newRackedWorld(t *testing.T, letters string) rackedWorld {
	w := rackedWorld{newWorld(t, len(letters)), letters}
	for id := range int32(len(letters)) {
		w.stop(id + 1)
		w.resume(id + 1)
	}
	return w
}

func (w rackedWorld) stop(id int32) {
	fence(w.t, w.c, w.log, id)
	w.down[id] = true
}

func (w rackedWorld) resume(id int32) {
	epoch, err := w.c.RegisterBroker(w.t.Context(), Registration{BrokerID: id, Incarnation: uuid.New(), DiskID: w.log.Image().Node(id).DiskID,
		Endpoints: []metadata.Endpoint{{Listener: metadata.ListenerKafka, Host: "h", Port: 1}}, Rack: w.letters[id-1 : id]})
	if err = errors.Join(err, w.c.UnfenceBroker(w.t.Context(), id, epoch)); err != nil {
		w.t.Fatal(err)
	}
	w.down[id] = false
}

// checkRacks requires the target of every partition to be in three racks.
func (w rackedWorld) checkRacks(after string) {
	w.t.Helper()
	racks := placement.RacksOf(w.log.Image())
	for t := range w.log.Image().Topics() {
		for n, p := range t.Partitions {
			if racks.Count(p.TargetReplicas()) < 3 {
				w.t.Fatalf("after %s, %s-%d has replicas %v in %v", after, t.Name, n, p.TargetReplicas(), racks)
			}
		}
	}
}

// Random histories of restarts, cordons, new topics and partitions, removals, rebalances and heals keep every partition in all racks.
func TestHistoriesKeepRacks(t *testing.T) {
	done := map[string]int{}
	for seed := range uint64(40) {
		rng := rand.New(rand.NewPCG(seed, 1))
		w := newRackedWorld(t, "abc"+[]string{"a", "ab", "abc", "abcabc"}[seed%4])
		w.commit(&metadata.ConfigChanged{Resource: metadata.ResourceBroker, Set: map[string]string{"min.insync.replicas": "2"}})
		w.topic("t", 12, 3, 1000)
		var away int32
		for i := range 30 {
			im, id, what := w.log.Image(), 1+rng.Int32N(int32(len(w.letters))), ""
			switch n := rng.IntN(8); {
			case n < 2 && away == 0:
				what, away = "a stop", id
				w.stop(id)
			case n == 0:
				w.resume(away)
				w.until("in sync", func(im *metadata.Image) bool { synced, _ := inSync(im, away); return synced })
				what, away = "a start", 0
			case n == 2 && w.c.CordonNode(t.Context(), id, !im.Node(id).Cordoned) == nil:
				what = "a cordon"
			case n == 3:
				what = "a creation"
				w.topic(fmt.Sprint("t", i), 3, 3, 1000)
			case n == 4:
				what = "more partitions"
				r, err := w.c.CreatePartitions(t.Context(), []NewPartitions{{Topic: "t", Count: int32(len(im.Topic("t").Partitions) + 2)}}, false)
				expect(t, what, errors.Join(err, r[0].Err), nil)
			case n == 5 || n == 6 && id > 3: // the first three nodes stay, so that all racks do
				r := NewOperation{Kind: metadata.OperationRebalance, Node: -1}
				if n == 6 {
					r = NewOperation{Kind: metadata.OperationRemoveNode, Node: id, Force: id == away}
				}
				if plan, err := w.c.StartOperation(t.Context(), r, false); err == nil && plan.ID > 0 {
					what = string(r.Kind)
				}
			case n == 7 && away != 0:
				moves, _ := planHeal(im, w.c.readDisks(t.Context(), im), away)
				for _, m := range moves {
					topic := im.Topic(m.Topic)
					if what = "a heal"; !mayHeal(im, topic, topic.Partition(m.Partition), away, m.Replicas) {
						t.Fatalf("seed %d: the commit refuses the planned move %+v", seed, m)
					}
					errs, err := w.c.ReassignPartitions(t.Context(), []Reassignment{{TopicPartition{m.Topic, m.Partition}, m.Replicas}}, false)
					expect(t, what, errors.Join(append(errs, err)...), nil)
				}
			}
			done[what]++
			w.step()
			w.checkRacks(fmt.Sprintf("%s (seed %d)", what, seed))
		}
	}
	for _, what := range []string{"a start", "a cordon", "a creation", "more partitions", "remove-node", "rebalance", "a heal"} {
		if done[what] < 10 {
			t.Errorf("too few of %q: %v", what, done)
		}
	}
}

// A removal starts while the rack's other node is down, and names it. If that one leaves too, the rack is given up.
func TestLostRackCanLeave(t *testing.T) {
	w := newRackedWorld(t, "abcabc")
	w.topic("t", 12, 3, 1000)
	w.stop(3)
	w.stop(6)
	id := w.force(6).ID
	w.step()
	if _, progress := w.c.OperationProgress(t.Context()); w.started() > 0 || !strings.Contains(progress[id].Blocked, "start node 3") {
		t.Errorf("%d moves, %+v", w.started(), progress[id])
	}
	w.force(3)
	w.until("the rack is empty", func(*metadata.Image) bool { return w.replicas(3)+w.replicas(6) == 0 })
}

func TestHealSkipsPartitionsAtRisk(t *testing.T) {
	w := newRackedWorld(t, "abcabc")
	for name, replicas := range map[string][]int32{"fine": {1, 2, 6}, "single": {6}, "strict": {1, 2, 6}, "moving": {1, 2, 6}} {
		mustCreate(t, w.c, NewTopic{Name: name, Partitions: Default, ReplicationFactor: Default, Assignment: []Assignment{{0, replicas}}})
	}
	w.commit(&metadata.ConfigChanged{Resource: metadata.ResourceTopic, Name: "strict", Set: map[string]string{"min.insync.replicas": "3"}})
	errs, err := w.c.ReassignPartitions(t.Context(), []Reassignment{{TopicPartition{"moving", 0}, []int32{4, 2, 6}}}, false)
	expect(t, "move", errors.Join(append(errs, err)...), nil)
	may := func(to ...int32) bool {
		fine := w.log.Image().Topic("fine")
		return mayHeal(w.log.Image(), fine, fine.Partitions[0], 6, to)
	}
	if may(1, 2, 3) {
		t.Error("a replica that is in sync may move")
	}
	w.stop(6)
	moves, report := planHeal(w.log.Image(), w.c.readDisks(t.Context(), w.log.Image()), 6)
	const want = "[{moving 0 it is being reassigned} {single 0 it has no leader} {strict 0 it is below min.insync.replicas}]"
	if got := fmt.Sprint(report.Skipped); got != want || len(moves) != 1 || !slices.Equal(moves[0].Replicas, []int32{1, 2, 3}) {
		t.Errorf("moves %+v, skipped %s", moves, got)
	}
	if !may(1, 2, 3) || may(1, 2, 4) {
		t.Error("only the move within the rack is valid")
	}
	if expect(t, "cordon", w.c.CordonNode(t.Context(), 3, true), nil); may(1, 2, 3) {
		t.Error("a replica may move to a node that was cordoned after the plan")
	}
}

// The controller learns by itself which disks new partitions should avoid, and when they have room again.
func TestNewPartitionsAvoidNearlyFullDisks(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newRackedWorld(t, "abcabc")
		for i, want := range []int{0, 6} {
			w.has[replicaKey{broker: 4}] = int64(86-2*i) * gib
			ctx, cancel := context.WithTimeout(t.Context(), nearlyFullEvery+2*time.Second)
			expect(t, "run", w.c.Run(ctx), nil)
			cancel()
			mustCreate(t, w.c, topic(fmt.Sprint("t", i), 12, 3))
			if got := w.replicas(4); got != want {
				t.Errorf("node 4 has %d replicas, want %d", got, want)
			}
		}
		w.checkRacks("creation")
	})
}

package controller

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/uuid"
)

const gib = 1 << 30

// maxWorldBroker is the highest id of a broker in a world.
const maxWorldBroker = 16

// world is a cluster whose brokers copy replicas, with disks of 100 GiB. Its controller is replaced before each step.
type world struct {
	t     *testing.T
	log   *memoryLog
	c     *Controller
	now   time.Time
	sizes map[uuid.UUID]int64 // of each replica, by topic
	has   map[replicaKey]int64
	down  map[int32]bool
	most  int // copies to one broker at a time

	stays  bool            // the controller is not replaced
	other  map[int32]int64 // bytes on the disks besides the replicas
	listed atomic.Int64    // replicas that the brokers have reported
	plans  atomic.Int64    // times that broker 1 has reported all replicas
}

func newWorld(t *testing.T, brokers int) *world {
	w := &world{t: t, log: &memoryLog{im: metadata.Empty()}, now: time.UnixMilli(1e12), sizes: map[uuid.UUID]int64{}, has: map[replicaKey]int64{}, down: map[int32]bool{}}
	founded := &metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.LatestVersion}
	for id := range int32(brokers) {
		founded.Founders = append(founded.Founders, metadata.Voter{NodeID: id + 1, DiskID: uuid.UUID{byte(id + 1)}})
	}
	w.commit(founded)
	w.c = clusterOn(t, w.log, brokers, nil)
	w.replace()
	return w
}

func (w *world) commit(evs ...metadata.Event) {
	w.t.Helper()
	if _, err := w.log.Propose(w.t.Context(), func(*metadata.Image) ([]metadata.Event, error) { return evs, nil }); err != nil {
		w.t.Fatal(err)
	}
}

// replace makes another process the controller, which knows nothing but the log.
func (w *world) replace() {
	if w.stays {
		return
	}
	var c *Controller
	c = New(Options{Log: w.log, NodeID: 1, Now: func() time.Time { return w.now }, Usage: w.usage, UsageOf: w.usageOf,
		HandOver: func(ctx context.Context, leader int32, moves []metadata.HandOver) ([]error, error) {
			return handsOver(ctx, c, leader, moves)
		}})
	c.Lead(true, 1)
	w.c = c
}

func (w *world) usage(_ context.Context, broker int32) (Usage, error) {
	u, err := w.disk(broker)
	if broker == 1 {
		w.plans.Add(1)
	}
	w.listed.Add(int64(len(u.Replicas)))
	return u, err
}

func (w *world) usageOf(_ context.Context, broker int32, partitions []PartitionID) (Usage, error) {
	if w.down[broker] {
		return Usage{}, errors.New("down")
	}
	u := Usage{Capacity: 100 * gib, Used: w.other[broker]}
	for k, bytes := range w.has {
		if k.broker == broker {
			u.Used += bytes
		}
	}
	for _, p := range partitions {
		if bytes, ok := w.has[replicaKey{p.TopicID, p.Partition, broker}]; ok {
			u.Replicas = append(u.Replicas, ReplicaUsage{TopicID: p.TopicID, Partition: p.Partition, Bytes: bytes, End: bytes})
		}
	}
	w.listed.Add(int64(len(u.Replicas)))
	return u, nil
}

func (w *world) disk(broker int32) (Usage, error) {
	if w.down[broker] {
		return Usage{}, errors.New("down")
	}
	u := Usage{Capacity: 100 * gib, Used: w.other[broker]}
	for k, bytes := range w.has {
		if k.broker == broker {
			u.Used += bytes
			u.Replicas = append(u.Replicas, ReplicaUsage{TopicID: k.topic, Partition: k.partition, Bytes: bytes, End: bytes})
		}
	}
	return u, nil
}

// topic creates a topic whose replicas have the given size.
func (w *world) topic(name string, partitions, replicas int32, bytes int64) {
	mustCreate(w.t, w.c, topic(name, partitions, replicas))
	t := w.log.Image().Topic(name)
	w.sizes[t.ID] = bytes
	for n, p := range t.Partitions {
		for _, id := range p.Replicas {
			w.has[replicaKey{t.ID, int32(n), id}] = bytes
		}
	}
}

// step takes a step with a new controller. Then half of each missing replica is copied.
func (w *world) step() {
	w.t.Helper()
	w.replace()
	if err := w.c.stepOperations(w.t.Context(), func() {}); err != nil {
		w.t.Fatal(err)
	}
	w.replace()
	if _, err := w.c.endReassignments(w.t.Context()); err != nil {
		w.t.Fatal(err)
	}
	w.now = w.now.Add(time.Second)
	arrived := map[int32]int{}
	for t := range w.log.Image().Topics() {
		for n, p := range t.Partitions {
			w.copy(t, int32(n), p, arrived)
		}
	}
	for _, n := range arrived {
		w.most = max(w.most, n)
	}
}

func (w *world) copy(t *metadata.Topic, n int32, p *metadata.Partition, arrived map[int32]int) {
	if p.Leader == metadata.NoLeader {
		return
	}
	isr := slices.Clone(p.ISR)
	for _, id := range p.Replicas {
		k := replicaKey{t.ID, n, id}
		if p.InISR(id) || !w.log.Image().InService(id) {
			continue
		}
		arrived[id]++
		if w.has[k] += max(w.sizes[t.ID]/2, 1); w.has[k] >= w.sizes[t.ID] {
			w.has[k] = w.sizes[t.ID]
			isr = append(isr, id)
		}
	}
	for id := range int32(maxWorldBroker) {
		if !p.HasReplica(id + 1) {
			delete(w.has, replicaKey{t.ID, n, id + 1})
		}
	}
	if len(isr) == len(p.ISR) {
		return
	}
	im := w.log.Image()
	errs, err := w.c.ChangeISR(w.t.Context(), p.Leader, im.Broker(p.Leader).Epoch, []metadata.ISRChange{{TopicID: t.ID, Partition: n, LeaderEpoch: p.LeaderEpoch,
		PartitionEpoch: p.PartitionEpoch, ISR: isr, BrokerEpochs: brokerEpochs(im, isr)}})
	if err = errors.Join(append(errs, err)...); err != nil {
		w.t.Fatal(err)
	}
}

func (w *world) start(kind metadata.OperationKind, node int32) OperationPlan {
	w.t.Helper()
	plan, err := w.c.StartOperation(w.t.Context(), NewOperation{Kind: kind, Node: node, Reason: "test"}, false)
	if err != nil {
		w.t.Fatal(err)
	}
	return plan
}

// until takes steps until done, and returns their number.
func (w *world) until(what string, done func(im *metadata.Image) bool) int {
	w.t.Helper()
	for n := range 1000 {
		if done(w.log.Image()) {
			return n
		}
		w.step()
	}
	w.t.Fatalf("never: %s; operations %+v", what, w.log.Image().Operations()[0])
	return 0
}

// ended waits until an operation has the given final state.
func (w *world) ended(id int64, state metadata.OperationState) {
	w.t.Helper()
	w.until("the operation ends", func(im *metadata.Image) bool { return !isRunning(im.Operation(id)) })
	if o := w.log.Image().Operation(id); o.State != state {
		w.t.Errorf("the operation has ended as %s (%s), want %s", o.State, o.Detail, state)
	}
}

func (w *world) replicas(broker int32) int {
	n := 0
	for t := range w.log.Image().Topics() {
		for _, p := range t.Partitions {
			if p.HasReplica(broker) {
				n++
			}
		}
	}
	return n
}

func (w *world) leaders(broker int32) int {
	n := 0
	for t := range w.log.Image().Topics() {
		for _, p := range t.Partitions {
			if p.Leader == broker {
				n++
			}
		}
	}
	return n
}

// started returns the number of moves that have been started.
func (w *world) started() (n int) {
	for _, ev := range w.log.events {
		if a, ok := ev.(*metadata.AssignPartition); ok && len(a.Adding) > 0 {
			n++
		}
	}
	return n
}

// addNode adds a broker with an empty disk.
func (w *world) addNode(id int32) {
	w.t.Helper()
	w.commit(&metadata.NodeAdded{NodeID: id, DiskID: uuid.UUID{byte(id)}, TimestampMs: 1})
	if _, err := w.c.RegisterBroker(w.t.Context(), Registration{BrokerID: id, Incarnation: uuid.New(), DiskID: uuid.UUID{byte(id)},
		Endpoints: []metadata.Endpoint{{Listener: metadata.ListenerKafka, Host: "h", Port: 1}}, Rack: "b"}); err != nil {
		w.t.Fatal(err)
	}
}

// A node joins, and gets its share of the replicas and leaderships, a few at a time.
func TestNodeJoins(t *testing.T) {
	w := newWorld(t, 3)
	w.topic("t", 24, 3, 2*gib)
	if plan := w.start(metadata.OperationRebalance, -1); !plan.Needless || plan.ID != 0 || len(w.log.Image().Operations()) != 0 {
		t.Fatalf("a balanced cluster: %+v", plan)
	}
	w.addNode(4)
	dry, err := w.c.StartOperation(t.Context(), NewOperation{Kind: metadata.OperationRebalance, Node: -1}, true)
	if err != nil || dry.ID != 0 || dry.Replicas == 0 || len(w.log.Image().Operations()) != 0 {
		t.Fatalf("dry run: %+v, %v", dry, err)
	}
	plan := w.start(metadata.OperationRebalance, -1)
	if plan.ID != 1 || plan.Replicas != dry.Replicas || w.log.Image().Operation(1).PlannedBytes != plan.Copy || plan.Copy != int64(plan.Replicas)*2*gib {
		t.Errorf("%+v, dry run %+v", plan, dry)
	}
	_, err = w.c.StartOperation(t.Context(), NewOperation{Kind: metadata.OperationRebalance, Node: -1}, false)
	expect(t, "a second rebalance", err, ErrOperationConflict)
	w.ended(1, metadata.OperationDone)
	if r, l := w.replicas(4), w.leaders(4); r < 16 || r > 20 || l < 4 || l > 8 {
		t.Errorf("node 4 has %d of 72 replicas and leads %d of 24 partitions", r, l)
	}
	if w.most != copiesPerNode {
		t.Errorf("%d replicas were copied to a node at a time", w.most)
	}
}

// Small partitions move many at a time.
func TestSmallPartitionsMoveFast(t *testing.T) {
	w := newWorld(t, 3)
	w.topic("t", 300, 3, 1000)
	w.addNode(4)
	w.start(metadata.OperationRebalance, -1)
	if n := w.until("done", func(im *metadata.Image) bool { return !isRunning(im.Operation(1)) }); n > 15 {
		t.Errorf("%d steps", n)
	}
}

// A node leaves: it gets nothing new, leads nothing, and all replicas move off it. The last step is made by keepMembers.
func TestRemoveNode(t *testing.T) {
	w := newWorld(t, 4)
	w.topic("t", 12, 3, gib)
	had := w.replicas(3)
	plan := w.start(metadata.OperationRemoveNode, 3)
	if plan.Replicas != had || !w.log.Image().Node(3).Leaving {
		t.Errorf("%d replicas, plan %+v", had, plan)
	}
	w.topic("new", 8, 3, gib)
	for _, p := range w.log.Image().Topic("new").Partitions {
		if p.HasReplica(3) {
			t.Errorf("a leaving node got a new replica: %+v", p)
		}
	}
	_, err := w.c.StartOperation(t.Context(), NewOperation{Kind: metadata.OperationRemoveNode, Node: 4}, true)
	expect(t, "3 replicas need 3 nodes", err, ErrPlanRefused)
	w.until("node 3 is empty", func(*metadata.Image) bool { return w.replicas(3) == 0 })
	if o := w.log.Image().Operation(1); !isRunning(o) {
		t.Errorf("ended before the node has left: %+v", o)
	}
	w.commit(&metadata.BrokerUnregistered{BrokerID: 3, BrokerEpoch: epochOfBroker(w.log, 3)}, &metadata.NodeRemoved{NodeID: 3, DiskID: uuid.UUID{3}})
	w.ended(1, metadata.OperationDone)
}

func TestEmptyNodeStaysToRedirectClients(t *testing.T) {
	for _, down := range []bool{false, true} {
		w := newWorld(t, 4)
		w.start(metadata.OperationRemoveNode, 4)
		if down {
			fence(t, w.c, w.log, 4)
		}
		for _, stays := range []bool{!down, false} {
			expect(t, "remove", w.c.removeLeft(t.Context(), w.log.Image()), nil)
			if got := w.log.Image().Node(4) != nil; got != stays {
				t.Errorf("down %t: stays %t, want %t", down, got, stays)
			}
			w.now = w.now.Add(redirectFor)
		}
	}
}

func TestRemoveNodeRefusals(t *testing.T) {
	w := newWorld(t, 3)
	w.topic("t", 12, 3, gib)
	before := w.log.Image().Offset()
	for _, tt := range []struct {
		node int32
		want error
		text string
	}{
		{3, ErrNodesNeeded, "node 3 cannot leave: 12 partitions need 3 replicas and only 2 nodes remain"},
		{7, ErrUnknownNode, "not a member"},
	} {
		_, err := w.c.StartOperation(t.Context(), NewOperation{Kind: metadata.OperationRemoveNode, Node: tt.node}, false)
		expect(t, tt.text, err, tt.want)
		if err == nil || !strings.Contains(err.Error(), tt.text) {
			t.Errorf("error %v, want %q", err, tt.text)
		}
	}
	if w.log.Image().Offset() != before {
		t.Error("a refusal has changed the cluster")
	}
	w.addNode(4)
	fence(t, w.c, w.log, 4)
	w.down[4] = true
	_, err := w.c.StartOperation(t.Context(), NewOperation{Kind: metadata.OperationRemoveNode, Node: 4}, true)
	expect(t, "a node that is down", err, ErrNodeDown)
	_, err = w.c.StartOperation(t.Context(), NewOperation{Kind: metadata.OperationRemoveNode, Node: 4, Force: true}, true)
	expect(t, "with force", err, nil)
}

// A cancelled removal leaves the partitions as they were.
func TestCancelRemoval(t *testing.T) {
	w := newWorld(t, 4)
	w.topic("t", 12, 3, 4*gib)
	before := map[int][]int32{}
	for n, p := range w.log.Image().Topic("t").Partitions {
		before[n] = p.Replicas
	}
	w.start(metadata.OperationRemoveNode, 3)
	w.step()
	if !reassigning(w.log.Image()) {
		t.Fatal("nothing moves")
	}
	w.replace()
	if err := w.c.CancelOperation(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	w.until("everything is back", func(im *metadata.Image) bool { return !reassigning(im) })
	for n, p := range w.log.Image().Topic("t").Partitions {
		if !slices.Equal(p.Replicas, before[n]) {
			t.Errorf("partition %d has replicas %v, had %v", n, p.Replicas, before[n])
		}
	}
	if o := w.log.Image().Operation(1); o.State != metadata.OperationCancelled || w.log.Image().Node(3).Leaving {
		t.Errorf("%+v", o)
	}
	expect(t, "again", w.c.CancelOperation(t.Context(), 1), ErrOperationEnded)
	expect(t, "another", w.c.CancelOperation(t.Context(), 2), ErrUnknownOperation)
}

func TestCancelDuringAStep(t *testing.T) {
	w := newWorld(t, 4)
	w.topic("t", 12, 3, gib)
	w.start(metadata.OperationRemoveNode, 3)
	im := w.log.Image()
	s := decideStep(im, w.c.readDisks(t.Context(), im), healState{}, w.c.nowMs())
	expect(t, "cancel", w.c.CancelOperation(t.Context(), 1), nil)
	expect(t, "commit", w.c.propose(t.Context(), "step", s.commit), nil)
	if started := reassigning(w.log.Image()); started || len(s.moves) == 0 {
		t.Errorf("%d moves were planned; started: %t", len(s.moves), started)
	}
}

// Moves that start together delay producers, so a step starts them in groups. A cancellation also stops the groups that have not started.
func TestMovesStartInGroups(t *testing.T) {
	for _, cancelAt := range []int{0, 3} {
		w := newWorld(t, 4)
		w.topic("t", 80, 3, 1)
		w.start(metadata.OperationRemoveNode, 3)
		all := startsPerStep(w.replicas(3))
		size, pauses := (all+startGroups-1)/startGroups, 0
		expect(t, "step", w.c.stepOperations(t.Context(), func() {
			if pauses++; pauses == cancelAt {
				expect(t, "cancel", w.c.CancelOperation(t.Context(), 1), nil)
			}
			if cancelAt == 0 && w.started() != pauses*size {
				t.Errorf("%d of %d moves have started before pause %d", w.started(), all, pauses)
			}
		}), nil)
		want := cmp.Or(cancelAt*size, all)
		if w.started() != want || pauses < startGroups/2 {
			t.Errorf("cancelled at %d: %d moves have started, want %d; %d pauses", cancelAt, w.started(), want, pauses)
		}
	}
}

// Small partitions would all move within one step, and producers would notice. Only missing redundancy is worth that.
func TestMovesArePaced(t *testing.T) {
	w := newWorld(t, 4)
	w.topic("t", 80, 3, 1)
	plan := w.start(metadata.OperationRemoveNode, 3)
	all := w.replicas(3)
	steps := w.until("all moves have started", func(*metadata.Image) bool { return w.started() == all })
	if all != 60 || steps != 6 || plan.Estimate != 6*time.Second {
		t.Errorf("%d moves started in %d steps, estimated %v; want 60 in 6 steps of a second", all, steps, plan.Estimate)
	}

	w = newWorld(t, 4)
	w.topic("t", 80, 3, 1)
	fence(t, w.c, w.log, 3)
	w.down[3] = true
	plan = w.force(3)
	w.step()
	if n := w.started(); n != all || plan.Estimate >= time.Second {
		t.Errorf("a dead node: %d of %d moves started in one step, estimated %v", n, all, plan.Estimate)
	}
}

// If the controller is replaced between two groups of moves, the next one starts the others, and no move starts twice.
func TestNewControllerBetweenGroups(t *testing.T) {
	w := newWorld(t, 4)
	w.topic("t", 80, 3, 1)
	w.start(metadata.OperationRemoveNode, 3)
	all, pauses := w.replicas(3), 0
	expect(t, "step", w.c.stepOperations(t.Context(), func() {
		if pauses++; pauses == 3 {
			w.log.fail = metalog.ErrNotController
		}
	}), metalog.ErrNotController)
	if n := w.started(); n == 0 || n >= all {
		t.Fatalf("%d of %d moves have started", n, all)
	}
	w.log.fail = nil
	w.until("node 3 is empty", func(*metadata.Image) bool { return w.replicas(3) == 0 })
	if n := w.started(); n != all {
		t.Errorf("%d moves have started, want %d", n, all)
	}
}

// An operation that is cancelled during its last step is not logged as done.
func TestCancelDuringTheLastStep(t *testing.T) {
	w := newWorld(t, 3)
	w.topic("t", 4, 3, gib)
	w.addNode(4)
	w.start(metadata.OperationRebalance, -1)
	w.until("the last step", func(im *metadata.Image) bool {
		return len(decideStep(im, w.c.readDisks(t.Context(), im), healState{}, w.c.nowMs()).ended) > 0
	})
	var logged strings.Builder
	cancel := sync.OnceFunc(func() { expect(t, "cancel", w.c.CancelOperation(t.Context(), 1), nil) })
	w.c.logger = slog.New(slog.NewTextHandler(&logged, nil))
	w.c.usage = func(ctx context.Context, broker int32) (Usage, error) {
		cancel()
		return w.usage(ctx, broker)
	}
	expect(t, "step", w.c.stepOperations(t.Context(), func() {}), nil)
	if o := w.log.Image().Operation(1); o.State != metadata.OperationCancelled || strings.Contains(logged.String(), "state=done") {
		t.Errorf("%+v; logged:\n%s", o, &logged)
	}
}

func TestLeavingNodeIsNotUncordoned(t *testing.T) {
	w := newWorld(t, 4)
	w.start(metadata.OperationRemoveNode, 3)
	expect(t, "cordon", w.c.CordonNode(t.Context(), 3, true), nil)
	expect(t, "uncordon", w.c.CordonNode(t.Context(), 3, false), ErrOperationConflict)
	expect(t, "cancel", w.c.CancelOperation(t.Context(), 1), nil)
	expect(t, "uncordon after the cancellation", w.c.CordonNode(t.Context(), 3, false), nil)
}

func TestRebalanceNamesANodeThatItLeftOut(t *testing.T) {
	w := newWorld(t, 4)
	w.topic("t", 10, 2, gib)
	w.addNode(5)
	w.start(metadata.OperationRebalance, -1)
	fence(t, w.c, w.log, 5)
	w.ended(1, metadata.OperationDone)
	if o := w.log.Image().Operation(1); !strings.Contains(o.Detail, "node 5 is down") {
		t.Errorf("%+v", o)
	}
}

// A node is removed while the replicas are balanced. Cancelling the rebalance does not stop the removal.
func TestTwoOperations(t *testing.T) {
	w := newWorld(t, 4)
	w.topic("t", 24, 2, 2*gib)
	w.addNode(5)
	w.start(metadata.OperationRebalance, -1)
	w.step()
	w.start(metadata.OperationRemoveNode, 2)
	w.step()
	w.step()
	if err := w.c.CancelOperation(t.Context(), 1); err != nil {
		t.Fatal(err)
	}
	w.until("node 2 is empty", func(*metadata.Image) bool { return w.replicas(2) == 0 })
	w.start(metadata.OperationRebalance, -1)
	w.ended(3, metadata.OperationDone)
	if w.replicas(2) > 0 || w.replicas(5) < 9 {
		t.Errorf("node 2 has %d replicas, node 5 %d", w.replicas(2), w.replicas(5))
	}
}

// A cluster whose replicas are balanced is not balanced if a node leads nothing.
func TestRebalanceMovesOnlyLeaders(t *testing.T) {
	w := newWorld(t, 3)
	w.topic("t", 12, 3, gib)
	drained := w.start(metadata.OperationDrain, 2).Leaders
	w.step()
	expect(t, "cancel", w.c.CancelOperation(t.Context(), 1), nil)
	if plan := w.start(metadata.OperationRebalance, -1); plan.Needless || plan.Replicas > 0 || plan.Leaders != drained {
		t.Fatalf("node 2 has given up %d leaderships, and the plan is %+v", drained, plan)
	}
	w.ended(2, metadata.OperationDone)
	if plan := w.start(metadata.OperationRebalance, -1); !plan.Needless {
		t.Errorf("afterwards the plan is %+v", plan)
	}
}

// A drained node leads nothing until it restarts, whoever fails and whatever the partitions prefer.
func TestDrain(t *testing.T) {
	w := newWorld(t, 3)
	w.topic("t", 12, 3, gib)
	w.topic("single", 3, 1, gib)
	only := 0
	for _, p := range w.log.Image().Topic("single").Partitions {
		if p.Leader == 2 {
			only++
		}
	}
	plan := w.start(metadata.OperationDrain, 2)
	_, err := w.c.StartOperation(t.Context(), NewOperation{Kind: metadata.OperationDrain, Node: 3}, false)
	expect(t, "a second drain", err, ErrOperationConflict)
	w.step()
	if got := w.leaders(2); got != only || plan.Leaders != 4 {
		t.Errorf("node 2 still leads %d partitions, %d of them alone; plan %+v", got, only, plan)
	}
	if moves := DecideRebalance(w.log.Image(), map[int32]bool{1: true, 2: true, 3: true}, nil); len(moves) > 0 {
		t.Errorf("a drained node gets leaderships back: %v", moves)
	}
	if results, err := w.c.ElectLeaders(t.Context(), ElectPreferred, nil); err != nil || w.leaders(2) != only || len(results) == 0 {
		t.Errorf("after an election of preferred leaders, node 2 leads %d partitions: %v, %v", w.leaders(2), results, err)
	}
	fence(t, w.c, w.log, 1)
	if got := w.leaders(2); got != only {
		t.Errorf("node 2 leads %d partitions after a failover", got)
	}
	fence(t, w.c, w.log, 3)
	if got := w.leaders(2); got != only+12 {
		t.Errorf("node 2 leads %d partitions as the last node", got)
	}
	before := w.log.proposals
	w.step()
	if o := w.log.Image().Operation(1); !isRunning(o) || w.log.proposals != before {
		t.Errorf("a drain that waits for the restart has written to the log %d times, or ended: %+v", w.log.proposals-before, o)
	}
	fence(t, w.c, w.log, 2)
	expect(t, "restart", registerOn(t, w, 2), nil)
	if o := w.log.Image().Operation(1); o.State != metadata.OperationDone {
		t.Errorf("the drain has not ended with the restart, so the next one would be refused: %+v", o)
	}
}

func TestRemovalNamesTheObserverThatItWaitsFor(t *testing.T) {
	w := newWorld(t, 3)
	im := w.log.Image()
	w.commit(&metadata.VotersChanged{Voters: []metadata.Voter{im.Node(1).Member(), im.Node(2).Member(), im.Node(3).Member()}})
	w.commit(&metadata.NodeAdded{NodeID: 4, DiskID: uuid.UUID{4}})
	w.start(metadata.OperationRemoveNode, 3)
	if _, all := w.c.OperationProgress(t.Context()); !strings.Contains(all[1].Blocked, "remove-node 4 --force") {
		t.Errorf("%+v", all)
	}
	expect(t, "start", registerOn(t, w, 4), nil)
	if _, all := w.c.OperationProgress(t.Context()); all[1].Blocked != "" {
		t.Errorf("%+v", all)
	}
}

// After a disk was replaced, the repair lasts until the node has all replicas again. Progress names what it waits for.
func TestRepair(t *testing.T) {
	w := newWorld(t, 3)
	w.topic("t", 6, 3, 8*gib)
	fence(t, w.c, w.log, 2)
	for k := range w.has {
		if k.broker == 2 {
			delete(w.has, k)
		}
	}
	expect(t, "back with an empty disk", w.c.UnfenceBroker(t.Context(), 2, epochOfBroker(w.log, 2)), nil)
	plan := w.start(metadata.OperationRepair, 2)
	if plan.Replicas != 6 || plan.Copy != 48*gib {
		t.Errorf("%+v", plan)
	}
	_, all := w.c.OperationProgress(t.Context())
	if p := all[1]; p.Moving != 6 || p.LeftBytes != 48*gib || len(p.Stalled) > 0 {
		t.Errorf("%+v", p)
	}
	w.now = w.now.Add(20 * time.Second)
	_, all = w.c.OperationProgress(t.Context())
	if p := all[1]; len(p.Stalled) != 6 || p.Stalled[0].Broker != 2 || !strings.Contains(p.Stalled[0].Reason, "has received nothing from node") {
		t.Errorf("%+v", p)
	}
	w.ended(1, metadata.OperationDone)
	if synced, lost := inSync(w.log.Image(), -1); !synced || lost > 0 {
		t.Error("ended too early")
	}
}

// A rebalance ends only after all reassignments, so it names a stalled one that somebody else has started.
func TestRebalanceNamesOtherStalledMoves(t *testing.T) {
	w := newWorld(t, 3)
	w.topic("t", 6, 2, gib)
	w.topic("one", 1, 1, gib)
	w.addNode(4)
	stuck := TopicPartition{"one", 0}
	errs, err := w.c.ReassignPartitions(t.Context(), []Reassignment{{stuck, []int32{4}}}, false)
	expect(t, "reassign", errors.Join(append(errs, err)...), nil)
	w.start(metadata.OperationRebalance, -1)
	fence(t, w.c, w.log, w.log.Image().Topic("one").Partitions[0].Leader)
	_, all := w.c.OperationProgress(t.Context())
	if p := all[1]; !slices.ContainsFunc(p.Stalled, func(s Stalled) bool { return s.TopicPartition == stuck }) {
		t.Errorf("%+v", p)
	}
}

// A cordoned node gets new replicas only if there are too few others.
func TestCordonedNodeGetsNoReplicas(t *testing.T) {
	w := newWorld(t, 4)
	w.commit(&metadata.NodeChanged{NodeID: 2, Cordoned: true})
	w.topic("three", 8, 3, 1)
	if n := w.replicas(2); n != 0 {
		t.Errorf("%d replicas on the cordoned node", n)
	}
	w.topic("four", 1, 4, 1)
	if n := w.replicas(2); n != 1 {
		t.Errorf("%d replicas on the cordoned node, which is needed", n)
	}
}

// A plan without the disk usage of a broker moves nothing to it. That is not a balanced cluster.
func TestUnknownDiskIsNotBalanced(t *testing.T) {
	w := newWorld(t, 3)
	w.topic("t", 24, 3, 2*gib)
	w.addNode(4)
	w.down[4] = true // the broker is in service, and does not answer in time
	r := NewOperation{Kind: metadata.OperationRebalance, Node: -1}
	if plan, err := w.c.StartOperation(t.Context(), r, false); !errors.Is(err, ErrNodeUnreachable) {
		t.Errorf("start: %+v, %v; want an error, because the usage of node 4 is unknown", plan, err)
	}
	w.down[4] = false
	id := w.start(metadata.OperationRebalance, -1).ID
	w.down[4] = true
	for range 20 {
		w.step()
	}
	if o := w.log.Image().Operation(id); !isRunning(o) {
		t.Fatalf("the operation ended as %s, with %d replicas on node 4", o.State, w.replicas(4))
	}
	w.down[4] = false
	w.ended(id, metadata.OperationDone)
	if n := w.replicas(4); n < 16 {
		t.Errorf("node 4 has %d of 72 replicas", n)
	}
}

// A rebalance waits while a removal has moves to start. It must not look complete meanwhile.
func TestProgressOfAnOperationThatWaits(t *testing.T) {
	w := newWorld(t, 4)
	w.topic("t", 40, 3, gib)
	w.addNode(5)
	w.addNode(6)
	rebalance := w.start(metadata.OperationRebalance, -1)
	removal := w.start(metadata.OperationRemoveNode, 3)
	_, progress := w.c.OperationProgress(t.Context())
	if p := progress[rebalance.ID]; p.Waiting == 0 || p.LeftBytes == 0 || p.WaitsFor != removal.ID {
		t.Errorf("rebalance: %+v", p)
	}
	if p := progress[removal.ID]; p.Waiting == 0 || p.WaitsFor != 0 {
		t.Errorf("removal: %+v", p)
	}
}

// The plan of a second removal includes the moves of the first, which must not count as its progress.
func TestSecondRemovalStartsWithoutProgress(t *testing.T) {
	w := newWorld(t, 5)
	w.topic("t", 20, 3, gib)
	w.start(metadata.OperationRemoveNode, 4)
	id := w.start(metadata.OperationRemoveNode, 5).ID
	_, progress := w.c.OperationProgress(t.Context())
	if planned, left := w.log.Image().Operation(id).PlannedBytes, progress[id].LeftBytes; planned != left || left == 0 {
		t.Errorf("%d of %d bytes are left", left, planned)
	}
}

// A plan that only changes preferred leaders also counts the leaderships that return to theirs.
func TestPlanCountsAllLeaderships(t *testing.T) {
	w := newWorld(t, 3)
	w.topic("t", 30, 3, 1)
	var reorder []Reassignment
	for n, p := range w.log.Image().Topic("t").Partitions {
		if p.Replicas[0] == 1 && len(reorder) < 3 {
			reorder = append(reorder, Reassignment{TopicPartition{"t", int32(n)}, []int32{3, 1, 2}})
		}
	}
	_, err := w.c.ReassignPartitions(t.Context(), reorder, true)
	expect(t, "reorder", err, nil)
	drain := w.start(metadata.OperationDrain, 2)
	w.until("node 2 is drained", func(*metadata.Image) bool { return w.leaders(2) == 0 })
	expect(t, "cancel", w.c.CancelOperation(t.Context(), drain.ID), nil)
	if plan := w.start(metadata.OperationRebalance, -1); plan.Replicas > 0 || plan.Leaders < drain.Leaders {
		t.Errorf("%d replicas and %d leaderships move; node 2 had %d", plan.Replicas, plan.Leaders, drain.Leaders)
	}
}

package controller

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// A dead node has the only copy of a partition. It can be removed if the loss is accepted, and the partition is empty then.
func TestRemoveTheOnlyCopy(t *testing.T) {
	w := newWorld(t, 4)
	w.topic("t", 8, 3, gib)
	w.topic("single", 4, 1, gib)
	dead := w.log.Image().Topic("single").Partitions[0].Leader
	fence(t, w.c, w.log, dead)
	w.down[dead] = true
	r := NewOperation{Kind: metadata.OperationRemoveNode, Node: dead, Force: true}
	before := w.log.Image().Offset()
	plan, err := w.c.StartOperation(t.Context(), r, false)
	expect(t, "the only copy", err, ErrPlanRefused)
	if !slices.Equal(plan.Lost, []string{"single-0"}) || w.log.Image().Offset() != before {
		t.Errorf("lost %v, the log ends at %d, was %d", plan.Lost, w.log.Image().Offset(), before)
	}
	r.AcceptLoss = true
	if plan, err = w.c.StartOperation(t.Context(), r, false); err != nil || !slices.Equal(plan.Lost, []string{"single-0"}) || plan.Estimate == 0 {
		t.Fatalf("%+v, %v", plan, err)
	}
	w.until("the node is empty", func(*metadata.Image) bool { return w.replicas(dead) == 0 })
	p := w.log.Image().Topic("single").Partitions[0]
	if len(p.Replicas) != 1 || p.Leader != p.Replicas[0] || p.Leader == dead || p.UncleanEpoch == 0 {
		t.Errorf("%+v", p)
	}
}

// A replica that lacks records is better than an empty one.
func TestAbandonPrefersReplicas(t *testing.T) {
	w := newWorld(t, 4)
	w.commit(&metadata.ConfigChanged{Resource: metadata.ResourceBroker, Set: map[string]string{"min.insync.replicas": "1"}})
	w.topic("t", 1, 2, gib)
	im := w.log.Image()
	p := im.Topic("t").Partitions[0]
	leader, other := p.Leader, p.Replicas[1]
	errs, err := w.c.ChangeISR(t.Context(), leader, im.Broker(leader).Epoch, []metadata.ISRChange{{TopicID: im.Topic("t").ID, LeaderEpoch: p.LeaderEpoch,
		PartitionEpoch: p.PartitionEpoch, ISR: []int32{leader}, BrokerEpochs: brokerEpochs(im, []int32{leader})}})
	expect(t, "the follower lags", err, nil)
	expect(t, "the follower lags", errs[0], nil)
	if evs, lost, _ := abandon(w.log.Image(), newDisks(nil), other); len(evs)+len(lost) > 0 {
		t.Errorf("the leader has everything: %v", lost)
	}
	evs, lost, _ := abandon(w.log.Image(), newDisks(nil), leader)
	if len(lost) != 1 || len(evs) != 1 || evs[0].(*metadata.SetLeader).Leader != other {
		t.Errorf("lost %v, %+v", lost, evs)
	}
}

// The node that leaves goes down with the only copy of a partition. The others move anyway, and Force continues the removal.
func TestLeavingNodeGoesDown(t *testing.T) {
	w := newWorld(t, 4)
	w.topic("t", 8, 3, gib)
	w.topic("single", 4, 1, gib)
	dead := w.log.Image().Topic("single").Partitions[0].Leader
	id := w.start(metadata.OperationRemoveNode, dead).ID
	fence(t, w.c, w.log, dead)
	w.down[dead] = true
	w.until("only the single copy is left", func(*metadata.Image) bool { return w.replicas(dead) == 1 })
	if _, progress := w.c.OperationProgress(t.Context()); !strings.Contains(progress[id].Blocked, "--force") {
		t.Errorf("%+v", progress[id])
	}
	plan, err := w.c.StartOperation(t.Context(), NewOperation{Kind: metadata.OperationRemoveNode, Node: dead, Force: true, AcceptLoss: true}, false)
	if err != nil || plan.ID != id || len(w.log.Image().Operations()) != 1 {
		t.Fatalf("%+v, %v", plan, err)
	}
	w.until("the node is empty", func(*metadata.Image) bool { return w.replicas(dead) == 0 })
}

// What cannot be moved does not count as copied, and the refusal of another removal names the one that is in its way.
func TestBlockedRemoval(t *testing.T) {
	w := newWorld(t, 4)
	w.topic("t", 4, 3, gib)
	plan := w.start(metadata.OperationRemoveNode, 2)
	fence(t, w.c, w.log, 4)
	w.down[4] = true
	if _, progress := w.c.OperationProgress(t.Context()); progress[plan.ID].Blocked == "" || progress[plan.ID].LeftBytes != plan.Copy {
		t.Errorf("%+v of %d bytes", progress[plan.ID], plan.Copy)
	}
	_, err := w.c.StartOperation(t.Context(), NewOperation{Kind: metadata.OperationRemoveNode, Node: 4, Force: true}, true)
	if err == nil || !strings.Contains(err.Error(), "or keep node 2: chronikctl operation cancel 1") {
		t.Error(err)
	}
}

// The first replica is on a disk that was replaced, and the second one only lags.
func TestUncleanElectionPrefersTheLatestReplica(t *testing.T) {
	w := newWorld(t, 2)
	w.commit(&metadata.ConfigChanged{Resource: metadata.ResourceBroker, Set: map[string]string{"min.insync.replicas": "1"}})
	w.topic("t", 1, 2, gib)
	topic := w.log.Image().Topic("t")
	empty, lagging := topic.Partitions[0].Replicas[0], topic.Partitions[0].Replicas[1]
	fence(t, w.c, w.log, lagging)
	evs, err := DecideLostDisks(w.log.Image(), []int32{empty}, 5)
	expect(t, "the disk is lost", err, nil)
	w.commit(evs...)
	delete(w.has, replicaKey{topic.ID, 0, empty})
	expect(t, "both are back", errors.Join(registerOn(t, w, empty), registerOn(t, w, lagging)), nil)
	_, err = w.c.ElectLeaders(t.Context(), ElectUnclean, nil)
	if p := w.log.Image().Topic("t").Partitions[0]; err != nil || p.Leader != lagging || p.UncleanEpoch == 0 {
		t.Errorf("%+v, %v", p, err)
	}
}

// A replica that has missed a retention is larger than a later one, and one from an old epoch may be longer.
func TestLatestReplica(t *testing.T) {
	one := func(r ReplicaUsage) Usage { return Usage{Replicas: []ReplicaUsage{r}} }
	d := newDisks(map[int32]Usage{1: one(ReplicaUsage{Bytes: gib, LastEpoch: 2, End: 50}), 2: one(ReplicaUsage{LastEpoch: 1, End: 70}),
		3: one(ReplicaUsage{LastEpoch: 2, End: 60}), 4: one(ReplicaUsage{LastEpoch: 3, End: 80})})
	if id, ok := d.latest(uuid.UUID{}, 0, []int32{1, 2, 3, 4}, func(id int32) bool { return id != 4 }); !ok || id != 3 {
		t.Errorf("broker %d, %v", id, ok)
	}
}

// Cancelling a rebalance does not touch the reassignments of users.
func TestCancelKeepsTheMovesOfUsers(t *testing.T) {
	w := newWorld(t, 3)
	w.topic("t", 24, 2, 8*gib)
	w.addNode(4)
	w.start(metadata.OperationRebalance, -1)
	w.step()
	// Created now, so that the rebalance has not made the user's move already.
	mustCreate(t, w.c, NewTopic{Name: "mine", Partitions: Default, ReplicationFactor: Default, Assignment: []Assignment{{0, []int32{1}}}})
	errs, err := w.c.ReassignPartitions(t.Context(), []Reassignment{{TopicPartition{"mine", 0}, []int32{4}}}, false)
	expect(t, "a user moves a partition", err, nil)
	expect(t, "a user moves a partition", errs[0], nil)
	expect(t, "cancel", w.c.CancelOperation(t.Context(), 1), nil)
	w.until("nothing moves", func(im *metadata.Image) bool { return !reassigning(im) })
	if p := w.log.Image().Topic("mine").Partitions[0]; !slices.Equal(p.Replicas, []int32{4}) {
		t.Errorf("the user's partition has replicas %v", p.Replicas)
	}
	if n := w.replicas(4); n != 1 {
		t.Errorf("node 4 keeps %d replicas of the cancelled rebalance", n-1)
	}
}

// The disks of two nodes are lost permanently. Their partitions are led by the third, where it has the data, and no process with these disks can
// register.
func TestLostDisks(t *testing.T) {
	w := newWorld(t, 3)
	w.topic("t", 6, 3, gib)
	w.topic("single", 3, 1, gib)
	old := w.log.Image().Node(2).Member()
	evs, err := DecideLostDisks(w.log.Image(), []int32{2, 3}, 5)
	if err != nil {
		t.Fatal(err)
	}
	w.commit(evs...)
	im := w.log.Image()
	if !im.IsRefused(old) || !metadata.IsLostDisk(im.Node(2).DiskID) || im.InService(3) {
		t.Errorf("%+v", im.Node(2))
	}
	for _, p := range im.Topic("t").Partitions {
		if p.Leader != 1 || !slices.Equal(p.ISR, []int32{1}) || len(p.ELR) > 0 {
			t.Errorf("%+v", p)
		}
	}
	for _, p := range im.Topic("single").Partitions {
		if want := p.Replicas[0] == 1; (p.Leader == 1) != want || p.Leader > 1 {
			t.Errorf("%+v", p)
		}
	}
}

// A repair ends although a partition has no replica to copy from.
func TestRepairEndsWithoutLostPartitions(t *testing.T) {
	w := newWorld(t, 3)
	w.topic("t", 6, 2, gib)
	w.topic("single", 3, 1, gib)
	evs, err := DecideLostDisks(w.log.Image(), []int32{2}, 5)
	if err != nil {
		t.Fatal(err)
	}
	w.commit(evs...)
	for k := range w.has {
		if k.broker == 2 {
			delete(w.has, k)
		}
	}
	expect(t, "node 2 is back", registerOn(t, w, 2), nil)
	plan := w.start(metadata.OperationRepair, 2)
	w.ended(plan.ID, metadata.OperationDone)
	if o := w.log.Image().Operation(plan.ID); !strings.Contains(o.Detail, "to copy from: 1") {
		t.Errorf("%+v", o)
	}
}

func registerOn(t *testing.T, w *world, id int32) error {
	epoch, err := w.c.RegisterBroker(t.Context(), Registration{BrokerID: id, Incarnation: uuid.New(), DiskID: w.log.Image().Node(id).DiskID,
		Endpoints: []metadata.Endpoint{{Listener: metadata.ListenerKafka, Host: "h", Port: 1}}})
	if err != nil {
		return err
	}
	return w.c.UnfenceBroker(t.Context(), id, epoch)
}

// staleReplica returns a world with a partition whose follower went down before its leader did.
func staleReplica(t *testing.T) (w *world, leader, follower int32) {
	w = newWorld(t, 5)
	w.commit(&metadata.ConfigChanged{Resource: metadata.ResourceBroker, Set: map[string]string{"min.insync.replicas": "1"}})
	w.topic("t", 1, 2, gib)
	p := w.log.Image().Topic("t").Partitions[0]
	for _, id := range []int32{p.Replicas[1], p.Replicas[0]} {
		fence(t, w.c, w.log, id)
		w.down[id] = true
	}
	return w, p.Replicas[0], p.Replicas[1]
}

// force removes a node that is down, and accepts any loss.
func (w *world) force(id int32) OperationPlan {
	w.t.Helper()
	plan, err := w.c.StartOperation(w.t.Context(), NewOperation{Kind: metadata.OperationRemoveNode, Node: id, Force: true, AcceptLoss: true}, false)
	if err != nil {
		w.t.Fatal(err)
	}
	return plan
}

// A forced removal does not empty a partition whose other replica is down. That one leads when it is back, even if its node is leaving.
func TestForcedRemovalWaitsForAReplicaThatIsDown(t *testing.T) {
	for _, leaves := range []bool{false, true} {
		w, leader, follower := staleReplica(t)
		first, other := leader, follower
		if leaves {
			first, other = follower, leader
		}
		plan := w.force(first)
		w.step()
		if p := w.log.Image().Topic("t").Partitions[0]; len(plan.Lost) > 0 || p.Leader != metadata.NoLeader || len(p.Replicas) != 2 {
			t.Fatalf("lost %v, %+v", plan.Lost, p)
		}
		if _, progress := w.c.OperationProgress(t.Context()); !strings.HasSuffix(progress[plan.ID].Blocked, fmt.Sprintf("remove-node %d --force", other)) {
			t.Errorf("%+v", progress[plan.ID])
		}
		w.down[follower] = false
		expect(t, "the follower is back", registerOn(t, w, follower), nil)
		if _, progress := w.c.OperationProgress(t.Context()); !strings.HasSuffix(progress[plan.ID].Blocked, fmt.Sprintf("remove-node %d --force", leader)) {
			t.Errorf("%+v", progress[plan.ID])
		}
		if plan, p := w.force(leader), w.log.Image().Topic("t").Partitions[0]; len(plan.Lost) != 1 || p.Leader != follower {
			t.Errorf("lost %v, %+v", plan.Lost, p)
		}
		w.until("the nodes are empty", func(*metadata.Image) bool { return w.replicas(leader)+w.replicas(first) == 0 })
	}
}

// All nodes of a partition are dead. They can be removed in either order, and the records are given up with the last one.
func TestRemoveAllNodesOfAPartition(t *testing.T) {
	for _, leaderFirst := range []bool{false, true} {
		w, a, b := staleReplica(t)
		if !leaderFirst {
			a, b = b, a
		}
		if first, second := w.force(a), w.force(b); len(first.Lost) != 0 || len(second.Lost) != 1 {
			t.Errorf("lost %v, then %v", first.Lost, second.Lost)
		}
		w.until("the nodes are empty", func(*metadata.Image) bool { return w.replicas(a)+w.replicas(b) == 0 })
		if p := w.log.Image().Topic("t").Partitions[0]; len(p.ISR) != 2 {
			t.Errorf("%+v", p)
		}
	}
}

// The operator has accepted the loss of one partition. Meanwhile another node was given up, so more would be lost.
func TestOnlyTheAcceptedPartitionsAreLost(t *testing.T) {
	w, leader, follower := staleReplica(t)
	w.force(follower)
	r := NewOperation{Kind: metadata.OperationRemoveNode, Node: leader, Force: true, AcceptLoss: true, Accepted: []string{"other-0"}}
	_, err := w.c.StartOperation(t.Context(), r, false)
	expect(t, "another partition was accepted", err, ErrPlanRefused)
	r.Accepted = append(r.Accepted, "t-0")
	_, err = w.c.StartOperation(t.Context(), r, false)
	expect(t, "this one too", err, nil)
}

// A replica whose node does not answer may be the latest, so no other one is elected.
func TestSilentReplicaIsNotTakenForEmpty(t *testing.T) {
	w := newWorld(t, 4)
	w.commit(&metadata.ConfigChanged{Resource: metadata.ResourceBroker, Set: map[string]string{"min.insync.replicas": "1"}})
	w.topic("t", 1, 3, gib)
	ids := w.log.Image().Topic("t").Partitions[0].Replicas
	for _, id := range slices.Backward(ids) {
		fence(t, w.c, w.log, id)
	}
	expect(t, "the followers are back", errors.Join(registerOn(t, w, ids[1]), registerOn(t, w, ids[2])), nil)
	w.down[ids[0]], w.down[ids[1]] = true, true
	_, err := w.c.StartOperation(t.Context(), NewOperation{Kind: metadata.OperationRemoveNode, Node: ids[0], Force: true, AcceptLoss: true}, false)
	expect(t, "forced removal", err, ErrNodeUnreachable)
	results, err := w.c.ElectLeaders(t.Context(), ElectUnclean, nil)
	if err != nil || len(results) != 1 {
		t.Fatal(results, err)
	}
	expect(t, "unclean election", results[0].Err, ErrEligibleLeadersNotUp)
}

// A deleted topic needs more nodes than remain. It does not count in a plan without the trash.
func TestPlanWithoutTrash(t *testing.T) {
	w := newWorld(t, 3)
	w.topic("t", 3, 2, 5*gib)
	w.topic("old", 1, 3, gib)
	if deleted, err := w.c.DeleteTopics(t.Context(), []TopicRef{{Name: "old"}}); err != nil || deleted[0].Err != nil {
		t.Fatal(deleted, err)
	}
	r := NewOperation{Kind: metadata.OperationRemoveNode, Node: 3, WithoutTrash: true}
	if plan, err := w.c.StartOperation(t.Context(), r, true); err != nil || plan.Copy != 10*gib {
		t.Errorf("%+v, %v", plan, err)
	}
	_, err := w.c.StartOperation(t.Context(), r, false)
	expect(t, "the trash is still there", err, ErrNodesNeeded)
}

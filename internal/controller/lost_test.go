package controller

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/metadata"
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
	if evs, lost := abandon(w.log.Image(), newDisks(nil), other); len(evs)+len(lost) > 0 {
		t.Errorf("the leader has everything: %v", lost)
	}
	evs, lost := abandon(w.log.Image(), newDisks(nil), leader)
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
	w.topic("mine", 1, 1, 8*gib)
	w.addNode(4)
	w.start(metadata.OperationRebalance, -1)
	w.step()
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

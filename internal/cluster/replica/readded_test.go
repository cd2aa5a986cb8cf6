package replica

import (
	"fmt"
	"log/slog"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/uuid"
)

// assign replaces the replicas of the topic's partition. A replica that leaves does so in a new leader epoch.
func (n *network) assign(topic string, isr []int32, replicas ...int32) {
	n.t.Helper()
	n.mu.Lock()
	defer n.mu.Unlock()
	t := n.im.Topic(topic)
	p := t.Partitions[0]
	if err := n.commit(
		&metadata.SetLeader{Name: topic, TopicID: t.ID, Leader: p.Leader, ISR: isr, LeaderEpoch: p.LeaderEpoch + 1, PartitionEpoch: p.PartitionEpoch + 1},
		&metadata.AssignPartition{Name: topic, TopicID: t.ID, Replicas: replicas, PartitionEpoch: p.PartitionEpoch + 2}); err != nil {
		n.t.Fatal(err)
	}
}

// A node is down while its replica is removed. After the restart it drops the log, although the topic exists.
// When the replica is added again, it is copied from the leader.
func TestReplicaRemovedWhileDown(t *testing.T) {
	n := newNetwork(t, 3)
	id := n.topic("t", 7, 1, 2, 3)
	fill := func(to int64) {
		t.Helper()
		for r := n.replica(1, id); r.End() < to; {
			if err := ended(t, n.produce(r, fmt.Sprint("v", r.End()), true)); err != nil {
				t.Fatal(err)
			}
		}
	}
	fill(10)
	n.equal(id, 10, 1, 2, 3)
	n.stop(3)
	n.assign("t", []int32{1, 2}, 1, 2)
	fill(20)
	n.start(3)
	poll.True(t, 20*time.Second, "the log of the removed replica to be dropped", func() bool { return len(n.nodes[3].store.All()) == 0 })
	n.assign("t", []int32{1, 2}, 1, 2, 3)
	n.equal(id, 20, 1, 2, 3)

	// The same in one step for the node: it sees the replica only before and after.
	n.stop(3)
	n.assign("t", []int32{1, 2}, 1, 2)
	n.assign("t", []int32{1, 2}, 1, 2, 3)
	added := n.im.Topic("t").Partitions[0].AddedIn(3)
	n.start(3)
	poll.True(t, 20*time.Second, "a new log", func() bool {
		l := n.nodes[3].store.Get(partition.ID{Topic: id})
		return l != nil && l.Residency() == added
	})
	n.equal(id, 20, 1, 2, 3)
}

// A replica is added again before its former log is dropped: it waits, and never uses a log that is queued to
// be dropped.
func TestReplicaAddedAgainBeforeTheDrop(t *testing.T) {
	c := newCluster(t)
	c.apply(&metadata.NodeAdded{NodeID: 2, DiskID: uuid.UUID{2}})
	c.apply(&metadata.BrokerRegistered{BrokerID: 2, BrokerEpoch: c.im.Offset() + 1, Incarnation: uuid.UUID{2}, DiskID: uuid.UUID{2}})
	old := c.topic("t", 7, metadata.PartitionState{Replicas: []int32{2, 1}, ISR: []int32{2}, Leader: 2})
	id := uuid.UUID{7}
	assign := func(replicas ...int32) *metadata.AssignPartition {
		return &metadata.AssignPartition{Name: "t", TopicID: id, Replicas: replicas, PartitionEpoch: c.im.Topic("t").Partitions[0].PartitionEpoch + 1}
	}
	again := func(what string) {
		t.Helper()
		if r := c.set.Get(id, 0); r == nil || r.Log() != nil {
			t.Fatalf("%s: the replica has a log before the former one is dropped: %+v", what, r)
		}
		c.set.dropQueued(t.Context())
		r := c.set.Get(id, 0)
		if r.Log() == nil || r.Log() == old.Log() || r.Log() != c.store.Get(r.ID()) {
			t.Fatalf("%s: no new log after the drop", what)
		}
		c.set.dropQueued(t.Context())
		if err := r.Log().NoteLeaderEpoch(3); err != nil {
			t.Errorf("%s: the new log is not usable: %v", what, err)
		}
		old = r
	}
	c.apply(assign(2))
	c.apply(assign(2, 1))
	again("in two steps")
	first := assign(2)
	second := assign(2, 1)
	second.PartitionEpoch++
	c.apply(first, second)
	again("in one step")
}

// After a restart, a node may know less of the metadata than before. It then sees again how its replica is removed and added, and must keep the
// log that it has since the addition.
func TestOlderMetadataKeepsTheLog(t *testing.T) {
	c := newCluster(t)
	c.apply(&metadata.NodeAdded{NodeID: 2, DiskID: uuid.UUID{2}})
	c.apply(&metadata.BrokerRegistered{BrokerID: 2, BrokerEpoch: c.im.Offset() + 1, Incarnation: uuid.UUID{2}, DiskID: uuid.UUID{2}})
	c.topic("t", 7, metadata.PartitionState{Replicas: []int32{2, 1}, ISR: []int32{2}, Leader: 2})
	id, before := uuid.UUID{7}, c.im
	assign := func(replicas ...int32) {
		c.apply(&metadata.AssignPartition{Name: "t", TopicID: id, Replicas: replicas, PartitionEpoch: c.im.Topic("t").Partitions[0].PartitionEpoch + 1})
	}
	assign(2)
	c.set.dropQueued(t.Context())
	assign(2, 1)
	l := c.set.Get(id, 0).Log()
	if l == nil || l.Residency() != c.im.Topic("t").Partitions[0].AddedIn(1) {
		t.Fatalf("no log of the replica that was added again: %+v", l)
	}

	c.im = before
	c.set = NewSet(Options{NodeID: 1, Incarnation: uuid.UUID{1, 2}, Store: c.store, Logger: slog.New(slog.DiscardHandler)})
	if err := c.set.Load(before); err != nil {
		t.Fatal(err)
	}
	assign(2)
	if c.set.Get(id, 0) != nil {
		t.Error("a replica without an assignment")
	}
	c.set.dropQueued(t.Context())
	assign(2, 1)
	c.set.dropQueued(t.Context())
	if r := c.set.Get(id, 0); r == nil || r.Log() != l || c.store.Get(r.ID()) != l {
		t.Errorf("the log was dropped: %+v", r)
	}
}

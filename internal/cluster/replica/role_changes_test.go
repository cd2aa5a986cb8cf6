package replica

import (
	"testing"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// A new leader epoch of one partition costs nothing for the other partitions of its topic.
func TestAChangeTouchesOnlyItsReplica(t *testing.T) {
	c := newCluster(t)
	id := uuid.UUID{7}
	c.apply(&metadata.TopicCreated{Name: "t", TopicID: id, TimestampMs: 1, Partitions: []metadata.PartitionState{led, led}})
	changed, other := c.set.Get(id, 0), c.set.Get(id, 1)
	view, all := other.view, c.set.All()
	c.apply(&metadata.SetLeader{Name: "t", TopicID: id, Leader: 1, ISR: []int32{1}, LeaderEpoch: 1, PartitionEpoch: 1})
	if !changed.Leads() || changed.LeaderEpoch() != 1 {
		t.Errorf("leads %v in epoch %d, want epoch 1", changed.Leads(), changed.LeaderEpoch())
	}
	if other.view != view {
		t.Error("the other replica got a new view")
	}
	c.apply(&metadata.ConfigChanged{Resource: metadata.ResourceBroker, Set: map[string]string{"log.retention.ms": "1000"}})
	if &c.set.All()[0] != &all[0] {
		t.Error("the list of replicas was rebuilt, although it is the same")
	}
}

// A silent node makes a leader check all its partitions ten times a second. That ends when the node is fenced.
func TestAFencedNodeIsNotWatched(t *testing.T) {
	c := newCluster(t)
	silent := newSender(c.set, 1, peer.ClassLive)
	silent.links[&Replica{}] = &link{}
	c.set.senders[senderID{1, peer.ClassLive}] = silent
	if c.set.allAnswer() {
		t.Error("a silent node in service is not watched")
	}
	c.apply(&metadata.BrokerFenced{BrokerID: 1, BrokerEpoch: c.im.Broker(1).Epoch})
	if !c.set.allAnswer() {
		t.Error("a fenced node is watched")
	}
}

package broker

import (
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// After a pause a process does not lead until it has applied the controller's metadata, because others may lead by then.
func TestLeaseAfterAPause(t *testing.T) {
	onlyVoter := false
	b := &Broker{began: time.Now().Add(-time.Minute), onlyVoter: func() bool { return onlyVoter }}
	at := func(d time.Duration) int64 { return int64(d) }
	b.heard.Store(at(50 * time.Second))
	b.current.Store(at(50 * time.Second))
	if b.over(at(50*time.Second + IsolatedAfter - 1)) {
		t.Error("a controller was heard in time")
	}
	if !b.over(at(50*time.Second + IsolatedAfter + 1)) {
		t.Error("no controller was heard for too long")
	}
	b.resumed.Store(at(55 * time.Second))
	if !b.over(at(55 * time.Second)) {
		t.Error("it was paused")
	}
	b.heard.Store(at(55*time.Second + 1))
	if !b.over(at(55*time.Second + 2)) {
		t.Error("a controller answers, and its metadata is not here yet")
	}
	b.current.Store(at(55*time.Second + 1))
	if b.over(at(55*time.Second + 2)) {
		t.Error("a controller answers and its metadata is here")
	}
	b.ran.Store(b.clock() - int64(pausedFor) - 1)
	if !b.Isolated() {
		t.Error("it has been paused and has not looked yet")
	}
	b.resumed.Store(b.clock())
	if onlyVoter = true; b.Isolated() || b.over(b.clock()) {
		t.Error("the only voter has stopped leading after a pause")
	}
	onlyVoter = false
	b.ran.Store(b.clock())
	if b.Isolated() {
		t.Error("it runs")
	}
}

func TestWhoIsNeeded(t *testing.T) {
	b := metadata.NewBatch(metadata.Empty())
	apply := func(offset int64, ev metadata.Event) {
		t.Helper()
		if err := b.Apply(offset, ev); err != nil {
			t.Fatal(err)
		}
	}
	for id := int32(1); id <= 3; id++ {
		apply(int64(id), &metadata.BrokerRegistered{BrokerID: id, BrokerEpoch: int64(id), Incarnation: uuid.New(), DiskID: uuid.New()})
	}
	topic := uuid.New()
	apply(4, &metadata.TopicCreated{Name: "t", TopicID: topic, Partitions: []metadata.PartitionState{{Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}, Leader: 1}},
		Configs: map[string]string{"min.insync.replicas": "2"}})
	for i, c := range []struct {
		who    int32
		isr    []int32
		event  metadata.Event
		needed bool
	}{
		{1, []int32{1, 2, 3}, nil, false},
		{1, []int32{1, 2}, nil, true}, // 3 is in service and may join the ISR
		{2, []int32{1, 3}, nil, false},
		{1, []int32{1, 2}, &metadata.BrokerFenced{BrokerID: 3, BrokerEpoch: 3}, false}, // no replica can join
	} {
		if c.event != nil {
			apply(int64(10+2*i), c.event)
		}
		var epochs []int64
		for _, id := range c.isr {
			epochs = append(epochs, int64(id))
		}
		apply(int64(11+2*i), &metadata.UpdateISR{Name: "t", TopicID: topic, ISR: c.isr, BrokerEpochs: epochs, PartitionEpoch: int32(i) + 1})
		im, _ := b.Done()
		if needed(im, c.who) != c.needed {
			t.Errorf("ISR %v, %T: needed is %v", c.isr, c.event, !c.needed)
		}
		b = metadata.NewBatch(im)
	}
}

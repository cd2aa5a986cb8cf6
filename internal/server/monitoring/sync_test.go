package monitoring

import (
	"errors"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

func TestInSync(t *testing.T) {
	im := metadata.Empty()
	apply := func(e metadata.Event) {
		t.Helper()
		b := metadata.NewBatch(im)
		if err := b.Apply(im.Offset()+1, e); err != nil {
			t.Fatal(err)
		}
		im, _ = b.Done()
	}
	apply(&metadata.ClusterFounded{ClusterID: "c", TimestampMs: 1, MetadataVersion: metadata.LatestVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}, {NodeID: 2, DiskID: uuid.UUID{2}}}})
	for id := range byte(2) {
		apply(&metadata.BrokerRegistered{BrokerID: int32(id + 1), BrokerEpoch: im.Offset() + 1, Incarnation: uuid.UUID{id + 1}, DiskID: uuid.UUID{id + 1}})
	}
	topic := func(name string, replicas ...int32) {
		apply(&metadata.TopicCreated{Name: name, TopicID: uuid.UUID{name[0]}, TimestampMs: 1, Partitions: []metadata.PartitionState{{Replicas: replicas, ISR: replicas, Leader: 1}}})
	}
	lead := func(name string, leader int32, isr ...int32) {
		p := im.Topic(name).Partitions[0]
		apply(&metadata.SetLeader{Name: name, TopicID: uuid.UUID{name[0]}, Leader: leader, ISR: isr, LeaderEpoch: p.LeaderEpoch + 1, PartitionEpoch: p.PartitionEpoch + 1})
	}
	topic("behind", 1, 2)
	topic("offline", 1, 2)
	topic("elsewhere", 1)
	topic("moving", 1)
	lead("behind", 1, 1)
	lead("offline", metadata.NoLeader)
	apply(&metadata.AssignPartition{Name: "moving", TopicID: uuid.UUID{'m'}, Replicas: []int32{1, 2}, Adding: []int32{2}, PartitionEpoch: 1})

	var serving error
	check := both(func() error { return serving }, InSync(2, func() *metadata.Image { return im }))
	if err := check(); err == nil || !strings.Contains(err.Error(), "1 of 3 replicas") {
		t.Errorf("while it catches up: %v", err)
	}
	apply(&metadata.UpdateISR{Name: "behind", TopicID: uuid.UUID{'b'}, ISR: []int32{1, 2}, BrokerEpochs: []int64{im.Broker(1).Epoch, im.Broker(2).Epoch},
		LeaderEpoch: 1, PartitionEpoch: 2})
	if err := check(); err != nil {
		t.Errorf("in sync: %v", err)
	}
	lead("behind", 1, 1)
	if err := check(); err != nil {
		t.Errorf("after it has been in sync once: %v", err)
	}
	serving = errors.New("fenced")
	if err := check(); !errors.Is(err, serving) {
		t.Errorf("when it does not serve: %v", err)
	}
}

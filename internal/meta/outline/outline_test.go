package outline

import (
	"bytes"
	"reflect"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

var payrollID = uuid.UUID{1, 2, 3, 4, 5, 6, 7, 8, 9, 10}

// image has the topic payroll on broker 2, which is fenced.
func image(t *testing.T) *metadata.Image {
	b := metadata.NewBatch(metadata.Empty())
	for i, ev := range []metadata.Event{
		&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.LatestVersion, Founders: []metadata.Voter{{NodeID: 2, DiskID: uuid.UUID{2}}}},
		&metadata.BrokerRegistered{BrokerID: 2, BrokerEpoch: 1, Incarnation: uuid.UUID{2}, DiskID: uuid.UUID{2}},
		&metadata.TopicCreated{Name: "payroll", TopicID: payrollID, Configs: map[string]string{"min.insync.replicas": "2"},
			Partitions: []metadata.PartitionState{{Leader: 2, Replicas: []int32{2}, ISR: []int32{2}}}},
		&metadata.BrokerFenced{BrokerID: 2, BrokerEpoch: 1},
	} {
		if err := b.Apply(int64(i), ev); err != nil {
			t.Fatal(err)
		}
	}
	im, _ := b.Done()
	return im
}

func TestOutlineHasWhatTheViewLacks(t *testing.T) {
	partitions := []chronikapi.OutlinePartition{{Leader: -1, Replicas: []int32{2}, ISR: []int32{2}, Damaged: true}}
	for name, c := range map[string]struct {
		topic, settings, broker bool
		topics                  []chronikapi.OutlineTopic
		brokers                 []chronikapi.OutlineBroker
	}{
		"everything":  {true, true, true, nil, nil},
		"no settings": {true, false, true, []chronikapi.OutlineTopic{{Name: "payroll", MinISR: 2}}, nil},
		"no topic":    {false, true, true, []chronikapi.OutlineTopic{{Hidden: true, MinISR: 2, Partitions: partitions}}, nil},
		"no address": {true, true, false, []chronikapi.OutlineTopic{{Name: "payroll", MinISR: 2, Partitions: partitions}},
			[]chronikapi.OutlineBroker{{NodeID: 2, Fenced: true, RackKnown: true}}},
	} {
		o := Of(image(t), View{Topic: func(string) bool { return c.topic }, Settings: func(string) bool { return c.settings },
			Broker: func(*metadata.Broker) bool { return c.broker }}, []chronikapi.DamagedReplica{{Topic: "payroll", Error: "a bit has flipped"}})
		sent := (&chronikapi.NodeInfoResponse{Outline: o}).AppendTo(nil)
		if bytes.Contains(sent, payrollID[:8]) || !c.topic && bytes.Contains(sent, []byte("payroll")) {
			t.Errorf("%s: the outline reveals the topic: %q", name, sent)
		}
		for i := range o.Topics {
			o.Topics[i].Key = 0
		}
		if want := (chronikapi.Outline{Present: true, Topics: c.topics, Brokers: c.brokers}); !reflect.DeepEqual(o, want) {
			t.Errorf("%s: %+v, want %+v", name, o, want)
		}
	}
}

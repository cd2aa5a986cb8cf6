package placement

import (
	"reflect"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// A partition moves from node 1 to node 3 while node 3 leaves: the plan starts from node 3, and copies what node 1 still has.
func TestPartitionsOfAnImage(t *testing.T) {
	im, id := metadata.Empty(), uuid.UUID{1}
	for _, ev := range []metadata.Event{
		&metadata.BrokerRegistered{BrokerID: 1, BrokerEpoch: 1, Incarnation: id, DiskID: uuid.UUID{1}},
		&metadata.BrokerRegistered{BrokerID: 2, BrokerEpoch: 2, Incarnation: id, DiskID: uuid.UUID{2}},
		&metadata.BrokerRegistered{BrokerID: 3, BrokerEpoch: 3, Incarnation: id, DiskID: uuid.UUID{3}},
		&metadata.TopicCreated{Name: "t", TopicID: id, Partitions: []metadata.PartitionState{{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1}}},
		&metadata.AssignPartition{Name: "t", TopicID: id, Replicas: []int32{3, 1}, Adding: []int32{3}, Removing: []int32{1}, PartitionEpoch: 1},
	} {
		next, _, err := metadata.Apply(im, metadata.Entry{Offset: im.Offset() + 1, Event: ev})
		if err != nil {
			t.Fatal(err)
		}
		im = next
	}
	partitions := Partitions(im, func(uuid.UUID, int32) int64 { return gib })
	want := []Partition{{Topic: "t", Replicas: []int32{3, 1}, Removing: []int32{1}, Copying: []int32{3}, Size: gib}}
	if !reflect.DeepEqual(partitions, want) {
		t.Fatalf("got %+v, want %+v", partitions, want)
	}
	c := Cluster{Partitions: partitions}
	for id := range int32(3) {
		c.Nodes = append(c.Nodes, Node{Broker: Broker{ID: id + 1, Live: true}, Leaving: id != 1, Capacity: 100 * gib})
	}
	moves, r := Plan(c, Vacate)
	if r.Unmet != nil || len(moves) != 1 || !reflect.DeepEqual(moves[0].Replicas, []int32{2}) {
		t.Errorf("moves %+v, %v", moves, r.Unmet)
	}
}

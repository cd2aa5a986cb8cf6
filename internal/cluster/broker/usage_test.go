package broker

import (
	"reflect"
	"testing"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/uuid"
)

func TestUsageRoundTrip(t *testing.T) {
	u := controller.Usage{Capacity: 1 << 40, Used: 77, Room: 6, HasRoom: true, Replicas: []controller.ReplicaUsage{{TopicID: uuid.New(), Partition: 3, Bytes: 5, LastEpoch: 2, End: 9, Start: 4, Damaged: true}, {TopicID: uuid.New(), Bytes: -1}}}
	b := appendUsage(nil, &u, usageVersion)
	if got, err := readUsage(b); err != nil || !reflect.DeepEqual(got, u) {
		t.Errorf("%+v, %v; want %+v", got, err, u)
	}
	u.Room, u.HasRoom = 0, false
	if got, err := readUsage(appendUsage(nil, &u, 3)); err != nil || !reflect.DeepEqual(got, u) {
		t.Errorf("version 3: %+v, %v; want %+v", got, err, u)
	}
	u.Replicas[0].Start, u.Replicas[0].Damaged, u.Replicas[1].Start = -1, false, -1
	if got, err := readUsage(appendUsage(nil, &u, 2)); err != nil || !reflect.DeepEqual(got, u) {
		t.Errorf("version 2: %+v, %v; want %+v", got, err, u)
	}
	u.Replicas[0].LastEpoch, u.Replicas[0].End = 0, 0
	if got, err := readUsage(appendUsage(nil, &u, 1)); err != nil || !reflect.DeepEqual(got, u) {
		t.Errorf("version 1: %+v, %v; want %+v", got, err, u)
	}
	for _, bad := range [][]byte{nil, b[:usageHeader], b[:len(b)-1], append([]byte{9}, b[1:]...)} {
		if u, err := readUsage(bad); err == nil {
			t.Errorf("%d bytes were read as %+v", len(bad), u)
		}
	}
}

// A request without a valid list, such as that of an earlier release, asks for all replicas.
func TestUsageRequest(t *testing.T) {
	some := []controller.PartitionID{{TopicID: uuid.UUID{1}, Partition: 2}, {TopicID: uuid.UUID{3}, Partition: 70000}}
	for _, want := range [][]controller.PartitionID{nil, some} {
		if got, listed := readUsageRequest(usageRequest(want)); !listed || !reflect.DeepEqual(got, want) {
			t.Errorf("read %v (%t), want %v", got, listed, want)
		}
	}
	for _, request := range [][]byte{nil, {usageVersion}, {usageVersion, 9}, usageRequest(some)[:30]} {
		if _, listed := readUsageRequest(request); listed {
			t.Errorf("request %x has a list", request)
		}
	}
}

package metadata

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/uuid"
)

func disk(n byte) uuid.UUID { return uuid.UUID{0: 0xd, 15: n} }

// members has the founders 1 to 3, which are voters. 1 and 2 are registered as brokers, and 1 has the topic "t".
func members(t *testing.T) *Image {
	t.Helper()
	founders := []Voter{{1, disk(1)}, {2, disk(2)}, {3, disk(3)}}
	return mustApply(t, Empty(), &VotersChanged{founders}, &ClusterFounded{ClusterID: "c", MetadataVersion: 1, Founders: founders},
		&BrokerRegistered{BrokerID: 1, BrokerEpoch: 2, Incarnation: idA, DiskID: disk(1)},
		&BrokerRegistered{BrokerID: 2, BrokerEpoch: 3, Incarnation: idA, DiskID: disk(2)},
		&TopicCreated{Name: "t", TopicID: idA, Partitions: []PartitionState{{[]int32{1}, []int32{1}, 1, 0}}})
}

func ids(im *Image) (ids []int32) {
	for n := range im.Nodes() {
		ids = append(ids, n.ID)
	}
	return ids
}

// A node is admitted, changed and removed. Its disk stays refused, also after its id is in use again.
func TestNodeLife(t *testing.T) {
	im := members(t)
	if got := ids(im); !slices.Equal(got, []int32{1, 2, 3}) {
		t.Errorf("the founders are %v", got)
	}
	im = mustApply(t, im, &NodeAdded{4, disk(4), []Endpoint{{ListenerWAL, "h", 1}}, 5},
		&BrokerRegistered{BrokerID: 4, BrokerEpoch: 9, Incarnation: idA, DiskID: disk(4)},
		&NodeChanged{4, true, false, true}, &NodeChanged{2, true, false, false})
	if n := im.Node(4); n == nil || !n.Cordoned || !n.Leaving || n.Draining || n.Endpoints[0].Host != "h" {
		t.Errorf("node 4 is %+v", n)
	}
	if n := im.Node(2); n == nil || n.DiskID != disk(2) || !n.Cordoned {
		t.Errorf("founder 2 is %+v after a change", n)
	}
	im = mustApply(t, im, &BrokerUnregistered{4, 9}, &NodeRemoved{4, disk(4)})
	if got := ids(im); !slices.Equal(got, []int32{1, 2, 3}) || im.Node(4) != nil || !im.WasRemoved(4) || im.WasRemoved(5) || !im.IsRefused(Voter{4, disk(4)}) {
		t.Errorf("after the removal of 4: %v, refused: %v", got, im.IsRefused(Voter{4, disk(4)}))
	}
	im = reload(t, mustApply(t, im, &NodeAdded{4, disk(5), nil, 6}))
	if n := im.Node(4); n == nil || n.Leaving || n.Cordoned || im.WasRemoved(4) || !im.IsRefused(Voter{4, disk(4)}) || im.IsRefused(Voter{4, disk(5)}) {
		t.Errorf("node 4 on a new disk is %+v", n)
	}
}

func TestDiskReplaced(t *testing.T) {
	im := mustApply(t, members(t), &VotersChanged{[]Voter{{1, disk(1)}, {3, disk(3)}}}, &DiskReplaced{2, disk(9), nil, 7})
	if n := im.Node(2); n == nil || n.DiskID != disk(9) || !im.IsRefused(Voter{2, disk(2)}) {
		t.Errorf("node 2 is %+v", n)
	}
	if im.Broker(2) == nil {
		t.Error("the registration is gone: it keeps the broker epoch, and the replicas need it")
	}
	mustApply(t, im, &BrokerRegistered{BrokerID: 2, BrokerEpoch: 99, Incarnation: idB, DiskID: disk(9)})
}

func TestNodesAreRefused(t *testing.T) {
	im := mustApply(t, members(t), &NodeAdded{4, disk(4), nil, 1}, &NodeRemoved{4, disk(4)}, &NodeAdded{5, disk(5), nil, 1})
	for _, tt := range []struct {
		why string // a part of the error
		ev  Event
	}{
		{"id is in use", &NodeAdded{1, disk(8), nil, 1}},
		{"id is in use", &NodeAdded{5, disk(8), nil, 1}},
		{"belongs to node 4", &NodeAdded{4, disk(4), nil, 1}},
		{"belongs to node 4", &NodeAdded{6, disk(4), nil, 1}},
		{"belongs to node 2", &NodeAdded{6, disk(2), nil, 1}},
		{"no disk id", &NodeAdded{6, uuid.UUID{}, nil, 1}},
		{"not a valid address", &NodeAdded{6, disk(6), []Endpoint{{"wal", "", 1}}, 1}},
		{"no such node", &NodeChanged{4, true, false, false}},
		{"no such node", &DiskReplaced{4, disk(8), nil, 1}},
		{"is a voter", &DiskReplaced{3, disk(8), nil, 1}},
		{"ISR or ELR", &DiskReplaced{1, disk(8), nil, 1}},
		{"belongs to node 5", &DiskReplaced{5, disk(5), nil, 1}},
		{"no such node", &NodeRemoved{4, disk(4)}},
		{"has disk", &NodeRemoved{5, disk(4)}},
		{"still registered", &NodeRemoved{2, disk(2)}},
		{"is a voter", &NodeRemoved{3, disk(3)}},
		{"not a member", &BrokerRegistered{BrokerID: 4, BrokerEpoch: 99, Incarnation: idA, DiskID: disk(4)}},
		{"not a member", &BrokerRegistered{BrokerID: 7, BrokerEpoch: 99, Incarnation: idA, DiskID: disk(7)}},
		{"not a member", &BrokerRegistered{BrokerID: 3, BrokerEpoch: 99, Incarnation: idA, DiskID: disk(7)}},
	} {
		if _, _, err := Apply(im, Entry{im.Offset() + 1, tt.ev}); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), tt.why) {
			t.Errorf("%s: got %v, want %q", AppendEvent(nil, tt.ev), err, tt.why)
		}
	}
}

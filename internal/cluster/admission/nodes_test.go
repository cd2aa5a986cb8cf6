package admission

import (
	"testing"

	"github.com/chronik-io/chronik/internal/cluster/founding"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// A node is reached at its registered address, unless that is a wildcard or another disk registered it; then as admitted, then as founded.
func TestAddress(t *testing.T) {
	at := func(port int32) []metadata.Endpoint {
		return []metadata.Endpoint{{Listener: metadata.ListenerWAL, Host: "host", Port: port}}
	}
	old, disk := uuid.UUID{1}, uuid.UUID{2}
	n := &Nodes{genesis: &founding.Genesis{Founders: []founding.Founder{{NodeID: 1, DiskID: old, WAL: "founded:1"}}}}
	im := metadata.Empty()
	for _, step := range []struct {
		event metadata.Event
		want  string
	}{
		{&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.LatestVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: old}}}, "founded:1"},
		{&metadata.BrokerRegistered{BrokerID: 1, BrokerEpoch: 1, Incarnation: uuid.UUID{3}, DiskID: old, Endpoints: at(2)}, "host:2"},
		{&metadata.DiskReplaced{NodeID: 1, DiskID: disk, Endpoints: at(3)}, "host:3"},
		{&metadata.BrokerRegistered{BrokerID: 1, BrokerEpoch: 3, Incarnation: uuid.UUID{5}, DiskID: disk,
			Endpoints: []metadata.Endpoint{{Listener: metadata.ListenerWAL, Host: "::", Port: 9}}}, "host:3"},
		{&metadata.BrokerRegistered{BrokerID: 1, BrokerEpoch: 4, Incarnation: uuid.UUID{4}, DiskID: disk, Endpoints: at(4)}, "host:4"},
	} {
		next, _, err := metadata.Apply(im, metadata.Entry{Offset: im.Offset() + 1, Event: step.event})
		if err != nil {
			t.Fatal(err)
		}
		im = next
		if got := n.Address(im, 1, metadata.ListenerWAL); got != step.want {
			t.Errorf("after %T: %q, want %q", step.event, got, step.want)
		}
	}
	if got := n.Address(im, 2, metadata.ListenerWAL); got != "" {
		t.Errorf("address of an unknown node: %q", got)
	}
}

package metalog

import (
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// A node that installs an image must notice changes that touch no partition, such as the pause of a mirror topic.
func TestInstalledImageShowsPauseAndACLs(t *testing.T) {
	id, im := uuid.UUID{1}, metadata.Empty()
	apply := func(events ...metadata.Event) *metadata.Image {
		for _, ev := range events {
			var err error
			if im, _, err = metadata.Apply(im, metadata.Entry{Offset: im.Offset() + 1, Event: ev}); err != nil {
				t.Fatal(err)
			}
		}
		return im
	}
	old := apply(&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.MirrorVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: id}}},
		&metadata.BrokerRegistered{BrokerID: 1, BrokerEpoch: 1, Incarnation: id, DiskID: id, Endpoints: []metadata.Endpoint{{Listener: metadata.ListenerKafka, Host: "h", Port: 1}}},
		&metadata.MirrorCreated{Mirror: metadata.Mirror{Name: "m", ID: id, Bootstrap: []string{"h:1"}}},
		&metadata.TopicCreated{Name: "t", TopicID: id, Mirror: &metadata.MirrorOrigin{MirrorID: id, MirrorName: "m", SourceName: "t"},
			Partitions: []metadata.PartitionState{{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1, FirstEpoch: metadata.MirrorEpochGap}}})
	if d := deltaBetween(old, old); len(d.Partitions) != 0 {
		t.Errorf("equal images differ in %v", d.Partitions)
	}
	cur := apply(&metadata.MirrorTopicChanged{Name: "t", TopicID: id, State: metadata.MirrorPaused},
		&metadata.MirrorProgressRecorded{Name: "m", MirrorID: id, Progress: metadata.MirrorProgress{RecordedMs: 1}},
		&metadata.ACLsChanged{ACLPattern: metadata.ACLPattern{Resource: metadata.ACLTopic, Type: metadata.PatternLiteral, Name: "t"},
			Add: []metadata.ACLEntry{{Principal: "User:a", Host: "*", Operation: metadata.OpRead, Permission: metadata.PermissionDeny}}})
	if d := deltaBetween(old, cur); len(d.Partitions) != 1 || !d.Mirrors || !d.ACLs {
		t.Errorf("the delta is %+v", d)
	}
}

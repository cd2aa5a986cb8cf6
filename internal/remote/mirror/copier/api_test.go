package copier

import (
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// X8: the leader may have a much older log than the one that the record describes, and could miss an ABORT marker.
func TestHourlyRecordDoesNotSurviveAnUncleanElection(t *testing.T) {
	id, b := uuid.UUID{1}, metadata.NewBatch(metadata.Empty())
	for offset, event := range []metadata.Event{
		&metadata.ClusterFounded{ClusterID: "here", Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{2}}}, MetadataVersion: metadata.MirrorVersion},
		&metadata.MirrorCreated{Mirror: metadata.Mirror{Name: "m", ID: id, Bootstrap: []string{"127.0.0.1:1"}, SourceClusterID: "there"}},
		&metadata.MirrorProgressRecorded{Name: "m", MirrorID: id, Progress: metadata.MirrorProgress{RecordedMs: 9000, CaughtUpMs: 8000}},
	} {
		if err := b.Apply(int64(offset), event); err != nil {
			t.Fatal(err)
		}
	}
	im, _ := b.Done()
	topic := &metadata.Topic{CreatedMs: 1000, Mirror: &metadata.TopicMirror{}, Partitions: []*metadata.Partition{
		{LeaderEpoch: 5, Mirror: &metadata.PartitionMirror{}}, {LeaderEpoch: 5, UncleanEpoch: 4, Mirror: &metadata.PartitionMirror{}}}}
	topic.Mirror.MirrorName, topic.Mirror.MirrorID = "m", id
	for n, want := range []int64{8000, 1000} {
		if got := ConfigOf(im, topic, int32(n)).SinceMs; got != want {
			t.Errorf("partition %d counts from %d, want %d", n, got, want)
		}
	}
}

package txn

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// A transaction ends in each topic that may have its records, wherever deletions and restorations have put them since it began.
func TestTopicsOfATransaction(t *testing.T) {
	im := metadata.Empty()
	apply := func(ev metadata.Event) {
		t.Helper()
		next, _, err := metadata.Apply(im, metadata.Entry{Offset: im.Offset() + 1, Event: ev})
		if err != nil {
			t.Fatal(err)
		}
		im = next
	}
	const began = 1_000_000
	id := func(n byte) uuid.UUID { return uuid.UUID{n} }
	create := func(name string, n byte) {
		apply(&metadata.TopicCreated{Name: name, TopicID: id(n), Partitions: []metadata.PartitionState{{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1}}})
	}
	apply(&metadata.BrokerRegistered{BrokerID: 1, Incarnation: id(1), DiskID: id(1)})
	apply(&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: 2, Founders: []metadata.Voter{{NodeID: 1, DiskID: id(1)}}})
	expect := func(when, want string) {
		t.Helper()
		var names []string
		for _, topic := range topicsOf(im, "orders", began) {
			names = append(names, string('0'+topic.ID[0]))
		}
		if got := strings.Join(names, " "); got != want {
			t.Errorf("%s: markers go to %q, want %q", when, got, want)
		}
	}
	create("orders", 1)
	create("others", 2)
	expect("nothing was deleted", "1")
	apply(&metadata.TopicTrashed{Name: "orders", TopicID: id(1), TrashName: metadata.TrashName(id(1)), TimestampMs: began})
	create("orders", 3)
	expect("deleted and created again", "3 1")
	apply(&metadata.TopicRestored{TopicID: id(1), Name: "orders-old", TimestampMs: began + 5})
	expect("restored under another name", "3 1")
	apply(&metadata.TopicTrashed{Name: "orders-old", TopicID: id(1), TrashName: metadata.TrashName(id(1)), TimestampMs: began + 6})
	expect("deleted again under that name", "3 1")
	if got := topicsOf(im, "orders", began+10*clockSkew.Milliseconds()); len(got) != 1 {
		t.Errorf("markers of a later transaction go to %d topics", len(got))
	}
}

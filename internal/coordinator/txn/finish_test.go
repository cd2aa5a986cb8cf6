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

// The restore of a backup is no return from the trash. Otherwise each transaction of its first minute would put markers into every topic.
func TestTopicsOfATransactionAfterTheRestoreOfABackup(t *testing.T) {
	im := metadata.Empty()
	apply := func(events ...metadata.Event) {
		t.Helper()
		for _, ev := range events {
			next, _, err := metadata.Apply(im, metadata.Entry{Offset: im.Offset() + 1, Event: ev})
			if err != nil {
				t.Fatal(err)
			}
			im = next
		}
	}
	const began = 1_000_000
	orders, others := uuid.UUID{1}, uuid.UUID{2}
	fromBackup := func(name string, id uuid.UUID) metadata.Event {
		return &metadata.TopicFromBackup{FirstEpochs: []int32{metadata.MirrorEpochGap}, Topic: metadata.TopicCreated{Name: name, TopicID: id,
			TimestampMs: began - 2, Partitions: []metadata.PartitionState{{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1}}}}
	}
	expect := func(when, name string, want uuid.UUID) {
		t.Helper()
		if got := topicsOf(im, name, began); len(got) != 1 || got[0].ID != want {
			t.Errorf("%s: markers go to %d topics, want only to %s", when, len(got), name)
		}
	}
	apply(&metadata.BrokerRegistered{BrokerID: 1, Incarnation: orders, DiskID: orders},
		&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.StoreVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: orders}}},
		&metadata.StoreCreated{URL: "/store", TimestampMs: 1},
		&metadata.BackupRestoreStarted{Restore: metadata.Restore{From: "/store", Cluster: "old", FirstProducerID: metadata.RestoreProducerGap}},
		fromBackup("orders", orders), fromBackup("others", others))
	expect("during the restore", "orders", orders)
	id := im.Restore().ID
	apply(&metadata.BackupRestoreChanged{ID: id, Phase: metadata.RestoreRecords}, &metadata.BackupRestoreChanged{ID: id, Phase: metadata.RestoreOffsets},
		&metadata.BackupRestoreEnded{ID: id, TimestampMs: began - 1})
	expect("after the restore", "orders", orders)
	apply(&metadata.TopicTrashed{Name: "orders", TopicID: orders, TrashName: metadata.TrashName(orders), TimestampMs: began + 1},
		&metadata.TopicRestored{TopicID: orders, Name: "orders-old", TimestampMs: began + 2})
	expect("back from the trash under another name", "orders", orders)

	// A topic that is being restored beside others gets no marker, and so it must get no records either.
	again := uuid.UUID{3}
	apply(&metadata.VersionFinalized{MetadataVersion: metadata.TopicRestoreVersion}, &metadata.BackupCommitted{Backup: metadata.Backup{Number: 1}},
		&metadata.BackupRestoreStarted{Restore: metadata.Restore{From: "/store", Backup: 1, Only: []metadata.RestoredTopic{{ID: orders, Name: "orders"}}}},
		fromBackup("orders", again))
	for _, topic := range topicsOf(im, "orders", began) {
		if topic.ID == again {
			t.Error("markers go to the topic that is being restored")
		}
	}
	if err := new(status).admit(im, again, 0); err != ErrConcurrent {
		t.Errorf("a write to the topic that is being restored: %v", err)
	}
}

// A restored topic gets markers only for names that it has had, and for all names as long as one of them is unknown (F12).
func TestRestoredTopicGetsOnlyItsOwnMarkers(t *testing.T) {
	im, id, now := metadata.Empty(), uuid.UUID{1}, int64(1_000_000)
	apply := func(events ...metadata.Event) {
		t.Helper()
		for _, ev := range events {
			var err error
			if im, _, err = metadata.Apply(im, metadata.Entry{Offset: im.Offset() + 1, Event: ev}); err != nil {
				t.Fatal(err)
			}
		}
	}
	began := map[string]int64{} // a transaction on each name, just before its deletion
	rename := func(to string) {
		t.Helper()
		from := im.TopicByID(id).Name
		began[from] = now
		apply(&metadata.TopicTrashed{Name: from, TopicID: id, TrashName: metadata.TrashName(id), TimestampMs: now},
			&metadata.TopicRestored{TopicID: id, Name: to, TimestampMs: now})
		for name, ms := range began {
			if len(topicsOf(im, name, ms)) != 1 {
				t.Errorf("as %s, the topic gets no marker for %s", to, name)
			}
		}
	}
	apply(&metadata.BrokerRegistered{BrokerID: 1, Incarnation: id, DiskID: id},
		&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.LossVersion - 1, Founders: []metadata.Voter{{NodeID: 1, DiskID: id}}},
		&metadata.TopicCreated{Name: "audit", TopicID: id, Partitions: []metadata.PartitionState{{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1}}})
	rename("old")
	apply(&metadata.VersionFinalized{MetadataVersion: metadata.LossVersion})
	for _, name := range strings.Split("aabcdefghijklmnopqrst", "") {
		now += 2 * clockSkew.Milliseconds()
		rename(name)
		if len(topicsOf(im, "payments", now)) > 0 {
			t.Errorf("as %s, the topic gets the markers of another one", name)
		}
	}
}

package controller

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// trashCluster returns a controller of a cluster with three brokers and a trash, whose clock is at *ms.
func trashCluster(t *testing.T, limits Limits, static map[string]string, ms *int64) (*Controller, *memoryLog) {
	t.Helper()
	log := &memoryLog{im: metadata.Empty()}
	founders := []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}, {NodeID: 2, DiskID: uuid.UUID{2}}, {NodeID: 3, DiskID: uuid.UUID{3}}}
	next, _, err := metadata.Apply(log.im, metadata.Entry{Event: &metadata.ClusterFounded{ClusterID: "c", MetadataVersion: trashVersion, Founders: founders}})
	if err != nil {
		t.Fatal(err)
	}
	log.im = next
	clusterOn(t, log, 3, static)
	c := New(Options{Log: log, NodeID: 1, Static: static, Limits: limits, Now: func() time.Time { return time.UnixMilli(*ms) }})
	c.Lead(true, 1)
	return c, log
}

func mustDelete(t *testing.T, c *Controller, names ...string) {
	t.Helper()
	refs := make([]TopicRef, len(names))
	for i, n := range names {
		refs[i].Name = n
	}
	results, err := c.DeleteTopics(t.Context(), refs)
	if err != nil {
		t.Fatal(err)
	}
	for _, r := range results {
		if r.Err != nil {
			t.Fatalf("delete %s: %v", r.Name, r.Err)
		}
	}
}

// inTrash returns the former names of the topics in the trash, oldest first.
func inTrash(im *metadata.Image) string {
	var names []string
	for _, t := range oldestTrash(im) {
		names = append(names, t.FormerName)
	}
	return strings.Join(names, " ")
}

// Saturday of the operator's week: a topic is deleted, a producer creates it again, and both come back.
func TestRestoreTopic(t *testing.T) {
	ms := int64(1000)
	c, log := trashCluster(t, Limits{}, nil, &ms)
	mustCreate(t, c, topic("orders", 2, 3, "retention.ms", "7"), topic("a.b", 1, 1))
	old := log.Image().Topic("orders").ID
	mustDelete(t, c, "orders")
	results, err := c.DeleteTopics(t.Context(), []TopicRef{{Name: "orders"}, {ID: old}, {Name: metadata.TrashName(old)}})
	if err != nil {
		t.Fatal(err)
	}
	expect(t, "deleted again by name", results[0].Err, ErrUnknownTopic)
	expect(t, "deleted again by id", results[1].Err, ErrUnknownTopicID)
	expect(t, "deleted by its hidden name", results[2].Err, ErrUnknownTopic)
	mustCreate(t, c, topic("orders", 1, 1))
	young := log.Image().Topic("orders").ID

	_, err = c.RestoreTopic(t.Context(), Restoration{ID: old}, false)
	expect(t, "the name is in use", err, ErrTopicExists)
	_, err = c.RestoreTopic(t.Context(), Restoration{ID: young}, false)
	expect(t, "not in the trash", err, ErrUnknownTopicID)
	_, err = c.RestoreTopic(t.Context(), Restoration{ID: old, Name: "a_b"}, false)
	expect(t, "a colliding name", err, ErrInvalidTopic)
	_, err = c.RestoreTopic(t.Context(), Restoration{ID: old, Name: metadata.OffsetsTopic, Replace: true}, false)
	expect(t, "an internal name", err, ErrInvalidRequest)
	before := log.Image().Hash()
	if r, err := c.RestoreTopic(t.Context(), Restoration{ID: old, Replace: true}, true); err != nil || r.Replaced.ID != young || log.Image().Hash() != before {
		t.Errorf("validated: %+v, %v", r, err)
	}
	if _, err := c.RestoreTopic(t.Context(), Restoration{ID: old, Replace: true}, false); err != nil {
		t.Fatal(err)
	}
	if im := log.Image(); im.Topic("orders").ID != old || im.Config(metadata.ResourceTopic, "orders")["retention.ms"] != "7" || !im.TopicByID(young).InTrash() {
		t.Error("the topics have not exchanged their places")
	}
	if r, err := c.RestoreTopic(t.Context(), Restoration{ID: young, Name: "orders-0914"}, false); err != nil || log.Image().Topic("orders-0914").ID != young {
		t.Errorf("restored under another name: %+v, %v", r, err)
	}
	if all, err := c.DescribeTrash(t.Context()); err != nil || len(all) != 0 {
		t.Errorf("the trash has %+v, %v", all, err)
	}
}

// Topics in the trash have a limit of their own: the oldest are deleted permanently, but never the one that is being restored or deleted.
func TestTrashIsBounded(t *testing.T) {
	ms := int64(1000)
	c, log := trashCluster(t, Limits{Partitions: 20, Trash: 10}, nil, &ms)
	for i := range 30 {
		mustCreate(t, c, topic(fmt.Sprint("t", i), 4, 1))
		mustDelete(t, c, fmt.Sprint("t", i))
		if size := log.Image().TrashSize(); size.Partitions > 10 || size.Topics == 0 {
			t.Fatalf("after %d deletions the trash has %+v", i+1, size)
		}
	}
	if got := inTrash(log.Image()); got != "t28 t29" {
		t.Errorf("the trash has %s", got)
	}
	mustCreate(t, c, topic("big", 11, 1))
	mustDelete(t, c, "big")
	if got := inTrash(log.Image()); got != "t28 t29" || log.Image().PartitionCount() != 8 {
		t.Errorf("a topic larger than the trash was put there: %s", got)
	}
	mustCreate(t, c, topic("t28", 10, 1))
	if _, err := c.RestoreTopic(t.Context(), Restoration{ID: oldestTrash(log.Image())[0].ID, Replace: true}, false); err != nil {
		t.Fatal(err)
	}
	if got := inTrash(log.Image()); got != "t28" || len(log.Image().Topic("t28").Partitions) != 4 {
		t.Errorf("after the replacement the trash has %s", got)
	}
	mustCreate(t, c, topic("u", 12, 1))
	_, err := c.RestoreTopic(t.Context(), Restoration{ID: oldestTrash(log.Image())[0].ID, Name: "v"}, false)
	expect(t, "restored beyond the limit of partitions", err, ErrInvalidPartitions)
}

func TestTrashExpires(t *testing.T) {
	ms := int64(1000)
	c, log := trashCluster(t, Limits{}, map[string]string{"topic.delete.delay.ms": "500"}, &ms)
	mustCreate(t, c, topic("a", 1, 1), topic("b", 1, 1), topic("c", 1, 1), topic("now", 1, 1), topic("kept", 1, 1))
	mustDelete(t, c, "a")
	ms = 1400
	mustDelete(t, c, "b", "c")
	all, err := c.DescribeTrash(t.Context())
	if err != nil || len(all) != 3 || all[0].FormerName != "a" || all[0].GoneMs != 1500 || all[0].Bytes != -1 {
		t.Fatalf("the trash has %+v, %v", all, err)
	}
	ms = 1500
	old := expiredTrash(log.Image(), c.topics.trashDelay(log.Image()), ms)
	if n, err := c.destroyTrash(t.Context(), old); n != 1 || err != nil || inTrash(log.Image()) != "b c" || log.Image().Tombstone(all[0].ID).Name != "a" {
		t.Errorf("%d deleted permanently, %v, the trash has %s", n, err, inTrash(log.Image()))
	}
	b, keep := all[1].ID, log.Image().Topic("kept").ID
	results, err := c.PurgeTopics(t.Context(), []uuid.UUID{b, log.Image().Topic("now").ID, all[0].ID, b})
	if err != nil || len(results) != 4 || results[0].Name != "b" || results[1].Name != "now" {
		t.Fatalf("%+v, %v", results, err)
	}
	expect(t, "in the trash", results[0].Err, nil)
	expect(t, "not in the trash", results[1].Err, nil)
	expect(t, "deleted permanently before", results[2].Err, ErrUnknownTopicID)
	expect(t, "named twice", results[3].Err, ErrUnknownTopicID)
	if inTrash(log.Image()) != "c" || log.Image().TopicByID(keep) == nil || log.Image().TombstoneCount() != 3 {
		t.Errorf("the trash has %s", inTrash(log.Image()))
	}
	// A topic that was restored meanwhile is not deleted, not even if it was deleted again.
	was := oldestTrash(log.Image())
	if _, err := c.RestoreTopic(t.Context(), Restoration{ID: was[0].ID}, false); err != nil {
		t.Fatal(err)
	}
	mustDelete(t, c, "c")
	if n, err := c.destroyTrash(t.Context(), was); n != 0 || err != nil || inTrash(log.Image()) != "c" {
		t.Errorf("%d deleted permanently, %v", n, err)
	}
	atOnce, log := trashCluster(t, Limits{}, map[string]string{"topic.delete.delay.ms": "0"}, &ms)
	mustCreate(t, atOnce, topic("a", 1, 1))
	mustDelete(t, atOnce, "a")
	if log.Image().TopicCount() != 0 {
		t.Error("without a delay a topic went to the trash")
	}
}

// The trash makes room on a disk that is nearly full: the oldest topics go first, and only as many as help.
func TestTrashFreesFullDisks(t *testing.T) {
	ms := int64(1000)
	c, log := trashCluster(t, Limits{}, nil, &ms)
	on := func(name string, brokers ...int32) NewTopic {
		n := topic(name, Default, Default)
		n.Assignment = []Assignment{{0, brokers}}
		return n
	}
	names := []string{"empty", "elsewhere", "old", "both", "young"}
	mustCreate(t, c, on("empty", 1), on("elsewhere", 3), on("old", 1), on("both", 1, 2), on("young", 1))
	ids := map[string]uuid.UUID{}
	for _, n := range names {
		ids[n] = log.Image().Topic(n).ID
		mustDelete(t, c, n)
	}
	has := func(bytes int64, names ...string) (all []ReplicaUsage) {
		for _, n := range names {
			all = append(all, ReplicaUsage{TopicID: ids[n], Bytes: bytes})
		}
		return all
	}
	for _, tt := range []struct {
		used int64
		want string
	}{{85, ""}, {86, "old"}, {100, "old both"}, {110, "old both young"}} {
		usage := map[int32]Usage{1: {Capacity: 100, Used: tt.used, Replicas: has(10, "old", "both", "young")}, 2: {Capacity: 100, Used: 50, Replicas: has(10, "both")},
			3: {Capacity: 100, Used: 80, Replicas: has(50, "elsewhere")}}
		var got []string
		for _, topic := range crowdedTrash(log.Image(), newDisks(usage), true) {
			got = append(got, topic.FormerName)
		}
		if !slices.Equal(got, strings.Fields(tt.want)) {
			t.Errorf("with %d %% in use, %v must go, want %s", tt.used, got, tt.want)
		}
	}
}

// Requests of clients cannot touch a topic in the trash, even by its hidden name.
func TestTrashIsHidden(t *testing.T) {
	ms := int64(1000)
	c, log := trashCluster(t, Limits{}, nil, &ms)
	mustCreate(t, c, topic("a", 1, 3))
	hidden := metadata.TrashName(log.Image().Topic("a").ID)
	mustDelete(t, c, "a")
	before := log.Image().Hash()
	parts, err := c.CreatePartitions(t.Context(), []NewPartitions{{Topic: hidden, Count: 2}}, false)
	if err != nil {
		t.Fatal(err)
	}
	expect(t, "add partitions", parts[0].Err, ErrUnknownTopic)
	moves, err := c.ReassignPartitions(t.Context(), []Reassignment{{TopicPartition{hidden, 0}, []int32{1}}}, false)
	if err != nil {
		t.Fatal(err)
	}
	expect(t, "reassign", moves[0], ErrUnknownTopic)
	elected, err := c.ElectLeaders(t.Context(), ElectPreferred, []TopicPartition{{hidden, 0}})
	if err != nil {
		t.Fatal(err)
	}
	expect(t, "elect", elected[0].Err, ErrUnknownTopic)
	if all, err := c.ElectLeaders(t.Context(), ElectUnclean, nil); err != nil || len(all) != 0 {
		t.Errorf("elections in all partitions: %+v, %v", all, err)
	}
	changed, err := c.IncrementalAlterConfigs(t.Context(), []ResourceChanges{{metadata.Resource{Type: metadata.ResourceTopic, Name: hidden},
		[]ConfigChange{{"retention.ms", OpSet, str("1")}}}}, false)
	if err != nil {
		t.Fatal(err)
	}
	expect(t, "alter", changed[0], ErrInvalidRequest)
	if log.Image().Hash() != before {
		t.Error("the metadata has changed")
	}
}

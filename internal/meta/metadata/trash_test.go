package metadata

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/uuid"
)

// trashing returns an image of metadata.version 2 with the topics a.b (id idB, two partitions, one setting) and t (id idA).
func trashing(t testing.TB) *Image {
	one := PartitionState{Replicas: []int32{1, 2}, ISR: []int32{1}, Leader: 1}
	return mustApply(t, fixture(t), &ClusterFounded{ClusterID: "c", MetadataVersion: 2, Founders: []Voter{{1, idA}}},
		&TopicCreated{Name: "a.b", TopicID: idB, TimestampMs: 5, Partitions: []PartitionState{one, one}, Configs: map[string]string{"retention.ms": "7"}})
}

func names(im *Image) (all []string) {
	for t := range im.ClientTopics() {
		all = append(all, t.Name)
	}
	return all
}

// A topic in the trash keeps its partitions, epochs and settings under a name that clients cannot use, and leaves its own name free.
func TestTrashAndRestore(t *testing.T) {
	im := trashing(t)
	before := im.Topic("a.b")
	im = mustApply(t, im, &TopicTrashed{"a.b", idB, TrashName(idB), 1000})
	trashed := im.TopicByID(idB)
	if !trashed.InTrash() || trashed.Label() != "a.b" || trashed.TrashedMs != 1000 || trashed.TrashedOffset != im.Offset() || before.InTrash() {
		t.Errorf("in the trash: %+v", trashed)
	}
	hidden := TrashName(idB)
	if im.Topic(hidden) != trashed || im.ClientTopic(hidden) != nil || im.ClientTopicByID(idB) != nil || im.Topic("a.b") != nil || im.CollidingTopic("a_b") != "" {
		t.Error("clients can see the topic, or its name is not free")
	}
	if err := CheckTopicName(hidden); err == nil || IsTrashName("t") {
		t.Errorf("%q is a valid name for a topic", hidden)
	}
	if im.Config(ResourceTopic, hidden)["retention.ms"] != "7" || im.Config(ResourceTopic, "a.b") != nil {
		t.Error("the settings did not follow the topic")
	}
	if got := im.TrashSize(); got != (TrashSize{1, 2}) || im.PartitionCount() != 3 || !slices.Equal(names(im), []string{"t"}) {
		t.Errorf("the trash has %+v, clients see %v", got, names(im))
	}
	im = reload(t, im)
	if got := im.TopicByID(idB); got.Label() != "a.b" || got.TrashedOffset != trashed.TrashedOffset || im.TrashSize() != (TrashSize{1, 2}) || im.CollidingTopic("a_b") != "" {
		t.Errorf("after a snapshot: %+v", got)
	}

	im = mustApply(t, im, &TopicRestored{idB, "a_b", 1600})
	back := im.ClientTopic("a_b")
	if back == nil || back.InTrash() || back.RestoredMs != 1600 || back.PausedMs != 600 || back.FormerName != "" || back.CreatedMs != 5 || im.TrashSize() != (TrashSize{}) {
		t.Fatalf("restored: %+v", back)
	}
	for n, p := range back.Partitions {
		was := before.Partitions[n]
		if string(was.entity("", 0).value) != string(p.entity("", 0).value) {
			t.Errorf("partition %d was %+v and is %+v", n, was, p)
		}
	}
	if im.Config(ResourceTopic, "a_b")["retention.ms"] != "7" || im.CollidingTopic("a.b") != "a_b" || recomputed(im) != im.Hash() {
		t.Error("settings, collisions or hash are wrong")
	}
	im = mustApply(t, im, &TopicTrashed{"a_b", idB, hidden, 2000}, &TopicRestored{idB, "a.b", 2100})
	if im.TrashUsedMs() != 2100 || reload(t, im).TrashUsedMs() != 2100 {
		t.Errorf("the trash was last used at %d", im.TrashUsedMs())
	}
	if got := reload(t, im).Topic("a.b"); got.PausedMs != 700 || got.RestoredMs != 2100 {
		t.Errorf("trashed twice: %+v", got)
	}
	im = mustApply(t, im, &TopicTrashed{"a.b", idB, hidden, 3000}, &TopicDeleted{hidden, idB, 3001})
	if tomb := im.Tombstone(idB); tomb.Name != "a.b" || im.TrashSize() != (TrashSize{}) {
		t.Errorf("deleted permanently: %+v, the trash has %+v", tomb, im.TrashSize())
	}
}

func TestTrashRefuses(t *testing.T) {
	idC, one := uuid.UUID{15: 0xc}, []PartitionState{{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1}}
	im := mustApply(t, trashing(t), &TopicCreated{Name: "__consumer_offsets", TopicID: idC, Internal: true, Partitions: one},
		&TopicTrashed{"a.b", idB, TrashName(idB), 1000})
	for _, tt := range []struct {
		why string
		ev  Event
	}{
		{"already in the trash", &TopicTrashed{TrashName(idB), idB, TrashName(idB), 1}},
		{"belongs to", &TopicTrashed{"a.b", idB, TrashName(idB), 1}},
		{"internal", &TopicTrashed{"__consumer_offsets", idC, TrashName(idC), 1}},
		{"hidden name", &TopicTrashed{"t", idA, "u", 1}},
		{"is in the trash", &TopicRestored{idA, "u", 1}},
		{"already exists", &TopicRestored{idB, "t", 1}},
		{"collides", &TopicRestored{idB, "_.consumer_offsets", 1}},
		{"invalid", &TopicRestored{idB, TrashName(idB), 1}},
		{"invalid", &TopicCreated{Name: TrashName(idC), TopicID: uuid.UUID{1}, Partitions: one}},
		{"in the trash", &PartitionsAdded{TrashName(idB), idB, 2, one}},
	} {
		if _, _, err := Apply(im, Entry{im.Offset() + 1, tt.ev}); !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), tt.why) {
			t.Errorf("%s: %v, want an error with %q", AppendEvent(nil, tt.ev), err, tt.why)
		}
	}
	early := mustApply(t, fixture(t), &ClusterFounded{ClusterID: "c", MetadataVersion: 1, Founders: []Voter{{1, idA}}})
	if _, _, err := Apply(early, Entry{early.Offset() + 1, &TopicTrashed{"t", idA, TrashName(idA), 1}}); !errors.Is(err, ErrVersion) {
		t.Errorf("in a cluster of version 1: %v, want ErrVersion", err)
	}
}

// Earlier names change the record of a topic, so they wait for their version. They survive snapshots, and are bounded.
func TestEarlierNames(t *testing.T) {
	im := mustApply(t, trashing(t), &TopicTrashed{"a.b", idB, TrashName(idB), 1}, &TopicRestored{idB, "x", 2}, &VersionFinalized{LossVersion})
	if got := im.Topic("x").EarlierNames; got != nil {
		t.Errorf("before the version: %v", got)
	}
	for name := "x"; len(name) < 3*maxEarlierNames; name += "x" {
		im = reload(t, mustApply(t, im, &TopicTrashed{name, idB, TrashName(idB), 2}, &TopicRestored{idB, name + "x", 2}))
		if got := im.TopicByID(idB); !slices.Contains(got.EarlierNames, name) || len(got.EarlierNames) > maxEarlierNames || got.ForgottenMs != 2 {
			t.Fatalf("after %s: %+v", name, got)
		}
	}
}

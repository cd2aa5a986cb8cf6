package metadata

import (
	"fmt"
	"maps"
	"runtime"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/uuid"
)

// checkDerived compares what events keep current with what a snapshot computes from scratch.
func checkDerived(t *testing.T, im *Image) {
	t.Helper()
	loaded := reload(t, im)
	if im.Footprint() != loaded.Footprint() || !maps.Equal(im.tally.replicas, loaded.tally.replicas) {
		t.Fatalf("at offset %d the tally is %+v, and that of the snapshot %+v", im.Offset(), im.tally, loaded.tally)
	}
	if got, want := slices.Collect(walk(im.principals)), slices.Collect(walk(loaded.principals)); !slices.Equal(got, want) {
		t.Fatalf("at offset %d the index by principal is %v, and that of the snapshot %v", im.Offset(), got, want)
	}
}

func liveHeap() int64 {
	runtime.GC()
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}

func TestFootprintCoversTheHeap(t *testing.T) {
	const count = 256
	newTopic := func(name string, partitions int) *TopicCreated {
		state := PartitionState{Replicas: []int32{1, 2, 3}, ISR: []int32{1, 2, 3}, Leader: 1}
		return &TopicCreated{Name: name, TopicID: uuid.New(), Partitions: slices.Repeat([]PartitionState{state}, partitions)}
	}
	kinds := map[string]func(name string) []Event{
		"topic":         func(name string) []Event { return []Event{newTopic(name, 1)} },
		"20 partitions": func(name string) []Event { return []Event{newTopic(name, 20)} },
		"tombstone": func(name string) []Event {
			ev := newTopic(name, 1)
			return []Event{ev, &TopicDeleted{Name: name, TopicID: ev.TopicID}}
		},
		"settings": func(name string) []Event {
			return []Event{&ConfigChanged{Resource: ResourceGroup, Name: name, Set: map[string]string{"consumer.session.timeout.ms": "50000"}}}
		},
		"ACL": func(name string) []Event {
			return []Event{topicACL(PatternLiteral, name, ACLEntry{"User:" + name, Wildcard, OpRead, PermissionAllow})}
		},
		"user": func(name string) []Event {
			ev := anna("1")
			ev.Name = name
			return []Event{ev}
		},
	}
	base := mustApply(t, fixture(t), &ClusterFounded{ClusterID: "c", MetadataVersion: LatestVersion, Founders: []Voter{{1, idA}}})
	for kind, events := range kinds {
		for _, padding := range []int{0, 220} {
			before, b := liveHeap(), NewBatch(base)
			for i := range count {
				// Names in binary digits give the trees the most inner nodes.
				for _, ev := range events(fmt.Sprintf("a.%010b%s", i, strings.Repeat("x", padding))) {
					decoded, err := DecodeEvent(AppendEvent(nil, ev))
					if err != nil {
						t.Fatal(err)
					}
					if err := b.Apply(b.next.offset+1, decoded); err != nil {
						t.Fatal(err)
					}
				}
			}
			im, _ := b.Done()
			heap := (liveHeap() - before) / count
			grown := im.Footprint().Minus(base.Footprint())
			estimate := (grown.Topics + grown.Access) / count
			t.Logf("%s, name of %d bytes: %d bytes of heap, estimate %d", kind, 12+padding, heap, estimate)
			if estimate < heap {
				t.Errorf("%s: the estimate is too low", kind)
			}
		}
	}
}

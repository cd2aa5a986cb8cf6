package metadata

import (
	"os"
	"reflect"
	"runtime"
	"slices"
	"strconv"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/rounds"
)

// A Replayer gives the images and differences of Apply, and does not change a frozen image.
func TestReplayerMatchesApply(t *testing.T) {
	for seed := range rounds.Of(uint64(30)) {
		s := newSource(seed)
		var r Replayer
		var frozen []*Image
		want, got := Empty(), Empty()
		for range 300 {
			e := Entry{want.Offset() + 1, s.event(want)}
			wantNext, _, wantErr := Apply(want, e)
			gotNext, d, err := r.Apply(got, e)
			if (err == nil) != (wantErr == nil) {
				t.Fatalf("seed %d: %s: error %v, want %v", seed, e.Event.Type(), err, wantErr)
			}
			if err != nil {
				continue
			}
			changes, wantChanges := DiffEvent(got, gotNext, e.Event, d), Diff(want, wantNext)
			if !reflect.DeepEqual(changes, wantChanges) {
				t.Fatalf("seed %d: %s changes %s, want %s", seed, e.Event.Type(), changes, wantChanges)
			}
			want, got = wantNext, gotNext
			if s.pick(40) == 0 {
				r.Freeze()
				frozen = append(frozen, got)
			}
		}
		if got.Hash() != want.Hash() {
			t.Fatalf("seed %d: the images differ in %s", seed, Diff(got, want))
		}
		for _, im := range append(frozen, got) {
			if recomputed(im) != im.Hash() {
				t.Fatalf("seed %d: the image at %d has changed", seed, im.Offset())
			}
		}
	}
}

// replayBytes returns the bytes that a change of one partition and its description allocate.
func replayBytes(t *testing.T, partitions int) uint64 {
	const entries = 200
	state := PartitionState{Replicas: []int32{1, 2}, ISR: []int32{1, 2}, Leader: 1}
	im := mustApply(t, fixture(t), &TopicCreated{Name: "wide", TopicID: idB, Partitions: slices.Repeat([]PartitionState{state}, partitions)})
	var r Replayer
	var before, after runtime.MemStats
	for n := range int32(1 + entries) {
		if n == 1 { // the first entry copies the topic
			runtime.ReadMemStats(&before)
		}
		ev := &SetLeader{Name: "wide", TopicID: idB, Partition: n, Leader: 2, ISR: state.ISR, LeaderEpoch: 1, PartitionEpoch: 1}
		next, d, err := r.Apply(im, Entry{im.Offset() + 1, ev})
		if err != nil {
			t.Fatal(err)
		}
		if changes := DiffEvent(im, next, ev, d); len(changes) != 1 {
			t.Fatalf("entry %d changes %s", n, changes)
		}
		im = next
	}
	runtime.ReadMemStats(&after)
	return (after.TotalAlloc - before.TotalAlloc) / entries
}

func TestScaleReplayOfAWideTopic(t *testing.T) {
	factor, _ := strconv.Atoi(os.Getenv("CHRONIK_SCALE"))
	n := 500 * max(1, factor)
	if small, large := replayBytes(t, n), replayBytes(t, 10*n); large > 2*small {
		t.Errorf("an entry allocates %d bytes with %d partitions, and %d with %d", small, n, large, 10*n)
	}
}

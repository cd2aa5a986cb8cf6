package replica

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// Comparisons read small ranges, at a rate in bytes that does not depend on the size of the batches, and more slowly during
// a copy. Bursts of reads would delay producers.
func TestComparisonIsPaced(t *testing.T) {
	const total, every = 3 << 20, 160 * time.Millisecond
	const pace = every * total / compareBytes
	for _, tc := range []struct {
		name    string
		batch   int
		copying bool
		moving  bool
		ranges  int
		least   time.Duration
	}{
		{"small batches", rangeBytes / 4, false, false, total / rangeBytes, pace},
		{"large batches", 3 * rangeBytes, false, false, total / rangeBytes / 3, pace},
		{"during a copy", rangeBytes / 4, true, false, total / rangeBytes, copyingSlowdown * pace},
		{"during an operation", rangeBytes / 4, false, true, total / rangeBytes, copyingSlowdown * pace},
	} {
		t.Run(tc.name, func(t *testing.T) {
			n, r := comparedLog(t, total/tc.batch, tc.batch)
			var ranges int
			var end int64
			s := &Set{o: Options{CompareEvery: every, Compare: func(_ context.Context, node int32, x *Range) (Comparison, error) {
				if x.From != end {
					t.Errorf("a range begins at %d, the one before ended at %d", x.From, end)
				}
				ranges, end = ranges+1, x.To
				return n.nodes[node].set.Compare(x), nil
			}}}
			s.copies.busy.Store(tc.copying)
			s.moving.Store(tc.moving)
			c, began := comparer{s: s}, time.Now()
			next := c.turn(t.Context(), r, 0, r.log.End())
			if took := time.Since(began); next != r.log.End() || c.missed || ranges < tc.ranges || took < tc.least {
				t.Errorf("compared up to %d of %d in %d ranges and %s, missed %t; want at least %d ranges and %s", next, r.log.End(), ranges, took, c.missed, tc.ranges, tc.least)
			}
		})
	}
}

func TestComparisonFollowsTheOperations(t *testing.T) {
	n := newNetwork(t, 2)
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, tc := range []struct {
		event  metadata.Event
		moving bool
	}{
		{&metadata.OperationStarted{ID: 1, Kind: metadata.OperationDrain, Node: 2}, false},
		{&metadata.OperationStarted{ID: 2, Kind: metadata.OperationRebalance, Node: -1}, true},
		{&metadata.OperationEnded{ID: 2, State: metadata.OperationDone, TimestampMs: 1}, false},
	} {
		if err := n.commit(tc.event); err != nil {
			t.Fatal(err)
		}
		if got := n.nodes[1].set.moving.Load(); got != tc.moving {
			t.Errorf("after %+v: moving is %t", tc.event, got)
		}
	}
}

// A former leader has no followers to ask, so what it would read afterwards must not count as compared.
func TestComparisonEndsWithTheLeadership(t *testing.T) {
	n, r := comparedLog(t, 4, rangeBytes)
	s := &Set{o: Options{CompareEvery: time.Millisecond, Compare: func(_ context.Context, node int32, x *Range) (Comparison, error) {
		defer r.set.SetIsolated(true)
		return n.nodes[node].set.Compare(x), nil
	}}}
	c := comparer{s: s}
	if next := c.turn(t.Context(), r, 0, 4); next != 1 {
		t.Errorf("compared up to %d, want 1", next)
	}
}

// A follower that does not answer costs one timeout per turn, not one per range.
func TestComparisonSkipsASilentFollower(t *testing.T) {
	_, r := comparedLog(t, 4, rangeBytes)
	asked := 0
	c := comparer{s: &Set{o: Options{CompareEvery: time.Millisecond, Compare: func(context.Context, int32, *Range) (Comparison, error) {
		asked++
		return Comparison{}, context.DeadlineExceeded
	}}}}
	for turn := 1; turn <= 2; turn++ {
		if next := c.turn(t.Context(), r, 0, 4); next != 4 || asked != turn || !c.missed {
			t.Errorf("turn %d: compared up to %d, asked %d times, missed %t", turn, next, asked, c.missed)
		}
	}
}

// Partitions that are written all the time keep neither the others from being compared, nor themselves from being compared
// again.
func TestComparisonReachesAllPartitions(t *testing.T) {
	n, first := comparedLog(t, 1, 10)
	second := n.replica(1, n.topic("u", 8, 1, 2))
	var from []int64
	s := &Set{all: first.set.All(), topics: first.set.topics, verdicts: first.set.verdicts, o: Options{CompareEvery: time.Millisecond,
		Compare: func(_ context.Context, node int32, x *Range) (Comparison, error) {
			from = append(from, x.From)
			return n.nodes[node].set.Compare(x), nil
		}}}
	c := comparer{s: s, done: map[partition.ID]compared{}}
	round := func(want ...int64) {
		t.Helper()
		for _, r := range []*Replica{first, second} {
			if err := ended(t, n.produce(r, "x", true)); err != nil {
				t.Fatal(err)
			}
		}
		from = nil
		c.round(t.Context())
		if slices.Sort(from); !slices.Equal(from, want) {
			t.Fatalf("ranges begin at %v, want %v", from, want)
		}
	}
	round(0, 0)
	round(1, 2)
	x := c.done[first.id]
	x.caughtUp = x.caughtUp.Add(-compareAgain)
	c.done[first.id] = x
	round(0, 2)
}

// comparedLog returns the leader of a partition with two equal replicas, which the nodes do not compare by themselves.
func comparedLog(t *testing.T, batches, size int) (*network, *Replica) {
	n := newNetwork(t, 2)
	n.set(&n.blind, true)
	id := n.topic("t", 7, 1, 2)
	r := n.replica(1, id)
	for range batches {
		if err := ended(t, n.produce(r, strings.Repeat("x", size), true)); err != nil {
			t.Fatal(err)
		}
	}
	n.equal(id, int64(batches), 1, 2)
	return n, r
}

package torture

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/storage/wal"
	"github.com/chronik-io/chronik/internal/uuid"
)

// The comparison must detect each way in which replicas can differ.
func TestComparisonFindsEachDifference(t *testing.T) {
	id := partition.ID{Topic: uuid.UUID{1}}
	values := func(v ...string) []string { return v }
	replicas := func(logs ...[]string) (stores []*partition.Store) {
		for _, l := range logs {
			s, err := partition.OpenStore(partition.StoreOptions{FS: vfs.NewMem(), Dir: "d", Logger: slog.New(slog.DiscardHandler),
				WAL: wal.Options{SlotBytes: 1 << 20, ZeroStep: 1 << 20, MaxBytes: 16 << 20}})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = s.Close() })
			stores = append(stores, s)
			if l == nil {
				continue
			}
			log, err := s.Create(id, 0, partition.DefaultLogConfig())
			if err != nil {
				t.Fatal(err)
			}
			for _, v := range l {
				b := recordbatch.NewBuilder()
				b.Append(1, nil, []byte(v))
				raw, err := b.Build(recordbatch.None)
				if err != nil {
					t.Fatal(err)
				}
				info, err := recordbatch.Validate(raw, recordbatch.Limits{})
				if err != nil {
					t.Fatal(err)
				}
				if _, err := log.Append(raw, partition.AppendOptions{Info: info, NowMs: 1}); err != nil {
					t.Fatal(err)
				}
			}
		}
		return stores
	}
	good := values("a", "b", "c")
	for _, tc := range []struct {
		name  string
		third []string
		ok    bool
	}{
		{"equal", good, true},
		{"more above the committed end", values("a", "b", "c", "d"), true},
		{"another record", values("a", "x", "c"), false},
		{"too short", values("a", "b"), false},
		{"no log", nil, false},
	} {
		compared, differ := compareLog(id, 0, 3, replicas(good, good, tc.third))
		if tc.ok != (len(differ) == 0) || compared < 6 {
			t.Errorf("%s: %d batches compared, %q", tc.name, compared, differ)
		}
	}
}

func TestScheduleComesFromItsSeed(t *testing.T) {
	all := kinds(needs{disks: true, strace: true}, nil)
	draw := func(seed uint64) (s []string) {
		x := NewSchedule(seed, all)
		for range 2 * len(all) {
			s = append(s, fmt.Sprintf("%+v", x.Next()))
		}
		return s
	}
	if one := draw(1); !slices.Equal(one, draw(1)) || slices.Equal(one, draw(2)) {
		t.Error("the faults do not depend on the seed, or on more than that")
	}
	seen := map[string]int{}
	x := NewSchedule(3, all)
	for range all {
		f := x.Next()
		seen[f.Kind()]++
	}
	want := map[string]int{}
	for _, f := range all {
		want[f.Kind()]++
	}
	if fmt.Sprint(seen) != fmt.Sprint(want) {
		t.Errorf("a round has %v, want %v", seen, want)
	}
}

// The consumers of committed records must notice each way in which a transaction can be broken.
func TestTallyFindsEachViolation(t *testing.T) {
	copyOf := func(n, copied int, transaction string, size int) *kgo.Record {
		return &kgo.Record{Partition: int32(copied), Value: []byte(strconv.Itoa(n)), Headers: []kgo.RecordHeader{{Key: headerTransaction, Value: []byte(transaction)},
			{Key: headerSize, Value: []byte(strconv.Itoa(size))}, {Key: headerCopy, Value: []byte(strconv.Itoa(copied))}}}
	}
	a0, a1, b0, b1 := copyOf(0, 0, "a", 2), copyOf(0, 1, "a", 2), copyOf(1, 0, "b", 2), copyOf(1, 1, "b", 2)
	for _, tc := range []struct {
		name     string
		received []*kgo.Record
		outcomes map[string]outcome
		want     string // part of the first violation; none if empty
	}{
		{"all", []*kgo.Record{a0, a1, b0, b1}, map[string]outcome{"a": committedOutcome, "b": unknown}, ""},
		{"missing", []*kgo.Record{a0, a1}, nil, "copy 0 of record 1 is missing"},
		{"twice", []*kgo.Record{a0, a1, b0, b1, copyOf(1, 0, "c", 2)}, nil, "record 1 is copied by transaction b and by c"},
		{"reordered", []*kgo.Record{b0, a0, a1, b1}, nil, "record 0 follows record 1"},
		{"half", []*kgo.Record{a0, copyOf(0, 1, "x", 1), b0, b1}, nil, "transaction a: 1 of 2 records"},
		{"aborted", []*kgo.Record{a0, a1, b0, b1}, map[string]outcome{"b": abortedOutcome}, "transaction b was not committed"},
		{"never to be committed", []*kgo.Record{a0, a1, b0, b1}, map[string]outcome{"b": withheld}, "transaction b was not committed"},
		{"lost", []*kgo.Record{a0, a1, b0, b1}, map[string]outcome{"c": committedOutcome}, "transaction c was committed, and none"},
	} {
		x := newTally()
		for i, r := range tc.received {
			r := *r
			r.Offset = int64(i)
			x.add(&r)
		}
		outcomes := map[string]outcome{"a": committedOutcome, "b": committedOutcome, "c": unknown, "x": unknown}
		maps.Copy(outcomes, tc.outcomes)
		wrong := x.check(2, outcomes)
		if ok := len(wrong) == 0; ok != (tc.want == "") || !ok && !strings.Contains(wrong[0], tc.want) {
			t.Errorf("%s: found %q, want %q", tc.name, wrong, tc.want)
		}
	}
}

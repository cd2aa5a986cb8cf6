package partition

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// oneBatchBytes is the memory of a producer with one batch.
const oneBatchBytes = producerBytes + 16

// producerFixture is a store with a clock that the test moves.
type producerFixture struct {
	*fixture
	nowMs int64
}

func newProducerFixture(t *testing.T, edit func(*StoreOptions)) *producerFixture {
	f := &producerFixture{nowMs: testTime}
	f.fixture = newFixture(t, vfs.NewMem(), func(o *StoreOptions) {
		o.Now = func() time.Time { return time.UnixMilli(f.nowMs) }
		o.WAL.MaxBytes = 32 << 20 // each append may take a block
		edit(o)
	})
	return f
}

func (f *producerFixture) try(l *Log, batch []byte, verified int64) (AppendResult, error) {
	info, err := recordbatch.Validate(batch, recordbatch.Limits{})
	if err != nil {
		f.t.Fatal(err)
	}
	return l.Append(batch, AppendOptions{Info: info, NowMs: f.nowMs, Transaction: verified})
}

// produce appends one batch of each of n producers, and runs the evictions that Run would.
func (f *producerFixture) produce(l *Log, first, n int64, seq int32) {
	f.t.Helper()
	for id := first; id < first+n; id++ {
		f.nowMs++
		if _, err := f.try(l, idempotent(produced{pid: id, seq: seq, n: 1}), 0); err != nil {
			f.t.Fatal(err)
		}
		f.s.evictProducers()
	}
}

func producerIDs(l *Log) (ids []int64) {
	for _, p := range l.Producers() {
		ids = append(ids, p.ProducerID)
	}
	return ids
}

// checkAccounts compares the node's count and the lists of each table with the producers.
func (f *producerFixture) checkAccounts() {
	f.t.Helper()
	var sum int64
	for _, l := range f.s.All() {
		t := l.producers
		if t == nil {
			continue
		}
		for _, p := range t.m {
			sum += p.bytes()
		}
		if listed := t.idempotent.n + t.transactional.n + len(t.open); listed != len(t.m) {
			f.t.Fatalf("%s lists %d of %d producers", l.id, listed, len(t.m))
		}
	}
	if got := f.s.ProducerStats().Bytes; got != sum {
		f.t.Fatalf("the node counts %d bytes, its producers take %d", got, sum)
	}
}

func TestPartitionEvictsTheLeastRecentlyUsedProducer(t *testing.T) {
	for _, restart := range []string{"none", "replay", "state"} {
		t.Run(restart, func(t *testing.T) {
			f := newProducerFixture(t, func(o *StoreOptions) { o.MaxProducers = 4 })
			l := f.create(testID(1, 0))
			f.produce(l, 0, 4, 0)
			f.produce(l, 0, 1, 1)
			if restart != "none" {
				f.reopen() // gives all producers the same time
				l = f.s.Get(l.id)
			}
			if restart == "state" {
				f.settle(l)
				f.state(l)
				f.reopen()
				l = f.s.Get(l.id)
			}
			f.produce(l, 4, 2, 0)
			if got := producerIDs(l); !slices.Equal(got, []int64{0, 3, 4, 5}) {
				t.Errorf("producers %v", got)
			}
			if st := f.s.ProducerStats(); st.Evicted != 2 || st.EvictedActive != 2 {
				t.Errorf("%+v", st)
			}
			f.checkAccounts()
		})
	}
}

func TestFloodOfProducersStaysInItsTopic(t *testing.T) {
	const budget = 400 * oneBatchBytes
	f := newProducerFixture(t, func(o *StoreOptions) { o.ProducerBudget = producersOf(budget) })
	idle, calm := f.create(testID(1, 0)), f.create(testID(2, 0))
	f.produce(idle, 0, 20, 0)
	f.nowMs += activeMs
	f.produce(calm, 0, 100, 0)
	for p := range int32(40) { // each has fewer producers than the calm partition
		f.produce(f.create(testID(3, p)), 0, 50, 0)
		if st := f.s.ProducerStats(); st.Bytes > budget+oneBatchBytes {
			t.Fatalf("%+v", st)
		}
	}
	if st := f.s.ProducerStats(); st.Evicted-st.EvictedActive != 20 || len(idle.Producers()) != 0 {
		t.Errorf("%+v, and %d idle producers are left", st, len(idle.Producers()))
	}
	if oldest, newest := f.s.Get(testID(3, 0)).Producers(), f.s.Get(testID(3, 39)).Producers(); len(oldest) != 0 || len(newest) != 50 {
		t.Errorf("the oldest partition of the flood has %d producers, the newest %d", len(oldest), len(newest))
	}
	check := func() {
		t.Helper()
		f.checkAccounts()
		if st := f.s.ProducerStats(); st.Bytes > budget+oneBatchBytes || st.Bytes < budget/2 {
			t.Fatalf("%+v", st)
		}
		for id := range int64(100) {
			if res, err := f.try(f.s.Get(calm.id), idempotent(produced{pid: id, n: 1}), 0); err != nil || !res.Duplicate {
				t.Fatalf("retry of producer %d: %+v, %v", id, res, err)
			}
		}
	}
	check()
	f.reopen()
	check()
	if st := f.s.ProducerStats(); st.Evicted == 0 || st.EvictedActive != 0 {
		t.Errorf("after the replay: %+v", st)
	}
}

func TestEvictionSparesTransactions(t *testing.T) {
	for name, edit := range map[string]func(*StoreOptions){
		"partition": func(o *StoreOptions) { o.MaxProducers = 32 },
		"node":      func(o *StoreOptions) { o.ProducerBudget = producersOf(32 * oneBatchBytes) },
	} {
		t.Run(name, func(t *testing.T) {
			f := newProducerFixture(t, edit)
			l := f.create(testID(1, 0))
			const open, ended = 1, 2
			m := &txnModel{started: map[int64]int64{}}
			if err := errors.Join(m.produce(l, open, false), m.produce(l, ended, false), m.end(l, ended, true)); err != nil {
				t.Fatal(err)
			}
			f.produce(l, 100, 200, 0)
			if ids := producerIDs(l); len(ids) > 32 || ids[0] != open || ids[1] != ended {
				t.Fatalf("producers after a flood: %v", ids)
			}
			f.nowMs += activeMs
			f.produce(l, 300, 200, 0)
			if ids := producerIDs(l); len(ids) > 32 || ids[0] != open || ids[1] < 300 {
				t.Fatalf("producers after a later flood: %v", ids)
			}
			f.settle(l)
			if got := l.StableOffset(); got != 0 {
				t.Errorf("last stable offset %d", got)
			}
			f.checkAccounts()
		})
	}
}

// A round visits every log, so rounds that free nothing must not follow each append.
func TestOpenTransactionsMayExceedTheBudget(t *testing.T) {
	f := newProducerFixture(t, func(o *StoreOptions) { o.MaxProducers, o.ProducerBudget = 10, producersOf(160*oneBatchBytes) })
	l := f.create(testID(1, 0))
	m := &txnModel{started: map[int64]int64{}}
	rounds := 0
	for id := range int64(300) {
		if err := m.produce(l, id, false); err != nil {
			t.Fatal(err)
		}
		if f.s.producers.due() {
			rounds++
		}
		f.s.evictProducers()
	}
	if n := len(l.Producers()); n != 300 || rounds == 0 || rounds > 30 {
		t.Errorf("%d producers after %d rounds", n, rounds)
	}
}

func TestProducerMemoryIsReturned(t *testing.T) {
	for name, remove := range map[string]func(*producerFixture, *Log) error{
		"truncate": func(_ *producerFixture, l *Log) error { return l.Truncate(0) },
		"reset":    func(_ *producerFixture, l *Log) error { return l.reset(100) },
		"drop":     func(f *producerFixture, l *Log) error { return f.s.Drop(l.id) },
		"expire":   func(f *producerFixture, l *Log) error { return f.s.expireProducers(l, 2*testTime) },
		"replace": func(f *producerFixture, l *Log) error {
			return l.TakeProducerTable(f.create(testID(2, 0)).ProducerTable(), l.End())
		},
	} {
		t.Run(name, func(t *testing.T) {
			f := newProducerFixture(t, func(*StoreOptions) {})
			l := f.create(testID(1, 0))
			f.produce(l, 0, 20, 0)
			if err := f.s.syncWAL(); err != nil {
				t.Fatal(err)
			}
			before := f.s.ProducerStats().Bytes
			if err := remove(f, l); err != nil {
				t.Fatal(err)
			}
			after := f.s.ProducerStats().Bytes
			f.reopen()
			if replayed := f.s.ProducerStats().Bytes; before != 20*oneBatchBytes || after != 0 || replayed != 0 {
				t.Errorf("%d bytes before, %d after, %d after a replay", before, after, replayed)
			}
		})
	}
}

func TestRunEvictsAndWarnsOnceAMinute(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		f := newFixture(t, vfs.NewMem(), func(o *StoreOptions) {
			o.ProducerBudget, o.Logger = producersOf(32*oneBatchBytes), slog.New(slog.NewTextHandler(&out, nil))
		})
		ctx, cancel := context.WithCancel(t.Context())
		done := make(chan error)
		go func() { done <- f.s.Run(ctx) }()
		l, clock := f.create(testID(1, 0)), producerFixture{fixture: f}
		for id := range int64(150) {
			clock.nowMs = time.Now().UnixMilli()
			if _, err := clock.try(l, idempotent(produced{pid: id, n: 1}), 0); err != nil {
				t.Error(err)
			}
			time.Sleep(time.Second)
		}
		cancel()
		if err := <-done; err != nil {
			t.Fatal(err)
		}
		if n, warnings := len(l.Producers()), strings.Count(out.String(), "too many producer ids"); n > 32 || warnings != 2 {
			t.Errorf("%d producers, %d warnings:\n%s", n, warnings, &out)
		}
	})
}

// flood adds n producers with a number of batches each to a log, as a replay does.
func flood(l *Log, first, n int64, batches int32) {
	for id := first; id < first+n; id++ {
		for seq := range batches {
			h := recordbatch.Header{BaseOffset: l.end.Add(1) - 1, ProducerID: id, BaseSequence: seq, MaxTimestamp: testTime}
			l.addProducer(nil, &h, testTime)
			l.SetHighWatermark(l.End())
		}
	}
}

// The budget is only as good as the estimate, which must also hold for tables that were full once.
func TestProducersTakeWhatIsCounted(t *testing.T) {
	heap := func() int64 {
		var m runtime.MemStats
		runtime.GC()
		runtime.ReadMemStats(&m)
		return int64(m.HeapAlloc)
	}
	for _, batches := range []int32{1, 8} {
		s := newStore(StoreOptions{FS: vfs.NewMem(), Logger: quiet(), MaxProducers: 4096, ProducerBudget: producersOf(2 << 20)})
		before := heap()
		for p := range int32(16) {
			l := newLog(s, testID(1, p), 0, nil)
			s.logs[l.id] = l
			flood(l, 0, 5000, batches)
			s.evictProducers()
		}
		if taken, counted := heap()-before, s.ProducerStats().Bytes; taken > counted+counted/4 {
			t.Errorf("producers with %d batches take %d bytes, and count as %d", batches, taken, counted)
		}
	}
}

func BenchmarkNewProducer(b *testing.B) {
	for _, limit := range []int{16, 16384} {
		b.Run(fmt.Sprint("limit=", limit), func(b *testing.B) {
			l := newLog(newStore(StoreOptions{FS: vfs.NewMem(), Logger: quiet(), MaxProducers: limit}), testID(1, 0), 0, nil)
			flood(l, 0, int64(limit), 1)
			for id := int64(limit); b.Loop(); id++ {
				flood(l, id, 1, 1)
			}
		})
	}
}

func producersOf(bytes int64) *budget.Budget { return budget.New(budget.ProducerIDs, bytes, nil) }

package partition

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// txnEntry is a batch of one record as a naive model remembers it.
type txnEntry struct {
	producer int64
	marker   bool
	commit   bool
	plain    bool
}

// txnModel recomputes everything from the whole log.
type txnModel struct {
	log     []txnEntry
	started map[int64]int64 // by producer: the start time of its last transaction
}

// stable returns the last stable offset for a high watermark.
func (m *txnModel) stable(hw int64) int64 {
	stable := hw
	for _, x := range m.transactions() {
		if x.marker < 0 || x.marker >= hw {
			stable = min(stable, x.first)
		}
	}
	return stable
}

type modelTxn struct {
	producer, first, marker int64 // marker is -1 for an open transaction
	aborted                 bool
}

func (m *txnModel) transactions() (all []modelTxn) {
	open := map[int64]int{}
	for offset, e := range m.log {
		at, isOpen := open[e.producer]
		switch {
		case e.plain:
		case e.marker && isOpen:
			all[at].marker, all[at].aborted = int64(offset), !e.commit
			delete(open, e.producer)
		case !e.marker && !isOpen:
			open[e.producer] = len(all)
			all = append(all, modelTxn{producer: e.producer, first: int64(offset), marker: -1})
		}
	}
	return all
}

func (m *txnModel) aborted(from, end int64) (found []AbortedTransaction) {
	for _, x := range m.transactions() {
		if x.aborted && x.marker >= from && x.first < end {
			found = append(found, AbortedTransaction{ProducerID: x.producer, FirstOffset: x.first, marker: x.marker})
		}
	}
	return found
}

// A log gives the same answers about transactions as a model that reads everything, through truncations, moves to segments and restarts.
func TestTransactionsMatchTheModel(t *testing.T) {
	seeds := uint64(60)
	if testing.Short() {
		seeds = 10
	}
	for seed := range seeds {
		if err := runTransactions(t, seed); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

func runTransactions(t *testing.T, seed uint64) error {
	rng := rand.New(rand.NewPCG(seed, 1))
	f := newFixture(t, vfs.NewMem(), nil)
	l := f.create(testID(1, 0))
	l.SetConfig(LogConfig{SegmentBytes: 1000 + rng.Int64N(3000), SegmentMs: -1, RetentionBytes: -1, RetentionMs: -1, IndexIntervalBytes: 100, Delete: true})
	m := txnModel{started: map[int64]int64{}}
	for range 150 {
		pid := 1 + rng.Int64N(4)
		switch rng.IntN(12) {
		case 0, 1, 2, 3:
			if err := m.produce(l, pid, rng.IntN(4) == 0); err != nil {
				return err
			}
		case 4, 5, 6:
			if err := m.end(l, pid, rng.IntN(2) == 0); err != nil {
				return err
			}
		case 7:
			f.settle(l)
		case 8:
			f.settle()
			l.SetHighWatermark(l.HighWatermark() + rng.Int64N(l.End()-l.HighWatermark()+1))
		case 9:
			if to := l.HighWatermark() + rng.Int64N(l.End()-l.HighWatermark()+1); to < l.End() {
				if err := l.Truncate(to); err != nil {
					return err
				}
				m.log = m.log[:to]
			}
		case 10:
			f.settle()
			f.materialize(l)
		case 11:
			if rng.IntN(2) == 0 {
				f.state(l)
			}
			f.reopen()
			l = f.s.Get(testID(1, 0))
		}
		if err := m.check(l, rng); err != nil {
			return err
		}
	}
	return nil
}

// produce appends a record of a transaction, or one outside of any.
func (m *txnModel) produce(l *Log, pid int64, plain bool) error {
	if plain {
		_, err := appendBatch(l, makeBatch(1, 20, testTime, nil), 0)
		m.log = append(m.log, txnEntry{plain: true})
		return err
	}
	batch := makeBatch(1, 20, testTime, func(b *recordbatch.Builder) {
		b.SetProducer(pid, 0, recordbatch.NoSequence)
		b.SetTransactional()
	})
	info, err := recordbatch.Validate(batch, recordbatch.Limits{Internal: true})
	if err != nil {
		return err
	}
	_, err = l.Append(batch, AppendOptions{Info: info, NowMs: testTime})
	if errors.Is(err, ErrUnverified) {
		m.started[pid]++
		_, err = l.Append(batch, AppendOptions{Info: info, NowMs: testTime, Transaction: m.started[pid]})
	}
	m.log = append(m.log, txnEntry{producer: pid})
	return err
}

// end appends the marker of a producer's last transaction, twice: the second one changes nothing.
func (m *txnModel) end(l *Log, pid int64, commit bool) error {
	if m.started[pid] == 0 {
		return nil
	}
	for range 2 {
		batch, err := recordbatch.BuildMarker(pid, 0, recordbatch.Marker{Commit: commit, Started: m.started[pid]}, testTime)
		if err != nil {
			return err
		}
		info, err := recordbatch.Validate(batch, recordbatch.Limits{Internal: true})
		if err != nil {
			return err
		}
		end := l.End()
		res, err := l.Append(batch, AppendOptions{Info: info, NowMs: testTime, Internal: true})
		if err != nil {
			return err
		}
		if res.Duplicate != (l.End() == end) {
			return fmt.Errorf("marker at %d: %+v", end, res)
		}
		if !res.Duplicate {
			m.log = append(m.log, txnEntry{producer: pid, marker: true, commit: commit})
		}
	}
	return nil
}

func (m *txnModel) check(l *Log, rng *rand.Rand) error {
	if got, want := l.End(), int64(len(m.log)); got != want {
		return fmt.Errorf("log end %d, want %d", got, want)
	}
	stable := l.StableOffset()
	if want := m.stable(l.HighWatermark()); stable != want {
		return fmt.Errorf("last stable offset %d, want %d, high watermark %d", stable, want, l.HighWatermark())
	}
	if stable == 0 {
		return nil
	}
	from := rng.Int64N(stable)
	end := from + 1 + rng.Int64N(stable-from)
	got, err := l.Aborted(from, end)
	if err != nil {
		return err
	}
	if want := m.aborted(from, end); !slices.Equal(got, want) {
		return fmt.Errorf("aborted from %d to %d: %v, want %v", from, end, got, want)
	}
	return nil
}

// After the marker of a transaction, a late batch of it must not open it again: nobody would end it.
func TestLateBatchOfAnEndedTransaction(t *testing.T) {
	f := newFixture(t, vfs.NewMem(), nil)
	l := f.create(testID(1, 0))
	m := txnModel{started: map[int64]int64{}}
	if err := errors.Join(m.produce(l, 7, false), m.end(l, 7, true)); err != nil {
		t.Fatal(err)
	}
	late := makeBatch(1, 20, testTime, func(b *recordbatch.Builder) {
		b.SetProducer(7, 0, recordbatch.NoSequence)
		b.SetTransactional()
	})
	info, err := recordbatch.Validate(late, recordbatch.Limits{Internal: true})
	if err != nil {
		t.Fatal(err)
	}
	for _, verified := range []int64{0, m.started[7]} {
		if _, err := l.Append(late, AppendOptions{Info: info, NowMs: testTime, Transaction: verified}); !errors.Is(err, ErrUnverified) {
			t.Errorf("verified for %d: %v", verified, err)
		}
	}
}

// With the second protocol, the next transaction may arrive before the marker of the previous one. The coordinator tells when it may begin.
func TestNextTransactionBeforeTheMarker(t *testing.T) {
	f := newFixture(t, vfs.NewMem(), nil)
	l := f.create(testID(1, 0))
	add := func(epoch int16, sequence int32, verified int64) error {
		b := makeBatch(1, 20, testTime, func(b *recordbatch.Builder) {
			b.SetProducer(7, epoch, sequence)
			b.SetTransactional()
		})
		info, err := recordbatch.Validate(b, recordbatch.Limits{Internal: true})
		if err != nil {
			t.Fatal(err)
		}
		_, err = l.Append(b, AppendOptions{Info: info, NowMs: testTime, Transaction: verified})
		return err
	}
	if err := add(3, 0, 100); err != nil {
		t.Fatal(err)
	}
	if err := add(4, 0, 0); !errors.Is(err, ErrUnverified) {
		t.Errorf("next transaction: %v", err)
	}
	if err := add(4, 0, 101); !errors.Is(err, ErrTransactionState) {
		t.Errorf("next transaction, verified although the previous one is open: %v", err)
	}
	if err := add(3, 1, 0); err != nil {
		t.Errorf("more of the open transaction: %v", err)
	}
}

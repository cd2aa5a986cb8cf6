package partition

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/testkit/rounds"
)

// committedReader reads a log as a read_committed consumer does, and returns the final value of each key.
func committedReader(l *Log, from int64, step int) (map[string]string, error) {
	final := map[string]string{}
	stable := l.StableOffset()
	skipped := map[int64]bool{} // producers in an aborted transaction
	for from < stable {
		snap := l.Snapshot()
		e, err := snap.Extent(from, stable, step, true)
		if err != nil || e.Bytes == 0 {
			snap.Release()
			return final, err
		}
		aborted, err := snap.Aborted(from, e.End)
		if err != nil {
			return nil, err
		}
		raw, err := snap.Read(nil, from, e.End, int(e.Bytes), true)
		snap.Release()
		if err != nil {
			return nil, err
		}
		clear(skipped) // each response stands alone
		for b, err := range recordbatch.Batches(raw) {
			if err != nil {
				return nil, err
			}
			for len(aborted) > 0 && aborted[0].FirstOffset <= b.LastOffset() {
				skipped[aborted[0].ProducerID], aborted = true, aborted[1:]
			}
			from = b.LastOffset() + 1
			if b.Control() {
				if m, err := recordbatch.ParseMarker(b.Bytes); err != nil || !m.Commit {
					delete(skipped, b.ProducerID)
				}
				continue
			}
			if b.Transactional() && skipped[b.ProducerID] {
				continue
			}
			for r, err := range recordbatch.Records(b.Bytes, 0) {
				if err != nil {
					return nil, err
				}
				if final[string(r.Key)] = string(r.Value); r.Value == nil {
					delete(final, string(r.Key))
				}
			}
		}
	}
	return final, nil
}

// txnRecord is a record, and how its transaction ended.
type txnRecord struct {
	offset     int64
	pid        int64
	key, value string // value "" is a tombstone
	outcome    int    // 0: open, 1: committed, 2: aborted
}

func finalValues(all []txnRecord, below int64) map[string]string {
	final := map[string]string{}
	for _, r := range all {
		if r.offset >= below || r.outcome != 1 {
			continue
		}
		if final[r.key] = r.value; r.value == "" {
			delete(final, r.key)
		}
	}
	return final
}

// Transactions commit and abort while the log is compacted and purged, restarted and copied. A read_committed consumer that
// starts at the beginning always gets the last committed value of each key, and no deleted key.
func TestCompactTransactions(t *testing.T) {
	for seed := range rounds.Of(uint64(40)) {
		if err := compactTransactions(t, seed); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
	}
}

func compactTransactions(t *testing.T, seed uint64) error {
	rng := rand.New(rand.NewPCG(seed, 9))
	f := newFixture(t, vfs.NewMem(), nil)
	cfg := smallSegments()
	cfg.Compact, cfg.Delete, cfg.SegmentBytes = true, false, 1000
	l, err := f.s.Create(testID(1, 0), 0, cfg)
	if err != nil {
		return err
	}
	m := txnModel{started: map[int64]int64{}}
	var all []txnRecord
	open := map[int64]bool{}
	end := func(pid int64) error {
		commit := rng.IntN(2) == 0
		for i := range all {
			if r := &all[i]; r.pid == pid && r.outcome == 0 {
				if r.outcome = 2; commit {
					r.outcome = 1
				}
			}
		}
		delete(open, pid)
		return m.end(l, pid, commit)
	}
	for step := range 120 {
		pid := 1 + rng.Int64N(3)
		switch k := rng.IntN(20); {
		case k < 10:
			r := txnRecord{offset: l.End(), pid: pid, key: fmt.Sprint(rng.IntN(5))}
			if rng.IntN(3) > 0 {
				r.value = fmt.Sprint("value ", r.offset)
			}
			if err := m.produceKeyed(l, pid, r.key, r.value); err != nil {
				return err
			}
			open[pid] = true
			all = append(all, r)
		case k < 14 && open[pid]:
			if err := end(pid); err != nil {
				return err
			}
		case k < 18:
			f.settle(l)
			clean := l.Start()
			if stable := l.StableOffset(); stable > 1 {
				clean = rng.Int64N(stable)
			}
			l.SetCleanGoal(clean, rng.Int64N(clean+1))
			if err := f.s.cleanRound(); err != nil {
				return err
			}
		case k == 18:
			f.state(l)
			f.reopen()
			l = f.s.Get(testID(1, 0))
			l.SetConfig(cfg)
		}
		f.settle(l)
		got, err := committedReader(l, 0, 1+rng.IntN(600))
		if want := finalValues(all, l.StableOffset()); err != nil || !maps.Equal(got, want) {
			return fmt.Errorf("step %d, %+v, stable %d: read %v, expected %v: %w", step, l.CleanPoints(), l.StableOffset(), got, want, err)
		}
	}
	for pid := range open {
		if err := end(pid); err != nil {
			return err
		}
	}
	f.settle(l)
	other := newFixture(t, vfs.NewMem(), nil)
	to, err := other.s.Create(testID(1, 0), 0, cfg)
	if err != nil {
		return err
	}
	copyLog(t, l, to, 1+rng.IntN(3000))
	if err := to.TakeProducerTable(l.ProducerTable(), to.End()); err != nil {
		return err
	}
	other.settle(to)
	got, err := committedReader(to, 0, 300)
	if want := finalValues(all, l.End()); err != nil || !maps.Equal(got, want) || to.StableOffset() != to.End() {
		return fmt.Errorf("the copy, stable %d of %d: read %v, expected %v: %w", to.StableOffset(), to.End(), got, want, err)
	}
	a, b := l.Producers(), to.Producers()
	if fmt.Sprint(a) != fmt.Sprint(b) {
		return fmt.Errorf("producers of the copy: %v, expected %v", b, a)
	}
	return nil
}

// produceKeyed appends one record of a producer's transaction.
func (m *txnModel) produceKeyed(l *Log, pid int64, key, value string) error {
	b := recordbatch.NewBuilder()
	b.SetProducer(pid, 0, recordbatch.NoSequence)
	b.SetTransactional()
	var v []byte
	if value != "" {
		v = []byte(value)
	}
	b.Append(testTime, []byte(key), v)
	batch, err := b.Build(recordbatch.None)
	if err != nil {
		return err
	}
	info, err := recordbatch.Validate(batch, recordbatch.Limits{Internal: true})
	if err != nil {
		return err
	}
	if _, err = l.Append(batch, AppendOptions{Info: info, NowMs: testTime}); err == nil {
		return nil
	}
	m.started[pid]++
	_, err = l.Append(batch, AppendOptions{Info: info, NowMs: testTime, Transaction: m.started[pid]})
	return err
}

package partition

import (
	"bytes"
	"encoding/binary"
	"errors"
	"math"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

const mirrorEpoch = 1<<20 + 3

// leadMirror makes a log that of a mirror's leader.
func (f *fixture) leadMirror(l *Log) *Log {
	f.t.Helper()
	l.SetReadOnly(true)
	if err := l.SetLeaderEpoch(mirrorEpoch); err != nil {
		f.t.Fatal(err)
	}
	return l
}

// mirror appends batches of a source. It leaves them unchanged.
func (f *fixture) mirror(l *Log, batches ...[]byte) {
	f.t.Helper()
	if err := l.AppendMirrored(mirrorEpoch, slices.Concat(batches...), testTime); err != nil {
		f.t.Fatal(err)
	}
}

// sourceBatch returns a batch of n records as a source has it.
func sourceBatch(base int64, n int, edit func(*recordbatch.Builder)) []byte {
	b := makeBatch(n, 20, testTime, edit)
	recordbatch.PatchBaseOffset(b, base)
	recordbatch.PatchLeaderEpoch(b, 3)
	return b
}

func ofProducer(id int64, epoch int16, sequence int32, transactional bool) func(*recordbatch.Builder) {
	return func(b *recordbatch.Builder) {
		if b.SetProducer(id, epoch, sequence); transactional {
			b.SetTransactional()
		}
	}
}

func sourceMarker(offset, producer int64, epoch int16, commit bool) []byte {
	b, err := recordbatch.BuildMarker(producer, epoch, recordbatch.Marker{Commit: commit, Started: math.MaxInt64}, testTime)
	if err != nil {
		panic(err)
	}
	recordbatch.PatchBaseOffset(b, offset)
	return b
}

// inMirrorEpoch returns what a mirror stores of batches.
func inMirrorEpoch(batches ...[]byte) (out []byte) {
	for _, b := range batches {
		out = append(out, b...)
		recordbatch.PatchLeaderEpoch(out[len(out)-len(b):], mirrorEpoch)
	}
	return out
}

// readAcrossGaps reads a log as a consumer does. It returns the batches, and the offset that it reaches.
func (f *fixture) readAcrossGaps(l *Log) (out []byte, at int64) {
	f.t.Helper()
	for at = l.Start(); at < l.End(); {
		got, err := l.Read(nil, at, l.End(), 700, true)
		if err != nil {
			f.t.Fatal(err)
		}
		if len(got) == 0 {
			break
		}
		out = append(out, got...)
		at, _ = recordbatch.NextOffset(got, at)
	}
	return out, at
}

// X2, X4
func TestMirroredBatchesKeepTheirBytes(t *testing.T) {
	f := newFixture(t, vfs.NewMem(), nil)
	l := f.leadMirror(f.create(testID(1, 0)))
	cfg := DefaultLogConfig()
	cfg.LogAppendTime, cfg.SegmentBytes, cfg.MaxMessageBytes = true, 100, 100
	l.SetConfig(cfg)
	thinned, _, err := recordbatch.Filter(nil, sourceBatch(120, 5, nil), func(r recordbatch.Record) bool { return r.Offset == 122 })
	if err != nil {
		t.Fatal(err)
	}
	kept := [][]byte{
		sourceBatch(100, 3, ofProducer(0, 5, 70, false)),
		sourceBatch(103, 3, ofProducer(0, 5, 70, false)), // looks like a duplicate
		sourceBatch(106, 1, ofProducer(0, 2, 9, false)),  // of an earlier epoch
		sourceMarker(107, 4, 0, true), sourceMarker(108, 4, 0, true),
		thinned,
		sourceBatch(3<<31, 2, nil),
	}
	f.mirror(l, kept[:5]...)
	f.mirror(l, recordbatch.AppendGap(nil, 109, 111, 3), sourceBatch(112, 1, func(b *recordbatch.Builder) { b.SetControl() }), kept[5], kept[6])
	for step := range 4 {
		if got, at := f.readAcrossGaps(l); !bytes.Equal(got, inMirrorEpoch(kept...)) || at != l.End() || at != 3<<31+2 {
			t.Fatalf("step %d: read %d bytes up to %d, the log ends at %d", step, len(got), at, l.End())
		}
		for offset, want := range map[int64][]byte{l.End(): inMirrorEpoch(kept[6]), 3 << 31: inMirrorEpoch(kept[5]), 120: inMirrorEpoch(kept[4]), 100: nil} {
			if got, err := l.BatchBefore(offset); err != nil || !bytes.Equal(got, want) {
				t.Fatalf("step %d: %d bytes before %d: %v", step, len(got), offset, err)
			}
		}
		if f.settle(l); step == 1 {
			f.materialize(l)
			if _, err := f.s.writeState(l, 0); err != nil {
				t.Fatal(err)
			}
			continue
		}
		f.reopen()
		l = f.s.Get(l.id)
	}
}

func TestMirroredBatchesAreChecked(t *testing.T) {
	f := newFixture(t, vfs.NewMem(), nil)
	l := f.leadMirror(f.create(testID(1, 0)))
	f.mirror(l, sourceBatch(0, 5, nil))
	good, flipped, crowded, timeless := sourceBatch(9, 2, nil), sourceBatch(11, 1, nil), sourceBatch(11, 1, nil), sourceBatch(11, 1, nil)
	flipped[len(flipped)-1]++
	binary.BigEndian.PutUint32(crowded[57:], 2)
	binary.BigEndian.PutUint32(crowded[17:], recordbatch.Checksum(crowded))
	recordbatch.SetTimestamps(timeless, false, math.MinInt64)
	large := makeBatch(1, f.s.MaxBatchBytes(), testTime, nil)
	recordbatch.PatchBaseOffset(large, 11)
	for name, c := range map[string]struct {
		batches []byte
		want    error
	}{
		"nothing":          {nil, ErrBadBatch},
		"checksum":         {slices.Concat(good, flipped), ErrBadBatch},
		"partial":          {slices.Concat(good, sourceBatch(11, 1, nil)[:70]), ErrBadBatch},
		"overlap":          {slices.Concat(good, sourceBatch(10, 1, nil)), ErrBadBatch},
		"too many records": {slices.Concat(good, crowded), ErrBadBatch},
		"smallest time":    {slices.Concat(good, timeless), ErrBadBatch},
		"last offset":      {sourceBatch(math.MaxInt64, 1, nil), ErrBadBatch},
		"below the end":    {sourceBatch(4, 2, nil), ErrOutOfRange},
		"large":            {slices.Concat(good, large), ErrTooLarge},
		"far":              {slices.Concat(good, sourceBatch(1<<60, 1, nil)), ErrTooLarge},
	} {
		if err := l.AppendMirrored(mirrorEpoch, c.batches, testTime); !errors.Is(err, c.want) || l.End() != 5 || l.verbatim.Load() != 0 {
			t.Errorf("%s: %v, the log ends at %d", name, err, l.End())
		}
	}
	for _, epoch := range []int32{mirrorEpoch - 1, mirrorEpoch + 1} {
		if err := l.AppendMirrored(epoch, good, testTime); !errors.Is(err, ErrStaleLeaderEpoch) {
			t.Errorf("epoch %d: %v", epoch, err)
		}
	}
	l.SetReadOnly(false)
	if err := l.AppendGap(mirrorEpoch, 9); !errors.Is(err, ErrStaleLeaderEpoch) {
		t.Errorf("a writable log: %v", err)
	}
}

// X3, X5
func TestReadOnlyLogKeepsItsRecords(t *testing.T) {
	f := newFixture(t, vfs.NewMem(), nil)
	l := f.leadMirror(f.create(testID(1, 0)))
	f.mirror(l, sourceBatch(0, 5, nil)) // older than retention.ms
	f.settle(l)
	if _, err := appendBatch(l, makeBatch(1, 1, testTime, nil), mirrorEpoch); !errors.Is(err, ErrReadOnly) {
		t.Errorf("append: %v", err)
	}
	if err := l.AdvanceStart(2); !errors.Is(err, ErrReadOnly) {
		t.Errorf("advance the start: %v", err)
	}
	for i, change := range []func(){
		func() {},
		func() { l.SetReadOnly(false); l.KeepUntil(time.Now().Add(time.Hour).UnixMilli()) },
		func() { l.KeepUntil(time.Now().UnixMilli()) },
	} {
		change()
		if err := f.maintain(true); err != nil || (l.Start() == 5) != (i == 2) {
			t.Fatalf("step %d: the log starts at %d: %v", i, l.Start(), err)
		}
	}
}

// A copy begins with a gap if the source has deleted records. That must not cost the write-once path (W13).
func TestMirrorPlacesAfterGaps(t *testing.T) {
	withBusyStore(t, tinyThresholds, func(t *testing.T, b *busyStore) {
		l := b.leadMirror(b.l)
		var want [][]byte
		add := func(missing int64) (placed int64) {
			before := b.s.PlacedBytes()
			want = append(want, sourceBatch(l.End()+missing, 40, nil), sourceBatch(l.End()+missing+40, 40, nil))
			b.mirror(l, want[len(want)-2:]...)
			return b.s.PlacedBytes() - before
		}
		for range 3 {
			if add(1000)+add(0) > 0 {
				t.Fatal("batches were placed behind a gap in the WAL")
			}
			b.settle(l)
			b.materialize(l)
			for tries := 0; add(0) == 0; tries++ {
				if b.publish(l); tries == 5 {
					t.Fatal("the log does not place")
				}
			}
		}
		b.settle(l)
		b.reopen()
		if got, _ := b.readAcrossGaps(b.s.Get(l.id)); !bytes.Equal(got, inMirrorEpoch(want...)) {
			t.Fatalf("read %d bytes, or they differ", len(got))
		}
	})
}

// unrulySource writes what a source's producers may have left, and computes what follows from it.
type unrulySource struct {
	rng     *rand.Rand
	batches [][]byte
	end     int64
}

func (s *unrulySource) write() {
	if s.rng.IntN(5) == 0 {
		s.end += int64(s.rng.IntN(50))
	}
	id, epoch, n := int64(s.rng.IntN(8)), int16(s.rng.IntN(3)), 1+s.rng.IntN(3)
	if s.rng.IntN(3) == 0 {
		s.batches, n = append(s.batches, sourceMarker(s.end, id, epoch, s.rng.IntN(2) == 0)), 1
	} else {
		s.batches = append(s.batches, sourceBatch(s.end, n, ofProducer(id, epoch, int32(s.rng.IntN(3)), s.rng.IntN(2) == 0)))
	}
	s.end += int64(n)
}

// below returns the batches below end, the last stable offset there, and the aborted transactions that begin below that.
func (s *unrulySource) below(end int64) (batches [][]byte, stable int64, aborted []AbortedTransaction) {
	open := map[int64]int64{}
	for _, b := range s.batches {
		h, _ := recordbatch.ParseHeader(b)
		if h.BaseOffset >= end {
			break
		}
		batches = append(batches, b)
		first, isOpen := open[h.ProducerID]
		if m, _ := recordbatch.ParseMarker(b); h.Control() && isOpen {
			if delete(open, h.ProducerID); !m.Commit {
				aborted = append(aborted, AbortedTransaction{ProducerID: h.ProducerID, FirstOffset: first, marker: h.BaseOffset})
			}
		} else if h.Transactional() && !h.Control() && !isOpen {
			open[h.ProducerID] = h.BaseOffset
		}
	}
	stable = end
	for _, first := range open {
		stable = min(stable, first)
	}
	aborted = slices.DeleteFunc(aborted, func(a AbortedTransaction) bool { return a.FirstOffset >= stable })
	slices.SortFunc(aborted, func(a, b AbortedTransaction) int { return int(a.FirstOffset - b.FirstOffset) })
	return batches, stable, aborted
}

// check compares a committed log with the source.
func (s *unrulySource) check(f *fixture, l *Log) {
	f.t.Helper()
	batches, stable, aborted := s.below(l.End())
	if got, _ := f.readAcrossGaps(l); !bytes.Equal(got, inMirrorEpoch(batches...)) {
		f.t.Fatalf("%s differs from the source", l.id)
	}
	got, err := l.Aborted(0, stable)
	if err != nil || l.StableOffset() != stable || !slices.Equal(got, aborted) {
		f.t.Fatalf("%s: stable offset %d, want %d; aborted %v, want %v: %v", l.id, l.StableOffset(), stable, got, aborted, err)
	}
}

// pushMirrored copies the rest of a leader's log to a follower.
func (f *fixture) pushMirrored(leader, follower *Log) {
	f.t.Helper()
	for follower.End() < leader.End() {
		b, _, _, err := leader.ReadForPush(nil, follower.End(), 500)
		if err == nil {
			err = follower.RaiseVerbatim(leader.CleanPoints().Verbatim)
		}
		if err == nil {
			_, err = follower.AppendReplicated(mirrorEpoch, b, testTime)
		}
		if err != nil {
			f.t.Fatal(err)
		}
	}
}

// X4, X6: leader and follower have the source's batches and transactions, whatever its producers did, although they evict, expire and
// forget producers, and crash.
func TestMirroredTransactionsSurviveCrashes(t *testing.T) {
	for seed := range uint64(4) {
		rng, mem := rand.New(rand.NewPCG(seed, 1)), vfs.NewMem()
		f := newFixture(t, mem, func(o *StoreOptions) { o.MaxProducers = 2 })
		leader, follower := f.leadMirror(f.create(testID(1, 0))), f.create(testID(2, 0))
		follower.SetLeading(false)
		if f.settle(); mem.SyncDir("/") != nil {
			t.Fatal("cannot make the data directory durable")
		}
		source := &unrulySource{rng: rng}
		for range 40 {
			for range 1 + rng.IntN(6) {
				source.write()
			}
			have, _, _ := source.below(leader.End())
			f.mirror(leader, source.batches[len(have):]...)
			f.pushMirrored(leader, follower)
			action, l := rng.IntN(6), []*Log{leader, follower}[rng.IntN(2)]
			if action == 0 {
				mem = mem.Crash(rng)
				f.fs, f.opts.FS = mem, mem
				f.reopen()
				leader, follower = f.leadMirror(f.s.Get(leader.id)), f.s.Get(follower.id)
				follower.SetLeading(false)
			}
			f.settle(leader, follower)
			var err error
			switch action {
			case 1:
				f.materialize(l)
			case 2:
				_, err = f.s.writeState(l, 0)
			case 3:
				err = f.maintain(true) // all producers are older than their expiration
			case 4:
				err = l.ForgetProducers(l.End())
			}
			if err != nil {
				t.Fatal(err)
			}
			source.check(f, leader)
			source.check(f, follower)
		}
	}
}

// X15: a local producer with the id of one of the source is not affected by it, in the table, the aborted transactions or the cleaner.
func TestProducerIDsAfterCutOver(t *testing.T) {
	f := newFixture(t, vfs.NewMem(), nil)
	l := f.leadMirror(f.create(testID(1, 0)))
	f.mirror(l, sourceBatch(10, 1, ofProducer(0, 9, 0, true)), sourceMarker(11, 0, 10, false), sourceBatch(20, 1, ofProducer(1, 0, 0, false)))
	if err := errors.Join(l.ForgetProducers(20), l.ForgetProducers(22)); err != nil || len(l.Producers()) != 2 {
		t.Fatalf("producers were forgotten at another offset: %v", err)
	}
	if err := l.ForgetProducers(21); err != nil {
		t.Fatal(err)
	}
	f.settle(l)
	f.reopen()
	l = f.s.Get(l.id)
	marker := sourceMarker(0, 0, 0, true)
	for i, b := range [][]byte{sourceBatch(0, 1, ofProducer(1, 0, 0, false)), sourceBatch(0, 1, ofProducer(0, 0, 0, true)), marker, sourceBatch(0, 1, nil)} {
		h, _ := recordbatch.ParseHeader(b)
		res, err := l.Append(b, AppendOptions{Info: recordbatch.Info{Header: h}, LeaderEpoch: mirrorEpoch + 2, NowMs: testTime, Transaction: 1})
		if err != nil || res.Duplicate || res.BaseOffset != int64(21+i) {
			t.Fatalf("batch %d: %+v, %v", i, res, err)
		}
	}
	f.settle(l)
	for from, want := range map[int64]int{0: 1, 12: 0} {
		if got, err := l.Aborted(from, l.End()); err != nil || len(got) != want {
			t.Fatalf("aborted from %d: %v, %v", from, got, err)
		}
	}
	l.SetCleanGoal(24, 24)
	if err := f.s.cleanRound(); err != nil {
		t.Fatal(err)
	}
	var left []int64
	got, _ := f.readAcrossGaps(l)
	for b := range recordbatch.Batches(got) {
		left = append(left, b.BaseOffset)
	}
	if !slices.Equal(left, []int64{22, 24}) { // all records have one key
		t.Fatalf("the cleaner has left %v", left)
	}
}

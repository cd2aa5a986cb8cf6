package partition

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// keyed is a record as it was written.
type keyed struct {
	offset int64
	key    string
	value  string // "" for a tombstone
}

// keyedLog is a compacted log together with everything that was appended to it.
type keyedLog struct {
	*fixture
	l    *Log
	rng  *rand.Rand
	all  []keyed
	ends []int64 // of the batches
	sent [][]byte
}

func newKeyedLog(t testing.TB, seed uint64) *keyedLog {
	f := newFixture(t, vfs.NewMem(), nil)
	cfg := smallSegments()
	cfg.Compact, cfg.Delete = true, false
	l, err := f.s.Create(testID(1, 0), 0, cfg)
	if err != nil {
		t.Fatal(err)
	}
	return &keyedLog{fixture: f, l: l, rng: rand.New(rand.NewPCG(seed, 3))}
}

// write appends n batches with records of few keys, some of them tombstones, in all codecs.
func (k *keyedLog) write(n int) {
	k.t.Helper()
	for range n {
		b := recordbatch.NewBuilder()
		base := k.l.End()
		for i := range 1 + k.rng.IntN(4) {
			r := keyed{offset: base + int64(i), key: fmt.Sprint("key", k.rng.IntN(12))}
			if k.rng.IntN(4) > 0 {
				r.value = fmt.Sprint(r.offset, string(make([]byte, k.rng.IntN(300))))
			}
			var value []byte
			if r.value != "" {
				value = []byte(r.value)
			}
			b.Append(testTime+r.offset*10, []byte(r.key), value, recordbatch.RecordHeader{Key: "h", Value: []byte(r.key)})
			k.all = append(k.all, r)
		}
		batch, err := b.Build(recordbatch.Codec(k.rng.IntN(5)))
		if err != nil {
			k.t.Fatal(err)
		}
		k.sent = append(k.sent, bytes.Clone(batch))
		k.append(k.l, bytes.Clone(batch))
		k.ends = append(k.ends, k.l.End())
	}
	k.settle(k.l)
}

// clean runs the cleaner until both points are reached.
func (k *keyedLog) clean(clean, purge int64) {
	k.t.Helper()
	k.l.SetCleanGoal(clean, purge)
	for range 50 {
		if err := k.s.cleanRound(); err != nil {
			k.t.Fatal(err)
		}
		if p := k.l.CleanPoints(); p.Clean >= clean && p.Purge >= purge {
			return
		}
	}
	k.t.Fatalf("cleaned to %+v, expected %d, %d", k.l.CleanPoints(), clean, purge)
}

// survivors returns what K2 leaves of the records.
func survivors(all []keyed, clean, purge int64) []keyed {
	latest := map[string]int64{}
	for _, r := range all {
		if r.offset < clean {
			latest[r.key] = r.offset
		}
	}
	return slices.DeleteFunc(slices.Clone(all), func(r keyed) bool {
		return r.offset < clean && latest[r.key] > r.offset || r.offset < purge && r.value == ""
	})
}

// records reads all records from offset from on, as a consumer does.
func records(l *Log, from int64, step int) (out []keyed, raw []byte, err error) {
	for from < l.End() {
		b, err := l.Read(nil, from, l.End(), step, true)
		if err != nil {
			return nil, nil, err
		}
		if len(b) == 0 {
			return nil, nil, fmt.Errorf("nothing from %d on, log end %d", from, l.End())
		}
		raw = append(raw, b...)
		for x, err := range recordbatch.Batches(b) {
			if err != nil {
				return nil, nil, err
			}
			if _, err := recordbatch.VerifyCRC(x.Bytes); err != nil || x.Gap() || x.LastOffset() < from {
				return nil, nil, fmt.Errorf("batch %d to %d of %d records at %d: %w", x.BaseOffset, x.LastOffset(), x.Count, from, err)
			}
			maxTs := int64(-1)
			for r, err := range recordbatch.Records(x.Bytes, 0) {
				if err != nil {
					return nil, nil, err
				}
				if h := r.Headers(); len(h) != 1 || string(h[0].Value) != string(r.Key) || r.Timestamp != testTime+r.Offset*10 {
					return nil, nil, fmt.Errorf("record %d has time %d, headers %v", r.Offset, r.Timestamp, h)
				}
				maxTs = r.Timestamp
				out = append(out, keyed{r.Offset, string(r.Key), string(r.Value)})
			}
			if x.MaxTimestamp != maxTs {
				return nil, nil, fmt.Errorf("batch %d has max timestamp %d, its records %d", x.BaseOffset, x.MaxTimestamp, maxTs)
			}
			from = x.LastOffset() + 1
		}
	}
	return out, raw, nil
}

// check compares the log with what has to be left of the records.
func (k *keyedLog) check() []byte {
	k.t.Helper()
	p := k.l.CleanPoints()
	want := survivors(k.all, p.Clean, p.Purge)
	got, raw, err := records(k.l, k.l.Start(), 1+k.rng.IntN(3000))
	if err != nil {
		k.t.Fatal(err)
	}
	if !slices.Equal(got, want) {
		k.t.Fatalf("%+v: %d records, expected %d:\n%.500v\n%.500v", p, len(got), len(want), got, want)
	}
	for range 20 {
		from := k.l.Start() + k.rng.Int64N(k.l.End()-k.l.Start())
		e, err := k.l.Extent(from, k.l.End(), k.rng.IntN(5000), true)
		if err != nil {
			k.t.Fatal(err)
		}
		var bytes int64
		for at := from; at < e.End; {
			b, err := k.l.Read(nil, at, e.End, 1+k.rng.IntN(2000), true)
			if err != nil {
				k.t.Fatal(err)
			}
			if len(b) == 0 {
				break
			}
			bytes += int64(len(b))
			if at, err = recordbatch.NextOffset(b, at); err != nil {
				k.t.Fatal(err)
			}
		}
		if bytes != e.Bytes || e.Bytes == 0 {
			k.t.Fatalf("from %d on: measured %+v, read %d", from, e, bytes)
		}
	}
	r := want[k.rng.IntN(len(want))]
	if at, err := k.l.OffsetForTime(testTime + r.offset*10 - 9); err != nil || at.Offset != r.offset {
		k.t.Fatalf("offset for the time of %d: %+v, %v", r.offset, at, err)
	}
	return raw
}

// Whatever was cleaned when, in how many steps, with restarts in between: the survivors depend on the points alone, and so
// do their bytes.
func TestCompactionIsCanonical(t *testing.T) {
	for seed := range uint64(20) {
		k, once := newKeyedLog(t, seed), newKeyedLog(t, seed)
		for range 3 + k.rng.IntN(4) {
			k.write(2 + k.rng.IntN(40))
			if k.rng.IntN(3) > 0 {
				p, to := k.l.CleanPoints(), k.ends[k.rng.IntN(len(k.ends)-1)]
				if to > p.Clean {
					k.clean(to, max(p.Purge, k.rng.Int64N(to)))
					k.check()
				}
			}
			if k.rng.IntN(2) == 0 {
				k.reopen()
				k.l = k.s.Get(testID(1, 0))
				k.settle(k.l)
			}
			k.check()
		}
		for _, b := range k.sent {
			once.append(once.l, b)
		}
		once.settle(once.l)
		once.all = k.all
		p := k.l.CleanPoints()
		once.clean(p.Clean, p.Purge)
		if c := once.s.CompactionStats(); c.Runs == 0 || c.RemovedRecords != int64(len(k.all)-len(survivors(k.all, p.Clean, p.Purge))) || c.RemovedBytes == 0 || c.Waiting != 0 {
			t.Fatalf("%+v", c)
		}
		if !bytes.Equal(k.check(), once.check()) || p.Clean == 0 {
			t.Fatalf("seed %d: cleaned in one step to %+v, the log has other bytes", seed, p)
		}
	}
}

// A follower that copies a cleaned log gets the same records and the same digest, and can be copied itself.
func TestCopyCleanedLog(t *testing.T) {
	for seed := range uint64(8) {
		k := newKeyedLog(t, seed)
		k.write(60)
		k.clean(k.ends[40], k.ends[20])
		k.write(10)
		want := k.check()
		from := k.l
		for hop := range 3 {
			f := newFixture(t, vfs.NewMem(), nil)
			to, err := f.s.Create(testID(1, 0), 0, from.Config())
			if err != nil {
				t.Fatal(err)
			}
			copyLog(t, from, to, 1+k.rng.IntN(3000))
			f.settle(to)
			if hop == 1 {
				f.state(to)
				f.reopen()
				to = f.s.Get(testID(1, 0))
			}
			if hop == 2 {
				f.materialize(to)
				f.state(to)
				f.reopen()
				to = f.s.Get(testID(1, 0))
			}
			f.settle(to)
			if _, raw, err := records(to, 0, 500); err != nil || !bytes.Equal(raw, want) {
				t.Fatalf("seed %d, hop %d: %d bytes, expected %d: %v", seed, hop, len(raw), len(want), err)
			}
			if p := to.CleanPoints(); p.Verbatim != k.ends[40] || p.Clean != 0 {
				t.Fatalf("%+v", p)
			}
			to.SetCleanGoal(k.ends[40], k.ends[20])
			if err := f.s.cleanRound(); err != nil {
				t.Fatal(err)
			}
			end := k.ends[40]
			a, n, _, err := k.l.DigestSome(0, end, 1<<30)
			b, m, _, err2 := to.DigestSome(0, end, 1<<30)
			if err := errors.Join(err, err2); err != nil || a != b || n != m || n == 0 || to.CleanPoints() != k.l.CleanPoints() {
				t.Fatalf("digest %x of %d records, expected %x of %d; %+v; %v", b, m, a, n, to.CleanPoints(), err)
			}
			from = to
		}
	}
}

// copyLog copies a log as a follower does.
func copyLog(t *testing.T, from, to *Log, step int) {
	t.Helper()
	for to.End() < from.End() {
		out, next, _, err := from.ReadForPush(nil, to.End(), step)
		if err != nil {
			t.Fatal(err)
		}
		if to.End() < from.CleanPoints().Verbatim {
			if err := to.RaiseVerbatim(from.CleanPoints().Verbatim); err != nil {
				t.Fatal(err)
			}
		}
		if last, err := to.AppendReplicated(from.LeaderEpoch(), out, testTime); err != nil || last != next-1 {
			t.Fatal(last, next, err)
		}
	}
}

// A log is reset while the cleaner works on it. Its points must not appear in the new log, and its files neither.
func TestResetDuringCleaning(t *testing.T) {
	k := newKeyedLog(t, 1)
	k.write(60)
	k.l.SetCleanGoal(k.ends[50], k.ends[50])
	r, _, err := k.s.beginClean(k.l)
	if err == nil {
		err = errors.Join(r.findLatest(), r.rewrite())
	}
	if err != nil {
		t.Fatal(err)
	}
	if err := k.l.Reset(10); err != nil {
		t.Fatal(err)
	}
	if _, err := r.finish(); !errors.Is(err, errAbandoned) {
		t.Fatal(err)
	}
	if p := k.l.CleanPoints(); p != (CleanPoints{10, 10, 10}) {
		t.Fatalf("%+v", p)
	}
	if err := k.maintain(false); err != nil {
		t.Fatal(err)
	}
	if n := k.files(k.l); n != 0 {
		t.Fatalf("%d files are left", n)
	}
	k.all, k.ends = nil, nil
	k.write(60)
	k.check()
}

// A streamed response reads what was measured, although the cleaner replaces the segments, and batches that were in the WAL
// are written to segments and cleaned too.
func TestSnapshotHoldsWhileCleaned(t *testing.T) {
	for seed := range uint64(10) {
		k := newKeyedLog(t, seed)
		k.write(40)
		if seed%2 == 0 {
			k.materialize(k.l)
		}
		k.write(20)
		_, want, err := records(k.l, 0, 700)
		if err != nil {
			t.Fatal(err)
		}
		snap := k.l.Snapshot()
		e, err := snap.Extent(0, k.l.End(), 1<<30, true)
		if err != nil || e.Bytes != int64(len(want)) {
			t.Fatal(e, err)
		}
		var got []byte
		at := int64(0)
		for i := 10; i < len(k.ends); i += 10 {
			k.l.SetCleanGoal(k.ends[i], k.ends[i-5])
			if err := k.s.cleanRound(); err != nil {
				t.Fatal(err)
			}
			b, err := snap.Read(nil, at, e.End, 900, true)
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, b...)
			if at, err = recordbatch.NextOffset(b, at); err != nil {
				t.Fatal(err)
			}
			k.check()
		}
		for at < e.End {
			b, err := snap.Read(nil, at, e.End, 900, true)
			if err != nil {
				t.Fatal(err)
			}
			got = append(got, b...)
			if at, err = recordbatch.NextOffset(b, at); err != nil {
				t.Fatal(err)
			}
		}
		if !bytes.Equal(got, want) {
			t.Fatalf("seed %d: the snapshot has other batches than before", seed)
		}
		kept := k.files(k.l)
		snap.Release()
		if err := k.s.cleanRound(); err != nil {
			t.Fatal(err)
		}
		if now := k.files(k.l); now >= kept || now != len(*k.l.segs.Load()) {
			t.Fatalf("%d files, %d with the snapshot, %d segments", now, kept, len(*k.l.segs.Load()))
		}
	}
}

// The cleaner finds a flipped bit. It drops nothing, and the log reports the damage (K12).
func TestCleanDamagedSegment(t *testing.T) {
	k := newKeyedLog(t, 4)
	k.write(60)
	k.materialize(k.l)
	mem := k.fs.(*vfs.Mem)
	flipBit(t, mem, (*k.l.segs.Load())[1].Path+segment.LogSuffix, 700)
	k.l.SetCleanGoal(k.ends[50], 0)
	if err := k.s.cleanRound(); !errors.Is(err, ErrCorrupt) {
		t.Fatal(err)
	}
	if err := k.l.Fault(); !errors.Is(err, ErrCorrupt) || k.l.CleanPoints().Clean != 0 {
		t.Fatal(err, k.l.CleanPoints())
	}
	flipBit(t, mem, (*k.l.segs.Load())[1].Path+segment.LogSuffix, 700)
	if err := k.l.RecheckDamage(t.Context()); err != nil {
		t.Fatal(err)
	}
	if _, _, err := records(k.l, 0, 1000); err != nil {
		t.Fatal("the log is not as it was:", err)
	}
}

// The directory of a stopped node is read with its gaps. A segment that lost its tail is damage, not a gap.
func TestInspectCleanedLog(t *testing.T) {
	k := newKeyedLog(t, 5)
	k.write(60)
	k.clean(k.ends[50], k.ends[30])
	_, raw, err := records(k.l, 0, 1000)
	if err != nil {
		t.Fatal(err)
	}
	want := 0
	for range recordbatch.Batches(raw) {
		want++
	}
	digest, _, _, err := k.l.DigestSome(0, k.ends[50], 1<<30)
	if err != nil {
		t.Fatal(err)
	}
	cleaned := (*k.l.segs.Load())[0]
	if err := k.s.Close(); err != nil {
		t.Fatal(err)
	}
	k.s = nil
	mem := k.fs.(*vfs.Mem)
	r := inspected(t, mem)[k.l.ID()]
	if _, n := r.checksum(t); n != want || r.Points.Clean != k.ends[50] || r.Points.Verbatim != k.ends[50] {
		t.Fatalf("%d batches, expected %d; %+v", n, want, r.Points)
	}
	if sum, err := r.Digest(); err != nil || sum != digest || sum == 0 {
		t.Fatalf("digest %x, expected %x: %v", sum, digest, err)
	}
	f, err := mem.OpenFile(cleaned.Path+segment.LogSuffix, os.O_RDWR, 0)
	if err != nil {
		t.Fatal(err)
	}
	h, err := lastBatch(f)
	if err != nil {
		t.Fatal(err)
	}
	if err := f.Truncate(h); err != nil {
		t.Fatal(err)
	}
	if err := inspected(t, mem)[k.l.ID()].Batches(func(BatchSum) error { return nil }); !errors.Is(err, ErrCorrupt) {
		t.Fatal("a lost tail passes for a gap:", err)
	}
	k.open()
	if _, _, err := records(k.s.Get(k.l.ID()), 0, 1000); !errors.Is(err, ErrCorrupt) {
		t.Fatal("a lost tail passes for a gap:", err)
	}
}

// lastBatch returns the position of the last batch in a segment.
func lastBatch(f vfs.File) (at int64, err error) {
	size, err := f.Size()
	if err != nil {
		return 0, err
	}
	b := make([]byte, size)
	if _, err := f.ReadAt(b, 0); err != nil {
		return 0, err
	}
	for x := range recordbatch.Batches(b) {
		at = size - int64(len(b))
		b = b[len(x.Bytes):]
	}
	return at, nil
}

// Some batches claim a max timestamp that none of their records has. The search continues however many there are (K9).
func TestSearchTimeOverOldMaxima(t *testing.T) {
	f := newFixture(t, vfs.NewMem(), nil)
	l := f.create(testID(1, 0))
	for i := range int64(300) {
		b := leaderBatch(i, 0, 1, 10)
		recordbatch.SetTimestamps(b, false, testTime+5000)
		f.replicate(l, 0, b)
	}
	b := makeBatch(1, 10, testTime+5000, nil)
	recordbatch.PatchBaseOffset(b, 300)
	recordbatch.PatchLeaderEpoch(b, 0)
	f.replicate(l, 0, b)
	f.settle(l)
	if got, err := l.OffsetForTime(testTime + 4000); err != nil || got.Offset != 300 {
		t.Fatal(got, err)
	}
}

// A topic with both policies: segments that compaction has emptied do not stop retention (K10).
func TestRetentionOfCleanedLog(t *testing.T) {
	f := newFixture(t, vfs.NewMem(), nil)
	l := f.create(testID(1, 0))
	cfg := DefaultLogConfig()
	cfg.SegmentBytes, cfg.RetentionMs = 150, 1000
	l.SetConfig(cfg)
	if err := l.RaiseVerbatim(100); err != nil {
		t.Fatal(err)
	}
	f.replicate(l, 0, recordbatch.AppendGap(nil, 0, 99, 0), leaderBatch(100, 0, 1, 100), leaderBatch(101, 0, 1, 100), leaderBatch(102, 0, 1, 100))
	f.settle(l)
	f.materialize(l)
	pieces, err := l.pieces(&cfg, l.readFiledPieces())
	if got := expired(pieces, &cfg, l.HighWatermark(), testTime+1_000_000_000, true); got != 103 || err != nil {
		t.Errorf("retention deletes up to %d: %v", got, err)
	}
}

// Empty batches are accepted only below the verbatim point.
func TestGapAboveVerbatimPoint(t *testing.T) {
	f := newFixture(t, vfs.NewMem(), nil)
	l := f.create(testID(1, 0))
	gap := recordbatch.AppendGap(nil, 0, 9, 0)
	if _, err := l.AppendReplicated(0, gap, testTime); !errors.Is(err, ErrBadBatch) {
		t.Fatal(err)
	}
	if err := l.RaiseVerbatim(10); err != nil {
		t.Fatal(err)
	}
	f.replicate(l, 0, gap)
	f.reopen()
	if l = f.s.Get(testID(1, 0)); l.End() != 10 || l.CleanPoints().Verbatim != 10 {
		t.Fatal(l.End(), l.CleanPoints())
	}
	if b, err := l.Read(nil, 0, 10, 1000, true); err != nil || len(b) != 0 {
		t.Fatal(len(b), err)
	}
}

// A leader moves the clean point when enough of the log is dirty, up to the last batch at most.
func TestNextClean(t *testing.T) {
	now := time.UnixMilli(testTime)
	k := newKeyedLog(t, 6)
	cfg := k.l.Config()
	k.write(50)
	last := k.ends[48]
	if clean, ok := k.l.NextClean(now); !ok || clean != last {
		t.Fatal(clean, ok, last)
	}
	k.clean(last, 0)
	k.write(2)
	cfg.MinCleanableRatio = 1
	k.l.SetConfig(cfg)
	if clean, ok := k.l.NextClean(now); ok {
		t.Fatal("a part of the log is clean", clean)
	}
	cfg.MinCleanableRatio = 0
	k.l.SetConfig(cfg)
	if clean, ok := k.l.NextClean(now); !ok || clean != k.ends[50] {
		t.Fatal(clean, ok)
	}
	k.write(50)
	cfg.MinCompactionLagMs = 1000
	k.l.SetConfig(cfg)
	young := k.ends[70] // the first record that is too young; records are 10 ms apart
	if clean, ok := k.l.NextClean(time.UnixMilli(testTime + young*10 + 1000 - 5)); !ok || clean != young {
		t.Fatal(clean, ok, young)
	}
	cfg.MinCompactionLagMs, cfg.MinCleanableRatio, cfg.MaxCompactionLagMs = 0, 1, 60_000
	k.l.SetConfig(cfg)
	if clean, ok := k.l.NextClean(now); ok {
		t.Fatal(clean)
	}
	if clean, ok := k.l.NextClean(now.Add(2 * time.Minute)); !ok || clean != k.ends[len(k.ends)-2] {
		t.Fatal(clean, ok)
	}
	cfg.Compact = false
	k.l.SetConfig(cfg)
	if _, ok := k.l.NextClean(now.Add(2 * time.Minute)); ok {
		t.Fatal("the topic is not compacted")
	}
}

// With damaged bytes anywhere in a cleaned segment, a reader gets the right records or ErrCorrupt.
func FuzzReadCleanedSegment(f *testing.F) {
	f.Add(uint64(1), int64(100), byte(1))
	f.Add(uint64(2), int64(15), byte(128))
	f.Add(uint64(3), int64(3), byte(7))
	f.Fuzz(func(t *testing.T, seed uint64, at int64, flip byte) {
		k := newKeyedLog(t, seed%64)
		k.write(40)
		k.clean(k.ends[35], k.ends[20])
		want, _, err := records(k.l, 0, 1000)
		if err != nil {
			t.Fatal(err)
		}
		s := (*k.l.segs.Load())[0]
		file, err := k.fs.OpenFile(s.Path+segment.LogSuffix, os.O_RDWR, 0)
		if err != nil {
			t.Fatal(err)
		}
		whole := make([]byte, s.Size.Load())
		if _, err := file.ReadAt(whole, 0); err != nil {
			t.Fatal(err)
		}
		if at = max(at, -at) % s.Size.Load(); at < 0 || flip == 0 {
			return
		}
		begin := int64(0)
		for x := range recordbatch.Batches(whole) {
			if at < begin+int64(len(x.Bytes)) {
				break
			}
			begin += int64(len(x.Bytes))
		}
		if p := at - begin; p < 8 || p >= 12 && p < 16 { // offset and epoch are only in the checksum of the segment
			at = begin + 20
		}
		b := [1]byte{whole[at]}
		b[0] ^= flip
		if _, err := file.WriteAt(b[:], at); err != nil {
			t.Fatal(err)
		}
		got, _, err := records(k.l, 0, 1000)
		if err == nil && !slices.Equal(got, want) || err != nil && !errors.Is(err, ErrCorrupt) {
			t.Fatalf("%d records, expected %d: %v", len(got), len(want), err)
		}
	})
}

// A partition is dropped, or its log start passes all segments, while the cleaner works on it. Neither is an error.
func TestDropDuringCleaning(t *testing.T) {
	for _, change := range []func(k *keyedLog) error{
		func(k *keyedLog) error { return k.s.Drop(k.l.ID()) },
		func(k *keyedLog) error { return errors.Join(k.l.AdvanceStart(k.l.End()), k.s.trimPending()) },
	} {
		k := newKeyedLog(t, 1)
		k.write(60)
		k.l.SetCleanGoal(k.ends[50], 0)
		r, _, err := k.s.beginClean(k.l)
		if err == nil {
			err = r.findLatest()
		}
		if err != nil {
			t.Fatal(err)
		}
		segs, err := r.cleanable()
		if err != nil {
			t.Fatal(err)
		}
		r.list = segs
		w, err := r.create(segs[0])
		if err == nil {
			err = r.copySegment(w, segs[0])
		}
		if err != nil {
			t.Fatal(err)
		}
		if err := change(k); err != nil {
			t.Fatal(err)
		}
		if err := errors.Join(w.finish(segs[0].End.Load()), r.publish(w, segs[:1])); r.outcome(err) != nil || err == nil {
			t.Fatal(err)
		}
		if err := k.s.cleanRound(); err != nil {
			t.Fatal(err)
		}
		if n := k.files(k.l); n > 1 {
			t.Fatalf("%d files are left", n)
		}
	}
}

package partition

import (
	"io/fs"
	"math/rand/v2"
	"path/filepath"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// The log has more than is written to a segment at once, in batches of all sizes. Bytes that are held back, so that
// writes end at page boundaries, are written next time, in the same segment, or before it is sealed.
func TestMaterializeManyWrites(t *testing.T) {
	f := newFixture(t, vfs.NewMem(), func(o *StoreOptions) { o.WAL.SlotBytes, o.WAL.MaxBytes, o.WAL.RingBytes = 1<<20, 16<<20, 1<<20 })
	l := f.create(testID(1, 0))
	cfg := l.Config()
	cfg.SegmentBytes = 3*writeBytes + 12_345
	l.SetConfig(cfg)
	rng := rand.New(rand.NewPCG(1, 1))
	var want []byte
	for range 12 {
		for n := 0; n < 2*writeBytes+rng.IntN(writeBytes); {
			size := rng.IntN(2000)
			if rng.IntN(3) == 0 {
				size = rng.IntN(writeBytes / 2)
			}
			b := makeBatch(1, size, testTime, nil)
			f.append(l, b)
			want = append(want, b...)
			n += len(b)
		}
		f.settle(l)
		f.materialize(l)
		if l.segEnd.Load() != l.End() {
			t.Fatal("not all is in segments")
		}
		f.mustRead(l, want)
		if err := f.maintain(false); err != nil { // makes room in the WAL
			t.Fatal(err)
		}
	}
	if n := len(*l.segs.Load()); n < 5 {
		t.Fatalf("only %d segments", n)
	}
	f.reopen()
	f.mustRead(f.s.Get(l.ID()), want)
}

// Tails go to segments as fast as records arrive, not a whole slot at once.
func TestMaterializeOnlyTheExcess(t *testing.T) {
	const slot, batch = 4 * turnBytes, 128 << 10
	f := newFixture(t, vfs.NewMem(), func(o *StoreOptions) { o.WAL.SlotBytes, o.WAL.MaxBytes, o.WAL.RingBytes = slot, 8*slot, 1<<20 })
	logs := []*Log{f.create(testID(1, 0)), f.create(testID(1, 1))}
	var want [2][]byte
	for i := range 2 * slot / batch {
		b := leaderBatch(int64(i/2), 1, 1, batch)
		f.replicate(logs[i%2], 1, b)
		want[i%2] = append(want[i%2], b...)
		f.settle(logs...)
		f.s.countedAt = time.Time{}
		before := f.s.viewBytes.Load()
		if err := f.s.materializeReady(); err != nil {
			t.Fatal(err)
		}
		if left := f.s.viewBytes.Load(); before-left > turnBytes+2*batch || left > slot+turnBytes {
			t.Fatalf("batch %d: %d of %d bytes are left in the WAL", i, left, before)
		}
	}
	for i, l := range logs {
		if l.segEnd.Load() == 0 {
			t.Errorf("log %d had no turn", i)
		}
		f.mustRead(l, want[i])
	}
}

// evictingFS counts the bytes of segments that are removed from the page cache.
type evictingFS struct {
	vfs.FS
	bytes int64
}

type evictingFile struct {
	vfs.File
	fs *evictingFS
}

func (e *evictingFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := e.FS.OpenFile(name, flag, perm)
	if filepath.Ext(name) == ".wal" {
		return f, err
	}
	return evictingFile{f, e}, err
}

func (f evictingFile) Evict(_, n int64) { f.fs.bytes += n }

func TestOnlyUnreadSegmentsLeaveTheCache(t *testing.T) {
	for _, tt := range []struct {
		name                    string
		leads, fetched, compact bool
		want                    int64
	}{
		{name: "follower", want: 3 * writeAlign},
		{name: "leader", leads: true},
		{name: "follower with a consumer", fetched: true},
		{name: "compacted follower", compact: true},
	} {
		disk := &evictingFS{FS: vfs.NewMem()}
		f := newFixture(t, disk, nil)
		l := f.create(testID(1, 0))
		cfg := l.Config()
		cfg.Compact, cfg.SegmentBytes = tt.compact, 1<<20
		l.SetConfig(cfg)
		l.SetLeading(tt.leads)
		for i := range int64(4) {
			f.replicate(l, 1, leaderBatch(i, 1, 1, writeAlign))
			f.settle(l)
			if tt.fetched {
				s := l.Snapshot()
				if _, err := s.Read(nil, i, i+1, 1, true); err != nil {
					t.Fatal(err)
				}
				s.Release()
			}
			f.materialize(l)
		}
		if disk.bytes != tt.want {
			t.Errorf("%s: %d bytes evicted, want %d", tt.name, disk.bytes, tt.want)
		}
	}
}

package partition

import (
	"bytes"
	"errors"
	"io/fs"
	"math/rand/v2"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// meteredFS counts the bytes that are read from the files of segments, and the changes to them.
type meteredFS struct {
	vfs.FS
	read, changes atomic.Int64
	onRead        func() // optional
}

type meteredFile struct {
	vfs.File
	fs *meteredFS
}

func (m *meteredFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := m.FS.OpenFile(name, flag, perm)
	if err != nil || !strings.Contains(name, "/topics/") {
		return f, err
	}
	return meteredFile{f, m}, nil
}

func (f meteredFile) ReadAt(p []byte, at int64) (int, error) {
	if f.fs.read.Add(int64(len(p))); f.fs.onRead != nil {
		f.fs.onRead()
	}
	return f.File.ReadAt(p, at)
}

func (f meteredFile) WriteAt(p []byte, at int64) (int, error) {
	f.fs.changes.Add(1)
	return f.File.WriteAt(p, at)
}

func (f meteredFile) Truncate(size int64) error {
	f.fs.changes.Add(1)
	return f.File.Truncate(size)
}

// indexedLog is a log with one record in each batch, all in segments.
type indexedLog struct {
	*fixture
	disk  *meteredFS
	cfg   LogConfig
	l     *Log
	times []int64 // by offset
}

const indexedBatch = 80 // bytes, about

func newIndexedLog(t *testing.T, segmentBytes, interval int64) *indexedLog {
	x := &indexedLog{disk: &meteredFS{FS: vfs.NewMem()}, cfg: DefaultLogConfig()}
	x.fixture = newFixture(t, x.disk, func(o *StoreOptions) {
		o.WAL.MaxBytes, o.Now = 8<<20, func() time.Time { return time.UnixMilli(testTime) }
	})
	x.cfg.SegmentBytes, x.cfg.IndexIntervalBytes = segmentBytes, interval
	x.l = x.create(testID(1, 0))
	x.l.SetConfig(x.cfg)
	return x
}

func (x *indexedLog) add(n int, timeOf func(offset int64) int64) {
	for range n {
		b := recordbatch.NewBuilder()
		x.times = append(x.times, timeOf(x.l.End()))
		b.Append(x.times[x.l.End()], nil, []byte("0123456789ab"))
		batch, err := b.Build(recordbatch.None)
		if err != nil {
			x.t.Fatal(err)
		}
		x.append(x.l, batch)
	}
	x.settle(x.l)
	x.materialize(x.l)
}

func rising(offset int64) int64 { return testTime + offset }

func (x *indexedLog) restart() {
	x.reopen()
	x.l = x.s.Get(x.l.ID())
	x.l.SetConfig(x.cfg)
}

// checkAt compares a read of an offset, and a search for its time, with what was appended.
func (x *indexedLog) checkAt(offset int64) {
	x.t.Helper()
	want := x.l.Start()
	for x.times[want] < x.times[offset] {
		want++
	}
	if got, err := x.l.OffsetForTime(x.times[offset]); err != nil || got.Offset != want {
		x.t.Fatalf("time of offset %d is first at %d, found %+v: %v", offset, want, got, err)
	}
	b, err := x.l.Read(nil, offset, x.l.End(), 1, true)
	if h, crcErr := recordbatch.VerifyCRC(b); err != nil || crcErr != nil || h.BaseOffset != offset {
		x.t.Fatalf("read at %d gave %+v: %v, %v", offset, h, err, crcErr)
	}
	e, err := x.l.Extent(offset, x.l.End(), 10*len(b), false)
	if n := min(10, x.l.End()-offset); err != nil || e.End != offset+n || e.Bytes != n*int64(len(b)) {
		x.t.Fatalf("extent at %d is %+v: %v", offset, e, err)
	}
}

// Each segment has 100 KB of indexes. Whatever uses it first after a start reads a few blocks, and holds no lock of the log
// meanwhile.
func TestFirstUseReadsLittleOfEachSegment(t *testing.T) {
	const segments, batches, perSegment = 3, 5000, 16 << 10
	x := newIndexedLog(t, batches*indexedBatch, 0)
	x.add(segments*batches-100, rising)
	if err := x.l.AdvanceStart(10); err != nil {
		t.Fatal(err)
	}
	x.state(x.l)
	last := x.l.End() - 1
	uses := map[string]func(){
		"search by time": func() { x.checkAt(last) },
		"largest timestamp": func() {
			if got, err := x.l.MaxTimestamp(); err != nil || got.Offset != last {
				t.Fatal(got, err)
			}
		},
		"retention": func() {
			if err := x.s.retain(x.l, testTime, true); err != nil || x.l.Start() != 10 {
				t.Fatal(x.l.Start(), err)
			}
		},
	}
	for name, use := range uses {
		x.restart()
		x.disk.read.Store(0)
		x.disk.changes.Store(0)
		x.disk.onRead = func() {
			if !x.s.maint.TryLock() || !x.l.mu.TryLock() {
				panic(name + " reads under a lock") // the locks are in no state for a cleanup
			}
			x.l.mu.Unlock()
			x.s.maint.Unlock()
		}
		use()
		x.disk.onRead = nil
		if n, changes := x.disk.read.Load(), x.disk.changes.Load(); n == 0 || n > segments*perSegment || changes > 0 {
			t.Errorf("%s read %d bytes of %d segments and made %d changes", name, n, segments, changes)
		}
	}
	x.add(50, rising) // no State names these, so the next start cuts them off, and the indexes are too long
	x.restart()
	x.disk.read.Store(0)
	x.add(1, rising)
	if n := x.disk.read.Load(); n > perSegment {
		t.Errorf("continuing a segment read %d bytes", n)
	}
	x.checkAt(x.l.End() - 20)
}

// Random damage anywhere in the indexes changes no answer, whether it is there at the start or comes later.
func TestDamagedIndexGivesNoWrongAnswer(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 1))
	x := newIndexedLog(t, 60*indexedBatch, 2*indexedBatch)
	x.add(110, func(offset int64) int64 { return testTime + 10*offset + []int64{0, 0, 0, -35, 200}[rng.IntN(5)] })
	x.state(x.l)
	intact := map[string][]byte{}
	var names []string
	for _, s := range *x.l.segs.Load() {
		for _, name := range []string{s.Path + segment.IndexSuffix, s.Path + segment.TimeSuffix} {
			b, err := vfs.ReadFile(x.fs, name)
			if err != nil {
				t.Fatal(err)
			}
			intact[name], names = b, append(names, name)
		}
	}
	largest := int64(0)
	for offset, ts := range x.times {
		if ts > x.times[largest] {
			largest = int64(offset)
		}
	}
	for round := range seeds(t, 100) {
		for name, b := range intact {
			damage(t, x.fs, name, 0, b)
		}
		x.restart()
		if round%3 == 0 {
			x.checkAt(largest)
		}
		name := names[rng.IntN(len(names))]
		good := intact[name]
		at := rng.IntN(len(good))
		if rng.IntN(2) == 0 { // the last entries decide the largest timestamp
			at = len(good) - 1 - rng.IntN(2*segment.TimeEntry)
		}
		bad := bytes.Clone(good[at:min(at+1+rng.IntN(100), len(good))])
		switch rng.IntN(4) {
		case 0:
			clear(bad)
		case 1:
			copy(bad, good[rng.IntN(len(good)):])
		default:
			bad[0] ^= 1 << rng.IntN(8)
		}
		damage(t, x.fs, name, int64(at), bad)
		if got, err := x.l.MaxTimestamp(); err != nil || got.Offset != largest {
			t.Fatalf("round %d: largest timestamp at %+v, expected %d: %v", round, got, largest, err)
		}
		for _, offset := range rng.Perm(len(x.times)) {
			x.checkAt(int64(offset))
		}
	}
}

// A crash leaves a hole in the indexes of the last segment. The first search that meets it repairs them, except while the
// segment is written.
func TestHoleInAnIndexIsRepaired(t *testing.T) {
	x := newIndexedLog(t, 1<<20, 0)
	x.add(4000, rising)
	x.state(x.l)
	x.restart()
	segs, err := x.l.segments()
	if err != nil {
		t.Fatal(err)
	}
	damage(t, x.fs, segs[0].Path+segment.IndexSuffix, 500*segment.IndexEntry, make([]byte, 3000*segment.IndexEntry))
	segs[0].SetGrowing(true)
	x.disk.changes.Store(0)
	if x.checkAt(3000); x.disk.changes.Load() > 0 {
		t.Fatal("the indexes were changed under their writer")
	}
	segs[0].SetGrowing(false)
	x.checkAt(3000)
	x.add(100, rising)
	x.state(x.l)
	x.restart()
	x.disk.read.Store(0)
	x.checkAt(3000)
	if n := x.disk.read.Load(); n > 64<<10 {
		t.Errorf("%d bytes read after the repair", n)
	}
	x.checkAt(4050)
}

// A damaged batch looks like a wrong entry. The indexes stay, so that the batches after it can be read, and the segment is not
// scanned again for each read.
func TestDamagedBatchKeepsTheIndexes(t *testing.T) {
	for _, offset := range []int64{2000, 3998} {
		x := newIndexedLog(t, 1<<20, 0)
		x.add(4000, rising)
		x.state(x.l)
		s := (*x.l.segs.Load())[0]
		damage(t, x.fs, s.Path+segment.LogSuffix, offset*s.Size.Load()/4000, make([]byte, recordbatch.HeaderSize))
		x.restart()
		for range 2 {
			x.disk.read.Store(0)
			if _, err := x.l.Read(nil, offset, 4000, 1, true); !errors.Is(err, ErrCorrupt) {
				t.Fatal(err)
			}
		}
		if n := x.disk.read.Load(); n > 16<<10 {
			t.Errorf("the second read of the damage took %d bytes", n)
		}
		for _, at := range []int64{offset - 1, offset + 1} {
			if b, err := x.l.Read(nil, at, 4000, 1, true); err != nil || len(b) == 0 {
				t.Errorf("damage at %d, read at %d: %v", offset, at, err)
			}
		}
	}
}

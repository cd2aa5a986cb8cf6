package partition

import (
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// withTails creates n partitions of one topic, each with a committed batch of about size bytes. All have the same bytes.
func (f *fixture) withTails(n, size int) (logs []*Log, batch []byte) {
	f.t.Helper()
	batch = makeBatch(1, size, testTime, nil)
	for p := range int32(n) {
		logs = append(logs, f.create(testID(1, p)))
		f.append(logs[p], batch)
	}
	f.settle(logs...)
	return logs, batch
}

// writeAndSave writes logs to segments, and makes States that name these durable.
func (f *fixture) writeAndSave(logs []*Log) error {
	if err := f.s.writeTails(logs); err != nil {
		return err
	}
	_, err := f.s.SaveHighWatermarks(logs, allBytes)
	return err
}

func isSegmentSync(op vfs.Op, path string) bool {
	return op&(vfs.OpSync|vfs.OpSyncDir) != 0 && !strings.Contains(path, "/wal")
}

// Whatever asks for first segments, each costs little more than two syncs, and these overlap as far as the limit on open
// segments allows.
func TestFirstSegmentsAreSyncedTogether(t *testing.T) {
	const logs, syncTime = 2 * groupLogs, time.Millisecond
	recycle := func(s *Store) error { _, err := s.recycleOldest(); return err }
	for _, tt := range []struct {
		name                 string
		size, open, together int
		indexBytes           int64
		step                 func(*Store) error
	}{
		{name: "recycling", size: 2000, open: 512, together: groupLogs, step: recycle},
		{name: "few descriptors", size: 2000, open: 8, together: 2, step: recycle},
		{name: "index too large", size: 2000, open: 512, together: groupLogs, indexBytes: 1, step: (*Store).materializeReady},
		{name: "large tails", size: readyBytes, open: 512, together: groupBytes / readyBytes, indexBytes: 1, step: (*Store).writeLargeTails},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var mu sync.Mutex
				var syncs, running, most int
				disk := vfs.NewFaulty(vfs.NewMem())
				disk.Before = func(op vfs.Op, path string) {
					if !isSegmentSync(op, path) {
						return
					}
					mu.Lock()
					syncs, running = syncs+1, running+1
					most = max(most, running)
					mu.Unlock()
					time.Sleep(syncTime)
					mu.Lock()
					running--
					mu.Unlock()
				}
				f := newFixture(t, disk, func(o *StoreOptions) {
					o.WAL.SlotBytes, o.WAL.MaxBytes, o.WAL.RingBytes = 1<<20, 32<<20, 1<<20
					o.MaxOpenSegments, o.MaxIndexBytes, o.CarryBytes = tt.open, tt.indexBytes, 1000
				})
				all, batch := f.withTails(logs, tt.size)
				other := f.create(testID(2, 0)) // seals the first slot; it stays uncommitted
				for range 5 {
					f.append(other, makeBatch(1, 240_000, testTime, nil))
				}
				f.settle()
				syncs = 0
				began := time.Now()
				if err := tt.step(f.s); err != nil {
					t.Fatal(err)
				}
				inSeries := int(time.Since(began) / syncTime)
				if syncs > 2*logs+logs/3 || most < tt.together || most > f.s.opts.writers() || inSeries > 3*logs/tt.together {
					t.Errorf("%d syncs, at most %d at once, %d in series", syncs, most, inSeries)
				}
				for _, l := range all {
					if l.segEnd.Load() != 1 {
						t.Fatalf("%s has no segment", l.ID())
					}
					f.mustRead(l, batch)
				}
			})
		})
	}
}

// Many partitions grow evenly, and none reaches readyBytes. They are written a few at a time, so that little is left for
// recycling, and not more often than recycling would write them.
func TestSmallTailsAreWrittenBeforeTheWALIsFull(t *testing.T) {
	const logs, walBytes, batchBytes = 40, 16 << 20, 16_000
	var syncs atomic.Int64
	disk := vfs.NewFaulty(vfs.NewMem())
	disk.Before = func(op vfs.Op, path string) {
		if op == vfs.OpSync && isSegmentSync(op, path) {
			syncs.Add(1)
		}
	}
	f := newFixture(t, disk, func(o *StoreOptions) { o.WAL.SlotBytes, o.WAL.MaxBytes, o.CarryBytes = 1<<20, walBytes, 1000 })
	all, batch := f.withTails(logs, batchBytes)
	most := int64(0)
	for i := range walBytes / batchBytes {
		f.append(all[i%logs], slices.Clone(batch))
		if i%4 != 0 {
			continue
		}
		f.settle(all...)
		f.s.countedAt = time.Time{}
		before := syncs.Load()
		if err := f.s.maintain(); err != nil {
			t.Fatal(err)
		}
		most = max(most, syncs.Load()-before)
	}
	if n := syncs.Load(); most > logs/2 || n < logs || n > 3*logs {
		t.Errorf("%d segment writes, up to %d in one round", n, most)
	}
}

// The power fails before each call of a group, and after it. Every log has a State with its segment as soon as that is
// published.
func TestPowerFailsWhileAGroupIsWritten(t *testing.T) {
	mem := vfs.NewMem()
	disk := vfs.NewFaulty(mem)
	var mu sync.Mutex
	var crashed []*vfs.Mem
	var armed atomic.Bool
	rng := rand.New(rand.NewPCG(1, 1))
	disk.Before = func(op vfs.Op, path string) {
		if armed.Load() && op&(vfs.OpSync|vfs.OpSyncDir|vfs.OpWrite) != 0 {
			mu.Lock()
			defer mu.Unlock()
			crashed = append(crashed, mem.Crash(rng))
		}
	}
	f := newFixture(t, disk, func(o *StoreOptions) { o.WAL.SlotBytes, o.WAL.MaxBytes, o.WAL.ZeroStep = 64<<10, 512<<10, 8<<10 })
	if err := mem.SyncDir("/"); err != nil {
		t.Fatal(err)
	}
	logs, batch := f.withTails(8, 1000)
	armed.Store(true)
	if err := f.writeAndSave(logs); err != nil {
		t.Fatal(err)
	}
	armed.Store(false)
	mu.Lock()
	defer mu.Unlock()
	filed := 0
	for _, disk := range append(crashed, mem.CrashWith(func(int) int { return 0 })) {
		after := newFixture(t, disk, func(o *StoreOptions) { o.WAL = f.opts.WAL })
		for _, l := range logs {
			after.mustRead(after.s.Get(l.ID()), batch)
			filed += int(after.s.Get(l.ID()).segEnd.Load())
		}
	}
	if len(crashed) < 4*len(logs) || filed < len(logs) {
		t.Fatalf("%d power failures, %d logs were read from segments", len(crashed), filed)
	}
}

// Each call of a group finds the disk full, in turn. Nothing is lost, and the next attempt finishes the work.
func TestFullDiskInAGroup(t *testing.T) {
	for skip := 0; ; skip++ {
		disk := vfs.NewFaulty(vfs.NewMem())
		f := newFixture(t, disk, func(o *StoreOptions) { o.WAL.SlotBytes, o.WAL.ZeroStep = 64<<10, 8<<10 })
		logs, batch := f.withTails(4, 1000)
		rule := disk.Inject(vfs.Rule{Ops: vfs.OpMkdir | vfs.OpOpen | vfs.OpWrite | vfs.OpSync | vfs.OpSyncDir, Pattern: "*[^l]",
			Skip: skip, Times: 1, Err: syscall.ENOSPC}) // not the WAL
		err := f.s.writeTails(logs)
		rule.Remove()
		if vfs.OutOfSpace(err) != (rule.Hits() > 0) {
			t.Fatalf("call %d: %v after %d faults", skip, err, rule.Hits())
		}
		if err := f.writeAndSave(logs); err != nil {
			t.Fatalf("call %d: %v", skip, err)
		}
		f.reopen()
		for _, l := range f.s.All() {
			if f.mustRead(l, batch); l.segEnd.Load() != 1 {
				t.Fatalf("call %d: %s has no segment", skip, l.ID())
			}
		}
		if rule.Hits() == 0 {
			if skip < 8*len(logs) {
				t.Fatalf("only %d calls were tried", skip)
			}
			return
		}
	}
}

// One writer of a group finds no descriptor, which is temporary. That must not hide the I/O error of another.
func TestWorstErrorOfAGroupCounts(t *testing.T) {
	for _, errs := range [][2]error{{syscall.EMFILE, syscall.EIO}, {syscall.EIO, syscall.ENOSPC}} {
		disk := vfs.NewFaulty(vfs.NewMem())
		var fatal error
		f := newFixture(t, disk, func(o *StoreOptions) { o.WAL.OnFatal = func(err error) { fatal = err } })
		logs, _ := f.withTails(3, 1000)
		disk.Inject(vfs.Rule{Ops: vfs.OpMkdir, Pattern: "0", Err: errs[0]})
		disk.Inject(vfs.Rule{Ops: vfs.OpMkdir, Pattern: "1", Err: errs[1]})
		f.s.failed(f.s.writeTails(logs))
		if !errors.Is(fatal, syscall.EIO) || logs[2].segEnd.Load() != 1 {
			t.Errorf("%v: fatal is %v, the intact log has segments up to %d", errs, fatal, logs[2].segEnd.Load())
		}
	}
}

// A Reset leaves a log in the list of larger tails, and its next appends add it again.
func TestLogHasOneTurnInAGroup(t *testing.T) {
	f := newFixture(t, vfs.NewMem(), nil)
	logs, _ := f.withTails(2, 1000)
	var g group
	for _, l := range []*Log{logs[0], logs[1], logs[0]} {
		g.add(l, allBytes)
	}
	if len(g.turns) != 2 {
		t.Fatalf("%d turns", len(g.turns))
	}
}

func TestKeptBuffersAreBounded(t *testing.T) {
	var b bufferList
	for range maxWriters {
		b.put(make([]byte, 1, writeBytes))
	}
	kept := 0
	for buf := b.take(); buf != nil; buf = b.take() {
		if kept += cap(buf); len(buf) > 0 {
			t.Fatal("a buffer is not empty")
		}
	}
	if kept != keptBufferBytes || b.bytes != 0 {
		t.Fatalf("%d bytes were kept, %d are left", kept, b.bytes)
	}
}

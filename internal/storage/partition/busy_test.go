package partition

import (
	"bytes"
	"fmt"
	"io/fs"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// countingFS counts the bytes that are written, and the open files of segments.
type countingFS struct {
	vfs.FS
	written, open, mostOpen atomic.Int64
}

type countingFile struct {
	vfs.File
	fs      *countingFS
	segment bool
}

func (c *countingFS) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := c.FS.OpenFile(name, flag, perm)
	if err != nil {
		return nil, err
	}
	file := &countingFile{File: f, fs: c, segment: strings.Contains(name, "/topics/")}
	if file.segment {
		c.mostOpen.Store(max(c.mostOpen.Load(), c.open.Add(1)))
	}
	return file, nil
}

func (f *countingFile) WriteAt(p []byte, at int64) (int, error) {
	f.fs.written.Add(int64(len(p)))
	return f.File.WriteAt(p, at)
}

func (f *countingFile) Close() error {
	if f.segment {
		f.fs.open.Add(-1)
	}
	return f.File.Close()
}

// busyStore is a store that may place, with one log. Syncs take a millisecond of fake time, so nothing becomes durable before
// the test waits.
type busyStore struct {
	*fixture
	mem     *vfs.Mem
	disk    *vfs.Faulty
	counted *countingFS
	onRead  atomic.Pointer[func()] // called once, before the next read of a segment
	l       *Log
	want    map[ID][]byte
	batches int64
}

func tinyThresholds(o *StoreOptions) {
	o.Place = PlaceOptions{BusyBytes: 1, PendingBytes: 1, BatchBytes: 500}
}

func withBusyStore(t *testing.T, edit func(*StoreOptions), test func(t *testing.T, b *busyStore)) {
	synctest.Test(t, func(t *testing.T) {
		b := &busyStore{mem: vfs.NewMem(), want: map[ID][]byte{}}
		b.counted = &countingFS{FS: b.mem}
		b.disk = vfs.NewFaulty(b.counted)
		b.disk.Before = func(op vfs.Op, path string) {
			if op == vfs.OpSync {
				time.Sleep(time.Millisecond)
			}
			if op == vfs.OpRead && strings.HasSuffix(path, segment.LogSuffix) {
				if fn := b.onRead.Swap(nil); fn != nil {
					(*fn)()
				}
			}
		}
		b.fixture = newFixture(t, b.disk, edit)
		b.s.SetPlacing(true)
		b.l = b.create(testID(1, 0))
		test(t, b)
	})
}

// add appends n batches with a record of size bytes, and returns how many bytes were placed.
func (b *busyStore) add(l *Log, n, size int) int64 {
	b.t.Helper()
	before := b.s.PlacedBytes()
	for range n {
		b.batches++
		builder := recordbatch.NewBuilder()
		builder.Append(testTime+b.batches, []byte("k"), bytes.Repeat([]byte{byte(b.batches)}, size))
		batch, err := builder.Build(recordbatch.None)
		if err != nil {
			b.t.Fatal(err)
		}
		b.append(l, batch)
		b.want[l.id] = append(b.want[l.id], batch...)
	}
	return b.s.PlacedBytes() - before
}

// publish commits logs, and runs the step of the maintenance that publishes placed batches and begins placing.
func (b *busyStore) publish(logs ...*Log) {
	b.t.Helper()
	b.settle(logs...)
	if err := b.s.publishBusy(); err != nil {
		b.t.Fatal(err)
	}
	b.settle()
}

// begin appends to the log until it places. It returns with everything in segments.
func (b *busyStore) begin() {
	b.t.Helper()
	for range 5 {
		placed := b.add(b.l, 2, 1000)
		if b.publish(b.l); placed > 0 {
			return
		}
	}
	b.t.Fatal("the log does not place")
}

// tail appends batches that must be placed, and makes them durable without committing them. It returns the file, and the
// position of the first.
func (b *busyStore) tail(n int) (path string, position int64) {
	b.t.Helper()
	position = b.l.active.bytes + b.l.viewBytes
	if b.add(b.l, 1, 10); b.add(b.l, n, 1000) < int64(n)*1000 {
		b.t.Fatal("the batches were not placed")
	}
	b.settle()
	return segment.New(b.l.dir(), b.l.active.base).Path + segment.LogSuffix, position + smallBatchBytes
}

const segmentPattern = "0*" + segment.LogSuffix

// smallBatchBytes is the size of a batch of add with 10 bytes.
const smallBatchBytes = recordbatch.HeaderSize + 18

func (b *busyStore) restart() {
	b.reopen()
	b.s.SetPlacing(true)
	b.l = b.s.Get(b.l.id)
}

func (b *busyStore) fileSize(path string) int64 {
	b.t.Helper()
	info, err := b.mem.Stat(path)
	if err != nil {
		b.t.Fatal(err)
	}
	return info.Size()
}

// verify reads all logs, and again after everything is in segments and the store was restarted.
func (b *busyStore) verify() {
	b.t.Helper()
	for id, want := range b.want {
		l := b.s.Get(id)
		b.mustRead(l, want)
		b.settle(l)
		b.materialize(l)
		b.state(l)
	}
	b.restart()
	for id, want := range b.want {
		b.mustRead(b.s.Get(id), want)
	}
	if err := checkSealed(b.s, segment.MaxBytes); err != nil {
		b.t.Fatal(err)
	}
}

// W1, with the default thresholds.
func TestOnlyBusyLogsPlaceLargeBatches(t *testing.T) {
	roomy := func(o *StoreOptions) {
		o.WAL.SlotBytes, o.WAL.MaxBytes, o.WAL.ZeroStep, o.WAL.RingBytes = 4<<20, 32<<20, 4<<20, 4<<20
	}
	withBusyStore(t, roomy, func(t *testing.T, b *busyStore) {
		expect := func(what string, places bool, n, size int) {
			t.Helper()
			if placed := b.add(b.l, n, size); (placed > 0) != places {
				t.Fatalf("%s: %d bytes were placed", what, placed)
			}
			b.publish(b.l)
		}
		for range 4 {
			expect("never 256 KiB waiting", false, 3, 64<<10)
		}
		expect("before the first State", false, 6, 64<<10)
		expect("busy", true, 6, 8<<10)
		expect("small batches", false, 40, 2<<10)
		expect("less than 32 KiB waiting", false, 3, 8<<10)
		b.s.SetPlacing(false)
		expect("turned off", false, 6, 64<<10)
		b.s.SetPlacing(true)
		b.add(b.l, 6, 64<<10)
		b.publish(b.l)
		expect("turned on again", true, 2, 64<<10)
		time.Sleep(1200 * time.Millisecond)
		b.publish(b.l)
		expect("a second later", false, 3, 64<<10)
		b.verify()
	})
}

// All writes count: the beginning, rolls, indexes, States, and the zeros of new WAL slots.
func TestBulkIsWrittenOnce(t *testing.T) {
	const rounds, batches, size = 80, 4, 64 << 10
	perByte := func(placing bool) (written float64) {
		withBusyStore(t, nil, func(t *testing.T, b *busyStore) {
			b.s.SetPlacing(placing)
			cfg := DefaultLogConfig()
			cfg.SegmentBytes = 7 << 20
			b.l.SetConfig(cfg)
			for range rounds {
				b.add(b.l, batches, size)
				b.add(b.l, 1, 100)
				b.publish(b.l)
				if err := b.s.maintain(); err != nil {
					t.Fatal(err)
				}
			}
			b.verify()
			written = float64(b.counted.written.Load()) / (rounds * batches * size)
		})
		return written
	}
	once, twice := perByte(true), perByte(false)
	if t.Logf("%.2f bytes written per byte, %.2f without placing", once, twice); once > 1.25 || twice < 1.9 {
		t.Fail()
	}
}

// W2
func TestPlacedBytesCountAsPending(t *testing.T) {
	if err := placeWithoutWaiting(t); err != nil {
		t.Fatal(err)
	}
}

func placeWithoutWaiting(t *testing.T) (wrong error) {
	const most = 64 << 10
	withBusyStore(t, func(o *StoreOptions) { tinyThresholds(o); o.WAL.MaxPendingBytes = most }, func(t *testing.T, b *busyStore) {
		b.begin()
		if b.add(b.l, 100, 4000) < 90*4000 {
			t.Fatal("the batches were not placed")
		}
		synctest.Wait()
		if waiting := (b.l.End() - b.l.DurableEnd()) * 4000; waiting > most {
			wrong = fmt.Errorf("%d bytes are not synced", waiting)
		}
	})
	return wrong
}

// W4: the replay needs the content of a marker.
func TestMarkersAreNotPlaced(t *testing.T) {
	withBusyStore(t, func(o *StoreOptions) { tinyThresholds(o); o.Place.BatchBytes = 1 }, func(t *testing.T, b *busyStore) {
		b.begin()
		b.tail(1)
		if placed := b.add(b.l, 1, 10); placed == 0 {
			t.Fatal("a batch of the size of a marker was not placed")
		}
		before, end := b.s.PlacedBytes(), b.l.End()
		marker, err := recordbatch.BuildMarker(1, 0, recordbatch.Marker{Commit: true, Started: 1}, testTime)
		if err != nil {
			t.Fatal(err)
		}
		recordbatch.PatchBaseOffset(marker, end)
		recordbatch.PatchLeaderEpoch(marker, 0)
		if _, err := b.l.AppendReplicated(0, marker, testTime); err != nil || b.s.PlacedBytes() != before {
			t.Fatalf("the marker was placed or refused: %v", err)
		}
	})
}

// W9
func TestOnlyCommittedBatchesArePublished(t *testing.T) {
	withBusyStore(t, tinyThresholds, func(t *testing.T, b *busyStore) {
		b.begin()
		committed, bytes := b.l.End(), int64(len(b.want[b.l.id]))
		b.tail(3)
		b.publish()
		infos, err := b.l.SegmentInfos()
		if err != nil || infos[0].EndOffset != committed || infos[0].Bytes != bytes {
			t.Fatalf("%d bytes up to offset %d are committed: %+v, %v", bytes, committed, infos, err)
		}
		if got, err := b.l.Read(nil, 0, committed, 1<<20, true); err != nil || int64(len(got)) != bytes {
			t.Fatalf("read %d bytes of %d: %v", len(got), bytes, err)
		}
		b.verify()
	})
}

// W9: a batch is removed, and others take its position or its file goes, between a reader's look at the view and its read.
func TestReadOfAReplacedBatchIsNoDamage(t *testing.T) {
	changes := map[string]func(b *busyStore, at int64) error{
		"truncation": func(b *busyStore, at int64) error { return b.l.Truncate(at) },
		"reset":      func(b *busyStore, at int64) error { return b.l.Reset(at) },
	}
	for name, change := range changes {
		for _, size := range []int{700, 1000, 1500} {
			withBusyStore(t, tinyThresholds, func(t *testing.T, b *busyStore) {
				b.begin()
				b.tail(2)
				from := b.l.End() - 1
				old := b.want[b.l.id][len(b.want[b.l.id])-int(b.l.view[2].size()):]
				var want []byte
				replace := func() {
					if err := change(b, from-1); err != nil {
						t.Fatal(err)
					}
					b.add(b.l, 1, size)
					b.want[b.l.id] = nil
					b.add(b.l, 1, size)
					want = b.want[b.l.id]
					b.begin()
				}
				b.onRead.Store(&replace)
				got, err := b.l.Read(nil, from, from+1, 1<<20, true)
				if err != nil || want == nil || !bytes.Equal(got, want) && !bytes.Equal(got, old) || b.l.Fault() != nil {
					t.Errorf("%s, %d bytes: read %d bytes, neither the old batch nor the new one: %v", name, size, len(got), err)
				}
			})
		}
	}
}

// W12: batches above the high watermark keep no WAL slot, and are not read for that, so damage does not stop recycling.
func TestRecyclingMovesReferences(t *testing.T) {
	withBusyStore(t, tinyThresholds, func(t *testing.T, b *busyStore) {
		b.begin()
		b.tail(20)
		placed := b.l.placedBytes
		unreadable := b.disk.Inject(vfs.Rule{Ops: vfs.OpRead, Pattern: segmentPattern, Err: syscall.EIO})
		placedIn, other := b.s.LastSeq(), b.create(testID(2, 0))
		for cycle := range 2 {
			for b.s.wal.Slots()[0].FirstSeq <= placedIn {
				b.add(other, 1, 10)
				b.settle()
				if _, err := b.s.recycleOldest(); err != nil {
					t.Fatal(err)
				}
			}
			if placedIn = b.s.LastSeq(); b.l.placedBytes != placed {
				t.Fatalf("cycle %d: %d of %d bytes are still placed", cycle, b.l.placedBytes, placed)
			}
		}
		unreadable.Remove()
		b.restart()
		b.verify()
	})
}

// W12: the WAL turns slowly, so States have to keep the view small that a start rebuilds.
func TestBusyLogsWriteStates(t *testing.T) {
	const every = 50_000
	withBusyStore(t, func(o *StoreOptions) { tinyThresholds(o); o.Place.StateBytes = every }, func(t *testing.T, b *busyStore) {
		b.begin()
		for range 30 {
			b.tail(10)
			if b.publish(b.l); len(b.l.view) > 0 {
				t.Fatalf("%d committed batches were not published", len(b.l.view))
			}
		}
		if b.restart(); b.l.viewBytes > every+11_000 {
			t.Fatalf("the view has %d bytes after a start", b.l.viewBytes)
		}
		b.verify()
	})
}

// W13
func TestCompactedLogsDoNotPlace(t *testing.T) {
	withBusyStore(t, tinyThresholds, func(t *testing.T, b *busyStore) {
		b.begin()
		goal := b.l.End()
		b.tail(3)
		cfg := DefaultLogConfig()
		cfg.Compact = true
		b.l.SetConfig(cfg)
		b.l.SetCleanGoal(goal, 0)
		tail := b.want[b.l.id][b.l.active.bytes:]
		for range 2 { // while the placed batches are not committed, and then
			if err := b.s.cleanRound(); err != nil {
				t.Fatal(err)
			}
			var got []byte
			for from := goal; from < b.l.End(); from++ {
				var err error
				if got, err = b.l.Read(got, from, from+1, 1<<20, true); err != nil {
					t.Fatal(err)
				}
			}
			if !bytes.Equal(got, tail) {
				t.Fatal("the batches above the clean point have changed")
			}
			b.settle(b.l)
		}
		if p := b.l.CleanPoints(); p.Clean != goal {
			t.Fatalf("%+v, expected to be clean up to %d", p, goal)
		}
		for _, cfg.Compact = range []bool{true, false} {
			b.l.SetConfig(cfg)
			for range 3 {
				if placed := b.add(b.l, 3, 1000); placed > 0 {
					t.Fatalf("%d bytes were placed, compaction is %v", placed, cfg.Compact)
				}
				b.publish(b.l)
			}
		}
	})
}

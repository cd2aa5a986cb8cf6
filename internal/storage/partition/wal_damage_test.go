package partition

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math/rand"
	"path/filepath"
	"slices"
	"sync"
	"testing"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// walPlace is a position in a file of the WAL.
type walPlace struct {
	path string
	at   int64
}

// inWAL returns where some bytes are in the files of the WAL.
func (f *fixture) inWAL(b []byte) (places []walPlace) {
	f.t.Helper()
	for _, s := range f.s.wal.Slots() {
		path := filepath.Join(f.opts.Dir, "wal", fmt.Sprintf("%08d.wal", s.Slot))
		content, err := vfs.ReadFile(f.fs, path)
		succeed(f.t, err)
		content = content[:s.Bytes]
		for from := 0; bytes.Contains(content[from:], b); from++ {
			from += bytes.Index(content[from:], b)
			places = append(places, walPlace{path, int64(from)})
		}
	}
	if len(places) == 0 {
		f.t.Fatal("the bytes are not in the WAL")
	}
	return places
}

// lastInWAL returns where the newest copy of a batch is.
func (f *fixture) lastInWAL(batch []byte) walPlace {
	f.t.Helper()
	places := f.inWAL(batch)
	return places[len(places)-1]
}

// spoil inverts the bits of a mask in n bytes, from an offset after a place on.
func (f *fixture) spoil(p walPlace, offset int64, n int, mask byte) {
	f.t.Helper()
	content, err := vfs.ReadFile(f.fs, p.path)
	succeed(f.t, err)
	b := content[p.at+offset:][:n]
	for i := range b {
		b[i] ^= mask
	}
	damage(f.t, f.fs, p.path, p.at+offset, b)
}

// mustLack checks that exactly the batches at some offsets are known as damaged and cannot be read. It
// scans nothing first. Each batch has one record.
func mustLack(t *testing.T, l *Log, batches [][]byte, lost ...int64) {
	t.Helper()
	ranges := l.Damage()
	for i, want := range batches {
		at := int64(i)
		listed := slices.ContainsFunc(ranges, func(d Damage) bool { return d.From <= at && at < d.To })
		got, err := l.Read(nil, at, l.End(), 1, true)
		isLost := slices.Contains(lost, at)
		if listed != isLost || errors.Is(err, ErrCorrupt) != isLost || (!isLost && !bytes.Equal(got, want)) {
			t.Fatalf("offset %d: read %d bytes, %v; damage %v, want %v", at, len(got), err, ranges, lost)
		}
	}
}

// quietLog has five batches that are only in the WAL, on a store that was just started.
type quietLog struct {
	*fixture
	l       *Log
	batches [][]byte
}

// The forms in which the batches of a quietLog can be stored.
const (
	formAppended = iota
	formCarried
	formMoved
	forms
)

func newQuietLog(t *testing.T, form int, committed bool) *quietLog {
	q := &quietLog{fixture: newFixture(t, vfs.NewMem(), func(o *StoreOptions) { o.CarryBytes = 4000 })}
	q.l = q.create(testID(1, 0))
	size := 300
	if form == formMoved {
		size = 3000
	}
	for i := range int64(5) {
		q.batches = append(q.batches, makeBatch(1, size, testTime+i, nil))
		q.append(q.l, q.batches[i])
		q.settle()
	}
	if form != formAppended {
		succeed(t, q.s.wal.CloseSlot(t.Context()))
		if freed, err := q.s.recycleOldest(); !freed {
			t.Fatal(err)
		}
	}
	q.restart(committed)
	return q
}

func (q *quietLog) restart(committed bool) {
	q.t.Helper()
	q.reopen()
	if q.l = q.s.Get(q.l.id); committed {
		q.settle(q.l)
	}
}

// flood writes twice the size of the WAL to another log.
func (q *quietLog) flood() error {
	busy := q.s.Get(testID(2, 0))
	if busy == nil {
		busy = q.create(testID(2, 0))
	}
	for range 80 {
		if _, err := appendBatch(busy, makeBatch(1, 50_000, testTime, nil), 0); err != nil {
			return err
		}
		q.settle(busy)
		if err := q.s.maintain(); err != nil && !isDamage(err) {
			return err
		}
	}
	return nil
}

func eachForm(t *testing.T, test func(t *testing.T, form int, committed bool)) {
	for form := range forms {
		for _, committed := range []bool{true, false} {
			t.Run(fmt.Sprintf("form=%d,committed=%t", form, committed), func(t *testing.T) { test(t, form, committed) })
		}
	}
}

func TestDamageInTheWALStopsNoOtherLog(t *testing.T) {
	eachForm(t, func(t *testing.T, form int, committed bool) {
		q := newQuietLog(t, form, committed)
		q.s.AllowPlaceholders()
		q.spoil(q.lastInWAL(q.batches[2]), 100, 1, 0x10)
		succeed(t, q.flood())
		mustLack(t, q.l, q.batches, 2)
		q.batches = append(q.batches, makeBatch(1, 100, testTime, nil))
		q.append(q.l, q.batches[5])

		q.restart(committed)
		if q.s.WALDamaged() {
			t.Error("the damaged slot was not recycled")
		}
		if committed { // the placeholder is in a segment
			scanAll(t, q.l)
		}
		mustLack(t, q.l, q.batches, 2)
		if loss := mendAll(t, q.l, logDonor{}); !slices.Equal(loss.Ranges, []Span{{2, 3}}) {
			t.Fatalf("gave up %v", loss.Ranges)
		}
		q.restart(true)
		q.materialize(q.l)
		got, err := replicaOf(t, q.l).Read(nil, 0, 6, 1<<20, true)
		if err != nil || !bytes.Equal(got, slices.Concat(slices.Delete(q.batches, 2, 3)...)) {
			t.Fatalf("after the discard: read %d bytes, %v", len(got), err)
		}
	})
}

// Earlier builds would serve a placeholder from the WAL. So only a committed batch can leave it by itself.
func TestPlaceholdersNeedTheirVersionInTheWAL(t *testing.T) {
	eachForm(t, func(t *testing.T, form int, committed bool) {
		q := newQuietLog(t, form, committed)
		donor := logDonor{l: replicaOf(t, q.l)}
		q.spoil(q.lastInWAL(q.batches[2]), 100, 1, 0x10)
		err := q.flood()
		if blocked := !committed; errors.Is(err, ErrWALFull) != blocked || q.s.WALBlocked() != blocked {
			t.Fatalf("%v; blocked %t", err, q.s.WALBlocked())
		}
		mustLack(t, q.l, q.batches, 2)
		if loss := mendAll(t, q.l, donor); len(loss.Ranges) > 0 {
			t.Fatalf("gave up %v", loss.Ranges)
		}
		succeed(t, q.s.recycleDamaged())
		succeed(t, q.s.recycle())
		succeed(t, q.flood())
		if q.s.WALDamaged() || q.s.WALBlocked() {
			t.Error("the WAL is still damaged")
		}
		q.restart(true)
		mustLack(t, q.l, q.batches)
	})
}

// The batch's header and what precedes it are corrected. Its records are not.
func TestStartWithAFlippedBitInTheWAL(t *testing.T) {
	const frameHeader, commitHeader = 12, 64
	eachForm(t, func(t *testing.T, form int, committed bool) {
		for offset := int64(-prefixSize - frameHeader - commitHeader); offset < 100; offset += 3 {
			q := newQuietLog(t, form, committed)
			q.spoil(q.lastInWAL(q.batches[0]), offset, 1, 1<<(offset&7))
			q.restart(committed)
			var lost []int64
			if offset >= recordbatch.HeaderSize {
				lost = []int64{0}
			}
			mustLack(t, q.l, q.batches, lost...)
			if !q.s.WALDamaged() && offset >= -prefixSize-frameHeader {
				t.Fatalf("byte %d: the damage is not reported", offset)
			}
			q.s.AllowPlaceholders()
			succeed(t, q.s.recycleDamaged())
			mustLack(t, q.l, q.batches, lost...)
			q.restart(committed)
			if q.s.WALDamaged() {
				t.Fatalf("byte %d: the slot was not recycled", offset)
			}
			scanAll(t, q.l)
			mustLack(t, q.l, q.batches, lost...)
		}
	})
}

func TestStartWithDamagedRecordsInTheWAL(t *testing.T) {
	eachForm(t, func(t *testing.T, form int, committed bool) {
		q := newQuietLog(t, form, committed)
		q.spoil(q.lastInWAL(q.batches[1]), 70, 200, 0x5a)
		q.spoil(q.lastInWAL(q.batches[3]), 100, 2, 0x01)
		q.restart(committed)
		mustLack(t, q.l, q.batches, 1, 3)
	})
}

// A start cannot tell whose records a wiped commit had. The store that still runs can.
func TestStopReplacesWhatAStartWouldRefuse(t *testing.T) {
	eachForm(t, func(t *testing.T, form int, committed bool) {
		q := newQuietLog(t, form, committed)
		q.s.AllowPlaceholders()
		q.spoil(q.lastInWAL(q.batches[0]), -prefixSize-12, 150, 0x5a)
		if _, err := Inspect(q.fs, q.opts.Dir); err == nil {
			t.Fatal("a start would accept the commit")
		}
		succeed(t, q.s.CheckWAL(t.Context()))
		q.restart(committed)
		scanAll(t, q.l)
		lost := []int64{0}
		if form == formCarried { // the State cannot be decoded
			lost = []int64{0, 1, 2, 3, 4}
		}
		mustLack(t, q.l, q.batches, lost...)
	})
}

// The positions of placed batches depend on the size of the small batches between them.
func TestPlaceholderKeepsPositions(t *testing.T) {
	withBusyStore(t, tinyThresholds, func(t *testing.T, b *busyStore) {
		b.begin()
		b.tail(2)
		small, offset := makeBatch(1, 50, testTime, nil), b.l.End()
		b.append(b.l, small)
		b.want[b.l.id] = append(b.want[b.l.id], small...)
		b.tail(2)
		donor := logDonor{l: replicaOf(t, b.l)}
		b.restart()
		b.settle(b.l)
		b.spoil(b.lastInWAL(small), -prefixSize, 120, 0x5a)
		succeed(t, b.s.CheckWAL(t.Context()))
		b.restart()
		if got := scanAll(t, b.l); len(got) != 1 || got[0].From != offset || got[0].To != offset+1 {
			t.Fatalf("damage %v, want offset %d", got, offset)
		}
		mendAll(t, b.l, donor)
		b.mustRead(b.l, b.want[b.l.id])
	})
}

// A log with interleaved transactions loses records and markers in the WAL, committed or not.
func TestWALDamageKeepsOutcomes(t *testing.T) {
	eachSeed(t, 120, func(t *testing.T, seed int64) {
		c := &mendCase{rng: rand.New(rand.NewSource(seed)), mem: vfs.NewMem()}
		c.fixture = newFixture(t, c.mem, func(o *StoreOptions) { o.CarryBytes = 1 + seed%2*60_000 })
		c.l = c.create(testID(1, 0))
		c.writeTransactions(false)
		c.endTransactions()
		c.settle()
		stored, err := c.l.Read(nil, 0, c.l.End(), 1<<20, true)
		succeed(t, err)
		c.donor = replicaOf(t, c.l)
		c.restart()
		c.s.AllowPlaceholders()
		if seed%4 < 2 {
			c.settle(c.l)
		}
		for b := range recordbatch.Batches(stored) {
			if c.rng.Intn(8) == 0 {
				c.spoil(c.lastInWAL(b.Bytes), c.rng.Int63n(int64(len(b.Bytes)-4)), 4, 0x5a)
			}
		}
		succeed(t, c.s.CheckWAL(t.Context()))
		if c.rng.Intn(2) == 0 {
			c.restart()
		}
		loss := mendAll(t, c.l, c.someDonor(seed))
		for range 2 {
			c.settle(c.l)
			c.check(t, c.l, loss)
			c.materialize(c.l)
			c.restart()
		}
	})
}

func TestAdjacentDamageCostsNoOtherBatch(t *testing.T) {
	q := newQuietLog(t, formAppended, true)
	q.spoil(q.lastInWAL(q.batches[1]), 100, 1, 0x10)
	q.spoil(q.lastInWAL(q.batches[2]), 100, 1, 0x10)
	if loss := mendAll(t, q.l, logDonor{}); !slices.Equal(loss.Ranges, []Span{{1, 3}}) {
		t.Fatalf("gave up %v", loss.Ranges)
	}
}

// Several bits of a batch's header are damaged. A start may refuse that, but must not believe the header.
func TestStartBelievesNoDamagedHeader(t *testing.T) {
	for _, c := range []struct {
		name       string
		batch, at  int64
		mask       byte
		superseded bool
		starts     bool
	}{
		{name: "producer", at: 48, mask: 0x5a},
		{name: "producer of a later batch", batch: 1, at: 50, mask: 0x5a},
		{name: "epoch", batch: 1, at: 51, mask: 0x5a},
		{name: "last offset", batch: 3, at: 26, mask: 0x03},
		{name: "transactional flag", at: 22, mask: 0x18},
		{name: "transactional flag of a later batch", batch: 1, at: 22, mask: 0x18},
		{name: "control flag", batch: 2, at: 22, mask: 0x28},
		{name: "marker", batch: 2, at: 66, mask: 0x03},
		{name: "marker before a State", batch: 2, at: 66, mask: 0x03, superseded: true, starts: true},
		{name: "records of a known producer", batch: 1, at: 63, mask: 0x03, starts: true},
	} {
		f := newFixture(t, vfs.NewMem(), nil)
		l := f.create(testID(1, 0))
		m := txnModel{started: map[int64]int64{7: 1}}
		for sequence := range int32(2) {
			b := makeBatch(1, 20, testTime, func(b *recordbatch.Builder) {
				b.SetProducer(7, 0, sequence)
				b.SetTransactional()
			})
			info, err := recordbatch.Validate(b, recordbatch.Limits{})
			succeed(t, err)
			_, err = l.Append(b, AppendOptions{Info: info, NowMs: testTime, Transaction: 1})
			succeed(t, err)
		}
		succeed(t, errors.Join(m.end(l, 7, false), m.produce(l, 8, true)))
		f.settle(l)
		batch, err := l.Read(nil, c.batch, l.End(), 1, true)
		succeed(t, err)
		if c.superseded {
			f.materialize(l)
			f.state(l)
		}
		f.reopen()
		f.spoil(f.lastInWAL(batch), c.at, 1, c.mask)
		succeed(t, f.s.Close())
		f.s, err = OpenStore(f.opts)
		if (err == nil) != c.starts || errors.Is(err, ErrCorrupt) == c.starts {
			t.Errorf("%s: %v", c.name, err)
		}
	}
}

func TestDamageFoundAtAStopIsRemembered(t *testing.T) {
	q := newQuietLog(t, formMoved, true)
	q.spoil(q.lastInWAL(q.batches[2]), 100, 1, 0x10)
	succeed(t, q.s.CheckWAL(t.Context()))
	q.restart(true)
	LoadDamageHints(q.s).Check(t.Context(), func(ID) {})
	mustLack(t, q.l, q.batches, 2)
}

// Appends of coordinators do not ask Admit. They must leave the room that ends the blockage.
func TestBlockedWALHasRoomForTheRemedy(t *testing.T) {
	for form := range forms {
		q := newQuietLog(t, form, false)
		q.spoil(q.lastInWAL(q.batches[2]), 100, 1, 0x10)
		busy := q.create(testID(2, 0))
		for {
			refused := q.s.Admit(100_000) != nil
			if q.s.WALBlocked() != refused {
				t.Fatalf("form %d: refused %t, but blocked %t", form, refused, !refused)
			}
			if _, err := appendBatch(busy, makeBatch(1, 100, testTime, nil), 0); err != nil {
				break
			}
			q.settle(busy)
			if err := q.s.maintain(); err != nil && !isDamage(err) {
				t.Fatal(err)
			}
		}
		q.s.AllowPlaceholders()
		succeed(t, q.s.recycleDamaged())
		mustLack(t, q.l, q.batches, 2)
	}
}

func TestLostCarriedBatchKeepsPositions(t *testing.T) {
	withBusyStore(t, tinyThresholds, func(t *testing.T, b *busyStore) {
		b.begin()
		small := makeBatch(1, 50, testTime, nil)
		b.append(b.l, small)
		b.settle()
		last := b.s.wal.DurableSeq()
		b.tail(2)
		succeed(t, b.s.releaseOne(b.l, last))
		b.restart()
		if !b.l.view[0].carried() || !b.l.view[len(b.l.view)-1].placed() {
			t.Fatalf("view %+v", b.l.view)
		}
		b.settle(b.l)
		b.spoil(b.lastInWAL(small), -8, 20, 0x5a)
		succeed(t, b.s.CheckWAL(t.Context()))
		if got := scanAll(t, b.l); len(got) != 1 || got[0].To-got[0].From != 1 || b.l.segEnd.Load() != b.l.End() {
			t.Fatalf("damage %v, segments end at %d of %d", got, b.l.segEnd.Load(), b.l.End())
		}
	})
}

func TestSmallReadBeforeCarriedDamageSucceeds(t *testing.T) {
	q := newQuietLog(t, formCarried, true)
	q.spoil(q.lastInWAL(q.batches[2]), 100, 1, 0x10)
	_, err := q.l.Read(nil, 0, 5, 100, false)
	succeed(t, err)
}

// Garbage in a frame's header points to a bit of an intact batch once in 512 times, if that has 1 MiB.
func TestGarbledChecksumChangesNoRecord(t *testing.T) {
	q := newQuietLog(t, formAppended, true)
	p := q.lastInWAL(q.batches[0])
	content, err := vfs.ReadFile(q.fs, p.path)
	succeed(t, err)
	payload := content[p.at-prefixSize:][:prefixSize+len(q.batches[0])]
	payload[200] ^= 1
	garbage := binary.LittleEndian.AppendUint32(nil, crc32.Checksum(payload, castagnoli))
	for _, kind := range [][]byte{{2, 0}, {0x77, 0}, {kindTruncate, 0x12}} {
		damage(t, q.fs, p.path, p.at-prefixSize-8, slices.Concat(garbage, kind))
		if got, err := q.l.Read(nil, 0, 1, 1, true); !errors.Is(err, ErrCorrupt) {
			t.Errorf("kind %v: read %d bytes, %v", kind, len(got), err)
		}
	}
}

// The power fails before each write and sync of recycling the slot, and of the repair.
func TestWALDamageSurvivesCrashes(t *testing.T) {
	eachForm(t, func(t *testing.T, form int, committed bool) {
		q := newQuietLog(t, form, committed)
		donor := logDonor{l: replicaOf(t, q.l)}
		q.spoil(q.lastInWAL(q.batches[2]), 100, 1, 0x10)
		mem := q.fs.(*vfs.Mem)
		succeed(t, mem.SyncDir("/"))
		var mu sync.Mutex
		var images []*vfs.Mem
		rng := rand.New(rand.NewSource(1))
		disk := vfs.NewFaulty(mem)
		disk.Before = func(op vfs.Op, _ string) {
			mu.Lock()
			defer mu.Unlock()
			if op == vfs.OpSync || op == vfs.OpWrite {
				images = append(images, mem.CrashWith(rng.Intn))
			}
		}
		repair := func(q *quietLog) {
			q.s.AllowPlaceholders()
			succeed(t, q.s.recycleDamaged())
			mendAll(t, q.l, donor)
			q.restart(committed)
			mustLack(t, q.l, q.batches)
			succeed(t, q.s.Close())
		}
		q.fs, q.opts.FS = disk, disk
		q.restart(committed)
		repair(q)
		for _, image := range images {
			f := newFixture(t, image, func(o *StoreOptions) { o.CarryBytes = q.opts.CarryBytes })
			repair(&quietLog{fixture: f, l: f.s.Get(q.l.id), batches: q.batches})
		}
	})
}

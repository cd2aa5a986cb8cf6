package partition

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand"
	"path/filepath"
	"slices"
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

package wal

import (
	"errors"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// acceptOneBit is a Salvage that trusts every correction.
func acceptOneBit(d *DamagedRecord) bool { return d.Flipped != NoBit }

// Each bit of the headers of a slot, a commit and its first frame is tried, and a sample of the others.
func TestSalvageCorrectsEveryBit(t *testing.T) {
	d := buildLog(t, 0, true)
	d.o.Salvage = acceptOneBit
	rng := rand.New(rand.NewPCG(1, 2))
	flip := func(s SlotInfo, bit int64) (damagedSlots int) {
		got, _, w, _, err := d.open(t, false, func(m *vfs.Mem) {
			overwrite(t, m, s.Slot, bit/8, func(b []byte) { b[0] ^= 1 << (bit % 8) }, 1)
		})
		if err != nil {
			t.Fatalf("bit %d of slot %d: %v", bit, s.Slot, err)
		}
		defer mustClose(t, w)
		if differs := sameRecords(got, d.records); differs != "" {
			t.Fatalf("bit %d of slot %d: %s", bit, s.Slot, differs)
		}
		for _, r := range d.records {
			if b, err := w.Read(r.ref, nil); err != nil || !slices.Equal(b, r.data) {
				t.Fatalf("bit %d of slot %d: read %+v: %v", bit, s.Slot, r.ref, err)
			}
		}
		return w.Usage().DamagedSlots
	}
	mustFind := func(s SlotInfo, from, bytes int64) {
		for bit := 8 * from; bit < 8*(from+bytes); bit += int64(1 + rng.IntN(3)) {
			if flip(s, bit) != 1 {
				t.Fatalf("bit %d of slot %d is not reported", bit, s.Slot)
			}
		}
	}
	first, last := d.slots[0], d.slots[len(d.slots)-1]
	mustFind(first, 0, slotHeaderSize)
	mustFind(first, blockSize, commitHeaderSize+frameHeaderSize+8)
	mustFind(first, first.Bytes-blockSize+commitHeaderSize, frameHeaderSize+rollFixedSize) // the Roll
	for _, s := range d.slots {
		for range seeds(40) {
			flip(s, rng.Int64N(8*s.Bytes))
		}
	}
	for _, at := range []int64{3, 60, 70, 76, blockSize + 5} { // the last Seal, and the space after it
		flip(last, 8*(last.Bytes+at))
	}
}

// A torn write may look like a flipped bit, and was never acknowledged.
func TestSalvageLeavesTheLastCommitTorn(t *testing.T) {
	d := buildLog(t, 0, false)
	d.o.Salvage = acceptOneBit
	_, rec, w, _, err := d.open(t, false, func(m *vfs.Mem) {
		overwrite(t, m, d.slots[len(d.slots)-1].Slot, d.last+commitHeaderSize+frameHeaderSize, func(b []byte) { b[0] ^= 1 }, 1)
	})
	if err != nil {
		t.Fatal(err)
	}
	defer mustClose(t, w)
	if rec.TornSeq == 0 || w.Usage().DamagedSlots != 0 {
		t.Errorf("torn %d, %d damaged slots", rec.TornSeq, w.Usage().DamagedSlots)
	}
}

// Nothing is left of a commit of the active slot. Only the running log can get past that.
func TestVerifyFindsWhatOpenRefuses(t *testing.T) {
	d := buildLog(t, 0, true)
	d.o.Salvage = acceptOneBit
	_, _, w, mem, err := d.open(t, false, func(*vfs.Mem) {})
	if err != nil {
		t.Fatal(err)
	}
	defer mustClose(t, w)
	reopen := func() error {
		o := d.o
		o.FS = mem.CrashWith(func(int) int { return 0 })
		_, err := Inspect(o, func(Record) error { return nil })
		return err
	}
	if err := w.Verify(t.Context()); err != nil || w.Usage().DamagedSlots != 0 {
		t.Fatalf("intact log: %v, %+v", err, w.Usage())
	}
	overwrite(t, mem, d.slots[len(d.slots)-1].Slot, d.last, func(b []byte) { clear(b) }, blockSize)
	if err := reopen(); !errors.Is(err, ErrCorrupt) {
		t.Fatalf("a start after the damage: %v", err)
	}
	if err := w.Verify(t.Context()); err != nil || w.Usage().DamagedSlots != 1 {
		t.Fatalf("damaged log: %v, %+v", err, w.Usage())
	}
	if err := errors.Join(w.Recycle(w.DurableSeq()), w.CloseSlot(t.Context()), w.Recycle(w.DurableSeq())); err != nil {
		t.Fatal(err)
	}
	if err := reopen(); err != nil || w.Usage().DamagedSlots != 0 {
		t.Fatalf("a start right after recycling: %v, %+v", err, w.Usage())
	}
}

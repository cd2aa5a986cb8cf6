package wal

import (
	"testing"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// appendSlots appends until the log has n live slots.
func appendSlots(t *testing.T, w *WAL, n int) {
	t.Helper()
	for w.Usage().Slots < n {
		appendRecord(t, w, payload(1, 1500), nil, 0)
	}
	mustSync(t, w)
}

func recycleAll(t *testing.T, w *WAL) {
	t.Helper()
	if err := w.Recycle(w.DurableSeq()); err != nil {
		t.Fatal(err)
	}
}

// A removed slot may have had the only header that says which generations were recycled.
func TestOpenAfterSlotsWereRemoved(t *testing.T) {
	for _, lowered := range []bool{false, true} {
		o := testOptions(vfs.NewMem())
		w, _ := mustOpen(t, o, nil)
		appendSlots(t, w, 6)
		if lowered {
			mustClose(t, w)
			o.MaxBytes = 3 * o.SlotBytes
			w, _ = mustOpen(t, o, nil)
		}
		w.SetShrinking(!lowered)
		if err := w.Recycle(w.Slots()[2].LastSeq); err != nil {
			t.Fatal(err)
		}
		waitFor(t, "removal", func() bool { return w.Usage().DiskBytes <= min(4*o.SlotBytes, o.MaxBytes) })
		oldest := w.Usage().OldestSeq
		mustClose(t, w)
		w, rec := mustOpen(t, o, nil)
		if rec.FirstSeq != oldest {
			t.Errorf("the log begins at %d, expected %d", rec.FirstSeq, oldest)
		}
		mustClose(t, w)
	}
}

func TestFrugalLogFillsOnlyWhatIsNeeded(t *testing.T) {
	mem := vfs.NewMem()
	o := testOptions(mem)
	o.KeepFree = 1 << 30
	mem.SetCapacity(1 << 29)
	w, _ := mustOpen(t, o, nil)
	defer mustClose(t, w)
	for w.Usage().Slots < 3 {
		appendRecord(t, w, payload(1, 1500), nil, 0)
		mustSync(t, w)
		if u := w.Usage(); !u.NoSpace || u.FilledBytes > o.ZeroStep+4*blockSize {
			t.Fatalf("%+v", u)
		}
	}
	mem.SetCapacity(1 << 40)
	waitFor(t, "space", func() bool { return !w.Usage().NoSpace })
}

// The log leaves a slot that cannot grow for a recycled one. Nothing needs filling then, so no success ends the condition.
func TestNoSpaceEndsWithoutFilling(t *testing.T) {
	mem := vfs.NewMem()
	w, _ := mustOpen(t, testOptions(mem), nil)
	defer mustClose(t, w)
	appendSlots(t, w, 4)
	mem.SetCapacity(mem.Used())
	fillUp(t, w, ErrNoSpace)
	mustSync(t, w)
	recycleAll(t, w)
	appendSlots(t, w, 2)
	mem.SetCapacity(1 << 40)
	waitFor(t, "space", func() bool { return !w.Usage().NoSpace })
}

package wal

import (
	"errors"
	"syscall"
	"testing"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// TestWithoutDescriptors checks that a lack of descriptors in the filler is never fatal, neither when a slot is created
// nor when a surplus one is removed, and that nothing is lost.
func TestWithoutDescriptors(t *testing.T) {
	for _, op := range []vfs.Op{vfs.OpOpen, vfs.OpSyncDir} {
		faulty := vfs.NewFaulty(vfs.NewMem())
		o := testOptions(faulty)
		w, _ := mustOpen(t, o, nil)
		rule := faulty.Inject(vfs.Rule{Ops: op, Times: 2, Err: syscall.EMFILE})
		var n uint64
		for len(w.Slots()) < 6 {
			b := payload(n, 10_000)
			switch _, err := w.Append(testKind, len(b), func(dst []byte) { copy(dst, b) }, nil, 0); {
			case err == nil:
				n++
				mustSync(t, w)
			case errors.Is(err, ErrNoSpace):
				waitFor(t, "descriptors", func() bool { return !w.Usage().NoSpace })
			default:
				t.Fatal(err)
			}
		}
		if rule.Hits() != 2 {
			t.Fatalf("op %d failed %d times", op, rule.Hits())
		}
		mustClose(t, w)

		o.MaxBytes = 4 * o.SlotBytes
		w, _ = mustOpen(t, o, nil)
		mustSync(t, w)
		rule = faulty.Inject(vfs.Rule{Ops: vfs.OpSyncDir, Err: syscall.ENFILE})
		if err := w.Recycle(w.Slots()[3].LastSeq); err != nil {
			t.Fatal(err)
		}
		waitFor(t, "surplus slots to go", func() bool { return w.Usage().DiskBytes <= o.MaxBytes && rule.Hits() > 0 })
		rule.Remove()
		first := w.Usage().OldestSeq
		mustClose(t, w)
		var last uint64
		w, _ = mustOpen(t, o, func(r Record) error {
			if r.Ref.Seq < first {
				t.Errorf("record of a recycled slot: %d", r.Ref.Seq)
			}
			last++
			return nil
		})
		if last == 0 || last >= n {
			t.Errorf("%d of %d records are left", last, n)
		}
		mustClose(t, w)
	}
}

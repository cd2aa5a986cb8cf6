package partition

import (
	"testing"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// A fetch only reads if SizeUpTo is positive. So the sizes must count the batches wherever they are, however few bytes the
// caller asks for.
func TestSizesCountBatchesInEveryPlace(t *testing.T) {
	f := newFixture(t, vfs.NewMem(), nil)
	l := f.create(testID(1, 0))
	batch := int64(len(makeBatch(2, 50, testTime, nil)))
	add := func() {
		for range 3 {
			f.append(l, makeBatch(2, 50, testTime, nil))
		}
		f.settle(l)
	}
	carry := func() {
		f.state(l)
		if !l.view[0].carried() {
			t.Fatal("not carried")
		}
	}
	for _, step := range []struct {
		place  string
		change func()
	}{
		{"WAL", add},
		{"State", carry},
		{"State and WAL", add},
		{"segment", func() { f.materialize(l) }},
		{"segment and WAL", add},
		{"segment and State", carry},
	} {
		step.change()
		end := l.End()
		for from := range end {
			have := (end - from + 1) / 2 * batch
			for _, enough := range []int64{1, batch, 3 * batch, 3*batch + 1, 1 << 20} {
				if got := l.SizeUpTo(from, end, enough); got < min(enough, have) {
					t.Fatalf("%s: SizeUpTo(%d, %d, %d) = %d, of %d bytes", step.place, from, end, enough, got, have)
				}
				if got := l.SizeFrom(from, enough); got <= 0 {
					t.Fatalf("%s: SizeFrom(%d, %d) = %d, of %d bytes", step.place, from, enough, got, have)
				}
			}
			if got := l.SizeUpTo(from, from, 1); got != 0 && from >= l.segEnd.Load() {
				t.Fatalf("%s: %d bytes in the empty range at %d", step.place, got, from)
			}
		}
	}
}

package partition

import (
	"testing"

	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/storage/wal"
)

// The WAL grows only if recycling would cost many States, or would have to move records that are not committed.
func TestWALGrowsOnlyIfRecyclingIsCostly(t *testing.T) {
	const slot = 4 << 20
	for name, c := range map[string]struct {
		idle               int
		stuck              bool
		leastSlots, atMost int
	}{
		"few partitions":       {idle: 10, leastSlots: 2, atMost: 3},
		"many partitions":      {idle: 1000, leastSlots: 6, atMost: 8},
		"stuck high watermark": {stuck: true, leastSlots: 6, atMost: 8},
	} {
		t.Run(name, func(t *testing.T) {
			f := newFixture(t, vfs.NewMem(), func(o *StoreOptions) {
				o.WAL = wal.Options{SlotBytes: slot, MaxBytes: 16 * slot, ZeroStep: 256 << 10, RingBytes: slot, SealAfter: -1,
					OnFatal: func(err error) { panic(err) }}
			})
			for i := range c.idle + 2 {
				f.create(testID(byte(i%100), int32(i/100)))
			}
			busy, most := f.s.Get(testID(0, 0)), 0
			if c.stuck {
				f.append(f.s.Get(testID(1, 0)), makeBatch(1, 100<<10, testTime, nil))
			}
			for n := 0; n < 6*slot; n += 60 << 10 {
				f.append(busy, makeBatch(1, 60<<10, testTime, nil))
				f.settle(busy)
				most = max(most, f.s.wal.Usage().Slots)
				if err := f.maintain(false); err != nil {
					t.Fatal(err)
				}
			}
			if most < c.leastSlots || most > c.atMost {
				t.Errorf("%d slots were in use, want %d to %d", most, c.leastSlots, c.atMost)
			}
			want, err := readAll(busy)
			if err != nil {
				t.Fatal(err)
			}
			f.reopen()
			if got, err := readAll(f.s.Get(testID(0, 0))); err != nil || string(got) != string(want) || len(f.s.All()) != c.idle+2 {
				t.Errorf("after a restart: %d of %d bytes, %d logs, %v", len(got), len(want), len(f.s.All()), err)
			}
		})
	}
}

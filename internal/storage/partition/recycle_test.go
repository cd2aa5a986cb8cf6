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

// The WAL begins to fill its next file when half of the active one is written. By then the previous one must be free.
func TestOneBusyLogFreesThePreviousSlotInTime(t *testing.T) {
	const slot, batch = 6 * turnBytes, 128 << 10
	f := newFixture(t, vfs.NewMem(), func(o *StoreOptions) { o.WAL.SlotBytes, o.WAL.MaxBytes, o.WAL.RingBytes = slot, 16*slot, 1<<20 })
	l := f.create(testID(1, 0))
	var want []byte
	for i := range 2 * slot / batch {
		b := leaderBatch(int64(i), 1, 1, batch)
		f.replicate(l, 1, b)
		want = append(want, b...)
		f.settle(l)
		if err := f.maintain(false); err != nil {
			t.Fatal(err)
		}
		if slots := f.s.wal.Slots(); len(slots) > 1 && slots[len(slots)-1].Bytes > slot/2 {
			t.Fatalf("batch %d: %d slots are in use, and the active one is half full", i, len(slots))
		}
	}
	f.reopen()
	f.mustRead(f.s.Get(l.ID()), want)
}

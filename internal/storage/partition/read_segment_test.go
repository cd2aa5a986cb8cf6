package partition

import (
	"bytes"
	"math/rand/v2"
	"testing"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// meteredLog returns a log whose segment has at least 4 MB in batches of the sizes that size returns, and these batches.
func meteredLog(t *testing.T, size func() int) (*Log, *meteredFS, []byte) {
	m := &meteredFS{FS: vfs.NewMem()}
	f := newFixture(t, m, func(o *StoreOptions) { o.WAL.SlotBytes, o.WAL.MaxBytes = 2<<20, 16<<20 })
	l := f.create(testID(1, 0))
	var all []byte
	for len(all) < 4_000_000 {
		b := makeBatch(1, size(), testTime, nil)
		f.append(l, b)
		all = append(all, b...)
	}
	f.settle(l)
	f.materialize(l)
	m.read.Store(0)
	return l, m, all
}

// A read does not fill the rest of its room with a part of a batch.
func TestSegmentReadsNoSurplus(t *testing.T) {
	for _, size := range []int{10_000, 150_000, 360_000, 600_000} {
		l, m, all := meteredLog(t, func() int { return size })
		for at := int64(0); at < l.End(); {
			b, err := l.Read(nil, at, l.End(), 1<<20, true)
			if err != nil || len(b) == 0 {
				t.Fatal(at, err)
			}
			at, _ = recordbatch.NextOffset(b, at)
		}
		if n := m.read.Load(); n > int64(len(all))*101/100 {
			t.Errorf("batches of %d bytes: read %d bytes for %d", size, n, len(all))
		}
	}
}

func TestSegmentReadsOfMixedSizes(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	l, _, all := meteredLog(t, func() int { return random.IntN(2 << random.IntN(19)) })
	for range 300 {
		from, most := random.Int64N(l.End()), random.IntN(2<<random.IntN(21))
		limit := from + 1 + random.Int64N(l.End()-from)
		got, err := l.Read([]byte("head"), from, limit, most, false)
		if want := recordbatch.Select(all, from, limit, most).Bytes; err != nil || !bytes.Equal(got, append([]byte("head"), want...)) {
			t.Fatalf("%d to %d, at most %d bytes: %d, want %d: %v", from, limit, most, len(got)-4, len(want), err)
		}
	}
}

// Consumers that take turns at different offsets rarely search the index again.
func TestReadersKeepTheirPlaces(t *testing.T) {
	l, m, _ := meteredLog(t, func() int { return 10_000 })
	const rounds, consumers = 20, 8
	calls := 0
	m.onRead = func() { calls++ }
	for round := range int64(rounds) {
		for consumer := range int64(consumers) {
			from := 5 + 47*consumer + round
			if b, err := l.Read(nil, from, l.End(), 1, true); err != nil || len(b) == 0 {
				t.Fatal(from, err)
			}
		}
	}
	if calls > 4*rounds*consumers { // a header and a batch; a search takes more than ten
		t.Errorf("%d calls for %d reads", calls, rounds*consumers)
	}
}

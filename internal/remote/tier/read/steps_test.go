package read

import (
	"bytes"
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

func TestAbortedTransactionsAreThoseOfTheResponse(t *testing.T) {
	run(t, testBudget, func(f *fixture) {
		l := f.emptyLog()
		var batches []byte
		for offset := range int64(16) {
			batches = append(batches, f.batch(offset, 940, 1)...)
		}
		all := []object.Aborted{{ProducerID: 1, First: 0, Marker: 2}, {ProducerID: 2, First: 1, Marker: 40}, {ProducerID: 1, First: 10, Marker: 12}}
		f.upload(l, batches, all)
		c := f.client(0, l)
		for from, want := range map[int64][]object.Aborted{0: all[:2], 2: all[:2], 3: all[1:2], 8: all[1:2], 9: all[1:], 13: all[1:2]} {
			w := Want{From: from, Until: from + 2, Limit: 16, MaxBytes: 1 << 20, Committed: true}
			c.reader.Poll(l, from, c.wake)
			c.reader.Start()
			time.Sleep(time.Second)
			lease := c.reader.Take(l, w)
			direct, err := Stored{Direct{f.mem}, l.folder, l.Head}.Read(context.Background(), w)
			if err != nil || lease.Next != from+2 || !slices.Equal(lease.Aborted, want) || !slices.Equal(direct.Aborted, want) || !bytes.Equal(direct.Batches, lease.Batches) {
				f.Errorf("from %d: to %d with %v, without the cache %v, %v; want %v", from, lease.Next, lease.Aborted, direct.Aborted, err, want)
			}
			c.reader.Release(&lease, true)
		}
	})
}

// gappedLog returns a log with gaps and unordered timestamps, and its records.
func (f *fixture) gappedLog(random *rand.Rand) (l *testLog, records []partition.TimeOffset) {
	l = f.emptyLog()
	offset := int64(0)
	for range 7 {
		var batches []byte
		for range 8 {
			offset += max(random.Int64N(8)-4, 0)
			times := []int64{random.Int64N(500), random.Int64N(500), random.Int64N(500) + offset%97}
			batch := f.batch(offset, 800, times...)
			recordbatch.PatchLeaderEpoch(batch, 3)
			for _, ms := range times {
				records, offset = append(records, partition.TimeOffset{Offset: offset, TimestampMs: ms, LeaderEpoch: 3}), offset+1
			}
			batches = append(batches, batch...)
		}
		f.upload(l, batches, nil)
	}
	return l, records
}

func TestSeeksFindTheNextBatch(t *testing.T) {
	run(t, testBudget/8, func(f *fixture) {
		random := rand.New(rand.NewPCG(1, 2))
		l, _ := f.gappedLog(random)
		c := f.client(1, l)
		for range 500 {
			from := (c.offsets[l] + random.Int64N(30) - 12 + l.Start()) % l.Start()
			c.offsets[l], c.got[l] = from, nil
			c.fetch()
			want := recordbatch.Select(l.batches, from, l.Start(), 3000)
			if !bytes.Equal(c.got[l], want.Bytes) {
				f.Fatalf("from %d: read up to %d, want %d; %v", from, c.offsets[l], want.Next, c.err)
			}
		}
	})
}

// listedDisk is the local part of a log.
type listedDisk struct {
	start   int64
	records []partition.TimeOffset
}

func (d listedDisk) Start() int64 { return d.start }

func (d listedDisk) OffsetForTimeFrom(from, timestampMs int64) (partition.TimeOffset, error) {
	for _, r := range d.records {
		if r.Offset >= max(from, d.start) && r.TimestampMs >= timestampMs {
			return r, nil
		}
	}
	return notFound, nil
}

func (d listedDisk) MaxTimestampFrom(from int64) (partition.TimeOffset, error) {
	found := notFound
	for _, r := range d.records {
		if r.Offset >= max(from, d.start) && r.TimestampMs > found.TimestampMs {
			found = r
		}
	}
	return found, nil
}

func TestSearchFindsWhatAnUntieredLogFinds(t *testing.T) {
	run(t, testBudget, func(f *fixture) {
		random := rand.New(rand.NewPCG(3, 4))
		l, records := f.gappedLog(random)
		end := l.Start()
		records = append(records, partition.TimeOffset{Offset: end, TimestampMs: 480}, partition.TimeOffset{Offset: end + 1, TimestampMs: 520})
		for start := range end + 2 {
			l.moveStart(start)
			whole, disk := listedDisk{start, records}, listedDisk{random.Int64N(end + 1), records}
			for _, ms := range []int64{Largest, 0, 400 + random.Int64N(200)} {
				want, _ := whole.OffsetForTimeFrom(0, ms)
				if ms == Largest {
					want, _ = whole.MaxTimestampFrom(0)
				}
				if got, err := f.cache.Search(context.Background(), l, disk, ms); got != want || err != nil {
					f.Fatalf("time %d from %d, disk from %d: %+v, %v; want %+v", ms, start, disk.start, got, err, want)
				}
			}
		}
	})
}

func TestSearchInAnOutage(t *testing.T) {
	run(t, testBudget, func(f *fixture) {
		l := f.log(1)
		f.store.Always(objstore.Fault{Hang: true})
		ctx, cancel := context.WithTimeout(context.Background(), time.Second)
		defer cancel()
		onDisk := listedDisk{0, []partition.TimeOffset{{TimestampMs: 1000}}}
		if got, err := f.cache.Search(ctx, l, onDisk, 5); got.Offset != 0 || err != nil {
			f.Errorf("a log that is all on disk: %+v, %v", got, err)
		}
		if got, err := f.cache.Search(ctx, l, listedDisk{start: 32}, 5); !errors.Is(err, ErrStore) {
			f.Errorf("%+v, %v", got, err)
		}
	})
}

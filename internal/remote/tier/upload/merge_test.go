package upload_test

import (
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/remote/tier/object"
	"github.com/chronik-io/chronik/internal/remote/tier/upload"
)

const quarterHourMs = 15 * 60 * 1000

// merging merges from the first chunk on, within the real limit of size.
func (f *fixture) merging() {
	f.o.MergeFrom, f.o.MergeBytes, f.o.ChunkBytes = 1, 64<<10, object.ChunkBytes
}

// trickle takes n backups of one record each.
func (f *fixture) trickle(n int) {
	f.Helper()
	for range n {
		f.Produce(1)
		f.backup()
		f.nowMs += quarterHourMs
	}
}

func (f *fixture) expectEnds(ends ...int64) {
	f.Helper()
	var got []int64
	for _, e := range f.Stored().Chunks {
		got = append(got, e.End)
	}
	if !slices.Equal(got, ends) {
		f.Fatalf("the chunks end at %v, want %v", got, ends)
	}
}

func TestAQuietLogGetsOneChunkADay(t *testing.T) {
	for _, s := range []settings{nil, tiered} {
		run(t, s, func(f *fixture) {
			*f.o = *upload.Options{Store: f.o.Store, Owner: f.o.Owner, NowMs: f.o.NowMs, Random: f.o.Random}.WithDefaults()
			f.trickle(50)
			older := f.Stored()
			f.trickle(50)
			now := f.Matches(100)
			if f.Logf("%d chunks after %+v", len(now.Chunks), f.n.Store.Counts()); len(now.Chunks) != 17 || f.puts() != 200 {
				f.Errorf("want 16 chunks of the first day and one of the second, and two writes for each backup")
			}
			for _, e := range older.Chunks {
				_, err := object.VerifyChunk(f.Context(), f.n.Objects, f.Folder, e, nil)
				f.must(err)
			}
		})
	}
}

func TestMergedChunksStaySmall(t *testing.T) {
	run(t, nil, func(f *fixture) {
		f.merging()
		f.o.BlockBytes = object.BlockBytes
		for range 5 {
			f.Produce(300)
			f.backup()
		}
		f.expectEnds(600, 1200, 1500)
	})
}

func TestMergingDelaysRetentionByAQuarterAtMost(t *testing.T) {
	run(t, tiered, func(f *fixture) {
		f.merging()
		for range 7 { // the retention is 3 hours
			f.Policy.Store(&upload.Retention{ExpiredBeforeMs: f.nowMs - 12*quarterHourMs, Bytes: -1})
			f.trickle(1)
		}
		f.expectEnds(3, 6, 7)
	})
}

func TestAChunkThatLeavesTheDiskIsNotMerged(t *testing.T) {
	run(t, tiered, func(f *fixture) {
		f.merging()
		f.trickle(3)
		f.must(f.Local.AdvanceStart(1))
		f.trickle(2)
		f.expectEnds(3, 5)
	})
}

func TestMergingKeepsAbortedTransactions(t *testing.T) {
	run(t, tiered, func(f *fixture) {
		f.merging()
		for _, commit := range []bool{false, true, false} {
			f.Write(7)
			f.Mark(7, commit)
			f.backup()
		}
		want := []object.Aborted{{ProducerID: 7, First: 0, Marker: 1}, {ProducerID: 7, First: 4, Marker: 5}}
		if s := f.Matches(6); len(s.Chunks) != 1 || !slices.Equal(s.Footers[0].Aborted, want) {
			f.Fatalf("%d chunks, and the first lists %+v", len(s.Chunks), s.Footers[0].Aborted)
		}
	})
}

func TestAMergeRepairsALostChunk(t *testing.T) {
	for _, s := range []settings{nil, tiered} {
		run(t, s, func(f *fixture) {
			f.merging()
			f.trickle(3)
			f.must(f.n.Objects.Delete(f.Context(), f.Folder.Name(f.Stored().Chunks[0].ID, object.KindChunk)))
			f.trickle(1)
			f.Matches(4)
		})
	}
}

// The listing before a release has shown the old chunk. That says nothing about the one that replaces it (S7).
func TestAMergedChunkIsListedBeforeARelease(t *testing.T) {
	run(t, tiered, func(f *fixture) {
		f.merging()
		f.trickle(3)
		if offset := f.removable(); offset != 3 {
			f.Fatalf("released up to %d", offset)
		}
		f.trickle(1)
		f.expectEnds(4)
		f.must(f.n.Objects.Delete(f.Context(), f.Folder.Name(f.Stored().Chunks[0].ID, object.KindChunk)))
		if offset, _, err := f.p.Removable(f.Context()); offset != 0 || err != nil {
			f.Fatalf("released up to %d: %v", offset, err)
		}
	})
}

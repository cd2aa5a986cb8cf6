package partition

import (
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

func tieredConfig(ms, bytes int64) LogConfig {
	c := DefaultLogConfig()
	c.Tiered, c.LocalRetentionMs, c.LocalRetentionBytes = true, ms, bytes
	return c
}

func (f *fixture) tiered(c LogConfig) *Log {
	l := f.create(testID(1, 0))
	l.SetConfig(c)
	l.SetTiered(true)
	return l
}

func (f *fixture) wantStart(l *Log, start int64) {
	f.t.Helper()
	if err := f.s.applyRetention(); err != nil || l.Start() != start {
		f.t.Fatalf("start %d after retention, want %d: %v", l.Start(), start, err)
	}
}

// All records are years older than retention.ms, which must not apply.
func TestLocalRetentionStaysBelowItsLimit(t *testing.T) {
	f := newFixture(t, vfs.NewMem(), nil)
	c := tieredConfig(1000, -1)
	c.SegmentBytes = 5000
	l := f.tiered(c)
	segmented(f, l, 16)
	f.wantStart(l, 0)
	if local, err := l.LocalRetention(8); err != nil || local.Wanted != 16 || local.Expired != 16 || local.BytesAbove/1000 != 8 {
		t.Errorf("%+v, %v", local, err)
	}
	moves := 0
	l.SetLocalLimit(10, func() { moves++ })
	l.SetLeading(false)
	f.wantStart(l, 0)
	l.SetLeading(true)
	f.wantStart(l, 8) // whole segments
	if moves != 1 || f.files(l) != 2 {
		t.Errorf("%d moves reported, %d segments", moves, f.files(l))
	}

	l.SetTiered(false) // the limit belongs to the head that has ended
	l.SetTiered(true)
	l.SetLeading(false)
	if err := l.FollowHead(13); err != nil || l.Start() != 13 {
		t.Fatalf("start %d below the head's: %v", l.Start(), err)
	}
	f.append(l, makeBatch(5, 10, testTime, nil))
	if err := l.FollowHead(18); err != nil || l.Start() != 16 {
		t.Fatalf("start %d, high watermark 16: %v", l.Start(), err)
	}
	f.settle(l)
	f.wantStart(l, 18)
}

func TestFrozenStartStandsStill(t *testing.T) {
	f := newFixture(t, vfs.NewMem(), nil)
	l := f.create(testID(1, 0))
	segmented(f, l, 4)
	if err := l.AdvanceStart(1); err != nil {
		t.Fatal(err)
	}
	start, thaw := l.FreezeStart()
	f.wantStart(l, 1)
	if err := l.AdvanceStart(2); start != 1 || !errors.Is(err, ErrTiered) {
		t.Errorf("frozen at %d: %v", start, err)
	}
	thaw()
	f.wantStart(l, 4)
}

func TestFutureTimestampsCountAsWritten(t *testing.T) {
	for _, filed := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			f := newFixture(t, vfs.NewMem(), nil)
			l := f.tiered(tieredConfig(time.Hour.Milliseconds(), -1))
			f.append(l, makeBatch(3, 10, time.Now().AddDate(5, 0, 0).UnixMilli(), nil))
			f.settle(l)
			l.SetLocalLimit(3, nil)
			if filed {
				f.materialize(l)
			} else {
				f.wantStart(l, 0)
			}
			time.Sleep(59 * time.Minute)
			f.wantStart(l, 0)
			time.Sleep(2 * time.Minute)
			f.wantStart(l, 3)
		})
	}
}

// With the defaults of segment.bytes and segment.ms, the active segment would keep everything.
func TestTieredSegmentsRollForLocalRetention(t *testing.T) {
	const batchBytes, batches = 200_000, 60
	for name, tt := range map[string]struct {
		cfg         LogConfig
		least, most int64 // batches that stay
	}{
		"time": {tieredConfig(time.Hour.Milliseconds(), -1), 20, 28},
		"size": {tieredConfig(-1, 2_000_000), 10, 32},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := newFixture(t, vfs.NewMem(), nil)
				l := f.tiered(tt.cfg)
				l.SetLocalLimit(batches, nil)
				for range batches {
					time.Sleep(3 * time.Minute)
					f.append(l, makeBatch(1, batchBytes, time.Now().UnixMilli(), nil))
					f.settle(l)
					f.materialize(l)
					if err := f.maintain(true); err != nil {
						t.Fatal(err)
					}
				}
				if kept := l.End() - l.Start(); kept < tt.least || kept > tt.most || f.files(l) > 6 {
					t.Errorf("%d batches stay in %d segments, want %d to %d", kept, f.files(l), tt.least, tt.most)
				}
			})
		})
	}
}

func TestLocalRetentionKeepsTheEndOfAMirror(t *testing.T) {
	f := newFixture(t, vfs.NewMem(), nil)
	c := tieredConfig(0, -1)
	c.SegmentBytes = 5000
	l := f.tiered(c)
	segmented(f, l, 8)
	l.SetReadOnly(true)
	l.SetLocalLimit(8, nil)
	f.wantStart(l, 4)
	if _, ok := l.ExpiredBefore(); ok {
		t.Error("records of a mirror expire")
	}
}

func TestEndSpanning(t *testing.T) {
	f := newFixture(t, vfs.NewMem(), nil)
	l := f.leadMirror(f.create(testID(1, 0)))
	open := func(at, producer int64, sequence int32) []byte {
		return sourceBatch(at, 1, ofProducer(producer, 3, sequence, true))
	}
	// The stored end is 2. Producer 1 is still open, 2 is in its next transaction, 3 is unknown, and the log has only the rest of 4.
	f.mirror(l, open(0, 1, 0), open(1, 2, 0), sourceMarker(2, 2, 3, true), open(3, 2, 1), open(4, 4, 7))
	l.SetReadOnly(false)
	epoch := l.LeaderEpoch()
	l.PauseTransactions(epoch)
	for _, b := range [][]byte{open(0, 1, 1), sourceMarker(0, 1, 3, true)} {
		info, err := recordbatch.Validate(b, recordbatch.Limits{Internal: true})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := l.Append(b, AppendOptions{Info: info, LeaderEpoch: epoch}); !errors.Is(err, ErrPaused) {
			t.Fatalf("appended before the markers: %v", err)
		}
	}
	if _, err := appendBatch(l, makeBatch(1, 1, testTime, nil), epoch); err != nil {
		t.Fatalf("a batch without a transaction: %v", err)
	}
	spanning := []Spanning{{ProducerID: 1}, {ProducerID: 2}, {ProducerID: 3}, {ProducerID: 4, Commit: true}}
	for _, want := range []int{3, 0} {
		if n, err := l.EndSpanning(t.Context(), epoch, 2, spanning); n != want || err != nil {
			t.Fatalf("%d markers, want %d: %v", n, want, err)
		}
	}
	if still := l.OpenTransactions(); len(still) != 1 || still[0].ProducerID != 2 {
		t.Errorf("open: %+v", still)
	}
	if _, err := appendBatch(l, open(0, 2, 2), epoch); err != nil {
		t.Errorf("the later transaction cannot continue: %v", err)
	}
	f.settle(l)
	if aborted, err := l.Aborted(0, l.End()); err != nil || len(aborted) != 1 || aborted[0].ProducerID != 1 {
		t.Errorf("aborted: %+v, %v", aborted, err)
	}
	if err := l.AdvanceStart(3); err != nil { // with the marker of producer 2
		t.Fatal(err)
	}
	if n, err := l.EndSpanning(t.Context(), epoch, 2, spanning); n != 0 || err != nil {
		t.Errorf("%d markers after the deletion: %v", n, err)
	}
}

// A reader asks for the aborted transactions after it has found its batches. A list without those of deleted segments would deliver their records.
func TestAbortedAfterRetention(t *testing.T) {
	for _, limit := range []int64{8, 14} { // some segments, and all
		f := newFixture(t, vfs.NewMem(), nil)
		c := tieredConfig(0, -1)
		c.SegmentBytes = 5000
		l := f.leadMirror(f.tiered(c))
		f.mirror(l, sourceBatch(0, 1, ofProducer(1, 3, 0, true)), sourceMarker(1, 1, 3, false))
		l.SetReadOnly(false)
		for range 12 {
			if _, err := appendBatch(l, makeBatch(1, 1000, testTime, nil), l.LeaderEpoch()); err != nil {
				t.Fatal(err)
			}
		}
		segmented(f, l, 0)
		s := l.Snapshot()
		if found, err := s.Aborted(0, 2); err != nil || len(found) != 1 {
			t.Fatalf("before retention: %v, %v", found, err)
		}
		l.SetLocalLimit(limit, nil)
		if err := f.s.applyRetention(); err != nil || l.Start() < 2 || limit == l.End() && f.files(l) > 0 {
			t.Fatalf("the log starts at %d, in %d segments: %v", l.Start(), f.files(l), err)
		}
		if found, err := s.Aborted(0, 2); !errors.Is(err, ErrOutOfRange) {
			t.Errorf("with the start at %d: %v, %v", l.Start(), found, err)
		}
		s.Release()
	}
}

package partition

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// Compaction in the replay test. A power failure may leave a run of the cleaner half done, so the model does not say how far
// it got. It keeps every batch as it was written; checkCleaned derives from it what a log with certain points may contain.

// compacted is the index of the partition that is compacted.
const compacted = 1

func (r *run) key() []byte { return []byte(strconv.Itoa(r.rng.IntN(8))) }

func (r *run) value() []byte {
	if r.rng.IntN(5) == 0 {
		return nil
	}
	return bytes.Repeat([]byte{byte(r.seq)}, r.rng.IntN(300))
}

// clean runs the cleaner with a random goal. It stops early when there are more keys than it may remember.
func (r *run) clean(id ID, l *Log) error {
	if err := r.commitAll(id); err != nil {
		return err
	}
	m := r.now()[id]
	if len(m.batches) == 0 {
		return nil
	}
	goal := m.batches[r.rng.IntN(len(m.batches))].last + 1
	purge := r.rng.Int64N(goal + 1)
	m.purging = max(m.purging, purge)
	l.SetCleanGoal(goal, purge)
	if r.rng.IntN(2) == 0 { // so that the last State names the segments that are replaced
		r.s.maint.Lock()
		err := spaceIsFine(r.s.materialize(l))
		if err == nil {
			_, err = r.s.writeState(l, 0)
		}
		r.s.maint.Unlock()
		if err := errors.Join(walFullIsFine(err), r.sync()); err != nil {
			return err
		}
	}
	r.cleaning = true
	r.powerFailsEvery(15)
	err := r.s.cleanRound()
	r.powerMayFail()
	r.cleaning = false
	if err := walFullIsFine(spaceIsFine(err)); err != nil {
		return err
	}
	next := r.now()[id].next()
	next.clean = l.reached
	r.begin(id, next)
	return r.sync()
}

// copyGap appends an empty batch, as a follower whose leader has cleaned more.
func (r *run) copyGap(id ID, m *modelLog, l *Log) error {
	epoch := max(m.epoch, m.lastEpoch(), 0)
	next := m.next()
	next.end, next.epoch = m.end+1+r.rng.Int64N(50), epoch
	gap := recordbatch.AppendGap(nil, m.end, next.end-1, epoch)
	next.batches = append(m.batches[:len(m.batches):len(m.batches)], modelBatch{base: m.end, last: next.end - 1, bytes: gap})
	if err := l.RaiseVerbatim(next.end); err != nil {
		return r.full(err)
	}
	r.begin(id, next)
	if _, err := l.AppendReplicated(epoch, gap, testTime); err != nil {
		r.undo()
		return r.full(err)
	}
	return nil
}

// checkCleaned compares a log that may be compacted with the model.
func checkCleaned(l *Log, m *modelLog) error {
	p := l.CleanPoints()
	if p.Clean < m.clean.clean || p.Purge < m.clean.purge || p.Purge > p.Clean || p.Clean > p.Verbatim {
		return fmt.Errorf("points %+v, expected at least %+v", p, m.clean)
	}
	latest := map[string]int64{} // of each key below the clean point
	newest := map[string]int64{} // of each key
	for _, b := range m.batches {
		for r, err := range recordbatch.Records(b.bytes, 0) {
			if err != nil {
				return err
			}
			if newest[string(r.Key)] = r.Offset; r.Offset < l.reached.clean {
				latest[string(r.Key)] = r.Offset
			}
		}
	}
	found := map[int64][]byte{} // the batches of the log by base offset
	for at := l.Start(); at < l.End(); {
		out, next, _, err := l.ReadForPush(nil, at, 700)
		if err != nil || next <= at {
			return fmt.Errorf("read for a push at %d up to %d: %w", at, next, err)
		}
		for b, err := range recordbatch.Batches(out) {
			if err != nil || b.BaseOffset != at && (b.BaseOffset > at || at != l.Start()) {
				return fmt.Errorf("batch %d in a push from %d: %w", b.BaseOffset, at, err)
			}
			if !b.Gap() {
				found[b.BaseOffset] = b.Bytes
			}
			at = b.LastOffset() + 1
		}
	}
	for _, b := range m.batches {
		if b.last < m.start {
			continue
		}
		got := found[b.base]
		delete(found, b.base)
		var want []byte
		if h, err := recordbatch.ParseHeader(b.bytes); err != nil || !h.Gap() {
			want = b.bytes
		}
		if b.last < l.reached.clean && want != nil {
			var err error
			if want, _, err = recordbatch.Filter(nil, b.bytes, func(r recordbatch.Record) bool {
				return latest[string(r.Key)] == r.Offset && (r.Value != nil || r.Offset >= l.reached.purge)
			}); err != nil {
				return err
			}
		}
		if bytes.Equal(got, want) {
			continue
		}
		// A run that was interrupted may have removed tombstones above the purge point.
		if v := l.verbatim.Load(); b.last >= v || v == l.reached.clean && !bytes.Equal(purged(got, m.purging), purged(want, m.purging)) {
			return fmt.Errorf("batch %d to %d has %d bytes, expected %d, or they differ; %+v", b.base, b.last, len(got), len(want), p)
		}
		if err := checkHalfCleaned(got, b.bytes, newest); err != nil {
			return err
		}
	}
	if len(found) > 0 {
		return fmt.Errorf("%d batches that were never written", len(found))
	}
	return nil
}

// purged returns a batch without the tombstones below an offset.
func purged(batch []byte, below int64) []byte {
	if batch == nil {
		return nil
	}
	out, _, err := recordbatch.Filter(nil, batch, func(r recordbatch.Record) bool { return r.Value != nil || r.Offset >= below })
	if err != nil {
		return batch
	}
	return out
}

// checkHalfCleaned checks a batch below the verbatim point of a log that was not cleaned up to there: only records that a
// newer one of their key replaces may be missing, and tombstones.
func checkHalfCleaned(got, written []byte, newest map[string]int64) error {
	left := map[int64]bool{}
	if got != nil {
		for r, err := range recordbatch.Records(got, 0) {
			if err != nil {
				return err
			}
			left[r.Offset] = true
		}
	}
	for r, err := range recordbatch.Records(written, 0) {
		if err != nil {
			return err
		}
		if !left[r.Offset] && r.Value != nil && newest[string(r.Key)] == r.Offset {
			return fmt.Errorf("the last value of key %s at %d is missing", r.Key, r.Offset)
		}
	}
	return nil
}

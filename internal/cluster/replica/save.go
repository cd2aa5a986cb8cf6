package replica

import (
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/storage/partition"
)

// This file saves high watermarks (H11). After a restart below the minimum ISR a high watermark cannot advance, so consumers get only the
// records below the saved one.

const (
	savePeriod = time.Second
	// saveIdle is how long a high watermark must be unchanged before it is saved although enough replicas are in sync.
	saveIdle = 5 * time.Second
	// saveBytes and saveLogs limit those saves in each period, because each writes a whole State to the WAL.
	saveBytes = 1 << 20
	saveLogs  = 1024
	// saveAtStop is the time after which a node that stops begins no further saves.
	saveAtStop = 200 * time.Millisecond
)

// unsaved is a high watermark that is not on the disk.
type unsaved struct {
	log   *partition.Log
	hw    int64
	since time.Time // when it was first seen
	round int64     // in which it was last seen
}

// saver is the state of runSaves.
type saver struct {
	set     *Set
	pending map[*partition.Log]*unsaved
	round   int64 // calls of collect
	debt    int64 // bytes by which the last periods have exceeded saveBytes
}

// runSaves saves high watermarks periodically, and when ctx is done.
func (s *Set) runSaves(ctx context.Context) {
	v := &saver{set: s}
	every(ctx, savePeriod, func() { v.saveDue(time.Now()) })
	v.saveRest()
}

// needsSave reports whether the replica's high watermark could be lost by a restart, and whether too few replicas are in sync already.
func (r *Replica) needsSave() (needs, urgent bool) {
	if r.log == nil || r.log.HighWatermarkSaved() {
		return false, false
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.view == nil || r.view.MinISR <= 1 { // a leader alone can advance it
		return false, false
	}
	return true, !r.enoughLocked() && r.view.Counts(r.set.o.NodeID)
}

// collect returns the logs to be saved: those below the minimum ISR, and those whose high watermark has been unchanged for idle, oldest first.
func (v *saver) collect(now time.Time, idle time.Duration) (urgent, others []*partition.Log) {
	if len(v.pending) == 0 { // also releases its memory
		v.pending = map[*partition.Log]*unsaved{}
	}
	v.round++
	var due []*unsaved
	for _, r := range v.set.All() {
		switch needs, short := r.needsSave(); {
		case short:
			urgent = append(urgent, r.log)
		case needs:
			u, hw := v.pending[r.log], r.log.HighWatermark()
			if u == nil {
				u = &unsaved{log: r.log, hw: hw, since: now}
				v.pending[r.log] = u
			} else if u.hw != hw {
				u.hw, u.since = hw, now
			}
			if u.round = v.round; now.Sub(u.since) >= idle {
				due = append(due, u)
			}
		}
	}
	maps.DeleteFunc(v.pending, func(_ *partition.Log, u *unsaved) bool { return u.round != v.round })
	slices.SortFunc(due, func(a, b *unsaved) int { return a.since.Compare(b.since) })
	for _, u := range due {
		others = append(others, u.log)
	}
	return urgent, others
}

// saveDue saves the high watermarks of one period. Those below the minimum ISR are not limited: they do not change any more.
func (v *saver) saveDue(now time.Time) {
	urgent, idle := v.collect(now, saveIdle)
	v.save(urgent, math.MaxInt64)
	if v.debt = max(0, v.debt-saveBytes); v.debt == 0 && !v.set.o.Store.NoSpace() {
		idle = idle[:min(len(idle), saveLogs)]
		v.debt = v.save(idle, saveBytes)
		for _, l := range idle {
			if l.Fault() != nil { // it must not keep the place of others
				delete(v.pending, l)
			}
		}
	}
}

// saveRest saves as many high watermarks as saveAtStop permits.
func (v *saver) saveRest() {
	began := time.Now()
	urgent, others := v.collect(began, 0)
	for logs := append(urgent, others...); len(logs) > 0 && time.Since(began) < saveAtStop; {
		v.save(logs[:min(len(logs), saveLogs)], 4*saveBytes)
		next := slices.IndexFunc(logs[1:], func(l *partition.Log) bool { return !l.HighWatermarkSaved() })
		if next < 0 {
			return
		}
		logs = logs[1+next:]
	}
}

// save saves the high watermarks of logs in order until it has written maxBytes, and returns the bytes.
func (v *saver) save(logs []*partition.Log, maxBytes int64) int64 {
	written, err := v.set.o.Store.SaveHighWatermarks(logs, maxBytes)
	if err != nil {
		v.set.log.Debug("high watermarks not saved yet", "error", err)
	}
	return written
}

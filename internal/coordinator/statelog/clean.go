package statelog

import (
	"fmt"
	"time"
)

const (
	// portionBytes is the approximate amount of live state in one append of the cleaner.
	portionBytes = 256 << 10
	// fullDiskSlack replaces Options.CleanBytes while the Log reports DiskFull. Outdated records of all partitions would otherwise
	// take more than the space that is left (F4).
	fullDiskSlack = 256 << 10
	// cleanRetry is how long the cleaner waits before it retries a partition after a failure.
	cleanRetry = 10 * time.Second
)

// needsCleaning reports whether the log is much larger than the live state, or was mended. The caller holds the lock.
func (t *Term[M]) needsCleaning() bool {
	return !t.cleaning && (t.mended || t.tooLong(t.j.grown)) && !t.j.Now.Before(t.cleanAfter)
}

func (t *Term[M]) tooLong(log Size) bool {
	o, live := &t.s.h.o, t.j.Live
	if log.Bytes > 2*live.Bytes+fullDiskSlack {
		if disk, ok := o.Log.(interface{ DiskFull() bool }); ok && disk.DiskFull() {
			return true
		}
	}
	return log.Bytes > 2*live.Bytes+o.CleanBytes || log.Records > 2*live.Records+o.CleanRecords
}

// runCleaner cleans the partitions whose log has grown, one at a time.
func (h *Host[M]) runCleaner() {
	for {
		select {
		case <-h.ctx.Done():
			return
		case <-h.cleanWake:
		}
		for _, s := range h.all() {
			t := s.term.Load()
			if t == nil {
				continue
			}
			if err := t.clean(t.needsCleaning); err != nil && t.ctx.Err() == nil {
				h.o.Logger.Warn(h.o.Messages.CannotClean, "partition", s.partition, "error", err)
			}
		}
	}
}

// Clean cleans the log whatever its size, unless the cleaner is doing so or the term is over.
func (t *Term[M]) Clean() error { return t.clean(func() bool { return !t.cleaning }) }

// clean appends the live state at the end of the log and, once it is durable, moves the log start (L9). needed is called under the lock.
func (t *Term[M]) clean(needed func() bool) error {
	ids, from, err := t.beginCleaning(needed)
	if err != nil || from < 0 {
		return err
	}
	o, began := &t.s.h.o, time.Now()
	written, err := t.rewrite(ids)
	if err == nil {
		if err = o.Log.AdvanceStart(t.s.partition, t.epoch, from); err != nil {
			err = fmt.Errorf("advance log start to %d: %w", from, err)
		}
	}
	t.With(func(M) {
		t.cleaning, t.mended = false, t.mended && err != nil
		if err != nil || t.tooLong(written) { // if Journal.Live is too small, the cleaner's own records must not keep it busy
			t.cleanAfter = t.j.Now.Add(cleanRetry)
		}
		if t.mended { // also if no request arrives
			time.AfterFunc(cleanRetry, func() { wake(t.s.h.cleanWake) })
		}
	})
	if err == nil {
		o.Logger.Info(o.Messages.Cleaned, "partition", t.s.partition, o.Messages.IDs, len(ids), "log_start", from, "ms", time.Since(began).Milliseconds())
	}
	return err
}

// beginCleaning returns the ids to rewrite and the offset below which no record will be needed, or -1 if there is nothing to do.
func (t *Term[M]) beginCleaning(needed func() bool) (ids []string, from int64, err error) {
	t.s.mu.Lock()
	defer t.s.unlock()
	if t.s.live() != t || !needed() {
		return nil, -1, nil
	}
	stable, err := t.s.h.o.Log.StableOffset(t.s.partition, t.epoch) // L10
	if err != nil {
		t.cleanAfter = t.j.Now.Add(cleanRetry)
		return nil, -1, fmt.Errorf("bounds: %w", err)
	}
	t.cleaning, t.j.grown = true, Size{}
	return t.m.IDs(), stable, nil
}

// rewrite appends the live state in portions, so that requests are served in between. Each portion is durable before the next is appended.
// Deleted ids need no records: their tombstones are either in the part of the log that is dropped or after it.
func (t *Term[M]) rewrite(ids []string) (written Size, err error) {
	durable := make(chan error, 1)
	for first := true; first || len(ids) > 0; first = false {
		err = ErrNotCoordinator
		t.With(func(m M) {
			var records []Record
			for limit := written.Bytes + portionBytes; len(ids) > 0 && written.Bytes < limit; ids = ids[1:] {
				before := len(records)
				records = m.LiveRecords(ids[0], records)
				for _, r := range records[before:] {
					written.Add(1, int64(r.Size()))
				}
			}
			if err = t.j.Append(records, nil); err == nil {
				t.j.After(t.j.Appended(), func(err error) { durable <- err })
			}
		})
		if err == nil {
			err = <-durable // or the term ends (L7)
		}
		if err != nil {
			return written, fmt.Errorf("rewrite live state: %w", err)
		}
	}
	return written, nil
}

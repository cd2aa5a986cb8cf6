package partition

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/pause"
)

const (
	// tick is the longest time that the maintenance sleeps.
	tick = 100 * time.Millisecond
	// spaceInterval is the interval for checking the disk's free space.
	spaceInterval = time.Second
	// releaseInterval is how long commits stay in the WAL's memory at least, unless newer ones need the room. An idle node, and one
	// that places its batches, would otherwise keep all of it.
	releaseInterval = 10 * time.Second
	// removalRetry is the interval at which failed removals of segments and directories are repeated.
	removalRetry = 10 * time.Second
	// recyclePercent is the share of the WAL that is kept. Above it, the oldest slots are recycled.
	recyclePercent = 50
)

// Run writes segments, recycles WAL slots, applies retention and compacts logs until ctx ends, then returns nil. Removing
// segments and compaction may take long, so they have their own goroutines: producers depend on free space in the WAL.
func (s *Store) Run(ctx context.Context) error {
	ctx, cancel := context.WithCancel(ctx)
	s.running.Store(&ctx)
	defer s.running.Store(nil)
	var background sync.WaitGroup
	background.Go(func() { s.runRemoval(ctx) })
	background.Go(func() { s.runCleaner(ctx) })
	background.Go(func() { s.runEviction(ctx) })
	defer background.Wait()
	defer cancel()
	timer := time.NewTimer(tick)
	defer timer.Stop()
	var spaceAt, releasedAt, complainedAt time.Time
	var old uint64 // the last durable commit at releasedAt
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-timer.C:
		case <-s.wake:
		}
		if now := time.Now(); now.Sub(spaceAt) >= spaceInterval {
			s.checkSpace()
			spaceAt = now
		}
		if now := time.Now(); now.Sub(releasedAt) >= releaseInterval {
			s.wal.ReleaseMemory(old)
			releasedAt, old = now, s.wal.DurableSeq()
		}
		// Each error is handled separately, so that a temporary one does not hide a fatal one.
		for _, step := range []func() error{s.publishBusy, s.materializeReady, s.recycleDamagedIfDue, s.recycle} {
			if closed := s.judge(step(), &complainedAt); closed {
				return nil
			}
		}
		timer.Reset(pause.UntilTick(tick))
	}
}

// ending returns an error that wraps ErrDropped once the context of Run is done. Maintenance then stops between two
// partitions, or between two writes to a segment.
func (s *Store) ending() error {
	if ctx := s.running.Load(); ctx != nil && (*ctx).Err() != nil {
		return fmt.Errorf("maintain partitions: store is closing: %w", ErrDropped)
	}
	return nil
}

// context returns the context of Run, for work that must end with it.
func (s *Store) context() context.Context {
	if ctx := s.running.Load(); ctx != nil {
		return *ctx
	}
	return context.Background()
}

// runRemoval applies retention at its interval, and removes segments when log starts move.
func (s *Store) runRemoval(ctx context.Context) {
	retention := time.NewTicker(s.opts.RetentionInterval)
	defer retention.Stop()
	retry := time.NewTicker(removalRetry)
	defer retry.Stop()
	resume := sync.OnceFunc(s.resumeRemovals) // not at once, because the start needs the disk
	var complainedAt time.Time
	for {
		remove := s.trimPending
		select {
		case <-ctx.Done():
			return
		case <-retention.C:
			remove = s.applyRetention
		case <-retry.C:
			resume()
			s.removeLeftovers()
		case <-s.cleanup:
		}
		if closed := s.judge(remove(), &complainedAt); closed {
			return
		}
	}
}

// judge handles the error of a maintenance step and reports whether the store is closed. It logs at most one error in
// ten seconds.
func (s *Store) judge(err error, complainedAt *time.Time) (closed bool) {
	if err == nil {
		return false
	}
	if errors.Is(err, ErrDropped) && !diskFailed(err) {
		return true
	}
	s.failed(err)
	if now := time.Now(); now.Sub(*complainedAt) > 10*time.Second {
		s.logger.Warn("partition maintenance failed", "error", err)
		*complainedAt = now
	}
	return false
}

// failed classifies an error of the maintenance. A full disk and a lack of descriptors are temporary. Damage and a full
// WAL are handled elsewhere. After any other error the state of the disk is unknown, which is fatal.
func (s *Store) failed(err error) {
	switch severity(err) {
	case severityNoSpace:
		if !s.noSpace.Swap(true) {
			s.logger.Error("disk is full: refusing appends", "error", err)
		}
	case severityFatal:
		s.fatal(err)
	}
}

// recycle frees the oldest slots while that is cheap or too much of the WAL is in use, each at most once per round. It stops
// when all but one slot's worth is above high watermarks, because it would only copy those batches again and again.
func (s *Store) recycle() error {
	for range s.wal.Slots() {
		u := s.wal.Usage()
		if u.UsedBytes < s.recycleFrom() && !s.cheapToRecycle() {
			return nil
		}
		if most := u.UsedBytes - s.opts.WAL.SlotBytes + s.placing.inViews.Load(); s.uncommitted.Load() > most && s.UncommittedBytes() > most {
			return nil
		}
		more, err := s.recycleOldest()
		if err != nil || !more {
			return err
		}
	}
	return nil
}

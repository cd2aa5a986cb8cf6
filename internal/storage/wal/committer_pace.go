package wal

import (
	"fmt"
	"sync/atomic"
	"time"
)

// Pace describes how long the commits of a log take.
type Pace struct {
	// Pending is the age of the commit that is being written, or for how long appenders have waited without any progress, whichever is
	// longer. Work in the background counts only while an appender waits for it.
	Pending time.Duration
	// Took is the duration of the last finished commit, which ended Ago. Before the first one, Ago is the age of the log.
	Took, Ago time.Duration
}

// pace measures the commits. Times count from opened, and are never 0 once they are set.
type pace struct {
	opened time.Time
	probe  atomic.Bool // Probe was called, and no commit has begun since

	began, ended, took atomic.Int64 // written by the commit goroutine; began is 0 between commits

	// Guarded by WAL.mu.
	waited      int64 // when appenders began to wait, or were last woken
	interrupted bool  // appenders are refused until the log makes progress
}

func (p *pace) now() int64 { return int64(time.Since(p.opened)) + 1 }

func (p *pace) begin() {
	p.probe.Store(false)
	p.began.Store(p.now())
}

func (p *pace) end() {
	now := p.now()
	p.took.Store(now - p.began.Load())
	p.ended.Store(now)
	p.began.Store(0)
}

// Pace returns how long commits take. It does not wait for the disk.
func (w *WAL) Pace() Pace {
	p := &w.pace
	w.mu.Lock()
	since := w.pendingSince()
	w.mu.Unlock()
	took, ended, now := p.took.Load(), p.ended.Load(), p.now()
	out := Pace{Took: time.Duration(took), Ago: time.Duration(now - ended)}
	if since != 0 {
		out.Pending = time.Duration(now - since)
	}
	return out
}

// pendingSince returns since when the log has been busy without progress, or 0. mu is held.
func (w *WAL) pendingSince() int64 {
	p := &w.pace
	since := p.began.Load()
	if (w.waiters > 0 || p.interrupted) && (since == 0 || p.waited < since) {
		return p.waited
	}
	return since
}

// Interrupt does nothing unless Pace.Pending has reached after. Then appends that need more room fail with ErrFull until the log makes progress,
// including those that are waiting, so that their callers release their locks. Records that were accepted stay pending.
func (w *WAL) Interrupt(after time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if since := w.pendingSince(); since != 0 && w.pace.now()-since >= int64(after) {
		w.pace.waited, w.pace.interrupted = since, true
		w.changed.Broadcast()
	}
}

// Probe makes an idle log write an empty commit, so that Pace describes the disk as it is now. It does not wait.
func (w *WAL) Probe() {
	w.pace.probe.Store(true)
	poke(w.kick)
}

// probeCommit returns the Seal that serves as a probe. Without room for one it only syncs the active slot, and returns nil.
func (w *WAL) probeCommit() (*commit, error) {
	if c := w.idleSeal(); c != nil {
		return c, nil
	}
	w.mu.Lock()
	s, busy := w.active(), w.open != nil || len(w.queue) > 0 || w.closing || w.failed != nil
	w.mu.Unlock()
	if busy {
		return nil, nil
	}
	w.pace.begin()
	if err := s.f.Sync(); err != nil {
		return nil, fmt.Errorf("sync %s: %w", s.path, err)
	}
	w.pace.end()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.wake()
	return nil, nil
}

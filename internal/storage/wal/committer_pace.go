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
	waited             int64        // when appenders began to wait, or were last woken; guarded by WAL.mu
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
	since := p.began.Load()
	w.mu.Lock()
	if w.waiters > 0 && (since == 0 || p.waited < since) {
		since = p.waited
	}
	w.mu.Unlock()
	took, ended, now := p.took.Load(), p.ended.Load(), p.now()
	out := Pace{Took: time.Duration(took), Ago: time.Duration(now - ended)}
	if since != 0 {
		out.Pending = time.Duration(now - since)
	}
	return out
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
	defer w.pace.end()
	if err := s.f.Sync(); err != nil {
		return nil, fmt.Errorf("sync %s: %w", s.path, err)
	}
	return nil, nil
}

package wal

import (
	"context"
	"time"
)

const (
	// PieceBytes is how much a writer in the background should give to the disk between two calls of GiveWay. A commit
	// that follows waits for all of it.
	PieceBytes = 256 << 10
	// longestWay bounds the wait in GiveWay, so that a slow disk still gets a piece that often.
	longestWay = 2 * time.Millisecond
)

// GiveWay lets the pending commits go first: it waits until they are durable, but at most 2 ms. Writers in the background
// call it between their pieces. It returns at once if they could otherwise fall behind the appenders: when more than a piece
// is pending, or when an appender is waiting.
func (w *WAL) GiveWay() {
	if !w.hasSmallCommits() {
		return
	}
	ctx, cancel := context.WithTimeout(context.Background(), longestWay)
	defer cancel()
	_ = w.Sync(ctx) // the caller continues after a timeout, and OnFatal reports a failure
}

// hasSmallCommits reports whether somebody waits for a commit, and all pending ones are no larger than a piece together.
func (w *WAL) hasSmallCommits() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	pending := w.pending
	if w.open != nil && w.open.defers {
		pending -= w.open.bytes
	}
	return w.waiters == 0 && pending > 0 && pending <= PieceBytes
}

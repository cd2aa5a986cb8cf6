package s3

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/pause"
)

const (
	// progressBytes restart the time limit of a call. A trickle below that does not keep it alive.
	progressBytes = 16 << 10
	// paceBurst is how much unused time a pacer makes up for, so that late timers do not lower the rate.
	paceBurst = 100 * time.Millisecond
)

// watchdog is the time limit of a call that moves an object. The transport finds it in the context of each request.
type watchdog struct {
	timer *time.Timer
	limit time.Duration
	bytes atomic.Int64 // since the last restart
}

type watchdogKey struct{}

// withLimit returns a context that ends with errTooSlow after limit. If extend is set, the limit counts from the last progress.
func withLimit(ctx context.Context, limit time.Duration, extend bool) (context.Context, func()) {
	ctx, cancel := context.WithCancelCause(ctx)
	timer := time.AfterFunc(limit, func() { cancel(errTooSlow) })
	if extend {
		ctx = context.WithValue(ctx, watchdogKey{}, &watchdog{timer: timer, limit: limit})
	}
	return ctx, func() {
		cancel(nil)
		timer.Stop()
	}
}

// moved records that n bytes of a request with this context were sent or received.
func moved(ctx context.Context, n int) {
	if w, ok := ctx.Value(watchdogKey{}).(*watchdog); ok && ctx.Err() == nil && w.bytes.Add(int64(n)) >= progressBytes {
		w.bytes.Store(0)
		w.timer.Reset(w.limit)
	}
}

// pacer limits the bytes per second of all uploads of a Client together.
type pacer struct {
	rate int

	mu   sync.Mutex
	next time.Time // when all bytes so far are paid for
}

// paced is the library's progress hook of one request: Read gets each piece of the body before it is sent.
type paced struct {
	ctx context.Context
	*pacer
}

// Read implements io.Reader. It waits until the rate allows the piece.
func (p paced) Read(piece []byte) (int, error) {
	p.mu.Lock()
	if earliest := time.Now().Add(-paceBurst); p.next.Before(earliest) {
		p.next = earliest
	}
	p.next = p.next.Add(time.Duration(len(piece)) * time.Second / time.Duration(p.rate))
	wait := time.Until(p.next)
	p.mu.Unlock()
	if wait <= 0 {
		return len(piece), nil
	}
	return len(piece), pause.For(p.ctx, wait)
}

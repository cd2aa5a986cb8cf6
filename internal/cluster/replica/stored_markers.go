package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// This file appends the markers that a tiered leader lacks for the transactions that span the stored end (S11). That needs the store, so it
// happens in the background, and only transactions wait for it.

const (
	// spanningTimeout bounds the reading of one manifest, and spanningRetry is the pause after a failure.
	spanningTimeout = 30 * time.Second
	spanningRetry   = time.Second
)

// SpanningFunc reads the transactions that span the stored end from the manifest of a head.
type SpanningFunc func(ctx context.Context, id partition.ID, h *metadata.Head) ([]partition.Spanning, error)

// OnSpanning sets how the store is read. A node without a store does not call it.
func (s *Set) OnSpanning(fn SpanningFunc) {
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	s.store.spanning = fn
}

// readSpanning returns the transactions that need a marker. There are none once tiering has ended.
func (k *storeLink) readSpanning(ctx context.Context, id partition.ID, h *metadata.Head) ([]partition.Spanning, error) {
	k.mu.Lock()
	read := k.spanning
	k.mu.Unlock()
	switch {
	case !h.IsTiered() || h.Spanning == 0:
		return nil, nil
	case read == nil:
		return nil, errors.New("this node has no store: set store.url")
	}
	ctx, cancel := context.WithTimeout(ctx, spanningTimeout)
	defer cancel()
	return read(ctx, id, h)
}

// runMarkers serves the leaders that may lack markers, until each has succeeded or stopped leading.
func (s *Set) runMarkers(ctx context.Context) {
	for awaitPoke(ctx, s.store.markers) {
		again := false
		for _, r := range s.All() {
			again = ctx.Err() == nil && !r.endSpanning(ctx) || again
		}
		if again && pause.For(ctx, spanningRetry) == nil {
			poke(s.store.markers)
		}
	}
}

// endSpanning appends the markers that the log lacks. It returns false if it has to be repeated.
func (r *Replica) endSpanning(ctx context.Context) (done bool) {
	r.mu.Lock()
	c, lacking, leads, epoch := r.leading, r.stored.lacking, r.leads.Load(), r.epoch.Load()
	r.mu.Unlock()
	if c == nil || !lacking {
		return true
	}
	if !leads { // an isolated leader may continue in its epoch
		return false
	}
	h, appended := r.head.Load(), 0
	spanning, err := r.set.store.readSpanning(ctx, r.id, h)
	if err != nil && ctx.Err() == nil && !r.log.Config().Tiered { // the head that ends tiering waits for this, and must not need the store
		r.set.log.Warn("tiering is turned off: giving up the markers of stored transactions", "partition", r.id.String(), "topic", r.Topic(), "error", err)
		spanning, err = nil, nil
	}
	if err == nil {
		appended, err = r.log.EndSpanning(ctx, epoch, StoredOf(h).End, spanning)
		r.markLinks()
	}
	r.mu.Lock()
	first := r.stored.err == nil
	switch {
	case r.leading != c:
	case err == nil:
		r.stored = storedState{settledAt: r.log.End()}
	default:
		r.stored.err = fmt.Errorf("append the markers: %w", err)
	}
	r.mu.Unlock()
	if appended > 0 {
		r.set.log.Info("appended the lost markers of stored transactions", "partition", r.id.String(), "topic", r.Topic(), "markers", appended)
	}
	if err != nil && first && ctx.Err() == nil {
		r.set.log.Warn("transactions wait: cannot end those that span the stored end", "partition", r.id.String(), "topic", r.Topic(), "error", err)
	}
	return err == nil
}

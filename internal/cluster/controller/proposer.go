package controller

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/clock"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// proposer commits drafts to the metadata log, and provides the time for their events. Every type that executes operations embeds it.
type proposer struct {
	log   Log
	now   func() time.Time
	clock *clock.Clock

	capacity *Capacity
}

func (p *proposer) nowMs() int64 { return p.clock.StampMs(p.now()) }

// expiryMs returns the time by which trash, tombstones and backups expire, or 0 while expiry waits (F13, F14).
func (p *proposer) expiryMs() int64 { return p.clock.ExpiryMs(p.now()) }

// Image returns this node's committed image.
func (p *proposer) Image() *metadata.Image { return p.log.Image() }

// propose runs one operation. build may be called more than once, and must start from scratch each time.
func (p *proposer) propose(ctx context.Context, what string, build func(d *draft) error) error {
	_, err := p.proposeAt(ctx, what, build)
	return err
}

// proposeAt is propose, and returns the offset of the last event.
func (p *proposer) proposeAt(ctx context.Context, what string, build func(d *draft) error) (int64, error) {
	last, err := p.log.Propose(ctx, func(working *metadata.Image) ([]metadata.Event, error) {
		d := &draft{base: working, next: working.Offset() + 1, capacity: p.capacity}
		if err := build(d); err != nil {
			return nil, err
		}
		if err := checkBesideRestore(working, d); err != nil {
			return nil, err
		}
		return d.events, d.err
	})
	if err != nil {
		return 0, fmt.Errorf("%s: %w", what, err)
	}
	return last, nil
}

// proposeIfNeeded is propose for work that is repeated periodically. It proposes nothing if build drafts no event on the committed image,
// because even an empty proposal writes an entry to the log.
func (p *proposer) proposeIfNeeded(ctx context.Context, what string, build func(d *draft) error) error {
	d := p.trial()
	if err := build(d); err != nil || len(d.events) == 0 {
		return err
	}
	return p.propose(ctx, what, build)
}

// errOnlyRead ends a proposal that has only read the working image.
var errOnlyRead = errors.New("nothing to propose")

// latest returns the image after all earlier proposals, for work that takes too long for the log's
// owner goroutine. The image may not be committed, so a proposal must check what it relies on.
func (p *proposer) latest(ctx context.Context, what string) (*metadata.Image, error) {
	var im *metadata.Image
	err := p.propose(ctx, what, func(d *draft) error {
		im = d.base
		return errOnlyRead
	})
	if !errors.Is(err, errOnlyRead) {
		return nil, err
	}
	return im, nil
}

// trial returns a draft on the committed image that is never proposed.
func (p *proposer) trial() *draft {
	im := p.log.Image()
	return &draft{base: im, next: im.Offset() + 1, capacity: p.capacity}
}

// proposeEach drafts the events of each item, in proposals of mirrorBatch items, and returns the refusals in the order of the items.
// After an error, earlier proposals may have been committed.
func proposeEach[T any](ctx context.Context, p *proposer, what string, items []T, one func(d *draft, x *partitionImages, item T) error) ([]error, error) {
	results := make([]error, 0, len(items))
	for some := range slices.Chunk(items, mirrorBatch) {
		refusals := make([]error, len(some))
		err := p.propose(ctx, what, func(d *draft) error {
			x := &partitionImages{d: d}
			for i, item := range some {
				refusals[i] = one(d, x, item)
			}
			return nil
		})
		if err != nil {
			return nil, err
		}
		results = append(results, refusals...)
	}
	return results, nil
}

// draft collects the events of one proposal and provides the image that results from them.
type draft struct {
	base    *metadata.Image
	applied int   // how many of events are applied to base
	next    int64 // the expected offset of the next event; the log determines the actual one
	events  []metadata.Event
	err     error // the first refusal of an event by the image, which is a bug in this package

	restores bool // the events are a restore's own

	capacity *Capacity          // nil for no limits
	pending  metadata.Footprint // the admitted growth by events that are not applied to base
}

// image returns the working image with all events of the draft applied. It applies them only on demand: the
// log applies them again, and most proposals have only one item.
func (d *draft) image() *metadata.Image {
	if d.applied == len(d.events) || d.err != nil {
		return d.base
	}
	b := metadata.NewBatch(d.base)
	for ; d.applied < len(d.events); d.applied++ {
		if d.err = b.Apply(d.next, d.events[d.applied]); d.err != nil {
			return d.base
		}
		d.next++
	}
	d.base, _ = b.Done()
	d.pending = metadata.Footprint{}
	return d.base
}

// add appends the events of one item.
func (d *draft) add(events ...metadata.Event) error {
	if err := d.checkBeside(d.base, events); err != nil { // here, so that the other items of a request succeed
		return err
	}
	d.events = append(d.events, events...)
	return d.err
}

package metalog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog/core"
)

const (
	proposalQueued int32 = iota
	proposalTaken
	proposalGivenUp // by its caller, before the owner took it
)

// proposal is a call of Propose or ChangeVoters. offset and err are written before done is closed.
type proposal struct {
	events Proposal
	voters []Member               // instead of events
	placed func()                 // see NotifyPlaced; may be nil
	author *metadata.Author       // see WithAuthor; nil for the cluster itself
	guard  func(term uint64) bool // see WithGuard; may be nil
	large  bool                   // see AllowLarge
	next   *proposal              // of the same Series
	state  atomic.Int32
	empty  bool // has no events; only the owner uses it
	done   chan struct{}
	offset int64
	err    error
}

type placedKey struct{}

// NotifyPlaced returns a context with which Propose calls fn as soon as the events are appended. Later proposals are ordered after them
// and see them. The events may still fail to commit, which the result of Propose reports. fn is not called for a proposal that is rejected
// or has no events. It runs on the owner goroutine and must not block.
func NotifyPlaced(ctx context.Context, fn func()) context.Context {
	return context.WithValue(ctx, placedKey{}, fn)
}

type guardKey struct{}

// WithGuard returns a context with which Propose calls admits with the leader's term, just before it would append. If that returns false,
// Propose returns ErrNotController. admits runs on the owner goroutine and must be quick.
func WithGuard(ctx context.Context, admits func(term uint64) bool) context.Context {
	return context.WithValue(ctx, guardKey{}, admits)
}

type largeKey struct{}

// AllowLarge returns a context with which Propose accepts MaxLargeGroupBytes. It is for rare changes that must not be split.
func AllowLarge(ctx context.Context) context.Context {
	return context.WithValue(ctx, largeKey{}, true)
}

type authorKey struct{}

// WithAuthor returns a context with which Propose names the author of its events in the log (B11). Without it they are changes of the
// cluster itself. Clusters below metadata.version 2 do not record authors. The log cuts long fields; AuthorOf returns them whole.
func WithAuthor(ctx context.Context, a metadata.Author) context.Context {
	return context.WithValue(ctx, authorKey{}, &a)
}

// AuthorOf returns the author of a context's proposals. It is the zero value for the cluster itself.
func AuthorOf(ctx context.Context) metadata.Author {
	if a, ok := ctx.Value(authorKey{}).(*metadata.Author); ok {
		return *a
	}
	return metadata.Author{}
}

func (p *proposal) finish(offset int64, err error) {
	if p == nil {
		return
	}
	p.offset, p.err = offset, err
	close(p.done)
}

// proposeAll proposes p and the rest of its series, as far as the log accepts proposals now.
func (o *owner) proposeAll(p *proposal) {
	for ; p != nil && o.accepts(); p = p.next {
		o.propose(p)
	}
	o.rest = p
}

// propose validates a proposal against the working image and appends it.
func (o *owner) propose(p *proposal) {
	if !p.state.CompareAndSwap(proposalQueued, proposalTaken) {
		return
	}
	if !o.serving || p.guard != nil && !p.guard(o.ballot.Term) {
		p.finish(0, ErrNotController)
		return
	}
	if err := o.append(p); err != nil {
		p.finish(0, err)
		return
	}
	o.accepted++
	if p.placed != nil && !p.empty {
		p.placed()
	}
	if o.core.End() >= o.hashAt {
		o.appendHash()
	}
}

func (o *owner) append(p *proposal) error {
	first := o.core.End()
	var events []metadata.Event
	var err error
	if p.voters != nil {
		// The caller chose the voters from an older image. If a refused disk became a voter, its node could not rejoin with
		// another disk.
		if i := slices.IndexFunc(p.voters, o.working.IsRefused); i >= 0 {
			return fmt.Errorf("change voters: %w: disk %s of node %d was removed", ErrVotersChange, p.voters[i].DiskID, p.voters[i].NodeID)
		}
		if err := o.core.CheckVoters(p.voters); err != nil {
			return fmt.Errorf("change voters: %w", err)
		}
		events = []metadata.Event{&metadata.VotersChanged{Voters: p.voters}}
	} else if events, err = p.events(o.working); err != nil {
		return err
	}
	if len(events) == 0 {
		p.empty = true
		o.unconfirmed = append(o.unconfirmed, p)
		return nil
	}
	entries := make([]core.NewEntry, len(events))
	nowMs := time.Now().UnixMilli()
	author := p.author
	if !o.working.NamesAuthors() {
		author = nil
	}
	b := metadata.NewBatch(o.working)
	size := 0
	var scratch []byte
	for i, ev := range events {
		if err := b.Apply(first+int64(i), ev); err != nil {
			return fmt.Errorf("propose: %w", err)
		}
		scratch = metadata.AppendEventAt(scratch[:0], ev, nowMs, author)
		entries[i] = core.NewEntry{Type: EntryEvent, Payload: slices.Clone(scratch)}
		if len(entries[i].Payload) > MaxEntryBytes {
			return fmt.Errorf("propose %s: %w: %d bytes", ev.Key(), ErrTooLarge, len(entries[i].Payload))
		}
		size += core.EntryHeaderSize + len(entries[i].Payload)
	}
	if size > MaxGroupBytes && !p.large || size > MaxLargeGroupBytes {
		return fmt.Errorf("propose: %w: %d bytes in %d events", ErrTooLarge, size, len(events))
	}
	if p.voters != nil {
		_, err = o.core.ChangeVoters(p.voters)
	} else {
		_, err = o.core.Propose(entries)
	}
	if err != nil && !errors.Is(err, ErrHalted) {
		return err
	}
	old := o.working
	next, delta := b.Done()
	o.working = next
	o.inflight = append(o.inflight, applyItem{from: first, end: first + int64(len(entries)), old: old, image: next, delta: delta, p: p})
	return nil
}

// confirm delays the answers to proposals without events until an entry appended after them is committed. That proves that the image they
// saw was current. Without it this node could answer from a stale image, because it may not know that another node leads, especially after
// the process was suspended. One entry confirms all waiting proposals. A log with one voter needs none.
func (o *owner) confirm() {
	waiting := o.unconfirmed
	if len(waiting) == 0 {
		return
	}
	o.unconfirmed = nil
	end := o.core.End()
	if len(o.core.VotersInForce().Members) > 1 {
		if _, err := o.core.Propose([]core.NewEntry{{Type: core.EntryNoop}}); err != nil {
			for _, p := range waiting {
				p.finish(0, err)
			}
			return
		}
		old := o.working
		o.working = old.WithOffset(end)
		o.inflight = append(o.inflight, applyItem{from: end, end: end + 1, old: old, image: o.working, delta: &metadata.Delta{}})
		end++
	}
	for _, p := range waiting {
		o.inflight = append(o.inflight, applyItem{from: end, end: end, p: p})
	}
	o.again()
}

// appendHash appends the hash of the image before the entry, which every member compares with its own image.
func (o *owner) appendHash() {
	first := o.core.End()
	h := o.working.Hash().Bytes()
	if _, err := o.core.Propose([]core.NewEntry{{Type: core.EntryImageHash, Payload: h[:]}}); err != nil {
		return // the core halted or is full; the next proposal retries
	}
	old := o.working
	o.working = old.WithOffset(first)
	o.hashAt = nextHash(first + 1)
	o.inflight = append(o.inflight, applyItem{from: first, end: first + 1, old: old, image: o.working, delta: &metadata.Delta{}})
}

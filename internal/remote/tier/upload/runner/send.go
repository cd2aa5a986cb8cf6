package runner

import (
	"context"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// proposal is a head that waits for the next event.
type proposal struct {
	e      *entry
	change metadata.HeadChange
	alone  bool // it ends tiering, which may wait for replicas, so it shares no event with heads that do not
	since  time.Time
}

// sendPause is the least time between two looks at the proposals.
const sendPause = 5 * time.Millisecond

// expect gives a partition a turn, and lets the heads of others wait for its own. The caller holds mu.
func (r *Runner) expect(e *entry) {
	if !e.gone && (!r.working.has(e) || e.inbox.backup != nil) {
		r.working.begin(e, time.Now())
	}
	r.enqueue(e)
}

// settle notes that no head needs to wait for this partition. The caller holds mu.
func (r *Runner) settle(e *entry) {
	r.working.end(e)
	if len(r.proposals) > 0 {
		select {
		case r.send <- struct{}{}:
		default:
		}
	}
}

func (r *Runner) runSender(ctx context.Context) {
	var later <-chan time.Time
	for {
		select {
		case <-ctx.Done():
			return
		case <-r.send:
		case <-later:
		}
		time.Sleep(sendPause)
		due, wait := r.takeProposals()
		if later = nil; wait > 0 {
			later = time.After(wait)
		}
		for _, alone := range []bool{false, true} {
			some := slices.DeleteFunc(slices.Clone(due), func(p proposal) bool { return p.alone != alone })
			for event := range slices.Chunk(some, metadata.MaxHeadChanges) {
				r.wg.Go(func() { r.commit(ctx, event) }) // a partition has one proposal at a time, which bounds these
			}
		}
	}
}

// takeProposals returns the proposals if they are due, and otherwise how long they may still wait. They wait for partitions that began
// recently. While older ones are at work, events are Linger apart.
func (r *Runner) takeProposals() (due []proposal, wait time.Duration) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if len(r.proposals) == 0 {
		return nil, 0
	}
	if since, ok := r.working.latest(); ok {
		from := r.lastSent
		if since.After(from) {
			from = since
		}
		if wait = r.o.Linger - max(time.Since(from), time.Since(r.proposals[0].since)); wait > 0 {
			return nil, wait
		}
	}
	due, r.proposals, r.lastSent = r.proposals, nil, time.Now()
	return due, 0
}

func (r *Runner) commit(ctx context.Context, event []proposal) {
	changes := make([]metadata.HeadChange, len(event))
	for i, p := range event {
		changes[i] = p.change
	}
	outcomes := r.o.Commit(ctx, changes)
	r.mu.Lock()
	defer r.mu.Unlock()
	for i, p := range event {
		if outcomes[i] == nil {
			r.totals.Heads++
		}
		p.e.inbox.resolved, p.e.inbox.outcome = true, outcomes[i]
		r.enqueue(p.e)
	}
}

package share

import (
	"context"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// storeWait is how long a request waits until its acknowledgements are stored. franz-go gives up a
// fetch 5 s after its maximum wait, and with it the session.
const storeWait = 4 * time.Second

var errNoLocks = fmt.Errorf("%w: the locks ended with the previous leader or session", queue.ErrRecordState)

// Acknowledgement is what a request acknowledges in one partition.
type Acknowledgement struct {
	TopicPartition
	Batches []queue.Ack
	Err     error // the result

	p      *sharePartition
	ticket queue.Ticket
}

// AcknowledgeRequest is a ShareAcknowledge request.
type AcknowledgeRequest struct {
	Caller
	Acks  []Acknowledgement // each partition at most once
	Renew bool              // they may renew locks
}

// Acknowledge serves a request, and sets the results in r.Acks unless it returns an error. It
// returns the duration of the group's locks.
func (q *Queues) Acknowledge(ctx context.Context, r *AcknowledgeRequest) (time.Duration, error) {
	im := q.o.Image()
	settings := q.o.Settings(im, r.Group)
	s, err := q.beginAcknowledge(&r.Caller, settings.LockDuration)
	if err != nil {
		return 0, err
	}
	q.acknowledge(ctx, im, s, &settings, r)
	return settings.LockDuration, nil
}

// acknowledge applies the acknowledgements, closes the session if the request says so, and waits
// until they are stored.
func (q *Queues) acknowledge(ctx context.Context, im *metadata.Image, s *session, g *config.ShareGroup, r *AcknowledgeRequest) {
	for i := range r.Acks {
		a := &r.Acks[i]
		a.Err = q.apply(im, s, g, r, a)
		a.Batches = nil // the request may wait for long
	}
	if r.Epoch == CloseEpoch {
		q.closeSession(s)
	}
	if len(r.Acks) == 0 {
		return
	}
	confirmBy := time.Now().Add(confirmWait)
	ctx, cancel := context.WithTimeout(ctx, storeWait)
	defer cancel()
	for i := range r.Acks {
		a := &r.Acks[i]
		if a.Err != nil || a.p == nil {
			continue
		}
		if a.Err = a.p.awaitStored(ctx, a.ticket); a.Err == nil && r.Renew { // no write shows that the lock is still this node's to renew
			a.Err = q.confirm(ctx, a.p, confirmBy)
		}
	}
}

func (q *Queues) apply(im *metadata.Image, s *session, g *config.ShareGroup, r *AcknowledgeRequest, a *Acknowledgement) error {
	if err := queue.Validate(a.Batches, r.Renew); err != nil {
		return err
	}
	leader, err := q.leader(im, &r.Caller, a.TopicPartition)
	if err != nil || len(a.Batches) == 0 {
		return err
	}
	if a.p = q.cached(partitionKey{r.Group, a.TopicPartition}, leader); a.p == nil {
		return errNoLocks
	}
	a.ticket, err = a.p.acknowledge(s.owner, g, a.Batches)
	return err
}

func (p *sharePartition) acknowledge(owner string, g *config.ShareGroup, acks []queue.Ack) (queue.Ticket, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.serving() {
		return 0, errNoLocks
	}
	p.usedMs = p.q.nowMs()
	p.machine.Configure(machineSettings(g))
	start, done := p.machine.Start(), p.done()
	ticket, err := p.machine.Acknowledge(owner, acks, p.usedMs)
	if err != nil {
		return 0, err
	}
	n := countByType(acks, start)
	for kind := range n {
		p.q.counts.acknowledged[kind].Add(n[kind])
	}
	p.q.counts.overLimit.Add(p.done() - done - n[queue.Accept] - n[queue.Reject] - n[queue.Gap])
	p.changed()
	p.line.wakeFirst()
	return ticket, nil
}

// countByType counts the acknowledged offsets from start on.
func countByType(acks []queue.Ack, start int64) (n [ackTypes]int64) {
	for _, a := range acks {
		if a.Last < start {
			continue
		}
		first := max(a.First, start)
		if len(a.Types) == 1 {
			n[a.Types[0]] += a.Last - first + 1
			continue
		}
		for _, kind := range a.Types[first-a.First:] {
			n[kind]++
		}
	}
	return n
}

// awaitStored waits until the changes of a ticket are durable (Q14).
func (p *sharePartition) awaitStored(ctx context.Context, t queue.Ticket) error {
	for {
		progress, err := p.pending(t)
		if progress == nil {
			return err
		}
		select {
		case <-progress:
		case <-ctx.Done():
			return ErrTimeout
		}
	}
}

// pending returns the outcome of a ticket, or a channel that is closed when it may have one.
func (p *sharePartition) pending(t queue.Ticket) (<-chan struct{}, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.machine.Stored(t):
		return nil, nil
	case p.err != nil:
		return nil, p.err
	case p.progress == nil:
		p.progress = make(chan struct{})
	}
	return p.progress, nil
}

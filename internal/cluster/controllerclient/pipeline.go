package controllerclient

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/ordering"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// maxOpenChanges bounds the changes of all streams that have not ended. Submit waits for room.
const maxOpenChanges = 4096

var errNoAnswer = fmt.Errorf("%w: the controller has not answered", metalog.ErrUnknownOutcome)

// Change is an admin request that makes at most one proposal, and waits for nothing else. It shares a call to the controller with others.
type Change struct {
	// Payload is the request for the function that the controller's node has passed to ServeAdmin. Here runs instead of that function if
	// this node is the controller. Both may still be in use after Done.
	Payload []byte
	Here    func(ctx context.Context) ([]byte, error)
	// ReadOnly changes have no effect: they are sent again if a response is lost.
	ReadOnly bool
	// Timeout includes the wait for a controller.
	Timeout time.Duration
	// Done is called once, with what Admin would decode or return. It must not block.
	Done func(response []byte, err error)

	order    ordering.Change
	stream   *Stream
	deadline time.Time
	timer    *time.Timer
	response []byte
	err      error
}

// Stream submits the changes of one client connection. They take effect in that order, or not at all.
type Stream struct {
	p      *pipeline
	ctx    context.Context
	source ordering.Source
	open   map[*Change]struct{} // guarded by p.mu
}

// pipeline sends the changes of all streams of this node in batches, as an ordering.Sender decides.
type pipeline struct {
	c    *Client
	room chan struct{} // one element for each change whose Done has not been called

	mu       sync.Mutex // guards the rest
	sender   ordering.Sender
	starting bool // a call of send is scheduled
}

// Orders reports whether every possible controller knows tickets and batches. Without them, there are no streams.
func (c *Client) Orders() bool {
	return c.o.Mesh != nil && c.o.Log.Image().Cluster().MetadataVersion >= metadata.OrderingVersion
}

// NewStream returns a stream whose open changes end when ctx does. ctx must end eventually.
func (c *Client) NewStream(ctx context.Context) *Stream {
	s := &Stream{p: &c.pipeline, ctx: ctx, open: map[*Change]struct{}{}}
	context.AfterFunc(ctx, s.drop)
	return s
}

// Submit queues a change. It waits only while the node has too many.
func (s *Stream) Submit(ch *Change) {
	p := s.p
	ch.stream, ch.deadline = s, time.Now().Add(min(ch.Timeout, maxWait))
	ch.order = ordering.Change{Source: &s.source, Bytes: len(ch.Payload), ReadOnly: ch.ReadOnly, Value: ch}
	if err := p.enter(s.ctx, ch.deadline); err != nil {
		ch.Done(nil, err)
		return
	}
	p.mu.Lock()
	if err := s.ctx.Err(); err != nil {
		p.mu.Unlock()
		ch.err = fmt.Errorf("%w: %w", ErrNotSent, err)
		p.deliver(ch)
		return
	}
	defer p.mu.Unlock()
	s.open[ch] = struct{}{}
	ch.timer = time.AfterFunc(time.Until(ch.deadline), func() { p.giveUp(ch) })
	p.sender.Add(&ch.order)
	p.schedule(0)
}

// enter takes room for a change.
func (p *pipeline) enter(ctx context.Context, deadline time.Time) error {
	select {
	case p.room <- struct{}{}:
		return nil
	default:
	}
	ctx, cancel := context.WithDeadline(ctx, deadline)
	defer cancel()
	select {
	case p.room <- struct{}{}:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("%w: %d changes wait for it", ErrNotSent, maxOpenChanges)
	}
}

// schedule starts send after a pause if a batch is due. The batch includes the changes that arrive until send runs. mu is held.
func (p *pipeline) schedule(pause time.Duration) {
	if p.starting || !p.sender.Due() {
		return
	}
	p.starting = true
	if pause > 0 {
		time.AfterFunc(pause, p.send)
	} else {
		go p.send()
	}
}

// send executes the next batch on the controller, and ends its changes.
func (p *pipeline) send() {
	b, to := p.next()
	if b == nil {
		return
	}
	answers := p.c.sendBatch(b, to)
	ended := p.settle(b, answers)
	offset := int64(-1)
	for _, a := range answers {
		if a.err == nil {
			offset = max(offset, a.offset)
		}
	}
	p.c.awaitOwnImage(context.Background(), offset)
	// A connection's responses leave in order, so all of them share the write of the first one.
	for _, ch := range slices.Backward(ended) {
		p.deliver(ch)
	}
}

func (p *pipeline) next() (*ordering.Batch, target) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.starting = false
	to, err := p.c.target()
	if err != nil {
		p.schedule(retryEvery)
		return nil, to
	}
	b := p.sender.Next(to.term)
	p.schedule(0)
	return b, to
}

// settle returns the changes that end with the answers to a batch.
func (p *pipeline) settle(b *ordering.Batch, answers []answer) []*Change {
	p.mu.Lock()
	defer p.mu.Unlock()
	var pause time.Duration
	outcomes := make([]ordering.Outcome, len(answers))
	for i, a := range answers {
		if outcomes[i] = a.outcome(); outcomes[i] != ordering.Answered {
			pause = retryEvery
		}
		if c := b.Changes[i]; c.Outcome() == ordering.Open {
			changeOf(c).response, changeOf(c).err = a.body, a.err
		}
	}
	ended := make([]*Change, 0, len(answers))
	for _, c := range p.sender.Settle(b, outcomes) {
		ended = append(ended, changeOf(c).close())
	}
	for i, c := range b.Changes {
		if ch := changeOf(c); outcomes[i] == ordering.NotDone && c.Outcome() == ordering.Open && tooLate(ch.deadline) {
			p.sender.GiveUp(c)
			ch.abandon()
			time.AfterFunc(time.Until(ch.deadline), func() { p.deliver(ch) })
		}
	}
	p.schedule(pause)
	return ended
}

func changeOf(c *ordering.Change) *Change { return c.Value.(*Change) }

// close removes a change that has ended from its stream. The pipeline's mu is held.
func (ch *Change) close() *Change {
	ch.timer.Stop()
	delete(ch.stream.open, ch)
	return ch
}

// abandon is close for a change that ends without an answer. It keeps the reason of the last refusal.
func (ch *Change) abandon() *Change {
	switch {
	case ch.order.Outcome() == ordering.Unknown:
		ch.err = errNoAnswer
	case ch.err == nil:
		ch.err = metalog.ErrNotController
	}
	return ch.close()
}

func (p *pipeline) deliver(ch *Change) {
	<-p.room
	ch.Done(ch.response, ch.err)
}

// giveUp ends a change at its deadline.
func (p *pipeline) giveUp(ch *Change) {
	p.mu.Lock()
	open := ch.order.Outcome() == ordering.Open
	if open {
		p.sender.GiveUp(&ch.order)
		ch.abandon()
	}
	p.mu.Unlock()
	if open {
		p.deliver(ch)
	}
}

// drop ends all open changes of the stream.
func (s *Stream) drop() {
	var ended []*Change
	s.p.mu.Lock()
	for ch := range s.open {
		s.p.sender.Drop(&ch.order)
		ended = append(ended, ch.abandon())
	}
	s.p.mu.Unlock()
	for _, ch := range ended {
		s.p.deliver(ch)
	}
}

// ticket returns the ticket for a request that is sent alone.
func (p *pipeline) ticket() ordering.Ticket {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.sender.Ticket(p.c.o.Log.Status().Ballot.Term)
}

// raise keeps a request that was sent alone, and whose outcome is unknown, from taking effect after later ones.
func (p *pipeline) raise() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.sender.Raise()
}

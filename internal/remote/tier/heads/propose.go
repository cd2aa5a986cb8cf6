package heads

import (
	"context"
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// ErrUnknown is returned for a change whose outcome was not known when the caller stopped waiting. It may still be committed.
var ErrUnknown = errors.New("outcome of the head is unknown")

// Cluster is what a proposal needs of its node.
type Cluster interface {
	// Send sends changes to the controller once. It returns an outcome for each, or an error if all are unknown.
	Send(ctx context.Context, changes []metadata.HeadChange) ([]error, error)
	// Shown returns the head and the leader epoch of a change's partition, as this node has applied them. The head is at least as new as the
	// epoch. ok is false if the node has no replica.
	Shown(c *metadata.HeadChange) (h *metadata.Head, epoch int32, ok bool)
	// Pause waits a little: for the metadata, or longer before Send is retried. It returns the error of ctx.
	Pause(ctx context.Context, retry bool) error
}

// Outcome returns what a head, which may be nil, and a leader epoch say about a change; known is false if it may still be committed.
// After a later head or leader epoch, the change counts as refused even if it was committed before.
func Outcome(c *metadata.HeadChange, h *metadata.Head, epoch int32) (known bool, err error) {
	switch {
	case h != nil && !c.StartOnly && h.Sequence == c.Sequence && h.Manifest == c.Manifest && h.End == c.End && h.Tiered == c.Tiered:
		return true, nil
	case h != nil && c.StartOnly && h.LogStart >= c.LogStart:
		return true, nil
	case epoch > c.LeaderEpoch:
		return true, fmt.Errorf("%w: %d, now %d", metadata.ErrHeadEpoch, c.LeaderEpoch, epoch)
	case h != nil && !c.StartOnly && h.Sequence >= c.Sequence:
		return true, fmt.Errorf("%w: %d, now %d", metadata.ErrHeadSequence, c.Sequence, h.Sequence)
	}
	return false, nil
}

// Replica is what Prepare needs of replica.Replica.
type Replica interface {
	Tiered() bool
	FreezeStart(epoch int32) (start int64, thaw func(), err error)
	SpreadLogStart(ctx context.Context, epoch int32) error
}

// Prepare does what a change of the tiered flag needs before Propose (S8). thaw is set if tiering begins; call it once the outcome is known.
func Prepare(ctx context.Context, r Replica, change *metadata.HeadChange) (thaw func(), err error) {
	if change.StartOnly || change.Tiered == r.Tiered() {
		return nil, nil
	}
	if !change.Tiered {
		if err := r.SpreadLogStart(ctx, change.LeaderEpoch); err != nil {
			return nil, fmt.Errorf("end tiering: %w", err)
		}
		return nil, nil
	}
	start, thaw, err := r.FreezeStart(change.LeaderEpoch)
	if err != nil {
		return nil, fmt.Errorf("begin tiering: %w", err)
	}
	change.LogStart = max(change.LogStart, start)
	return thaw, nil
}

// Propose commits changes, in one event per metadata.MaxHeadChanges, and returns the outcome of each: nil, one of the ErrHead errors of
// package metadata, or ErrUnknown if ctx ends first.
func Propose(ctx context.Context, cl Cluster, changes []metadata.HeadChange) []error {
	p := proposal{cl: cl, changes: changes, results: make([]error, len(changes)), states: make([]state, len(changes))}
	var cause error
	for p.look() {
		sent, err := p.send(ctx)
		if sent && err == nil && ctx.Err() == nil {
			continue
		}
		if err != nil && (cause == nil || ctx.Err() == nil) {
			cause = err
		}
		if ended := cl.Pause(ctx, err != nil); ended != nil {
			p.look()
			p.giveUp(errors.Join(cause, ended))
			break
		}
	}
	return p.results
}

// state is how far a change is.
type state uint8

const (
	unsent   state = iota // also if the answer is missing
	accepted              // the node does not show it yet
	decided
)

// proposal is one call of Propose. Its slices have the same length.
type proposal struct {
	cl      Cluster
	changes []metadata.HeadChange
	results []error
	states  []state
}

// look takes the outcomes that the node shows, and reports whether any is missing.
func (p *proposal) look() (missing bool) {
	for i := range p.changes {
		if p.states[i] == decided {
			continue
		}
		known, err := true, fmt.Errorf("%w: this node has no replica", metadata.ErrHeadEpoch)
		if h, epoch, ok := p.cl.Shown(&p.changes[i]); ok {
			known, err = Outcome(&p.changes[i], h, epoch)
		}
		if known {
			p.states[i], p.results[i] = decided, err
		}
		missing = missing || !known
	}
	return missing
}

// send sends the changes without an answer, as many as fit into one event. sent is false if there are none.
func (p *proposal) send(ctx context.Context) (sent bool, err error) {
	var at []int
	var some []metadata.HeadChange
	for i := 0; i < len(p.changes) && len(at) < metadata.MaxHeadChanges; i++ {
		if p.states[i] == unsent {
			at, some = append(at, i), append(some, p.changes[i])
		}
	}
	if len(at) == 0 {
		return false, nil
	}
	outcomes, err := p.cl.Send(ctx, some)
	if err != nil {
		return true, err
	}
	for k, i := range at {
		if p.states[i], p.results[i] = accepted, outcomes[k]; outcomes[k] != nil {
			p.states[i] = decided
		}
	}
	return true, nil
}

func (p *proposal) giveUp(cause error) {
	for i := range p.changes {
		if p.states[i] != decided {
			p.results[i] = fmt.Errorf("%w: %w", ErrUnknown, cause)
		}
	}
}

package metalog

import (
	"context"
	"errors"
	"slices"
	"time"
)

// Boots returns the processes that have run on this member's disk, this one last. Members exchange them in the handshake.
func (l *Log) Boots() []PeerBoot {
	return slices.Clone(l.owner.core.Boots()) // never changes after New
}

// Errors of Handshake.
var (
	// ErrBanned is returned for a member that is ignored forever (M15).
	ErrBanned = errors.New("the disk was restored to an older state, or copied")
	// ErrSuperseded is returned for a process that may have ended since it sent its greeting. The member is not banned.
	ErrSuperseded = errors.New("a later process has run on its disk")
)

// Handshake returns nil if messages from a process of another member may be accepted. boots are the processes that have run on its disk, at
// least this one; see core.Consensus.Handshake. outlived is set if the process is known to have run after a later one started. Handshake
// waits for the owner goroutine, so it returns only after Start.
func (l *Log) Handshake(ctx context.Context, boots []PeerBoot, outlived bool) error {
	answer := make(chan error, 1)
	ask := func(o *owner) {
		switch {
		case !outlived && o.core.Superseded(boots[len(boots)-1]):
			answer <- ErrSuperseded
		case !o.core.Handshake(boots):
			answer <- ErrBanned
		default:
			answer <- nil
		}
	}
	select {
	case l.control <- ask:
	case <-l.quit:
		return ErrClosed
	case <-ctx.Done():
		return ctx.Err()
	}
	select {
	case err := <-answer:
		return err
	case <-l.quit:
		return ErrClosed
	case <-ctx.Done():
		return ctx.Err()
	}
}

// AwaitBoot returns when this member's record of its own process is durable. Connect to other members only after that. Otherwise they
// would remember a process that this disk loses if the process dies now, and would ignore this member from then on.
func (l *Log) AwaitBoot(ctx context.Context) error {
	for {
		answer := make(chan bool, 1)
		select {
		case l.control <- func(o *owner) { answer <- o.core.Booted() }:
		case <-l.quit:
			return ErrClosed
		case <-ctx.Done():
			return ctx.Err()
		}
		select {
		case booted := <-answer:
			if booted {
				return nil
			}
		case <-l.quit:
			return ErrClosed
		case <-ctx.Done():
			return ctx.Err()
		}
		select {
		case <-time.After(bootPoll):
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}

// bootPoll is the interval at which AwaitBoot polls. The record takes one sync.
const bootPoll = 500 * time.Microsecond

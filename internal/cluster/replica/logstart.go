package replica

import "context"

// This file makes a log start that a client has seen survive a change of leader (R14): every replica that may
// be elected has persisted it.

// carriedStart is a frame that transfers a log start to a follower.
type carriedStart struct {
	seq   uint64
	start int64
}

// carries records the log start that a frame transfers to its follower. mu is held.
func (l *link) carries(x *session, seq uint64, start int64) {
	if l.carrier != x {
		l.forgetStarts()
		l.carrier = x
	}
	if start > l.carried {
		l.carried = start
		l.starts = append(l.starts, carriedStart{seq, start})
	}
}

// forgetStarts discards the log starts in flight, because their frames were refused or their stream has
// ended. The next push contains the log start again. mu is held.
func (l *link) forgetStarts() {
	l.carrier, l.carried, l.starts = nil, -1, l.starts[:0]
}

// startsAcked returns the log start that a follower has persisted with the frames up to upTo, or -1 if these
// transferred none. mu is held.
func (l *link) startsAcked(x *session, upTo uint64) int64 {
	start, n := int64(-1), 0
	if l.carrier == x {
		for n < len(l.starts) && l.starts[n].seq <= upTo {
			start = l.starts[n].start
			n++
		}
		l.starts = l.starts[:copy(l.starts, l.starts[n:])]
	}
	return start
}

// AwaitStart waits until log start n, as returned by AdvanceStart, is durable here and on every replica that
// may be elected. It returns ErrTimeout if ctx ends first, and ErrNotLeader if the leadership ends.
func (r *Replica) AwaitStart(ctx context.Context, n int64) error {
	if r.log == nil {
		return ErrOffline
	}
	if err := r.log.SyncStart(); err != nil {
		return err
	}
	w := NewFetchWaiter()
	w.Watch([]*Replica{r})
	defer w.Stop()
	for {
		if done, err := r.startAdopted(n); done || err != nil {
			return err
		}
		select {
		case <-w.C:
		case <-ctx.Done():
			return ErrTimeout
		}
	}
}

func (r *Replica) startAdopted(n int64) (bool, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.leading == nil || !r.leads.Load() || r.dropped {
		return false, ErrNotLeader
	}
	r.leading.RequireStart(n)
	return r.leading.StartAdopted(n), nil
}

package state

import (
	"context"

	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
)

// Rewind says that an unclean election may have replaced the offsets from End on, which the
// leader of LeaderEpoch has delivered (D14).
type Rewind struct {
	LeaderEpoch int32
	End         int64
}

// request returns a read that rewinds. It uses fields that a plain read leaves at 0, and that
// coordinators of earlier releases ignore.
func (to Rewind) request(k Key, leaderEpoch int32) Request {
	return Request{Op: OpRead, Key: k, LeaderEpoch: leaderEpoch, StateEpoch: to.LeaderEpoch + 1, Start: to.End}
}

func (r *Request) rewind() (to Rewind, ok bool) {
	return Rewind{r.StateEpoch - 1, r.Start}, r.StateEpoch > 0
}

// Summary returns the state of a share partition without its ranges. It fences no leader.
func (c *Client) Summary(ctx context.Context, k Key) (State, error) {
	r := c.Do(ctx, []Request{{Op: OpSummary, Key: k}})[0]
	return r.State, r.Err
}

// ReadRewound is Read that also drops the state of the replaced offsets. It fails with
// ErrLeaderEpoch if another leader or a reset has come between.
func (c *Client) ReadRewound(ctx context.Context, k Key, leaderEpoch int32, to Rewind) (State, error) {
	r := c.Do(ctx, []Request{to.request(k, leaderEpoch)})[0]
	return r.State, r.Err
}

// rewind implements D14. One record fences the earlier leaders and moves the state back, so that
// no delayed write can advance it again.
func (m *Machine) rewind(e *entry, leaderEpoch int32, to Rewind) error {
	if e.LeaderEpoch != to.LeaderEpoch {
		return ErrLeaderEpoch
	}
	var kept []queue.Range
	for _, r := range e.Ranges {
		if r.First < to.End {
			r.Last = min(r.Last, to.End-1)
			kept = append(kept, r)
		}
	}
	next := e.snapshot
	next.LeaderEpoch = leaderEpoch
	next.Start, next.Ranges, next.Completed = min(e.Start, to.End), kept, countDone(kept)
	return m.store(e.key.String(), e.key, next)
}

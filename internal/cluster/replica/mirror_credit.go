package replica

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// This file makes mirrors that catch up yield to clients (G5). Together they are one more stream in the budget of credit.go, with the
// urgency of a replica that moves.

// backlogIdle is for how long the mirrors' stream asks for credit after its last use.
const backlogIdle = time.Second

// backlog is the account of all mirrors on a node. copies.mu guards it.
type backlog struct {
	intake intake // durable counts the bytes that were admitted
	usedAt time.Time
}

// YieldToClients waits until a mirror may append n bytes that it is behind by. It waits only briefly while no client writes to this node.
// It returns the error of ctx.
func (s *Set) YieldToClients(ctx context.Context, n int) error {
	for n > 0 && !s.copies.admitBacklog(int64(n), time.Now()) {
		if err := pause.For(ctx, creditEvery/2); err != nil {
			return err
		}
	}
	return nil
}

// admitBacklog charges n bytes if any credit is left. Later calls wait until a debt is paid.
func (c *copies) admitBacklog(n int64, now time.Time) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	x := &c.backlog.intake
	c.backlog.usedAt = now
	if _, active := c.streams[x]; !active {
		x.demand, x.granted = demand{urgency: urgentMove, left: streamMost}, min(x.granted, x.durable)+copyWorth
		c.streams[x] = nil
		poke(c.wake)
	}
	if x.inFlight() <= 0 {
		return false
	}
	x.durable += n
	return true
}

// mirrors reports whether a push has a mirror's records. They do not count as those of clients, or mirrors would yield to each other.
func (s *Set) mirrors(id partition.ID, p *core.Push) bool {
	if !p.Compacted { // all pushes of read-only partitions are, and most others need no look-up
		return false
	}
	r := s.Get(id.Topic, id.Partition)
	return r != nil && r.ReadOnly()
}

// endIdleBacklog removes the mirrors' stream when they have caught up. mu is held.
func (c *copies) endIdleBacklog(now time.Time) {
	if now.Sub(c.backlog.usedAt) >= backlogIdle {
		delete(c.streams, &c.backlog.intake)
	}
}

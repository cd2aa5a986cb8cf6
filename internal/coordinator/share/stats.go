package share

import (
	"sync/atomic"

	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
)

const ackTypes = queue.Renew + 1

type counters struct {
	acquired, lockTimeouts, overLimit atomic.Int64
	acknowledged                      [ackTypes]atomic.Int64
}

// Stats describes the share consumers of this node.
type Stats struct {
	Sessions   int
	Partitions int
	InFlight   int64 // records that count towards share.partition.max.record.locks
	Locked     int64 // those of them that a member has acquired

	// Records since the node started.
	Acquired     int64
	Acknowledged [ackTypes]int64 // by type of acknowledgement
	LockTimeouts int64
	OverLimit    int64 // archived at the delivery limit
}

// Stats returns the current figures. It looks at every share partition.
func (q *Queues) Stats() Stats {
	st := Stats{Acquired: q.counts.acquired.Load(), LockTimeouts: q.counts.lockTimeouts.Load(), OverLimit: q.counts.overLimit.Load()}
	for kind := range st.Acknowledged {
		st.Acknowledged[kind] = q.counts.acknowledged[kind].Load()
	}
	q.mu.Lock()
	st.Sessions, st.Partitions = len(q.sessions), len(q.partitions)
	q.mu.Unlock()
	for _, p := range q.allPartitions() {
		p.mu.Lock()
		if p.serving() {
			c := p.machine.Count()
			st.InFlight += c.InFlight
			st.Locked += c.Locked
		}
		p.mu.Unlock()
	}
	return st
}

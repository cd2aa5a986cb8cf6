package share

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// searchWait is how long one attempt to find a start offset by time waits for the store.
const searchWait = 5 * time.Second

// Stored reads the records of tiered topics that only the store has (S12). A group counts as one consumer. Only OffsetForTime waits for
// the store.
type Stored interface {
	// Poll asks for the records from an offset on, and reports whether Read has them. If not, it calls wake when that may have changed.
	Poll(group string, r *replica.Replica, offset int64, wake func()) (ready bool, err error)
	// Read calls use with the wanted batches, which are valid until it returns, and the aborted transactions in them. There may be none.
	Read(group string, r *replica.Replica, w Want, use func(batches []byte, aborted []queue.Aborted))
	// Leave releases what is kept for the group.
	Leave(group string, r *replica.Replica)
	// OffsetForTime searches both tiers.
	OffsetForTime(ctx context.Context, r *replica.Replica, timestampMs int64) (partition.TimeOffset, error)
}

// Want selects the batches that hold the offsets [From, Until), as far as they end below Limit and fit into MaxBytes.
type Want struct {
	From, Until, Limit int64
	MaxBytes           int
	MinOne             bool // the first batch may have any size
	Committed          bool // list the aborted transactions
}

// inStore reports whether the next record to deliver is not on disk. from may be queue.NoOffset.
func (p *sharePartition) inStore(from int64) bool {
	if from == queue.NoOffset {
		return false
	}
	if from < p.replica.Start() {
		return from >= p.replica.LogStart()
	}
	if p.polled.Load() && p.polled.Swap(false) {
		p.q.o.Stored.Leave(p.key.group, p.replica)
	}
	return false
}

// poll asks for the stored records from an offset on. The first fetch in line is woken when they arrive.
func (p *sharePartition) poll(from int64) (ready bool, err error) {
	if p.q.o.Stored == nil {
		return false, fmt.Errorf("%w: this node has no [store] section", ErrStore)
	}
	p.polled.Store(true)
	if ready, err = p.q.o.Stored.Poll(p.key.group, p.replica, from, p.line.wakeFirst); err != nil {
		return false, fmt.Errorf("%w: %v", ErrStore, err) // without the code of the cause
	}
	return ready, nil
}

// acquireStored is acquire for records in the store. It does nothing if they have not arrived.
func (f *fetch) acquireStored(ctx context.Context, e *entry, from, end, limit int64) error {
	p := e.p
	if ready, err := p.poll(from); !ready {
		return err
	}
	read := batches{Read: queue.Read{From: from}}
	var keep func(int)
	w := Want{From: from, Until: end, Limit: limit, MaxBytes: f.bytes, MinOne: !f.acquired, Committed: f.group.ReadCommitted}
	p.q.o.Stored.Read(p.key.group, p.replica, w, func(stored []byte, aborted []queue.Aborted) {
		if len(stored) == 0 {
			e.waits = !f.acquired // the next batch does not fit, or its block is gone
		} else if b, done, ok := f.r.Buffer(len(stored), !f.acquired); ok {
			read.bytes, read.Aborted, keep = append(b, stored...), aborted, done
		} else {
			f.bytes, f.urgent = 0, true
		}
	})
	if keep == nil {
		return nil
	}
	sent := 0
	_, err := read.describe(0)
	if err == nil {
		sent, err = f.deliver(ctx, e, &read)
	}
	keep(sent)
	return err
}

// offsetForTime returns the first record from the log start on whose timestamp is at least timestampMs.
func (p *sharePartition) offsetForTime(timestampMs int64) (partition.TimeOffset, error) {
	r := p.replica
	if p.q.o.Stored == nil || !r.Tiered() {
		found, err := r.Log().OffsetForTimeFrom(r.LogStart(), timestampMs)
		if r.Tiered() && r.LogStart() < r.Start() {
			err = statelog.Unavailable(errors.New("the log begins in a store that this node cannot read"))
		}
		return found, err
	}
	ctx, cancel := context.WithTimeout(p.q.ctx, searchWait)
	defer cancel()
	found, err := p.q.o.Stored.OffsetForTime(ctx, r, timestampMs)
	if err != nil {
		err = statelog.Unavailable(err)
	}
	return found, err
}

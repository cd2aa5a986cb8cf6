package txn

import (
	"container/heap"
	"context"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

// portionBytes is the approximate size of the tombstones in one append.
const portionBytes = 256 << 10

// errAgeUnknown is returned while expiry waits, because the node does not trust its clock (F13).
var errAgeUnknown = fmt.Errorf("%w: it cannot tell the age of ids while expiry waits for the clocks",
	statelog.ErrNotAvailable)

// idleQueue is a heap of the idle ids of a partition. The least recently used one is first.
type idleQueue []*transaction

func (q idleQueue) Len() int           { return len(q) }
func (q idleQueue) Less(i, j int) bool { return q[i].status.updatedMs < q[j].status.updatedMs }

func (q idleQueue) Swap(i, j int) {
	q[i], q[j] = q[j], q[i]
	q[i].slot = int32(i + 1)
	q[j].slot = int32(j + 1)
}

// Push implements heap.Interface.
func (q *idleQueue) Push(x any) {
	t := x.(*transaction)
	*q = append(*q, t)
	t.slot = int32(len(*q))
}

// Pop implements heap.Interface.
func (q *idleQueue) Pop() any {
	last := len(*q) - 1
	t := (*q)[last]
	(*q)[last] = nil
	*q = (*q)[:last]
	t.slot = 0
	return t
}

// remove takes an id out of the queue if it is in it.
func (q *idleQueue) remove(t *transaction) {
	if t.slot > 0 {
		heap.Remove(q, int(t.slot-1))
	}
}

// visitUnused passes the ids that have been idle for longer than a duration to visit, until that
// returns false. It skips the parts of the heap that hold younger ids.
func (q idleQueue) visitUnused(nowMs int64, after time.Duration, visit func(id string) bool) {
	var walk func(i int) bool
	walk = func(i int) bool {
		if i >= len(q) || !q[i].status.unused(nowMs, after) {
			return true
		}
		return visit(q[i].id) && walk(2*i+1) && walk(2*i+2)
	}
	walk(0)
}

// tombstoneBytes estimates the record that deletes an id.
func tombstoneBytes(id string) int { return len(id) + statelog.RecordOverhead }

// expire begins to delete one portion of the ids that have expired. The next round continues, and
// repeats a failure.
func (m *machine) expire(after time.Duration) {
	var ids []string
	bytes := 0
	m.idle.visitUnused(m.j.ExpiryMs(), after, func(id string) bool {
		ids = append(ids, id)
		bytes += tombstoneBytes(id)
		return bytes < portionBytes
	})
	m.deleteUnused(ids, after, nil)
}

// deleteUnused deletes those of some distinct ids that have been idle for longer than a duration
// now. It answers with them when their tombstones are committed.
func (m *machine) deleteUnused(ids []string, after time.Duration, reply *statelog.Reply[[]string]) {
	var deleted []string
	var records []statelog.Record
	nowMs := m.j.ExpiryMs()
	for _, id := range ids {
		t := m.txns[id]
		if t == nil || t.busy {
			continue
		}
		if t.status.unused(nowMs, after) {
			deleted = append(deleted, id)
			records = append(records, recordOf(id, nil))
		}
	}
	if len(deleted) == 0 {
		reply.Answer(nil, nil)
		return
	}
	written := func(err error) {
		if err != nil {
			reply.Answer(nil, statelog.Unavailable(err))
			return
		}
		for _, id := range deleted {
			m.committed(m.txns[id], nil)
		}
		reply.Answer(deleted, nil)
	}
	if err := m.j.Append(records, written); err != nil {
		written(err)
		return
	}
	for i, id := range deleted {
		m.note(id, nil, records[i]).busy = true
	}
}

// IdleIDs returns the ids in a partition of __transaction_state that have no open transaction and
// were last used longer ago than idle, in no order.
func (c *Coordinator) IdleIDs(ctx context.Context, partition int32, idle time.Duration) ([]string, error) {
	return statelog.Read(ctx, c.host, partition, 0, func(m *machine, reply *statelog.Reply[[]string]) {
		nowMs := m.j.ExpiryMs()
		if nowMs == 0 {
			reply.Answer(nil, errAgeUnknown)
			return
		}
		var ids []string
		m.idle.visitUnused(nowMs, idle, func(id string) bool {
			ids = append(ids, id)
			return true
		})
		reply.Answer(ids, nil)
	})
}

// DeleteIdle deletes ids that IdleIDs has returned, except those that were used since then (T23). It
// works in portions, so that requests are served in between. It returns the ids that it has deleted,
// also with an error; one further portion may then be deleted or not.
func (c *Coordinator) DeleteIdle(ctx context.Context, partition int32, ids []string, idle time.Duration) ([]string, error) {
	var all []string
	for len(ids) > 0 {
		n := 0
		for bytes := 0; n < len(ids) && bytes < portionBytes; n++ {
			bytes += tombstoneBytes(ids[n])
		}
		deleted, err := statelog.Change(ctx, c.host, partition, 0, func(m *machine, reply *statelog.Reply[[]string]) {
			if m.j.ExpiryMs() == 0 {
				reply.Answer(nil, errAgeUnknown)
				return
			}
			m.deleteUnused(ids[:n], idle, reply)
		})
		if err != nil {
			return all, err
		}
		all = append(all, deleted...)
		ids = ids[n:]
	}
	return all, nil
}

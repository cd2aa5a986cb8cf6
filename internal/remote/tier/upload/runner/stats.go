package runner

import (
	"bytes"
	"cmp"
	"math"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/remote/tier/upload"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Totals count since the start of the node.
type Totals struct {
	Bytes, Chunks int64 // uploaded
	Heads         int64 // committed
	Failures      int64
}

// Stats describe the partitions that a node leads.
type Stats struct {
	Totals
	Topics []TopicStats // by id
}

// TopicStats describe those of one topic.
type TopicStats struct {
	ID          uuid.UUID
	StoredBytes int64
	// WaitingBytes is about the size of the records that are to be stored and are in no head yet.
	WaitingBytes int64
	// OldestWaitingMs is the timestamp of the oldest of them, or when it was noticed if it has none or a later one; 0 if none is known.
	OldestWaitingMs int64
	// Blocked are the partitions whose upload waits for an open transaction, in their order.
	Blocked []Blocked
	// Failing is the number of partitions whose last try has failed, or whose local retention has stopped. Err is the oldest error.
	Failing      int
	Err          error
	ErrPartition int32
	ErrSince     time.Time
}

// Blocked is a partition with the transaction that it waits for.
type Blocked struct {
	Partition int32
	partition.OpenTransaction
}

// Stats visits all partitions, but reads neither records nor objects.
func (r *Runner) Stats() Stats {
	all := r.all()
	slices.SortFunc(all, func(a, b *entry) int {
		return cmp.Or(bytes.Compare(a.ID.Topic[:], b.ID.Topic[:]), cmp.Compare(a.ID.Partition, b.ID.Partition))
	})
	var s Stats
	for _, e := range all {
		if n := len(s.Topics); n == 0 || s.Topics[n-1].ID != e.ID.Topic {
			s.Topics = append(s.Topics, TopicStats{ID: e.ID.Topic})
		}
		r.addStats(&s.Topics[len(s.Topics)-1], e)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	s.Totals = r.totals
	return s
}

func (r *Runner) addStats(t *TopicStats, e *entry) {
	r.mu.Lock()
	blocked, oldestMs, err, since := e.state == upload.Blocked, e.oldestMs, e.err, e.errSince
	if err == nil {
		err, since = e.held, e.heldSince
	}
	r.mu.Unlock()
	if err != nil {
		if t.Failing++; t.Err == nil || since.Before(t.ErrSince) {
			t.Err, t.ErrPartition, t.ErrSince = err, e.ID.Partition, since
		}
	}
	if blocked {
		if open, ok := blocker(e); ok {
			t.Blocked = append(t.Blocked, Blocked{Partition: e.ID.Partition, OpenTransaction: open})
		}
	}
	v, err := e.leader.View()
	if err != nil {
		return
	}
	if v.Head != nil {
		t.StoredBytes += v.Head.Bytes
	}
	if from, ok := waitingFrom(e, v); ok {
		t.WaitingBytes += e.leader.SizeFrom(from, math.MaxInt64)
		if oldestMs > 0 && (t.OldestWaitingMs == 0 || oldestMs < t.OldestWaitingMs) {
			t.OldestWaitingMs = oldestMs
		}
	}
}

// waitingFrom returns the first offset that is to be stored and is not.
func waitingFrom(e *entry, v upload.View) (from int64, ok bool) {
	if from = e.leader.Start(); v.Head != nil && !v.Conflict {
		from = max(from, v.Head.End, v.Head.LogStart)
	}
	return from, v.Policy.Uploads() && !v.Trashed && from < e.leader.HighWatermark()
}

// noteOldest reads the first batch that waits, once for each head. A read that fails is left to the upload to report.
func (r *Runner) noteOldest(e *entry) {
	v, err := e.leader.View()
	if err != nil {
		return
	}
	from, ok := waitingFrom(e, v)
	if from == e.oldestAt {
		return
	}
	var oldestMs int64
	if e.oldestAt = -1; ok {
		snapshot := e.leader.Snapshot()
		first, _ := snapshot.Read(nil, from, e.leader.HighWatermark(), 0, true)
		snapshot.Release()
		e.oldestAt, oldestMs = from, time.Now().UnixMilli()
		if h, err := recordbatch.ParseHeader(first); err == nil && h.MaxTimestamp > 0 {
			oldestMs = min(oldestMs, h.MaxTimestamp)
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	e.oldestMs = oldestMs
}

package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

// This file contains a follower's answers to a damaged leader (F8, F9).

// donateBytes limits the batches of one answer, except for a larger first one.
const donateBytes = 4 << 20

// MendRequest is a damaged leader's request to a follower. Without a range or an action it only asks for a description of the log.
type MendRequest struct {
	Topic       uuid.UUID `json:"topic"`
	Partition   int32     `json:"partition"`
	LeaderEpoch int32     `json:"leaderEpoch"`
	From        int64     `json:"from,omitempty"`
	To          int64     `json:"to,omitempty"`
	Settle      bool      `json:"settle,omitempty"`   // see core.Piece
	Withdraw    bool      `json:"withdraw,omitempty"` // wait to be rebuilt, like a damaged follower, also after a restart
}

// MendAnswer has the batches from the requested offset up to Next, unless Copy shows that offset as damaged.
type MendAnswer struct {
	Copy    core.Copy `json:"copy"`
	Batches []byte    `json:"batches,omitempty"`
	Next    int64     `json:"next,omitempty"`
}

// Donate answers a damaged leader.
func (s *Set) Donate(ctx context.Context, q *MendRequest) (a MendAnswer, err error) {
	r := s.Get(q.Topic, q.Partition)
	if r == nil || r.log == nil {
		return a, ErrOffline
	}
	if q.Withdraw {
		return a, r.withdraw(q.LeaderEpoch)
	}
	before := r.describe()
	snapshot := r.log.Snapshot()
	defer snapshot.Release()
	edition := snapshot.Edition()
	var unlisted []core.Range
	if q.From < q.To {
		a.Batches, a.Next, err = r.readIntact(ctx, &snapshot, q.From, q.To)
	}
	if err == nil && q.Settle {
		if a.Batches, err = settled(&snapshot, a.Batches, q.From, a.Next); errors.Is(err, partition.ErrCorrupt) {
			unlisted, err = []core.Range{{From: q.From, To: a.Next}}, nil
		}
	}
	a.Copy = r.describe()
	a.Copy.Clean, a.Copy.Stable = min(before.Clean, a.Copy.Clean), min(before.Stable, a.Copy.Stable)
	a.Copy.Damaged = append(a.Copy.Damaged, unlisted...)
	if err == nil && snapshot.Edition() != edition {
		err = errors.New("the log was truncated while it was read")
	}
	return a, err
}

// describe returns the state of the log. It reads no file.
func (r *Replica) describe() core.Copy {
	l, points := r.log, r.log.CleanPoints()
	c := core.Copy{Node: r.set.o.NodeID, LeaderEpoch: r.epoch.Load(), Start: l.Start(), Stable: l.StableOffset(), HighWatermark: l.HighWatermark(),
		End: l.End(), Clean: points.Clean, Verbatim: points.Verbatim, Compacts: l.Config().Compact, Faulty: l.Withdrawn() || l.Fault() != nil}
	for _, e := range l.Lineage() {
		c.Epochs = append(c.Epochs, core.EpochStart(e))
	}
	for _, d := range l.Damage() {
		c.Damaged = append(c.Damaged, core.Range{From: d.From, To: d.To})
	}
	if l.Unrecovered() {
		c.Damaged = []core.Range{{From: c.Start, To: c.End}}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.following != nil {
		c.VerifiedIn = r.following.VerifiedIn()
	}
	return c
}

// readIntact returns the first batches with offsets in [from, to), and the offset after them. That is from if it is damaged.
func (r *Replica) readIntact(ctx context.Context, s *partition.Snapshot, from, to int64) (batches []byte, next int64, err error) {
	for range 2 {
		limit := r.log.End() // to may be within a batch
		for _, d := range r.log.Damage() {
			if d.To > from {
				limit = min(limit, d.From)
			}
		}
		if limit <= from {
			return nil, from, nil
		}
		if batches, err = s.Read(nil, from, limit, donateBytes, true); err == nil {
			batches, next = batchesBelow(batches, min(to, limit))
			_, _, err = r.log.Checksum(from, next) // which also checks the leader epochs
		}
		if !errors.Is(err, partition.ErrCorrupt) {
			break
		}
		r.ReportCorrupt(from, err)
		if _, err := r.log.FindDamage(ctx, from, to); err != nil {
			return nil, from, err
		}
	}
	return batches, next, err
}

// batchesBelow returns the verified batches that begin below an offset, and where they end. If there are none, a gap reaches that offset.
func batchesBelow(batches []byte, to int64) (_ []byte, next int64) {
	size, next := 0, to
	for b := range recordbatch.Batches(batches) {
		if b.BaseOffset < to {
			size, next = size+len(b.Bytes), b.LastOffset()+1
		}
	}
	return batches[:size], next
}

// settled returns verified batches without those of aborted transactions, and the others as plain ones (K2).
func settled(s *partition.Snapshot, batches []byte, from, end int64) (out []byte, _ error) {
	aborted, err := s.Aborted(from, end)
	for b := range recordbatch.Batches(batches) {
		if b.Transactional() && !b.Control() {
			if err != nil {
				return nil, err
			}
			if slices.ContainsFunc(aborted, func(a partition.AbortedTransaction) bool {
				return a.ProducerID == b.ProducerID && a.FirstOffset <= b.BaseOffset && b.BaseOffset < a.Marker()
			}) {
				continue
			}
			recordbatch.ClearTransactional(b.Bytes)
		}
		out = append(out, b.Bytes...)
	}
	return out, nil
}

// withdraw makes this follower refuse pushes until it is rebuilt (R16). It can still be a donor.
func (r *Replica) withdraw(epoch int32) error {
	r.receiving.Lock()
	defer r.receiving.Unlock()
	if r.epoch.Load() != epoch {
		return fmt.Errorf("it does not follow in leader epoch %d", epoch)
	}
	err := r.log.Withdraw()
	r.mu.Lock()
	if r.following != nil {
		r.following.Faulty()
	}
	r.mu.Unlock()
	r.set.voidAll(r.id)
	r.set.announce(r)
	return err
}

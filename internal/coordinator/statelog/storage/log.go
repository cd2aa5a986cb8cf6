package storage

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// Log implements statelog.Log on the replicas of a topic that this node leads.
type Log struct {
	Topic    string // __consumer_offsets, __transaction_state or __share_group_state
	Metadata *metalog.Log
	Replicas *replica.Set
	Store    *partition.Store
	// Confirmed reports whether no other node can lead this node's partitions yet.
	Confirmed func() bool
}

// admitPercent is the fill level of the node WAL up to which group state is accepted. Clients' records are refused earlier, so that
// offsets can be committed and groups can rebalance while producers wait for room, and on a full disk. The rest is reserved for operations
// that free space.
const admitPercent = 85

// confirmWait bounds how long an answer of the group coordinator waits for a confirmation of this node's leadership. confirmPoll is the polling
// interval.
const (
	confirmWait = time.Second
	confirmPoll = 10 * time.Millisecond
)

var _ statelog.Log = Log{}

// replica returns this node's replica of a partition.
func (l Log) replica(n int32) (*replica.Replica, error) {
	t := l.Metadata.Image().Topic(l.Topic)
	if t == nil {
		return nil, fmt.Errorf("%s-%d: %w", l.Topic, n, statelog.ErrNotCoordinator)
	}
	r := l.Replicas.Get(t.ID, n)
	if r == nil {
		return nil, fmt.Errorf("%s-%d: %w", l.Topic, n, statelog.ErrNotCoordinator)
	}
	return r, nil
}

// Append implements statelog.Log.
func (l Log) Append(n, epoch int32, batch []byte, done func(error)) error {
	_, err := l.AppendTransactional(n, epoch, batch, 0, done)
	return err
}

// AppendTransactional implements statelog.Log.
func (l Log) AppendTransactional(n, epoch int32, batch []byte, started int64, done func(error)) (repeated bool, err error) {
	r, err := l.replica(n)
	if err != nil {
		return false, err
	}
	if u := l.Store.Usage(); u.UsedBytes+u.Pending+int64(len(batch)) > u.MaxBytes/100*admitPercent {
		return false, partition.ErrWALFull
	}
	repeated, err = r.AppendTransactional(batch, epoch, started, func(err error) { done(notCoordinator(err)) })
	return repeated, notCoordinator(err)
}

// DiskFull reports whether the node refuses the records of clients for lack of space.
func (l Log) DiskFull() bool { return l.Store.NoSpace() }

// StableOffset implements statelog.Log.
func (l Log) StableOffset(n, epoch int32) (int64, error) {
	r, err := l.replica(n)
	if err != nil {
		return 0, err
	}
	if _, _, err := r.Bounds(epoch); err != nil {
		return 0, notCoordinator(err)
	}
	return r.LastStableOffset(), nil
}

// notCoordinator converts errors that indicate another leader to statelog.ErrNotCoordinator.
func notCoordinator(err error) error {
	if errors.Is(err, replica.ErrNotLeader) || errors.Is(err, partition.ErrStaleLeaderEpoch) || errors.Is(err, partition.ErrDropped) {
		return fmt.Errorf("%w: %w", statelog.ErrNotCoordinator, err)
	}
	return err
}

// Bounds implements statelog.Log.
func (l Log) Bounds(n, epoch int32) (start, end int64, err error) {
	r, err := l.replica(n)
	if err != nil {
		return 0, 0, err
	}
	start, end, err = r.Bounds(epoch)
	return start, end, notCoordinator(err)
}

// AwaitHighWatermark implements statelog.Log.
func (l Log) AwaitHighWatermark(ctx context.Context, n, epoch int32, offset int64) error {
	r, err := l.replica(n)
	if err != nil {
		return err
	}
	return notCoordinator(r.AwaitHighWatermark(ctx, epoch, offset))
}

// Read implements statelog.Log.
func (l Log) Read(n, epoch int32, dst []byte, from int64, maxBytes int) ([]byte, error) {
	r, err := l.replica(n)
	if err != nil {
		return dst, err
	}
	dst, err = r.ReadCommitted(epoch, dst, from, maxBytes)
	return dst, notCoordinator(err)
}

// AdvanceStart implements statelog.Log.
func (l Log) AdvanceStart(n, epoch int32, offset int64) error {
	r, err := l.replica(n)
	if err != nil {
		return err
	}
	if _, _, err := r.Bounds(epoch); err != nil {
		return notCoordinator(err)
	}
	_, err = r.AdvanceStart(offset)
	return notCoordinator(err)
}

// Confirm implements statelog.Log.
func (l Log) Confirm(ctx context.Context, n, epoch int32) error {
	for deadline := time.Now().Add(confirmWait); ; {
		r, err := l.replica(n)
		if err != nil {
			return err
		}
		if !r.StillLeads(epoch) {
			return fmt.Errorf("%s-%d: %w", l.Topic, n, statelog.ErrNotCoordinator)
		}
		if l.Confirmed() {
			return nil
		}
		if !time.Now().Before(deadline) {
			return fmt.Errorf("%s-%d: %w: its leadership is not confirmed", l.Topic, n, statelog.ErrNotCoordinator)
		}
		if err := pause.For(ctx, confirmPoll); err != nil {
			return err
		}
	}
}

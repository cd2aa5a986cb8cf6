package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// This file moves the log starts that clients see: on the replicas (R14), or for tiered logs in the metadata (S8).

// thawRetry is how often a deletion checks whether it is known that tiering has begun.
const thawRetry = 5 * time.Millisecond

// gatherStarts is how long the first log start of a mirror's round waits for the others.
const gatherStarts = 100 * time.Millisecond

// Deletion is one partition of a DeleteRecords request.
type Deletion struct {
	Replica *Replica
	Offset  int64 // the new log start; -1 for the high watermark

	LeaderEpoch int32 // result: the epoch in which it was attempted
	LogStart    int64 // result, unless there is an error
	Err         error // result; a deletion that already has one is skipped

	tiered bool // the metadata has, or gets, the log start
}

// DeleteRecords advances log starts and sets the results. It returns when each start survives any clean election, or ctx ends. The starts
// of tiered partitions are committed in one event, which needs neither the store nor free space in the logs. See AdvanceStart and
// AwaitStart for the errors.
func (s *Set) DeleteRecords(ctx context.Context, all []Deletion) {
	each := func(step func(d *Deletion) error) { // each step is done for all partitions first, so that they share delays and syncs
		for i := range all {
			if d := &all[i]; d.Err == nil {
				d.Err = step(d)
			}
		}
	}
	hold := s.hold.Load() // a backup that begins later saves the offsets that were committed before this request
	each(func(d *Deletion) (err error) {
		d.LeaderEpoch = d.Replica.LeaderEpoch()
		if d.Offset, err = d.Replica.checkStart(d.Offset); err == nil && d.Offset > d.Replica.LogStart() {
			hold.passes(d.Replica.id) // begins its delay
		}
		return err
	})
	var commits []*Deletion
	each(func(d *Deletion) error {
		err := d.advance(ctx, hold)
		if err == nil && d.tiered && d.Offset > d.Replica.LogStart() {
			commits = append(commits, d)
		}
		return err
	})
	s.commitStarts(ctx, commits)
	each(func(d *Deletion) error {
		r := d.Replica
		if h := r.Head(); d.tiered && h.IsTiered() {
			d.LogStart = h.LogStart
			return nil
		}
		if d.tiered { // tiering has just ended
			if err := r.checkEpoch(d.LeaderEpoch); err != nil {
				return err
			}
			if _, err := r.AdvanceStart(d.Offset); err != nil {
				return err
			}
		}
		d.LogStart = r.Start()
		return r.AwaitStart(ctx, d.LogStart)
	})
}

// advance waits for a backup, and moves the start of the log unless that is tiered.
func (d *Deletion) advance(ctx context.Context, hold *DeleteHold) error {
	r := d.Replica
	if d.Offset > r.LogStart() {
		if err := hold.await(ctx, r.id); err != nil {
			return err
		}
	}
	for {
		if err := r.checkEpoch(d.LeaderEpoch); err != nil {
			return err
		}
		if d.tiered = r.Tiered(); d.tiered {
			return nil
		}
		if _, err := r.AdvanceStart(d.Offset); !errors.Is(err, partition.ErrTiered) {
			return err
		}
		if pause.For(ctx, thawRetry) != nil { // the head that begins tiering is in flight
			return ErrTimeout
		}
	}
}

// commitStarts commits the log starts of tiered partitions, and sets the errors. Each replica deletes its records when it sees the head.
func (s *Set) commitStarts(ctx context.Context, some []*Deletion) {
	if len(some) == 0 {
		return
	}
	changes := make([]metadata.HeadChange, len(some))
	for i, d := range some {
		id := d.Replica.id
		changes[i] = metadata.HeadChange{TopicID: id.Topic, Partition: id.Partition, LeaderEpoch: d.LeaderEpoch, LogStart: d.Offset, StartOnly: true}
	}
	for i, err := range s.store.commit(ctx, changes) {
		switch {
		case err == nil:
		case ctx.Err() != nil:
			some[i].Err = fmt.Errorf("%w: commit log start: %v", ErrTimeout, err)
		default: // the client asks the current leader again
			some[i].Err = fmt.Errorf("%w: commit log start: %v", ErrNotLeader, err)
		}
	}
}

// wantStart schedules the commit of the log start of a tiered mirror partition.
func (s *Set) wantStart(r *Replica, epoch int32, offset int64) {
	k := &s.store
	k.mu.Lock()
	defer k.mu.Unlock()
	if old := k.wanted[r]; old != nil && old.LeaderEpoch == epoch && old.Offset >= offset {
		return
	}
	if k.wanted == nil {
		k.wanted = map[*Replica]*Deletion{}
	}
	k.wanted[r] = &Deletion{Replica: r, Offset: offset, LeaderEpoch: epoch}
	poke(k.starts)
}

// runMirrorStarts commits the log starts of tiered mirror partitions. Their sources may move them in every round, so it pauses after each
// event (S1). A start that fails is asked for again by the next round.
func (s *Set) runMirrorStarts(ctx context.Context) {
	k := &s.store
	for awaitPoke(ctx, k.starts) && pause.For(ctx, gatherStarts) == nil {
		k.mu.Lock()
		wanted, every := k.wanted, k.startsEvery
		k.wanted = nil
		k.mu.Unlock()
		var some []*Deletion
		for r, d := range wanted {
			if r.Tiered() && r.checkEpoch(d.LeaderEpoch) == nil && d.Offset > r.LogStart() {
				some = append(some, d)
			}
		}
		s.commitStarts(ctx, some)
		if len(some) > 0 && pause.For(ctx, every) != nil {
			return
		}
	}
}

// awaitPoke waits for a poke, and returns false if ctx ends first.
func awaitPoke(ctx context.Context, c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	case <-ctx.Done():
		return false
	}
}

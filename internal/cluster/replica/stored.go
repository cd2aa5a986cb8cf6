package replica

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// This file applies a partition's head to its replica. The S rules are in internal/remote/tier/README.md.

// storeLink connects a set with the parts of the node that commit heads and read the store.
type storeLink struct {
	markers chan struct{} // capacity 1: some leader may lack markers
	starts  chan struct{} // capacity 1: wanted has an entry

	mu          sync.Mutex // guards the rest; a leaf
	commitHeads CommitFunc
	startsEvery time.Duration
	spanning    SpanningFunc
	wanted      map[*Replica]*Deletion // log starts of tiered mirror partitions
}

// CommitFunc commits changes of heads in one event. It returns an outcome for each, when this node's replicas show it.
type CommitFunc func(ctx context.Context, changes []metadata.HeadChange) []error

// OnHeads sets how log starts are committed (S8). Those of mirrors are committed at most once per mirrorsEvery.
func (s *Set) OnHeads(commit CommitFunc, mirrorsEvery time.Duration) {
	s.store.mu.Lock()
	defer s.store.mu.Unlock()
	s.store.commitHeads, s.store.startsEvery = commit, mirrorsEvery
}

func (k *storeLink) commit(ctx context.Context, changes []metadata.HeadChange) []error {
	k.mu.Lock()
	commit := k.commitHeads
	k.mu.Unlock()
	if commit == nil {
		return slices.Repeat([]error{errors.New("this node cannot commit heads yet")}, len(changes))
	}
	return commit(ctx, changes)
}

// storedState is what a leader has found when it compared its log with the head. Replica.mu guards it.
type storedState struct {
	conflict  *metadata.Head // what the log, which is not tiered, differed from; nil for nothing
	lacking   bool           // the log may lack markers, and transactions are paused
	err       error          // why that is still so
	settledAt int64          // the markers are below it
}

// StoredOf returns what a head, which may be nil, says about its log.
func StoredOf(h *metadata.Head) core.Stored {
	if h == nil {
		return core.Stored{}
	}
	return core.Stored{Tiered: h.Tiered, LogStart: h.LogStart, End: h.End, EndEpoch: h.EndEpoch, Spanning: h.Spanning}
}

// Head returns the partition's head, or nil. It must not be modified. A leader has a head before it deletes anything because of it. A
// follower may adopt the leader's local start earlier.
func (r *Replica) Head() *metadata.Head { return r.head.Load() }

// Tiered reports whether the partition's head has the tiered flag.
func (r *Replica) Tiered() bool { return r.head.Load().IsTiered() }

// LogStart returns the log start that clients see (S8).
func (r *Replica) LogStart() int64 {
	local := r.log.Start() // first, or tiering could begin and move it in between
	if h := r.head.Load(); h.IsTiered() {
		return h.LogStart
	}
	return local
}

// setHead applies the head in a new image. Set.applying is held.
func (r *Replica) setHead(h *metadata.Head) {
	if r.log == nil || !h.IsTiered() && !r.Tiered() {
		r.head.Store(h)
		return
	}
	if h.IsTiered() {
		r.log.SetTiered(true) // first, because whoever sees the head ends FreezeStart
	}
	r.head.Store(h)
	if !h.IsTiered() {
		r.log.SetTiered(false)
		return
	}
	// An image from before the registration may be older than the log, whose offsets an unclean election may have used again.
	if r.set.registered && h.LogStart > r.log.Start() {
		if err := r.log.FollowHead(h.LogStart); err != nil && r.log.Fault() == nil {
			r.set.log.Warn("cannot delete records below the log start yet", "partition", r.id.String(), "topic", r.Topic(), "error", err)
		}
		r.markLinks()
	}
}

// prepareStored makes the log fit the head before this node begins to lead (S11).
func (r *Replica) prepareStored(v *core.View, newEpoch, leads bool) error {
	s := StoredOf(r.head.Load())
	if !s.Tiered {
		return nil
	}
	if newEpoch {
		r.log.SetLocalLimit(0, nil)
	}
	r.mu.Lock()
	begins := leads && (newEpoch || r.leading == nil || r.leading.Epoch() != v.LeaderEpoch)
	r.mu.Unlock()
	// The note ends the appends of earlier epochs. If it fails, or the log is unusable, this replica does not get to serve either.
	if !begins || r.log.NoteLeaderEpoch(v.LeaderEpoch) != nil || !s.Conflicts(r.log) || r.log.SetLeaderEpoch(v.LeaderEpoch) != nil {
		return nil
	}
	start, end := r.log.Start(), r.log.End()
	r.mu.Lock()
	// The records of earlier epochs are gone, although the high watermark may pass their offsets.
	r.renewing, r.ledSince, r.preparedIn = false, v.LeaderEpoch, -1
	all, own := r.all.takeAll(), r.own.takeAll()
	err := r.log.Reset(s.Resume())
	if err == nil {
		r.renewals.Add(1)
		r.corrupt = nil
		r.corruptAt.Store(0)
	}
	r.mu.Unlock()
	finish(all, ErrNotLeader)
	finish(own, ErrNotLeader)
	if err != nil {
		return fmt.Errorf("reset %s-%d to its stored end: %w", r.Topic(), r.id.Partition, err)
	}
	if end > 0 { // not for a restore
		r.set.log.Warn("log conflicts with the store: continuing after the stored records", "partition", r.id.String(), "topic", r.Topic(),
			"epoch", v.LeaderEpoch, "start", start, "end", end, "to", s.Resume())
	}
	return nil
}

// beginStored records what a new leader has to do about the head, before it serves. mu is held.
func (r *Replica) beginStored(v *core.View) {
	r.stored = storedState{}
	h := r.head.Load()
	switch s := StoredOf(h); {
	case h == nil:
	case !s.Tiered && s.Conflicts(r.log):
		r.stored.conflict = h
	case s.MayLackMarkers(v, r.Phase(), r.log):
		r.log.PauseTransactions(v.LeaderEpoch)
		r.stored.lacking = true
		poke(r.set.store.markers)
	}
}

// discard empties the log of a follower, and returns the refusal that makes the leader push all of its own. mu is held.
func (r *Replica) discard(p *core.Push) (*core.Refusal, error) {
	r.set.log.Info("discarding a tiered log that cannot be matched with the leader's", "partition", r.id.String(), "topic", r.Topic(),
		"start", r.log.Start(), "end", r.log.End(), "leader", p.Leader, "epoch", p.LeaderEpoch)
	if err := r.log.Reset(0); err != nil {
		return nil, fmt.Errorf("discard log: %w", err)
	}
	r.renewed(p)
	ref := r.following.Ready()
	return &ref, nil
}

// StoreState is what an uploader has to know about a leader's log.
type StoreState struct {
	// Conflict is set if the log is not tiered and differs from the head's manifest, so that it has to be uploaded again (S11).
	Conflict bool
	// Settled is set if uploads may begin: the high watermark is known (R17), and the markers of S11 are committed.
	Settled bool
	// Err is why the markers are still missing; nil if that is unknown, or they are not.
	Err error
}

// StoreState returns the state of the log if this node leads in epoch, and else ErrNotLeader or ErrOffline.
func (r *Replica) StoreState(epoch int32) (StoreState, error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if err := r.checkEpoch(epoch); err != nil {
		return StoreState{}, err
	}
	s, h := &r.stored, r.head.Load()
	return StoreState{
		Conflict: s.conflict != nil && h != nil && h.Manifest == s.conflict.Manifest && h.End == s.conflict.End &&
			(!h.Manifest.IsZero() || h.Sequence == s.conflict.Sequence),
		Settled: !r.uncommitted.Load() && !s.lacking && r.log.HighWatermark() >= s.settledAt,
		Err:     s.err,
	}, nil
}

// ReleaseLocal lets local retention delete below end for the rest of the leader epoch, and applies it. end is the stored end of a tiered
// head whose event the object owner has reached (S7). It may read from the disk.
func (r *Replica) ReleaseLocal(epoch int32, end int64) error {
	r.mu.Lock()
	err := r.checkEpoch(epoch)
	if h := r.head.Load(); err == nil && h.IsTiered() {
		r.log.SetLocalLimit(min(end, h.End), r.markLinks)
	}
	r.mu.Unlock()
	if err != nil {
		return err
	}
	return r.log.RetainLocal()
}

// FreezeStart is partition.Log.FreezeStart for the leader of epoch.
func (r *Replica) FreezeStart(epoch int32) (start int64, thaw func(), err error) {
	if err := r.checkEpoch(epoch); err != nil {
		return 0, nil, err
	}
	start, thaw = r.log.FreezeStart()
	return start, thaw, nil
}

// SpreadLogStart waits until every replica that may be elected has deleted the records below the head's log start. When tiering ends, the
// local starts are all that is left of it.
func (r *Replica) SpreadLogStart(ctx context.Context, epoch int32) error {
	if err := r.checkEpoch(epoch); err != nil {
		return err
	}
	start := r.LogStart()
	err := r.AwaitHighWatermark(ctx, epoch, start)
	if err == nil {
		err = r.log.FollowHead(start)
	}
	if err != nil {
		return err
	}
	r.markLinks()
	return r.AwaitStart(ctx, start)
}

package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// walRoomRetry is how often a follower checks again for room in a full WAL. Nothing else on the stream could
// be appended either.
const walRoomRetry = 5 * time.Millisecond

// follow makes this node a follower in the view's epoch, whether or not another node leads.
func (r *Replica) follow(v *core.View) error {
	// The log may have a later epoch than the recovered metadata. Pushes of the earlier epoch are then
	// refused.
	if err := r.log.NoteLeaderEpoch(v.LeaderEpoch); err != nil && !errors.Is(err, partition.ErrStaleLeaderEpoch) {
		return err
	}
	r.log.SetLeading(false)
	r.mu.Lock()
	defer r.mu.Unlock()
	r.disconnectAll()
	r.leading = nil
	r.resume()
	r.ticks.Store(false)
	r.uncommitted.Store(false)
	if r.following == nil {
		r.following, r.halted = core.NewFollower(r.set.o.NodeID, v, r.log), false
	} else if r.following.Follow(v) {
		r.halted = false
		r.set.voidAll(r.id)
	}
	if r.corrupt != nil || r.log.Withdrawn() {
		r.following.Faulty()
	}
	return nil
}

// receive appends one partition's part of a push. If it returns neither a refusal nor an error, the records
// are in the WAL, and durable with its next commit. ErrDiverged stops the process, ErrNoSpace pauses the partition,
// and any other error ends the stream. A damaged log affects only this partition: its pushes are refused until it is repaired.
func (r *Replica) receive(ctx context.Context, p *core.Push, batches []byte, nowMs int64) (*core.Refusal, error) {
	r.receiving.Lock()
	defer r.receiving.Unlock()
	refusal, err := r.receiveSound(ctx, p, batches, nowMs)
	if errors.Is(err, partition.ErrCorrupt) && !errors.Is(err, ErrDiverged) {
		r.checkDir()
		r.damaged(err, r.renewals.Load())
		return &core.Refusal{NotReady: true, Faulty: true}, nil
	}
	return refusal, err
}

// receiveSound is receive for a log without known damage. receiving is held.
func (r *Replica) receiveSound(ctx context.Context, p *core.Push, batches []byte, nowMs int64) (*core.Refusal, error) {
	batches, end, refusal, err := r.accept(p, batches)
	if refusal != nil || err != nil {
		return refusal, err
	}
	if len(batches) > 0 {
		if err = r.prepareCopy(p); err == nil {
			end, refusal, err = r.takeAcross(ctx, p, batches, nowMs)
		}
		if errors.Is(err, partition.ErrNoSpace) { // F1: the rest of the push may free some
			end, p.Producers = r.log.End(), nil
		} else if refusal != nil || err != nil {
			return refusal, err
		}
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.following == nil || r.view.LeaderEpoch != p.LeaderEpoch {
		return &core.Refusal{NotReady: true}, nil
	}
	before := r.log.HighWatermark()
	hw := r.following.Verify(p, end)
	if hw > before {
		r.log.SetHighWatermark(hw)
		r.wakeSoon()
	}
	if start := min(p.LogStart, hw); start > r.log.Start() {
		if err := r.log.FollowStart(start); err != nil {
			return nil, fmt.Errorf("follow log start: %w", err)
		}
	}
	return nil, cmp.Or(r.adopt(p, end), err)
}

// take appends batches that continue the log and returns the new log end. It waits for room in the WAL, but
// not longer than the leader waits for an answer: after that the leader has closed the stream, and pushes on
// the next one must not queue up behind this one.
func (r *Replica) take(ctx context.Context, p *core.Push, batches []byte, nowMs int64) (end int64, refusal *core.Refusal, err error) {
	for began := time.Now(); ; {
		last, err := r.appendPushed(p, batches, nowMs)
		switch {
		case err == nil:
			return last + 1, nil, nil
		case errors.Is(err, partition.ErrStaleLeaderEpoch), errors.Is(err, partition.ErrDropped), errors.Is(err, partition.ErrOutOfRange):
			return 0, &core.Refusal{NotReady: true}, nil // the metadata has changed in the meantime
		case errors.Is(err, partition.ErrTooLarge), errors.Is(err, partition.ErrBadBatch):
			r.halt(p, err)
			return 0, &core.Refusal{NotReady: true}, nil
		case errors.Is(err, partition.ErrWALFull) && r.set.o.Store.OnLastReserve(): // it may stay full
			return 0, nil, partition.ErrNoSpace
		case !errors.Is(err, partition.ErrWALFull) || r.set.closed() || ctx.Err() != nil || time.Since(began) > answerSilence:
			return 0, nil, fmt.Errorf("append batches from leader %d: %w", p.Leader, err)
		}
		for b, err := range recordbatch.Batches(batches) { // some may have been appended
			if err != nil || b.BaseOffset >= r.log.End() {
				break
			}
			batches = batches[b.Size():]
		}
		if len(batches) == 0 {
			return r.log.End(), nil, nil
		}
		time.Sleep(walRoomRetry)
	}
}

// appendPushed appends batches that continue the log. Large parts of a copy do not go through the WAL.
func (r *Replica) appendPushed(p *core.Push, batches []byte, nowMs int64) (last int64, err error) {
	store, internal := r.set.o.Store, r.urgency() == urgentInternal
	if !internal && store.OnLastReserve() && !onlyMarkers(batches) { // groups and transactions continue
		return r.log.End() - 1, fmt.Errorf("append to %s: %w", r.id, partition.ErrNoSpace)
	}
	if len(batches) >= copyBytes && !(internal && store.NoSpace()) {
		if end, err := recordbatch.NextOffset(batches, r.log.End()); err == nil && end <= p.HighWatermark {
			if ok, err := r.log.AppendCommitted(p.LeaderEpoch, batches, nowMs); ok || err != nil {
				return r.log.End() - 1, err
			}
		}
	}
	return r.log.AppendReplicated(p.LeaderEpoch, batches, nowMs)
}

// halt halts this partition for the push's leader epoch, because the leader's batches are invalid here.
// The leader removes this node from the ISR. The other partitions of the stream continue (R16).
func (r *Replica) halt(p *core.Push, err error) {
	r.set.log.Error("follower halted: cannot append the leader's batches",
		"partition", r.id.String(), "topic", r.Topic(), "leader", p.Leader,
		"epoch", p.LeaderEpoch, "error", err)
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.following != nil && r.view.LeaderEpoch == p.LeaderEpoch {
		r.halted = true
	}
}

// accept checks a part of a push and truncates or resets the log if necessary. The batches that it returns
// continue the log.
func (r *Replica) accept(p *core.Push, batches []byte) (rest []byte, end int64, refusal *core.Refusal, err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	f := r.following
	if f == nil || r.log == nil || r.dropped || r.halted || r.view.LeaderEpoch != p.LeaderEpoch {
		return nil, 0, &core.Refusal{NotReady: true}, nil
	}
	fits, ref, err := f.Check(p, r.log.HighWatermark())
	if !ref.NotReady && f.Discards(p, StoredOf(r.head.Load())) {
		refusal, err = r.discard(p)
		return nil, 0, refusal, err
	}
	if err != nil || !fits {
		return nil, 0, &ref, err
	}
	if p.Reset && f.IsFaulty() && r.checks.noDir.Load() { // the copy would fail and begin again, without end
		return nil, 0, &core.Refusal{NotReady: true, Faulty: true}, nil
	}
	if p.Reset {
		if err := r.log.Reset(p.Base); err != nil {
			return nil, 0, nil, fmt.Errorf("reset at %d: %w", p.Base, err)
		}
		f.Renewed()
		r.renewed(p)
	}
	end = p.Base
	for len(batches) > 0 {
		h, err := recordbatch.ParseHeader(batches)
		if err != nil || h.Size() > len(batches) || h.BaseOffset != end {
			return nil, 0, nil, fmt.Errorf("pushed batch at %d: %w", end, errFrame)
		}
		place, err := f.Place(h.BaseOffset, h.LeaderEpoch, r.log.HighWatermark())
		if err != nil {
			return nil, 0, nil, err
		}
		if place == core.PlaceSkip && r.overhangs(&h) {
			ref := f.Ready()
			return nil, 0, &ref, nil
		}
		if place == core.PlaceSkip {
			end, batches = h.LastOffset()+1, batches[h.Size():]
			continue
		}
		if place == core.PlaceTruncate || place == core.PlaceUnclean {
			r.set.log.Info("truncating log to the divergence point", "partition", r.id.String(), "topic", r.Topic(), "to", h.BaseOffset,
				"end", r.log.End(), "leader", p.Leader, "epoch", p.LeaderEpoch, "unclean", place == core.PlaceUnclean)
			if err := r.truncate(h.BaseOffset, place); err != nil {
				return nil, 0, nil, fmt.Errorf("truncate to %d: %w", h.BaseOffset, err)
			}
			if r.log.End() != h.BaseOffset { // a batch with other boundaries was removed as a whole, or the whole log was reset
				ref := f.Ready()
				return nil, 0, &ref, nil
			}
		}
		return batches, end, nil, nil
	}
	return nil, end, nil, nil
}

// truncate truncates the log. After an unclean election this may affect whole segments; the log is then
// reset.
func (r *Replica) truncate(to int64, place core.Placement) error {
	if place == core.PlaceTruncate {
		err := r.log.Truncate(to)
		if errors.Is(err, partition.ErrTruncateBelowSegments) && to == r.log.Start() {
			// The start, which is the leader's, lies within a batch that the leader never had. All records go, and none is committed.
			return r.log.Reset(to)
		}
		return err
	}
	err := r.log.TruncateUnclean(to)
	if errors.Is(err, partition.ErrTruncateBelowSegments) {
		return r.log.Reset(r.log.Start())
	}
	return err
}

// readiness describes the log to a process that the view shows as the leader; false if the view shows another
// one.
func (r *Replica) readiness(leader int32, nonce uint64) (epoch int32, ref core.Refusal, ok bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.following == nil || r.dropped || r.halted || r.view.Leader != leader || leader == r.set.o.NodeID {
		return 0, ref, false
	}
	if m := r.view.Member(leader); m == nil || m.Nonce != nonce {
		return 0, ref, false
	}
	return r.view.LeaderEpoch, r.following.Ready(), true
}

package replica

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// This file applies the state of a partition's mirror to a replica, and above all its cut-over (X15). Nothing of it is stored but the
// truncation and the end of the producers, so it is repeated in each leader epoch and after each start.

// cutOverGrace is for how long retention by time stays off after a cut-over (X5). The source may have been down for longer than
// retention.ms, and consumers must get a chance to read what they had left.
const cutOverGrace = time.Hour

// mirrorOf returns the part of a view that concerns the mirror; nil for an ordinary partition.
func mirrorOf(t *metadata.Topic, p *metadata.Partition) *core.Mirror {
	if r := p.Restore; r != nil { // the end of the restore is the cut-over (S17)
		m := &core.Mirror{FirstEpoch: r.FirstEpoch, Restored: true}
		if r.WritableEpoch != 0 {
			m.CutOver = &core.CutOver{Offset: r.End, Epoch: r.WritableEpoch}
		}
		return m
	}
	if t == nil || t.Mirror == nil || p.Mirror == nil {
		return nil
	}
	m := &core.Mirror{FirstEpoch: p.Mirror.FirstEpoch, Closing: t.Mirror.State == metadata.MirrorClosing}
	if offset, epoch, ok := p.CutOver(); ok {
		m.CutOver = &core.CutOver{Offset: offset, Epoch: epoch}
	}
	return m
}

// keepAfterCutOver suspends retention for cutOverGrace.
func (r *Replica) keepAfterCutOver(m *metadata.TopicMirror) {
	if r.log != nil && m.ClosedMs > 0 {
		r.log.KeepUntil(max(m.ClosedMs, m.CutOverMs) + cutOverGrace.Milliseconds())
	}
}

// prepareMirror makes the log of a mirror partition ready for the view's epoch, before the replica takes its role in it. It reports whether
// this was the first successful call in that epoch.
func (r *Replica) prepareMirror(v *core.View) (first bool, err error) {
	m := v.Mirror
	r.mu.Lock()
	defer r.mu.Unlock()
	first = r.mirror.Load() == nil || r.preparedIn != v.LeaderEpoch
	if !first && m.CutOver != nil { // the log may have changed, but the phase cannot
		return false, nil
	}
	// This ends the appends of earlier epochs. A log that has a later one is ahead of the recovered metadata, and takes no role with it.
	err = r.log.NoteLeaderEpoch(v.LeaderEpoch)
	if err == nil && m.CutOver != nil {
		err = r.applyCutOver(m.CutOver)
	}
	if err != nil && !errors.Is(err, partition.ErrStaleLeaderEpoch) && !errors.Is(err, partition.ErrCorrupt) { // a damaged log will be reset
		return false, fmt.Errorf("apply the cut-over of %s-%d: %w", r.Topic(), r.id.Partition, err)
	}
	phase := m.Recorded()
	if v.Leader == r.set.o.NodeID {
		phase = m.Phase(r.log, r.firstOpen())
	}
	if phase != core.Writable {
		r.compacts.Store(true) // any push may find a gap, and must then contain the verbatim point (X4)
	}
	r.log.SetReadOnly(phase != core.Writable)
	r.phase.Store(uint32(phase))
	r.mirror.Store(m)
	r.preparedIn = v.LeaderEpoch
	return first, nil
}

// applyCutOver implements X15 for the log as it is. mu is held.
func (r *Replica) applyCutOver(c *core.CutOver) error {
	if end := r.log.End(); c.Stale(r.log) {
		err := r.log.Truncate(c.Offset)
		if errors.Is(err, partition.ErrTruncateBelowHighWatermark) || errors.Is(err, partition.ErrTruncateBelowSegments) {
			// An unclean election has discarded these batches. A follower is reset for that, and a leader reopens the cut-over.
			return nil
		}
		if err != nil {
			return err
		}
		r.set.log.Info("truncated log to the cut-over offset", "partition", r.id.String(), "topic", r.Topic(), "to", c.Offset, "end", end)
	}
	return r.forgetProducers(c)
}

func (r *Replica) forgetProducers(c *core.CutOver) error {
	if end := r.log.End(); c.Forgets(end) {
		return r.log.ForgetProducers(end)
	}
	return nil
}

// firstOpen returns the first offset of the oldest open transaction, or -1.
func (r *Replica) firstOpen() int64 {
	if open := r.log.OpenTransactions(); len(open) > 0 {
		return open[0].FirstOffset
	}
	return -1
}

// takeAcross is take for a follower that may pass the cut-over offset, where it forgets the source's producers. Some batch always ends there,
// because the leader epoch changes.
func (r *Replica) takeAcross(ctx context.Context, p *core.Push, batches []byte, nowMs int64) (end int64, refusal *core.Refusal, err error) {
	m := r.mirror.Load()
	if m == nil || m.CutOver == nil || r.log.End() > m.CutOver.Offset {
		return r.take(ctx, p, batches, nowMs)
	}
	copied := 0
	for b, err := range recordbatch.Batches(batches) {
		if err != nil || b.BaseOffset >= m.CutOver.Offset {
			break
		}
		copied += b.Size()
	}
	if copied > 0 {
		if end, refusal, err = r.take(ctx, p, batches[:copied], nowMs); refusal != nil || err != nil {
			return end, refusal, err
		}
	}
	if err := r.forgetProducers(m.CutOver); errors.Is(err, partition.ErrDropped) {
		return 0, &core.Refusal{NotReady: true}, nil
	} else if err != nil {
		return 0, nil, fmt.Errorf("apply the cut-over: %w", err)
	}
	if copied == len(batches) {
		return end, nil, nil
	}
	if err := r.prepareCopy(p); err != nil { // again, because the verbatim point was lowered
		return 0, nil, err
	}
	return r.take(ctx, p, batches[copied:], nowMs)
}

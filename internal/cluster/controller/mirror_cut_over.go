package controller

import (
	"context"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// CloseMirrorTopics is step 1 of X14: it ends the copying of topics, in a new leader epoch of each partition. A promotion is refused for
// topics that are paused or halted; a failover needs neither a source nor a mirror. It succeeds for topics whose cut-over has begun. The
// results are in the order of the request.
func (ms *Mirrors) CloseMirrorTopics(ctx context.Context, topics []uuid.UUID, kind metadata.CutOverKind) ([]error, error) {
	if kind != metadata.CutOverPromote && kind != metadata.CutOverFailover {
		return nil, refuse(ErrInvalidRequest, "%.64q is not a kind of cut-over.", kind)
	}
	return proposeEach(ctx, ms.proposer, "close mirror topics", topics, func(d *draft, _ *partitionImages, id uuid.UUID) error {
		t, err := mirrorTopic(d.image(), id)
		if err != nil || !t.AwaitsCutOver() {
			return err
		}
		if kind == metadata.CutOverPromote {
			if err := checkFollows(d.image(), t); err != nil {
				return err
			}
			if t.Mirror.State == metadata.MirrorPaused || t.Halted() {
				return refuse(ErrMirrorState, "Topic %s is paused or has halted, so it may lack records. Resume it, or fail over.", t.Name)
			}
		}
		return d.add(&metadata.MirrorTopicChanged{Name: t.Name, TopicID: id, State: metadata.MirrorClosing, Kind: kind, TimestampMs: ms.nowMs()})
	})
}

// CutOverPartitions is step 3 of X14: it records the cut-over offsets that the leader of the partitions reports, and makes them writable
// in a new leader epoch. Each report is a compare-and-set on the leader epoch; the repetition of one that was accepted succeeds. Topics in
// the trash continue their cut-over. The results are in the order of the request.
func (ms *Mirrors) CutOverPartitions(ctx context.Context, leader int32, reports []metadata.CutOverReport) ([]error, error) {
	return proposeEach(ctx, ms.proposer, "cut over partitions", reports, func(d *draft, x *partitionImages, r metadata.CutOverReport) error {
		t, p := x.of(r.TopicID, r.Partition).Partition(r.TopicID, r.Partition)
		if t == nil {
			return refuse(ErrUnknownTopicID, "There is no topic with id %s.", r.TopicID)
		}
		if p != nil && !r.Reopen {
			if offset, epoch, ok := p.CutOver(); ok && offset == r.Offset && epoch == r.LeaderEpoch+1 {
				return nil
			}
		}
		switch err := checkMirrorLeader(t, r.Partition, leader, r.LeaderEpoch); {
		case err != nil:
			return err
		case r.Offset < 0:
			return refuse(ErrInvalidRequest, "The cut-over offset %d is negative.", r.Offset)
		case r.Reopen && p.ReadOnly():
			return refuse(ErrMirrorState, "Partition %d of topic %s has no cut-over to repeat.", r.Partition, t.Label())
		case !r.Reopen && !t.Closes(r.Partition):
			return refuse(ErrMirrorState, "Partition %d of topic %s is not waiting for its cut-over offset.", r.Partition, t.Label())
		}
		return d.add(&metadata.PartitionCutOver{Name: t.Name, TopicID: t.ID, Partition: r.Partition, LeaderEpoch: r.LeaderEpoch, Offset: r.Offset,
			Reopen: r.Reopen, TimestampMs: ms.nowMs()})
	})
}

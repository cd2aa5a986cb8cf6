package controller

import (
	"context"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// MirrorAlarm is the growth of a topic's source or, if Growth is nil, the loss of a partition (X23). What they say was accepted is ignored.
type MirrorAlarm struct {
	TopicID   uuid.UUID
	Growth    *metadata.MirrorGrowth
	Partition int32
	Loss      metadata.MirrorLoss
}

// RecordMirrorAlarms stores the counts that are above the stored ones. With accept it also accepts the given counts, but not what was
// stored beyond them meanwhile. The results are in the order of the request.
func (ms *Mirrors) RecordMirrorAlarms(ctx context.Context, alarms []MirrorAlarm, accept bool) ([]error, error) {
	accepted := func(stored, given int64) int64 {
		if accept {
			return max(stored, given)
		}
		return stored
	}
	return proposeEach(ctx, ms.proposer, "record mirror alarms", alarms, func(d *draft, x *partitionImages, a MirrorAlarm) error {
		t, err := mirrorTopic(x.of(a.TopicID, a.Partition), a.TopicID)
		if err != nil {
			return err
		}
		if a.Growth != nil {
			old := t.Mirror.Growth
			g := old
			if a.Growth.Offsets > old.Offsets {
				g = *a.Growth
			}
			if g.Accepted, g.Earlier = accepted(old.Accepted, a.Growth.Offsets), max(g.Earlier, old.Earlier); g == old {
				return nil
			}
			return d.add(&metadata.MirrorGrowthRecorded{Name: t.Name, TopicID: t.ID, Growth: g})
		}
		p := t.Partition(a.Partition)
		if p == nil || p.Mirror == nil {
			return refuse(ErrMirrorState, "Partition %d of topic %s does not belong to a mirror.", a.Partition, t.Name)
		}
		old := p.Mirror.Loss
		l := metadata.MirrorLoss{Offsets: max(old.Offsets, a.Loss.Offsets), Accepted: accepted(old.Accepted, a.Loss.Offsets), End: max(old.End, a.Loss.End)}
		l.Discarded = max(old.Discarded, a.Loss.Discarded)
		l.AcceptedDiscards = accepted(old.AcceptedDiscards, a.Loss.Discarded)
		if l == old {
			return nil
		}
		return d.add(&metadata.MirrorLossRecorded{Name: t.Name, TopicID: t.ID, Partition: a.Partition, Loss: l})
	})
}

// AcceptMirrorDifferences replaces the digests of a mirror's accepted differences (X23).
func (ms *Mirrors) AcceptMirrorDifferences(ctx context.Context, mirror uuid.UUID, digests []string) error {
	digests = slices.Compact(slices.Sorted(slices.Values(digests)))
	if len(digests) > metadata.MaxMirrorAccepted {
		return refuse(ErrInvalidRequest, "A mirror can have at most %d accepted differences. Correct some of them first.", metadata.MaxMirrorAccepted)
	}
	return ms.proposeIfNeeded(ctx, "accept mirror differences", func(d *draft) error {
		m, err := mirrorByID(d.image(), mirror)
		if err != nil || slices.Equal(m.Accepted, digests) {
			return err
		}
		return d.add(&metadata.MirrorDifferencesAccepted{Name: m.Name, MirrorID: m.ID, Digests: digests})
	})
}

package controller

import (
	"context"
	"strings"
	"unicode"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// HaltMirrorPartitions records the halts that the leader of the partitions reports in their current leader epochs (X8). A partition keeps
// its first halt, and a later report succeeds. The results are in the order of the request.
func (ms *Mirrors) HaltMirrorPartitions(ctx context.Context, leader int32, reports []metadata.MirrorHaltReport) ([]error, error) {
	return proposeEach(ctx, ms.proposer, "halt mirror partitions", reports, func(d *draft, x *partitionImages, r metadata.MirrorHaltReport) error {
		im := x.of(r.TopicID, r.Partition)
		t, err := mirrorTopic(im, r.TopicID)
		if err != nil {
			return err
		}
		if err := checkMirrorLeader(t, r.Partition, leader, r.LeaderEpoch); err != nil {
			return err
		}
		return ms.halt(d, t, &r)
	})
}

// HaltMirrorTopic halts all partitions of a topic that have not halted yet, for a reason that concerns the whole topic (X8).
func (ms *Mirrors) HaltMirrorTopic(ctx context.Context, topic uuid.UUID, code metadata.HaltCode, text string) error {
	for more := true; more; {
		err := ms.proposeIfNeeded(ctx, "halt mirror topic", func(d *draft) error {
			t, err := mirrorTopic(d.image(), topic)
			if err != nil {
				return err
			}
			n := 0
			for ; n < len(t.Partitions) && len(d.events) < mirrorBatch; n++ {
				if err := ms.halt(d, t, &metadata.MirrorHaltReport{Partition: int32(n), Code: code, Offset: -1, Text: text}); err != nil {
					return err
				}
			}
			more = n < len(t.Partitions)
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// halt drafts the halt of a partition that exists.
func (ms *Mirrors) halt(d *draft, t *metadata.Topic, r *metadata.MirrorHaltReport) error {
	p := t.Partition(r.Partition)
	if err := checkAwaitsCutOver(t); err != nil || p.Halt() != nil {
		return err
	}
	if !r.Code.Valid() {
		return refuse(ErrInvalidRequest, "%.64q is not a reason for a halt.", r.Code)
	}
	return d.add(&metadata.MirrorHalted{Name: t.Name, TopicID: t.ID, Partition: r.Partition, LeaderEpoch: p.LeaderEpoch,
		Halt: metadata.MirrorHalt{Code: r.Code, Offset: r.Offset, Text: printableText(r.Text), TimestampMs: ms.nowMs()}})
}

// checkMirrorLeader refuses a report unless a mirror created the partition, and the broker leads it in the leader epoch.
func checkMirrorLeader(t *metadata.Topic, n, leader, epoch int32) error {
	p := t.Partition(n)
	switch {
	case p == nil:
		return refuse(ErrUnknownTopic, "Topic %s has no partition %d.", t.Label(), n)
	case p.Mirror == nil:
		return refuse(ErrMirrorState, "Partition %d of topic %s does not belong to a mirror.", n, t.Label())
	case leader < 0 || p.Leader != leader || p.LeaderEpoch != epoch:
		return refuse(ErrStaleLeaderEpoch, "Partition %d of topic %s has leader %d in epoch %d.", n, t.Label(), p.Leader, p.LeaderEpoch)
	}
	return nil
}

// printableText returns text that may come from a source, cut to metadata.MaxMirrorText bytes, with '?' for all that is not printable.
func printableText(text string) string {
	text = strings.ToValidUTF8(text[:min(len(text), metadata.MaxMirrorText)], "?")
	return strings.Map(func(r rune) rune {
		if !unicode.IsPrint(r) {
			return '?'
		}
		return r
	}, text)
}

// PauseMirrorTopics stops the copying of topics. It succeeds for those that are paused. The results are in the order of the request.
func (ms *Mirrors) PauseMirrorTopics(ctx context.Context, topics []uuid.UUID) ([]error, error) {
	return proposeEach(ctx, ms.proposer, "pause mirror topics", topics, func(d *draft, _ *partitionImages, id uuid.UUID) error {
		t, err := mirrorTopic(d.image(), id)
		if err != nil {
			return err
		}
		if err := checkAwaitsCutOver(t); err != nil || t.Mirror.State == metadata.MirrorPaused {
			return err
		}
		return d.add(&metadata.MirrorTopicChanged{Name: t.Name, TopicID: id, State: metadata.MirrorPaused, TimestampMs: ms.nowMs()})
	})
}

// ResumeMirrorTopics resumes paused topics and halted partitions, whose leaders then check again (X8). force accepts that deleted keys may
// remain in partitions that halted with metadata.HaltTombstones. It succeeds for topics that are being copied. The results are in the
// order of the request.
func (ms *Mirrors) ResumeMirrorTopics(ctx context.Context, topics []uuid.UUID, force bool) ([]error, error) {
	return proposeEach(ctx, ms.proposer, "resume mirror topics", topics, func(d *draft, _ *partitionImages, id uuid.UUID) error {
		t, err := followingTopic(d.image(), id)
		if err != nil || t.Mirror.State == metadata.MirrorCopying && !t.Halted() {
			return err
		}
		for n, p := range t.Partitions {
			if h := p.Halt(); force && h != nil && h.Code == metadata.HaltMarker {
				return refuse(ErrMirrorState, "Partition %d of topic %s may have missed the end of a transaction, and continuing could expose aborted "+
					"records. Recopy the topic.", n, t.Name)
			}
		}
		return d.add(&metadata.MirrorTopicChanged{Name: t.Name, TopicID: id, State: metadata.MirrorCopying, Force: force, TimestampMs: ms.nowMs()})
	})
}

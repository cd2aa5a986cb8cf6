package metadata

import (
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Why the change of a head is refused. A refusal is final: the change is not in the log, unless a later head has replaced it.
var (
	// ErrHeadUnknown means that the partition does not exist.
	ErrHeadUnknown = errors.New("unknown topic or partition")
	// ErrHeadEpoch means that the proposer does not lead the partition in this leader epoch.
	ErrHeadEpoch = errors.New("stale leader epoch")
	// ErrHeadSequence means that the sequence number is not the next one.
	ErrHeadSequence = errors.New("stale sequence number")
	// ErrHeadPolicy means that the topic's settings, a restore or the lack of a store do not allow the change now.
	ErrHeadPolicy = errors.New("head not allowed")
	// ErrHeadInvalid means that the change contradicts itself or the head.
	ErrHeadInvalid = errors.New("invalid head")
)

// MaxHeadChanges bounds the changes of one event, which keeps it below the 2 MiB of an entry of the log.
const MaxHeadChanges = 8000

// HeadChange is the next head of a partition, as its leader proposes it: a compare-and-set on leader epoch and sequence number (S1). See
// Head for the fields. Its JSON is a compact array; see head_codec.go.
type HeadChange struct {
	TopicID     uuid.UUID
	Partition   int32
	LeaderEpoch int32
	// LogStart never lowers the log start of a tiered log, nor one that was moved in this leader epoch (S8): the higher one stays.
	LogStart int64
	// StartOnly only raises the log start, and uses no sequence number (S2). The fields below are zero. It creates a head without
	// chunks if there is none.
	StartOnly bool

	// Sequence is Head.NextSequence.
	Sequence int64
	// Manifest is named with Sequence and LeaderEpoch (S2). It may also be the head's current one, with the same End, to change only Tiered,
	// or zero, with LogStart = End, if no chunks are stored.
	Manifest ManifestRef
	// End may be lower than the head's only if that is not tiered (S5, S11).
	End      int64
	EndEpoch int32
	// Tiered may differ from the head's flag only if it then equals remote.storage.enable. LogStart is the local start in such a change.
	Tiered   bool
	Bytes    int64
	Spanning int32
}

// HeadsCommitted changes the heads of partitions that one node leads, in the order of the list. DecideHeads builds it.
type HeadsCommitted struct {
	Leader int32        `json:"leader"`
	Heads  []HeadChange `json:"heads"`
}

// DecideHeads returns the event with those of a leader's changes that the image accepts, nil if there are none, and the outcome of each
// change: nil, or an error that wraps one of the ErrHead errors. A change that is already committed succeeds without being in the event. The
// caller passes at most MaxHeadChanges.
func DecideHeads(im *Image, leader int32, changes []HeadChange) (*HeadsCommitted, []error) {
	x := headDraft{b: NewBatch(im), leader: leader}
	ev, outcomes := &HeadsCommitted{Leader: leader}, make([]error, len(changes))
	for i := range changes {
		changed, err := x.add(&changes[i])
		if outcomes[i] = err; changed {
			ev.Heads = append(ev.Heads, changes[i])
		}
	}
	if len(ev.Heads) == 0 {
		return nil, outcomes
	}
	return ev, outcomes
}

func (e *HeadsCommitted) apply(b *Batch) error {
	if len(e.Heads) == 0 || len(e.Heads) > MaxHeadChanges {
		return fmt.Errorf("%d heads instead of 1 to %d", len(e.Heads), MaxHeadChanges)
	}
	x := headDraft{b: b, leader: e.Leader}
	for i := range e.Heads {
		c := &e.Heads[i]
		changed, err := x.add(c)
		if err == nil && !changed {
			err = errors.New("nothing changes")
		}
		if err != nil {
			return fmt.Errorf("%s: %w", headKey(c.TopicID, c.Partition), err)
		}
	}
	for id, h := range x.heads { // the order has no effect
		b.setHead(id.topic, id.partition, *h)
	}
	return nil
}

// headDraft collects the heads that result from changes, without changing the batch.
type headDraft struct {
	b      *Batch
	leader int32
	heads  map[partitionID]*Head
}

// add checks a change, and reports whether it changes the head.
func (x *headDraft) add(c *HeadChange) (changed bool, err error) {
	t := x.b.topicByID(c.TopicID)
	if t == nil || t.Partition(c.Partition) == nil {
		return false, fmt.Errorf("%w: partition %d of topic id %s", ErrHeadUnknown, c.Partition, c.TopicID)
	}
	id, p := partitionID{c.TopicID, c.Partition}, t.Partition(c.Partition)
	old := x.heads[id]
	if old == nil {
		old = x.b.head(c.TopicID, c.Partition)
	}
	switch {
	case old != nil && c.isIn(old):
		return false, nil
	case p.Leader != x.leader || p.Leader == NoLeader || p.LeaderEpoch != c.LeaderEpoch:
		return false, fmt.Errorf("%w: node %d leads in epoch %d, not node %d in epoch %d", ErrHeadEpoch, p.Leader, p.LeaderEpoch, x.leader, c.LeaderEpoch)
	case x.b.next.store == nil || t.Internal:
		return false, fmt.Errorf("%w: the cluster has no store, or the topic is internal", ErrHeadPolicy)
	case x.b.next.WholeRestore() != nil || p.Restoring(): // its own events set the heads (S17)
		return false, fmt.Errorf("%w: a restore is running", ErrHeadPolicy)
	case old == nil:
		old = &Head{EndEpoch: -1}
	}
	next, err := c.after(old, x.b.config(Resource{ResourceTopic, t.Name})[config.RemoteStorageEnable] == "true", x.b.offset)
	if err != nil || next == *old {
		return false, err
	}
	if x.heads == nil {
		x.heads = make(map[partitionID]*Head)
	}
	x.heads[id] = &next
	return true, nil
}

// isIn reports whether the head is the result of the change, which is then a retry (S1).
func (c *HeadChange) isIn(h *Head) bool {
	if c.StartOnly {
		return c.LogStart == h.LogStart && c.LeaderEpoch == h.LeaderEpoch && h.StartMoved
	}
	return c.Sequence == h.Sequence && c.Sequence > 0 && c.Manifest == h.Manifest && c.End == h.End && c.EndEpoch == h.EndEpoch && c.Tiered == h.Tiered &&
		c.Bytes == h.Bytes && c.Spanning == h.Spanning && c.LogStart <= h.LogStart && c.LeaderEpoch <= h.LeaderEpoch
}

// after returns the head after the change in the event at offset. tiering is the topic's remote.storage.enable.
func (c *HeadChange) after(old *Head, tiering bool, offset int64) (Head, error) {
	if c.StartOnly {
		return c.afterMove(old)
	}
	m := c.Manifest
	own := m.Sequence == c.Sequence && m.Epoch == c.LeaderEpoch
	kept := m == old.Manifest && c.End == old.End && c.EndEpoch == old.EndEpoch
	switch {
	case c.Sequence != old.NextSequence():
		return Head{}, fmt.Errorf("%w: %d does not follow %d", ErrHeadSequence, c.Sequence, old.Sequence)
	case c.Tiered != old.Tiered && c.Tiered != tiering:
		return Head{}, fmt.Errorf("%w: %s is %t", ErrHeadPolicy, config.RemoteStorageEnable, tiering)
	case !m.IsZero() && !own && !kept:
		return Head{}, fmt.Errorf("%w: the manifest has sequence number %d and epoch %d", ErrHeadInvalid, m.Sequence, m.Epoch)
	case old.Tiered && !c.Tiered && c.LogStart < old.LogStart: // the replicas may not have applied the new start, and would serve from their own (S8)
		return Head{}, fmt.Errorf("%w: the log start has moved to %d since the end of tiering was prepared", ErrHeadSequence, old.LogStart)
	case old.Tiered && c.Tiered && c.End < old.End:
		return Head{}, fmt.Errorf("%w: the stored end of a tiered log cannot go from %d to %d", ErrHeadInvalid, old.End, c.End)
	}
	next := Head{Sequence: c.Sequence, LeaderEpoch: c.LeaderEpoch, Manifest: m, LogStart: c.LogStart, End: c.End, EndEpoch: c.EndEpoch,
		Tiered: c.Tiered, Bytes: c.Bytes, Spanning: c.Spanning, Offset: offset}
	// A log that is not tiered has its own start. After an unclean election that may be lower, with other records (S11).
	moved := old.StartMoved && old.LeaderEpoch == c.LeaderEpoch
	if (old.Tiered || moved) && old.LogStart >= c.LogStart {
		next.LogStart, next.StartMoved = old.LogStart, moved
	}
	if err := next.check(); err != nil {
		return Head{}, fmt.Errorf("%w: %w", ErrHeadInvalid, err)
	}
	return next, nil
}

// afterMove is after for a change with StartOnly.
func (c *HeadChange) afterMove(old *Head) (Head, error) {
	if c.LogStart < 0 || *c != (HeadChange{TopicID: c.TopicID, Partition: c.Partition, LeaderEpoch: c.LeaderEpoch, LogStart: c.LogStart, StartOnly: true}) {
		return Head{}, fmt.Errorf("%w: a move of the log start to %d is negative or has other fields", ErrHeadInvalid, c.LogStart)
	}
	next := *old
	if c.LogStart > old.LogStart {
		next.LogStart, next.LeaderEpoch, next.StartMoved = c.LogStart, c.LeaderEpoch, true
	}
	return next, nil
}

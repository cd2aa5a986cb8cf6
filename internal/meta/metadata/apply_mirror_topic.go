package metadata

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/uuid"
)

// since returns the first metadata.version that supports the event. It is later for the topic of a mirror.
func (e *TopicCreated) since() int32 {
	if e.Mirror != nil {
		return MirrorVersion
	}
	return 0
}

// checkOrigin checks what TopicCreated says of a mirror.
func (b *Batch) checkOrigin(e *TopicCreated) error {
	if o := e.Mirror; o != nil {
		if _, err := b.checkMirror(o.MirrorName, o.MirrorID); err != nil {
			return err
		}
		if e.Internal || o.SourceName != e.Name || b.excludes(o.MirrorID, e.Name) {
			return errors.New("the topic is internal, is excluded from the mirror, or has another name on the source")
		}
	}
	return checkFirstEpochs(e.Partitions, e.Mirror != nil)
}

// checkFirstEpochs checks that new partitions have a first epoch if, and only if, a mirror copies them.
func checkFirstEpochs(partitions []PartitionState, copied bool) error {
	for i := range partitions {
		if e := partitions[i].FirstEpoch; copied && (e < MirrorEpochGap || e > MaxMirrorFirstEpoch) || !copied && e != 0 {
			return fmt.Errorf("a partition cannot start with leader epoch %d", e)
		}
	}
	return nil
}

// withState returns a copy in another state.
func (m *TopicMirror) withState(s MirrorState) *TopicMirror {
	c := *m
	c.State = s
	return &c
}

// beforeCutOver returns the mirror topic of an event, whose cut-over must not have begun.
func (b *Batch) beforeCutOver(name string, id uuid.UUID) (*Topic, error) {
	t, err := b.checkTopic(name, id)
	if err == nil && (t.InTrash() || !t.AwaitsCutOver()) {
		return nil, errors.New("the topic is in the trash, has no mirror, or its cut-over has begun")
	}
	return t, err
}

func (e *MirrorTopicChanged) apply(b *Batch) error {
	t, err := b.beforeCutOver(e.Name, e.TopicID)
	if err != nil {
		return err
	}
	if e.Force && e.State != MirrorCopying || e.Kind != "" && e.State != MirrorClosing {
		return fmt.Errorf("force or kind do not apply to the state %q", e.State)
	}
	switch e.State {
	case MirrorPaused:
		return b.pauseMirrorTopic(t)
	case MirrorCopying:
		return b.resumeMirrorTopic(t, e.Force)
	case MirrorClosing:
		return b.closeMirrorTopic(t, e.Kind, e.TimestampMs)
	}
	return fmt.Errorf("no event sets the state %q", e.State)
}

func (b *Batch) pauseMirrorTopic(t *Topic) error {
	if t.Mirror.State == MirrorPaused {
		return errors.New("the topic is already paused")
	}
	b.setTopicMirror(t, t.Mirror.withState(MirrorPaused))
	return nil
}

func (b *Batch) resumeMirrorTopic(t *Topic, force bool) error {
	paused := t.Mirror.State == MirrorPaused
	switch {
	case b.next.MirrorOf(t) == nil || !t.HasSourceName():
		return errors.New("the mirror was deleted, or the topic has another name than on the source")
	case !paused && !t.Halted():
		return errors.New("the topic is neither paused nor halted")
	}
	for n, p := range t.Partitions {
		if halt := p.Halt(); paused || halt != nil {
			m := *p.Mirror
			m.Halt, m.Forced = nil, m.Forced || force && halt != nil && halt.Code == HaltTombstones
			b.setPartition(t, int32(n), p.inNextEpoch(&m))
		}
	}
	if paused {
		b.setTopicMirror(t, t.Mirror.withState(MirrorCopying))
	}
	return nil
}

func (b *Batch) closeMirrorTopic(t *Topic, kind CutOverKind, atMs int64) error {
	if kind != CutOverPromote && kind != CutOverFailover || atMs <= 0 {
		return fmt.Errorf("a cut-over of kind %q at time %d", kind, atMs)
	}
	for n, p := range t.Partitions {
		m := *p.Mirror
		m.Halt = nil
		b.setPartition(t, int32(n), p.inNextEpoch(&m))
	}
	// A copy that was restored under another name moves no clients, so it does not count as the first cut-over.
	if m := b.next.MirrorOf(t); m != nil && m.CutOverMs == 0 && t.HasSourceName() {
		next := *m
		next.CutOverMs = atMs
		next.ACLsContinue = b.next.cluster.MetadataVersion >= MirrorACLVersion
		b.setMirror(m.Name, &next)
	}
	closing := t.Mirror.withState(MirrorClosing)
	closing.Kind, closing.ClosedMs = kind, atMs
	b.setTopicMirror(t, closing)
	return nil
}

// inNextEpoch returns a copy of the partition in the next leader epoch, with the same leader.
func (p *Partition) inNextEpoch(m *PartitionMirror) *Partition {
	c := p.clone()
	c.LeaderEpoch++
	c.PartitionEpoch++
	c.Mirror = m
	return c
}

// setTopicMirror replaces Topic.Mirror. It lists all partitions in the delta, because their leaders act on it.
func (b *Batch) setTopicMirror(t *Topic, m *TopicMirror) {
	t = b.own(t, 0)
	old := t.hash
	t.Mirror = m
	t.hash = t.entity().hash()
	b.exchange(old, t.hash)
	for n, p := range t.Partitions {
		b.notePartition(t, int32(n), p)
	}
}

// mirrorPartition returns a partition that a mirror created, which must be in the leader epoch.
func mirrorPartition(t *Topic, n, leaderEpoch int32) (*Partition, error) {
	p := t.Partition(n)
	switch {
	case p == nil || p.Mirror == nil:
		return nil, errors.New("no mirror created such a partition")
	case p.LeaderEpoch != leaderEpoch:
		return nil, fmt.Errorf("leader epoch %d is not the partition's %d", leaderEpoch, p.LeaderEpoch)
	}
	return p, nil
}

func (e *MirrorHalted) apply(b *Batch) error {
	t, err := b.beforeCutOver(e.Name, e.TopicID)
	if err != nil {
		return err
	}
	p, err := mirrorPartition(t, e.Partition, e.LeaderEpoch)
	if err := cmp.Or(err, checkMirrorText("the text", e.Halt.Text)); err != nil {
		return err
	}
	if p.Halt() != nil || !e.Halt.Code.Valid() {
		return fmt.Errorf("the partition has already halted, or %q is not a reason", e.Halt.Code)
	}
	m, halt, next := *p.Mirror, e.Halt, p.clone()
	m.Halt = &halt
	next.Mirror = &m
	next.PartitionEpoch++
	b.setPartition(t, e.Partition, next)
	return nil
}

func (e *PartitionCutOver) apply(b *Batch) error {
	t, err := b.checkTopic(e.Name, e.TopicID)
	if err != nil {
		return err
	}
	p, err := mirrorPartition(t, e.Partition, e.LeaderEpoch)
	if err != nil {
		return err
	}
	m := *p.Mirror
	switch {
	case e.Offset < 0:
		return fmt.Errorf("offset %d is negative", e.Offset)
	case e.Reopen && p.ReadOnly():
		return errors.New("the partition has no cut-over")
	case e.Reopen:
		m.CutOverEpoch, m.CutOverOffset = 0, 0
	case !t.Closes(e.Partition):
		return errors.New("the partition is not closing")
	default:
		m.CutOverEpoch, m.CutOverOffset = p.LeaderEpoch+1, e.Offset
	}
	b.setPartition(t, e.Partition, p.inNextEpoch(&m))
	b.followPartitions(b.topicByID(t.ID), e.Partition, e.TimestampMs)
	return nil
}

// followPartitions derives the state of a topic whose cut-over has begun from its partitions, after partition n has changed. The search
// starts at n, because reports for thousands of partitions come in ascending order.
func (b *Batch) followPartitions(t *Topic, n int32, atMs int64) {
	state := MirrorCutOver
	if slices.ContainsFunc(t.Partitions[n:], (*Partition).ReadOnly) || slices.ContainsFunc(t.Partitions[:n], (*Partition).ReadOnly) {
		state, atMs = MirrorClosing, 0
	}
	if state != t.Mirror.State {
		m := t.Mirror.withState(state)
		m.CutOverMs = atMs
		b.setTopicMirror(t, m)
	}
}

// checkMirror verifies that the mirror states of a topic from a snapshot and of its partitions agree.
func (t *Topic) checkMirror() error {
	for n, p := range t.Partitions {
		if t.AwaitsCutOver() && !p.ReadOnly() || !t.ReadOnly() && p.ReadOnly() || t.Mirror == nil && p.Mirror != nil {
			return fmt.Errorf("partition %d contradicts the topic's mirror state %q", n, t.MirrorState())
		}
	}
	return nil
}

package metadata

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
)

// restore returns the restore that runs, which must have this id.
func (b *Batch) restore(id int64) (Restore, error) {
	if r := b.next.Restore(); r != nil && r.ID == id {
		return *r, nil
	}
	return Restore{}, fmt.Errorf("restore %d does not run", id)
}

func (b *Batch) setRestore(r Restore) {
	old := b.next.cluster
	c := *old
	c.Restore = &r
	c.hash = c.entity().hash()
	b.exchange(old.hash, c.hash)
	b.next.cluster, b.cluster = &c, true
}

// clientTopics returns the topics that are neither internal nor in the trash. While a whole restore runs, these are its topics.
func (b *Batch) clientTopics() (topics []*Topic) {
	for t := range walkFrom[*Topic](b.topics.root(), nil) {
		if !t.Internal && !t.InTrash() {
			topics = append(topics, t)
		}
	}
	return topics
}

func (e *BackupRestoreStarted) apply(b *Batch) error {
	r := e.Restore
	if err := cmp.Or(CheckStoreURL(r.From), checkStoreText("the cluster", r.Cluster)); err != nil {
		return err
	}
	switch {
	case r.EndedMs != 0 || r.Failure != "" || len(r.Notes) > 0 || len(r.Downloads) > MaxRestoreDownloads:
		return errors.New("the restore is not new, or downloads too many tiered logs")
	case !r.Whole():
		return b.startOfTopics(r)
	case b.next.store == nil || b.next.Restore() != nil || len(b.next.mirrors)+len(b.clientTopics()) > 0:
		return errors.New("the cluster has no store, is being restored, or is not empty")
	case r.FirstProducerID < RestoreProducerGap || r.FirstProducerID > math.MaxInt64/2 || r.UntilMs != 0:
		return errors.New("the first producer id is out of range, or a whole restore has a time")
	}
	old := b.next.producerIDs
	r.ID, r.Phase, r.FirstProducerID = b.offset, RestoreTopics, max(r.FirstProducerID, old.Next)
	ids := &producerIDs{Next: r.FirstProducerID}
	ids.hash = ids.entity().hash()
	b.exchange(old.hash, ids.hash)
	b.next.producerIDs, b.producerIDs = ids, true
	b.setRestore(r)
	return nil
}

func (e *BackupRestoreChanged) apply(b *Batch) error {
	r, err := b.restore(e.ID)
	if err != nil {
		return err
	}
	follows := r.Phase == RestoreTopics && e.Phase == RestoreRecords || r.Phase == RestoreRecords && e.Phase == RestoreOffsets
	if e.Phase != r.Phase && e.Phase != RestoreCancelling && !follows {
		return fmt.Errorf("the phase %q does not follow %q", e.Phase, r.Phase)
	}
	for _, text := range append([]string{e.Failure}, e.Notes...) {
		if err := checkStoreText("a note", text); err != nil {
			return err
		}
	}
	r.Phase, r.SkipMissing, r.Failure, r.Notes = e.Phase, e.SkipMissing, e.Failure, slices.Concat(r.Notes, e.Notes)
	r.Notes = r.Notes[:min(len(r.Notes), MaxRestoreNotes)]
	b.setRestore(r)
	if e.Retry {
		for _, t := range b.topicsOf(&r) {
			b.retryFilling(t)
		}
	}
	return nil
}

func (b *Batch) retryFilling(t *Topic) {
	for n, p := range t.Partitions {
		if !p.Restoring() || p.filled() {
			continue
		}
		state := *p.Restore
		if state.Failure != "" {
			state.Failure, state.Retries = "", state.Retries+1
		}
		b.setPartition(t, int32(n), p.withRestore(&state, true))
	}
}

// withRestore returns the partition after a change of its state in a restore. A new leader epoch keeps leader, ISR and ELR.
func (p *Partition) withRestore(state *PartitionRestore, newEpoch bool) *Partition {
	c := p.clone()
	c.Restore = state
	if c.PartitionEpoch++; newEpoch {
		c.LeaderEpoch++
	}
	return c
}

func (e *TopicFromBackup) check(b *Batch) error {
	switch r := b.next.Restore(); {
	case r == nil || r.Phase != RestoreTopics:
		return errors.New("no restore is creating topics")
	case e.Topic.Internal || e.Topic.Mirror != nil || e.Mirror != nil && e.Mirror.State != MirrorCutOver:
		return errors.New("the topic is internal, or a mirror copies it")
	case !r.Whole() && (e.Mirror != nil || !slices.ContainsFunc(r.Only, func(t RestoredTopic) bool { return t.Name == e.Topic.Name })):
		return errors.New("the restore does not name the topic, or the topic has a mirror")
	case len(e.FirstEpochs) != len(e.Topic.Partitions) || e.PausedMs < 0 || e.Topic.TimestampMs <= 0:
		return errors.New("the epochs do not match the partitions, or a time is out of range")
	case slices.ContainsFunc(e.FirstEpochs, func(epoch int32) bool { return epoch < MirrorEpochGap || epoch > MaxMirrorFirstEpoch }):
		return errors.New("a first leader epoch is out of range")
	}
	last := int32(-1)
	for i := range e.Heads {
		c := &e.Heads[i]
		if c.StartOnly || c.Partition <= last || int(c.Partition) >= len(e.FirstEpochs) || c.EndEpoch >= e.FirstEpochs[c.Partition] {
			return fmt.Errorf("the head of partition %d is out of order, or does not fit it", c.Partition)
		}
		h := c.restored(0)
		if err := h.check(); err != nil {
			return fmt.Errorf("the head of partition %d: %w", c.Partition, err)
		}
		last = c.Partition
	}
	return nil
}

// restored returns the head that a change sets, whatever was before, in the event at offset.
func (c *HeadChange) restored(offset int64) Head {
	return Head{Sequence: c.Sequence, LeaderEpoch: c.LeaderEpoch, Manifest: c.Manifest, LogStart: c.LogStart, End: c.End, EndEpoch: c.EndEpoch,
		Tiered: c.Tiered, Bytes: c.Bytes, Spanning: c.Spanning, Offset: offset}
}

func (e *TopicFromBackup) apply(b *Batch) error {
	if err := e.check(b); err != nil {
		return err
	}
	if err := e.Topic.apply(b); err != nil {
		return err
	}
	t, heads := b.topicByID(e.Topic.TopicID), e.Heads
	b.resumeRetention(t, e.Topic.TimestampMs, e.PausedMs, e.Mirror)
	for n, created := range t.Partitions {
		p := created.clone()
		p.LeaderEpoch, p.Restore = e.FirstEpochs[n], &PartitionRestore{FirstEpoch: e.FirstEpochs[n], ID: b.next.Restore().mark()}
		if len(heads) > 0 && int(heads[0].Partition) == n {
			from := heads[0]
			from.Tiered = b.next.Restore().KeepsTiered(&from)
			p.Restore.From, heads = &from, heads[1:]
		}
		b.setPartition(t, int32(n), p)
	}
	return nil
}

// resumeRetention records that pausedMs until atMs do not count for the topic's retention (B9), and replaces its mirror.
func (b *Batch) resumeRetention(t *Topic, atMs, pausedMs int64, m *TopicMirror) {
	t = b.own(t, 0)
	old := t.hash
	t.RestoredMs, t.PausedMs, t.Mirror = atMs, t.PausedMs+pausedMs, m
	t.hash = t.entity().hash()
	b.exchange(old, t.hash)
	b.next.renamedMs = max(b.next.renamedMs, atMs)
}

func (e *FillReported) apply(b *Batch) error {
	r := &e.Report
	t, err := b.checkTopic(e.Name, r.TopicID)
	if err != nil {
		return err
	}
	p := t.Partition(r.Partition)
	if p == nil || !p.NeedsFilling() || p.LeaderEpoch != r.LeaderEpoch || b.next.Restore() == nil {
		return fmt.Errorf("the partition needs no filling in leader epoch %d", r.LeaderEpoch)
	}
	state, old := *p.Restore, b.head(r.TopicID, r.Partition)
	tiered, needsCut, valid := state.From.Tiered, b.next.Restore().UntilMs != 0 && state.Cut == nil, false
	switch r.Outcome {
	case FillSkipped:
		valid = b.next.Restore().SkipMissing && r.Head == nil && r.Offset >= state.SkippedTo && r.Offset <= state.From.End
		state.Lose(0, r.Offset)
	case FillGap:
		valid = b.next.Restore().SkipMissing && r.Head == nil && !tiered && r.GapFrom >= 0 && r.GapFrom < r.Offset && r.Offset <= state.From.End
		state.Lose(r.GapFrom, r.Offset)
	case FillCut:
		valid = needsCut && r.Head == nil && r.Offset >= state.From.LogStart && r.Offset <= max(state.From.End, state.From.LogStart)
		state.Cut = new(r.Offset)
	case FillRefused:
		valid = r.Head == nil && r.Failure != "" && checkStoreText("the failure", r.Failure) == nil
		state.Failure = r.Failure
	case FillStored:
		valid = tiered && r.Head != nil && old == nil
	case FillComplete:
		valid = r.Offset >= state.StoredEnd() && !needsCut && (tiered || state.Altered()) == (r.Head == nil) && (!tiered || old != nil)
		state.FilledEpoch, state.End = r.LeaderEpoch, r.Offset
	}
	if !valid {
		return fmt.Errorf("the report %q does not fit the state of the partition", r.Outcome)
	}
	if c := r.Head; c != nil {
		h := c.restored(b.offset)
		if err := h.check(); err != nil || c.StartOnly || h.Sequence != old.NextSequence() || h.End != state.StoredEnd() || h.Tiered != tiered {
			return errors.Join(errors.New("the head is not that of the backup"), err)
		}
		b.setHead(r.TopicID, r.Partition, h)
	}
	b.setPartition(t, r.Partition, p.withRestore(&state, r.Outcome == FillStored))
	return nil
}

func (e *BackupRestoreEnded) apply(b *Batch) error {
	r, err := b.restore(e.ID)
	if err != nil {
		return err
	}
	topics := b.topicsOf(&r)
	unfilled := func(t *Topic) bool {
		return slices.ContainsFunc(t.Partitions, func(p *Partition) bool { return !p.Restoring() || !p.filled() })
	}
	switch {
	case e.TimestampMs <= 0:
		return errors.New("no time")
	case r.Phase == RestoreCancelling && len(topics) == 0:
		r.Phase = RestoreCancelled
	case r.Phase == RestoreOffsets && r.Failure == "" && !slices.ContainsFunc(topics, unfilled):
		r.Phase = RestoreEnded
	default:
		return fmt.Errorf("the phase %q is not over", r.Phase)
	}
	r.EndedMs = e.TimestampMs
	b.setRestore(r)
	for _, t := range topics {
		b.makeWritable(t, e.TimestampMs)
	}
	return nil
}

func (b *Batch) makeWritable(t *Topic, atMs int64) {
	m := t.Mirror
	if m != nil && m.CutOverMs == 0 {
		m = m.withState(MirrorCutOver)
		m.ClosedMs, m.CutOverMs = atMs, atMs
	}
	b.resumeRetention(t, max(atMs, t.RestoredMs), max(atMs-t.RestoredMs, 0), m)
	for n, p := range t.Partitions {
		state := PartitionRestore{FirstEpoch: p.Restore.FirstEpoch, SkippedTo: p.Restore.SkippedTo, End: p.Restore.End, WritableEpoch: p.LeaderEpoch + 1}
		state.ID, state.Gaps = p.Restore.ID, p.Restore.Gaps
		b.setPartition(t, int32(n), p.withRestore(&state, true))
	}
}

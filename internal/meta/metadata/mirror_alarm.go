package metadata

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/uuid"
)

// MaxMirrorAccepted is the number of Mirror.Accepted.
const MaxMirrorAccepted = 10_000

// MirrorLoss counts the offsets of a partition that the source deleted before they were copied (X23). No number ever falls.
type MirrorLoss struct {
	// Offsets includes those that an operator has Accepted.
	Offsets  int64 `json:"offsets"`
	Accepted int64 `json:"accepted"`
	// End is the offset after the last one that was counted, so that the next leader does not count it again.
	End int64 `json:"end"`
	// Discarded counts the copied offsets that were given up as damaged (F9). It includes AcceptedDiscards, and
	// is no part of Offsets.
	Discarded        int64 `json:"discarded,omitempty"`
	AcceptedDiscards int64 `json:"acceptedDiscards,omitempty"`
}

// OpenDiscards returns the discarded offsets that nobody has accepted.
func (l MirrorLoss) OpenDiscards() int64 { return l.Discarded - l.AcceptedDiscards }

// follows reports whether the counts are consistent, and none is below an earlier one.
func (l MirrorLoss) follows(old MirrorLoss) bool {
	deleted := l.Offsets >= old.Offsets && l.Accepted >= old.Accepted && l.End >= old.End && l.Open() >= 0
	return deleted && l.Discarded >= old.Discarded && l.AcceptedDiscards >= old.AcceptedDiscards && l.OpenDiscards() >= 0
}

// MirrorDiscardReport asks the controller to raise the counts of a partition, before its leader discards offsets.
type MirrorDiscardReport struct {
	TopicID   uuid.UUID  `json:"topicId"`
	Partition int32      `json:"partition"`
	Loss      MirrorLoss `json:"loss"`
}

// Open returns the offsets that nobody has accepted.
func (l MirrorLoss) Open() int64 { return l.Offsets - l.Accepted }

// MirrorGrowth counts the offsets that the source has under a topic's name beyond its cut-over (X23). No number ever falls.
type MirrorGrowth struct {
	// Offsets includes those that an operator has Accepted.
	Offsets  int64 `json:"offsets"`
	Accepted int64 `json:"accepted"`
	// SourceID is the id of the topic that the source had last, and Earlier the part of Offsets in its predecessors.
	SourceID uuid.UUID `json:"sourceId"`
	Earlier  int64     `json:"earlier"`
}

// Open returns the offsets that nobody has accepted.
func (g MirrorGrowth) Open() int64 { return g.Offsets - g.Accepted }

// MirrorLossReport asks the controller to record a loss. It is a compare-and-set on the leader epoch.
type MirrorLossReport struct {
	TopicID                uuid.UUID
	Partition, LeaderEpoch int32
	// Offsets and End are the new values of MirrorLoss.
	Offsets, End int64
}

// DifferenceDigest identifies a sentence that describes a difference between a mirror and its source.
func DifferenceDigest(sentence string) string {
	sum := sha256.Sum256([]byte(sentence))
	return hex.EncodeToString(sum[:12])
}

// Accepts reports whether an operator has accepted the difference that a sentence describes (X23).
func (m *Mirror) Accepts(sentence string) bool {
	_, ok := slices.BinarySearch(m.Accepted, DifferenceDigest(sentence))
	return ok
}

// MirrorLossRecorded replaces PartitionMirror.Loss.
type MirrorLossRecorded struct {
	Name      string     `json:"name"`
	TopicID   uuid.UUID  `json:"topicId"`
	Partition int32      `json:"partition"`
	Loss      MirrorLoss `json:"loss"`
}

// MirrorGrowthRecorded replaces TopicMirror.Growth.
type MirrorGrowthRecorded struct {
	Name    string       `json:"name"`
	TopicID uuid.UUID    `json:"topicId"`
	Growth  MirrorGrowth `json:"growth"`
}

// MirrorDifferencesAccepted replaces Mirror.Accepted.
type MirrorDifferencesAccepted struct {
	Name     string    `json:"name"`
	MirrorID uuid.UUID `json:"mirrorId"`
	Digests  []string  `json:"digests"`
}

func init() {
	register[MirrorLossRecorded]()
	register[MirrorGrowthRecorded]()
	register[MirrorDifferencesAccepted]()
}

func (*MirrorLossRecorded) Type() string        { return "MirrorLossRecorded" }
func (*MirrorGrowthRecorded) Type() string      { return "MirrorGrowthRecorded" }
func (*MirrorDifferencesAccepted) Type() string { return "MirrorDifferencesAccepted" }

func (*MirrorLossRecorded) Version() int        { return 1 }
func (*MirrorGrowthRecorded) Version() int      { return 1 }
func (*MirrorDifferencesAccepted) Version() int { return 1 }

func (e *MirrorLossRecorded) Key() string        { return partitionKey(e.Name, e.Partition) }
func (e *MirrorGrowthRecorded) Key() string      { return topicKey(e.Name) }
func (e *MirrorDifferencesAccepted) Key() string { return mirrorKey(e.Name) }

func (e *MirrorLossRecorded) since() int32 {
	if e.Loss.Discarded != 0 {
		return MirrorDiscardVersion
	}
	return MirrorAlarmVersion
}

func (*MirrorGrowthRecorded) since() int32      { return MirrorAlarmVersion }
func (*MirrorDifferencesAccepted) since() int32 { return MirrorAlarmVersion }

func (e *MirrorLossRecorded) apply(b *Batch) error {
	t, err := b.checkTopic(e.Name, e.TopicID)
	if err != nil {
		return err
	}
	p := t.Partition(e.Partition)
	if p == nil || p.Mirror == nil {
		return errors.New("no mirror created such a partition")
	}
	if l, old := e.Loss, p.Mirror.Loss; !l.follows(old) {
		return fmt.Errorf("the loss %+v cannot follow %+v", l, old)
	}
	m, next := *p.Mirror, p.clone()
	m.Loss, next.Mirror = e.Loss, &m
	next.PartitionEpoch++
	b.setPartition(t, e.Partition, next)
	return nil
}

func (e *MirrorGrowthRecorded) apply(b *Batch) error {
	t, err := b.checkTopic(e.Name, e.TopicID)
	if err != nil {
		return err
	}
	if t.Mirror == nil || t.AwaitsCutOver() {
		return errors.New("the topic has no mirror, or its cut-over has not begun")
	}
	if g, old := e.Growth, t.Mirror.Growth; g.Offsets < old.Offsets || g.Accepted < old.Accepted || g.Earlier < old.Earlier || g.Open() < 0 {
		return fmt.Errorf("the growth %+v cannot follow %+v", g, old)
	}
	m := *t.Mirror
	m.Growth = e.Growth
	b.setTopicMirror(t, &m)
	return nil
}

func (e *MirrorDifferencesAccepted) apply(b *Batch) error {
	m, err := b.checkMirror(e.Name, e.MirrorID)
	if err != nil {
		return err
	}
	if len(e.Digests) > MaxMirrorAccepted || !slices.IsSorted(e.Digests) {
		return fmt.Errorf("the digests are not sorted, or more than %d", MaxMirrorAccepted)
	}
	next := *m
	next.Accepted = append([]string(nil), e.Digests...)
	b.setMirror(m.Name, &next)
	return nil
}

func (e *MirrorLossRecorded) appendFields(w *jsonWriter) {
	appendPartitionName(w, e.Name, e.TopicID, e.Partition)
	w.object("loss", e.Loss.appendFields)
}

func (e *MirrorGrowthRecorded) appendFields(w *jsonWriter) {
	w.str("name", e.Name)
	w.uuid("topicId", e.TopicID)
	w.object("growth", e.Growth.appendFields)
}

func (e *MirrorDifferencesAccepted) appendFields(w *jsonWriter) {
	w.str("name", e.Name)
	w.uuid("mirrorId", e.MirrorID)
	w.strings("digests", e.Digests)
}

func (l *MirrorLoss) appendFields(w *jsonWriter) {
	w.int("offsets", l.Offsets)
	w.int("accepted", l.Accepted)
	w.int("end", l.End)
	if l.Discarded != 0 {
		w.int("discarded", l.Discarded)
	}
	if l.AcceptedDiscards != 0 {
		w.int("acceptedDiscards", l.AcceptedDiscards)
	}
}

func (g *MirrorGrowth) appendFields(w *jsonWriter) {
	w.int("offsets", g.Offsets)
	w.int("accepted", g.Accepted)
	w.uuid("sourceId", g.SourceID)
	w.int("earlier", g.Earlier)
}

package metadata

import (
	"fmt"
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/rounds"
)

// mirror returns one random event about mirrors. The image has a broker.
func (s *source) mirror(im *Image) Event {
	name := fmt.Sprint("m", s.pick(2))
	m := im.Mirror(name)
	if m == nil {
		return &MirrorCreated{Mirror{Name: name, ID: s.id(), Bootstrap: []string{"h:1"}, ACLs: true}}
	}
	topic := fmt.Sprint("c.", s.pick(4))
	t := im.Topic(topic)
	switch {
	case s.pick(12) == 0:
		return &MirrorDeleted{m.Name, m.ID}
	case s.pick(12) == 0:
		return &MirrorProgressRecorded{m.Name, m.ID, MirrorProgress{9, 8, []LaggingTopic{{s.id(), 7}}}}
	case s.pick(20) == 0:
		return &MirrorDifferencesAccepted{m.Name, m.ID, []string{"a", "b"}[s.pick(3):]}
	case s.pick(6) == 0:
		e := s.acls(im).(*ACLsChanged)
		e.MirrorID = m.ID
		return e
	case t != nil && t.Mirror != nil:
		return s.mirrorTopic(im, t)
	case im.MirrorExcludes(m.ID, topic):
		return &MirrorRecopyOrdered{m.Name, m.ID, topic}
	}
	return &TopicCreated{Name: topic, TopicID: s.id(), Partitions: []PartitionState{s.copied(im), s.copied(im)}, Mirror: &MirrorOrigin{m.ID, m.Name, topic, s.id()}}
}

func (s *source) copied(im *Image) PartitionState {
	p := s.state(im)
	p.FirstEpoch = MirrorEpochGap + int32(s.pick(9))
	return p
}

func (s *source) mirrorTopic(im *Image, t *Topic) Event {
	n := int32(s.pick(len(t.Partitions)))
	p := t.Partitions[n]
	if more := int64(s.pick(24)); more == 1 && p.Mirror != nil {
		return &MirrorLossRecorded{t.Name, t.ID, n, MirrorLoss{p.Mirror.Loss.Offsets + 2, 1, 9, 0, 0}}
	} else if more < 6 && !t.AwaitsCutOver() {
		return &MirrorGrowthRecorded{t.Name, t.ID, MirrorGrowth{t.Mirror.Growth.Offsets + more, 0, s.id(), 0}}
	}
	if !t.AwaitsCutOver() && s.pick(4) > 0 {
		return &PartitionCutOver{t.Name, t.ID, n, p.LeaderEpoch, int64(s.pick(9)), !p.ReadOnly(), 5}
	}
	switch s.pick(7) {
	case 0:
		return &TopicTrashed{t.Name, t.ID, TrashName(t.ID), 5}
	case 1:
		return &PartitionsAdded{t.Name, t.ID, int32(len(t.Partitions)), []PartitionState{s.copied(im)}}
	case 2:
		return &MirrorTopicChanged{Name: t.Name, TopicID: t.ID, State: MirrorPaused}
	case 3:
		return &MirrorTopicChanged{Name: t.Name, TopicID: t.ID, State: MirrorCopying, Force: true}
	case 4:
		return &MirrorTopicChanged{Name: t.Name, TopicID: t.ID, State: MirrorClosing, Kind: CutOverFailover, TimestampMs: 5}
	}
	return &MirrorHalted{t.Name, t.ID, n, p.LeaderEpoch, MirrorHalt{HaltTombstones, 3, "é", 5}}
}

// TestRandomMirrorHistories mixes the events of mirrors with all others, and checks what leaders rely on after each.
func TestRandomMirrorHistories(t *testing.T) {
	applied := map[string]bool{}
	for seed := range rounds.Of(uint64(6)) {
		s, im := newSource(seed), Empty()
		s.mirrors = true
		var history []Event
		for range 600 {
			ev := s.event(im)
			if founded, ok := ev.(*ClusterFounded); ok {
				founded.MetadataVersion = MirrorAlarmVersion
			}
			next, d, err := Apply(im, Entry{im.Offset() + 1, ev})
			if err != nil {
				continue
			}
			checkDelta(t, im, next, d)
			for topic := range next.Topics() {
				if err := mirrorInvariants(next, im.TopicByID(topic.ID), topic); err != nil {
					t.Fatalf("seed %d: after %s: %s: %v", seed, AppendEvent(nil, ev), topic.Name, err)
				}
			}
			im, history, applied[ev.Type()] = next, append(history, ev), true
		}
		if recomputed(im) != im.Hash() {
			t.Fatalf("seed %d: the hash is not the content's", seed)
		}
		replay(t, s, im, history)
	}
	for _, ev := range []Event{&MirrorDeleted{}, &MirrorProgressRecorded{}, &MirrorRecopyOrdered{}, &MirrorTopicChanged{}, &MirrorHalted{}, &PartitionCutOver{},
		&MirrorLossRecorded{}, &MirrorGrowthRecorded{}, &MirrorDifferencesAccepted{}} {
		if !applied[ev.Type()] {
			t.Errorf("no history has %s", ev.Type())
		}
	}
}

// mirrorInvariants checks a topic of an image, given its state before the last event, which may be nil.
func mirrorInvariants(im *Image, old, t *Topic) error {
	switch {
	case t.ReadOnly() != slices.ContainsFunc(t.Partitions, (*Partition).ReadOnly):
		return fmt.Errorf("the state %q contradicts the partitions", t.MirrorState())
	case t.MirrorState() == MirrorCopying && (im.MirrorOf(t) == nil || !t.HasSourceName() || im.MirrorMark(t.Mirror.MirrorID, t.Name) != nil):
		return fmt.Errorf("it is copied without a mirror, under another name, or with a mark")
	case old == nil:
		return nil
	case (old.Mirror == nil) != (t.Mirror == nil) || !old.AwaitsCutOver() && t.AwaitsCutOver():
		return fmt.Errorf("the state went from %q to %q", old.MirrorState(), t.MirrorState())
	}
	for n, was := range old.Partitions {
		p, id := t.Partitions[n], int32(n)
		begins := t.Copies(id) && !old.Copies(id) || t.Closes(id) != old.Closes(id) || p.ReadOnly() != was.ReadOnly()
		if (was.Mirror == nil) != (p.Mirror == nil) || begins && p.LeaderEpoch <= was.LeaderEpoch {
			return fmt.Errorf("partition %d went from %+v to %+v in leader epoch %d", n, was.Mirror, p.Mirror, p.LeaderEpoch)
		}
	}
	return t.checkMirror()
}

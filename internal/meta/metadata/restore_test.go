package metadata

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/rounds"
)

// restores returns a random event for a cluster with brokers and a store. The controller lets no others create or change topics meanwhile.
func (s *source) restores(im *Image) Event {
	r, t := im.Restore(), s.topic(im)
	switch {
	case t != nil && (r == nil || r.Phase == RestoreCancelling):
		return &TopicDeleted{Name: t.Name, TopicID: t.ID, TimestampMs: 1}
	case r == nil:
		return &BackupRestoreStarted{Restore{From: "/old", Cluster: "old", Backup: 1, FirstProducerID: RestoreProducerGap}}
	case r.Phase == RestoreTopics && s.pick(3) > 0:
		h := head(1, int64(s.pick(3)), 9)
		h.Tiered = s.pick(2) == 0
		return &TopicFromBackup{Topic: TopicCreated{Name: fmt.Sprint("t", s.pick(4)), TopicID: s.id(), TimestampMs: 5, Partitions: []PartitionState{s.state(im), s.state(im)}},
			FirstEpochs: []int32{MirrorEpochGap, MirrorEpochGap + 1}, Heads: []HeadChange{h}, PausedMs: 3}
	case s.pick(4) == 0:
		return &BackupRestoreEnded{r.ID, 9}
	case t == nil || s.pick(4) == 0:
		phases := []RestorePhase{RestoreRecords, RestoreRecords, RestoreOffsets, RestoreOffsets, r.Phase, r.Phase, RestoreCancelling}
		return &BackupRestoreChanged{ID: r.ID, Phase: phases[s.pick(len(phases))], SkipMissing: true, Retry: s.pick(2) == 0, Notes: []string{"note"}}
	}
	p, old := t.Partitions[0], im.Head(t.ID, 0)
	report, h := FillReport{TopicID: t.ID, LeaderEpoch: p.LeaderEpoch, Outcome: FillComplete, Offset: 9}, head(old.NextSequence(), 0, 9).in(p.LeaderEpoch)
	switch h.Tiered = p.Restore.From.Tiered; {
	case s.pick(8) == 0:
		report.Outcome, report.Failure = FillRefused, "lost"
	case s.pick(8) == 0:
		report.Outcome = FillSkipped
	case !h.Tiered:
		report.Head = &h
	case old == nil:
		report.Outcome, report.Head = FillStored, &h
	}
	return &FillReported{t.Name, report}
}

// TestRandomRestores checks hashes, deltas and snapshots.
func TestRandomRestores(t *testing.T) {
	seen := map[string]bool{}
	for seed := range rounds.Of(uint64(10)) {
		s := newSource(seed)
		history := []Event{&ClusterFounded{ClusterID: "c", MetadataVersion: StoreVersion, Founders: []Voter{{0, s.id()}}}, &StoreCreated{"/store", 1}}
		im := mustApply(t, Empty(), history...)
		for range 400 {
			var ev Event
			if im.BrokerCount() == 0 {
				ev = s.event(im)
			} else {
				ev = s.restores(im)
			}
			next, d, err := Apply(im, Entry{im.Offset() + 1, ev})
			if err != nil {
				continue
			}
			back, err := DecodeEvent(AppendEvent(nil, ev))
			if err != nil || recomputed(next) != next.Hash() || !reflect.DeepEqual(d.Heads, HeadsBetween(im, next)) {
				t.Fatalf("seed %d: codec, hash or delta after %s: %v", seed, AppendEvent(nil, ev), err)
			}
			checkDelta(t, im, next, d)
			if mustApply(t, reload(t, im), back).Hash() != next.Hash() {
				t.Fatalf("seed %d: %s gives another image after a snapshot", seed, AppendEvent(nil, ev))
			}
			if r := next.LastRestore(); r != nil && next.PartitionCount() > 0 {
				seen[string(r.Phase)] = true
			}
			im, history, seen[ev.Type()] = next, append(history, ev), true
		}
		replay(t, s, im, history)
	}
	for _, want := range []string{"FillReported", string(RestoreEnded), string(RestoreCancelling)} {
		if !seen[want] {
			t.Errorf("no history has %s", want)
		}
	}
}

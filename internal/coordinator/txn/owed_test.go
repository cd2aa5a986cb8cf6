package txn

import (
	"errors"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

func (r *rig) publish(ev metadata.Event) {
	r.t.Helper()
	im := r.im.Load()
	next, _, err := metadata.Apply(im, metadata.Entry{Offset: im.Offset() + 1, Event: ev})
	if err != nil {
		r.t.Fatal(err)
	}
	r.im.Store(next)
}

// commitAfterDeletion commits a transaction with the topics a and b, after a has become unavailable and was deleted.
func (r *rig) commitAfterDeletion(version int32, v2 bool) Producer {
	r.t.Helper()
	r.publish(&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: version, Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}}})
	p := r.init("x")
	r.begin("x", p, "a", "b")
	r.setAway("a", true)
	r.publish(&metadata.TopicTrashed{Name: "a", TopicID: topics["a"], TrashName: metadata.TrashName(topics["a"]), TimestampMs: time.Now().UnixMilli()})
	p, err := r.End(r.t.Context(), EndRequest{ID: "x", Producer: p, Commit: true, V2: v2})
	if err != nil {
		r.t.Fatal(err)
	}
	return p
}

// owed returns the number of markers that the coordinator reports as pending (T20).
func (r *rig) owed(p Producer) (n int) {
	r.t.Helper()
	open, err := r.search(r.t.Context(), &search{Producer: p.ID, Partitions: []int32{0}})
	if err != nil {
		r.t.Fatal(err)
	}
	for _, d := range open {
		if d.includes(r.im.Load(), MarkerPartition{Topic: topics["a"]}) && d.State == Empty {
			n++
		}
	}
	return n
}

func TestOutcomeFollowsATopicThroughTheTrash(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		p := r.commitAfterDeletion(owedVersion, false)
		time.Sleep(staleLeader - time.Second)
		r.expect("x", PrepareCommit)
		time.Sleep(3 * time.Second)
		r.expect("x", CompleteCommit)

		// A new topic has the name, and a transaction is aborted there.
		successor := uuid.UUID{9}
		r.publish(&metadata.TopicCreated{Name: "a", TopicID: successor, Partitions: []metadata.PartitionState{{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1}}})
		r.begin("x", p, "a")
		if _, err := r.verify(t.Context(), "x", p, Partition{"a", 0}, successor); err != nil {
			t.Errorf("write to the new topic: %v", err)
		}
		if _, err := r.End(t.Context(), EndRequest{ID: "x", Producer: p}); err != nil {
			t.Fatal(err)
		}
		time.Sleep(time.Second)
		r.expect("x", CompleteAbort)

		r.start(nil)
		r.publish(&metadata.TopicRestored{TopicID: topics["a"], Name: "old", TimestampMs: time.Now().UnixMilli()})
		add := AddRequest{ID: "x", Producer: p, Partitions: []Partition{{"old", 0}}, TopicID: topics["a"]}
		if _, err := r.Add(t.Context(), add); !errors.Is(err, ErrConcurrent) || r.owed(p) != 1 {
			t.Errorf("write to the restored topic while %d markers are owed: %v", r.owed(p), err)
		}
		r.setAway("a", false)
		time.Sleep(2 * time.Second)
		r.mu.Lock()
		if got := r.markers[topics["a"]]; len(got) != 1 || !got[0].Commit || got[0].Started != r.markers[topics["b"]][0].Started {
			t.Errorf("the restored topic has the markers %+v", got)
		}
		r.mu.Unlock()
		if _, err := r.Add(t.Context(), add); err != nil || r.owed(p) != 0 {
			t.Errorf("write to the restored topic while %d markers are owed: %v", r.owed(p), err)
		}
	})
}

func TestOwedMarkersGoWithTheirTopic(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		p := r.commitAfterDeletion(owedVersion, true)
		time.Sleep(100 * time.Millisecond)
		r.expect("x", CompleteCommit)
		if n := r.owed(p); n != 1 {
			t.Errorf("%d markers are owed", n)
		}
		r.publish(&metadata.TopicDeleted{Name: metadata.TrashName(topics["a"]), TopicID: topics["a"]})
		time.Sleep(2 * time.Second)
		if open, err := r.search(t.Context(), &search{Producer: p.ID, Partitions: []int32{0}}); err != nil || len(open) != 0 {
			t.Errorf("after the topic is gone: %+v, %v", open, err)
		}
	})
}

func TestNothingIsOwedDuringAnUpgrade(t *testing.T) {
	run(t, func(t *testing.T, r *rig) {
		r.commitAfterDeletion(owedVersion-1, true)
		time.Sleep(time.Minute)
		r.expect("x", PrepareCommit)
		r.publish(&metadata.VersionFinalized{MetadataVersion: owedVersion})
		time.Sleep(2 * time.Second)
		r.expect("x", CompleteCommit)
	})
}

package group

import (
	"errors"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group/offsets"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

var idA, idB = uuid.UUID{15: 0xa}, uuid.UUID{15: 0xb}

// trashRig is a rig whose metadata has the topic t (id idA) with two partitions.
func trashRig(t *testing.T, version int32) *rig {
	r := newRig(t, Config{OffsetsRetention: time.Hour})
	r.change(&metadata.BrokerRegistered{BrokerID: 1, Incarnation: idA, DiskID: idA},
		&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: version, Founders: []metadata.Voter{{NodeID: 1, DiskID: idA}}})
	r.create("t", idA)
	return r
}

// change applies events to the metadata. The coordinator does not learn about them yet.
func (r *rig) change(events ...metadata.Event) {
	r.t.Helper()
	for _, ev := range events {
		next, _, err := metadata.Apply(r.im, metadata.Entry{Offset: r.im.Offset() + 1, Event: ev})
		if err != nil {
			r.t.Fatal(err)
		}
		r.im = next
	}
}

func (r *rig) create(name string, id uuid.UUID) {
	r.t.Helper()
	p := metadata.PartitionState{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1}
	r.change(&metadata.TopicCreated{Name: name, TopicID: id, TimestampMs: r.m.journal.NowMs(), Partitions: []metadata.PartitionState{p, p}})
}

func (r *rig) trash(name string, id uuid.UUID) {
	r.t.Helper()
	r.change(&metadata.TopicTrashed{Name: name, TopicID: id, TrashName: metadata.TrashName(id), TimestampMs: r.m.journal.NowMs()})
}

func (r *rig) restore(name string, id uuid.UUID) {
	r.t.Helper()
	r.change(&metadata.TopicRestored{TopicID: id, Name: name, TimestampMs: r.m.journal.NowMs()})
}

// notify tells the coordinator about changed topics.
func (r *rig) notify(changes ...statelog.TopicChange) {
	r.m.topicsChanged(changes)
	r.settle()
}

func (r *rig) wantCommitted(what, topic string, want ...int64) {
	r.t.Helper()
	for n, w := range want {
		if o := r.committed("g", topic, int32(n)); o != w {
			r.t.Errorf("%s: %s-%d is committed at %d, want %d", what, topic, n, o, w)
		}
	}
}

// A deleted topic keeps its offsets, a new one of the same name has none, and restoring swaps them, whenever the coordinator learns about each
// change: at once, only when a request arrives, or when it loads the partition.
func TestOffsetsFollowTheTopic(t *testing.T) {
	for how, learn := range map[string]func(r *rig, changes ...statelog.TopicChange){
		"notified": (*rig).notify,
		"lazily":   func(*rig, ...statelog.TopicChange) {},
		"reloaded": func(r *rig, _ ...statelog.TopicChange) { r.reload() },
	} {
		r := trashRig(t, 2)
		r.commit("g", "", -1, "t", 0, 50)
		r.commit("g", "", -1, "t", 1, 51)
		r.pass(time.Second)
		r.trash("t", idA)
		learn(r, statelog.TopicChange{ID: idA, Name: "t"})
		r.wantCommitted(how+": deleted", "u", -1)
		r.create("t", idB)
		r.wantCommitted(how+": created again", "t", -1, -1)
		r.wantCommitted(how+": by the hidden name", metadata.TrashName(idA), -1, -1)
		wantAnswer(t, "commit", r.commit("g", "", -1, "t", 0, 7), nil)
		r.wantCommitted(how+": committed again", "t", 7, -1)
		all := collect(r, func(rep *statelog.Reply[[]TopicOffsets]) { r.m.fetch("g", anyone, nil, rep) })
		if len(all.v) != 1 || all.v[0].Topic != "t" || len(all.v[0].Partitions) != 1 || all.v[0].Partitions[0].Offset != 7 {
			t.Errorf("%s: all offsets of the group are %+v", how, all.v)
		}
		r.trash("t", idB)
		r.restore("t", idA)
		learn(r, statelog.TopicChange{ID: idB, Name: "t"}, statelog.TopicChange{ID: idA, Name: metadata.TrashName(idA)})
		r.wantCommitted(how+": restored", "t", 50, 51)
		r.restore("u", idB)
		learn(r, statelog.TopicChange{ID: idB, Name: metadata.TrashName(idB)})
		r.wantCommitted(how+": the other one", "u", 7, -1)
		r.reload()
		r.wantCommitted(how+": in the end", "t", 50, 51)
		r.wantCommitted(how+": in the end", "u", 7, -1)
		if n := r.m.groups["g"].offsets.Len(); n != 3 {
			t.Errorf("%s: %d offsets are stored, want 3", how, n)
		}
	}
}

// A group that is deleted while a topic is in the trash is gone for clients, but the topic comes back with the group's offsets.
func TestDeletedGroupKeepsOffsetsOfDeletedTopics(t *testing.T) {
	for how, learn := range map[string]func(r *rig, changes ...statelog.TopicChange){
		"notified": (*rig).notify,
		"lazily":   func(*rig, ...statelog.TopicChange) {},
		"reloaded": func(r *rig, _ ...statelog.TopicChange) { r.reload() },
	} {
		r := trashRig(t, 2)
		r.create("v", idB)
		r.commit("g", "", -1, "t", 0, 50)
		r.commit("g", "", -1, "v", 0, 7)
		r.trash("t", idA)
		learn(r, statelog.TopicChange{ID: idA, Name: "t"})
		del := collect(r, func(rep *statelog.Reply[struct{}]) { r.m.deleteGroup("g", rep) })
		wantAnswer(t, how+": delete", del, nil)
		if _, err := r.m.describe("g"); !errors.Is(err, ErrGroupNotFound) || len(r.m.list(nil)) != 0 {
			t.Errorf("%s: the deleted group is described with %v and listed as %v", how, err, r.m.list(nil))
		}
		again := collect(r, func(rep *statelog.Reply[struct{}]) { r.m.deleteGroup("g", rep) })
		wantAnswer(t, how+": delete again", again, ErrGroupNotFound)
		r.reload()
		r.wantCommitted(how+": deleted", "v", -1)
		r.restore("t", idA)
		learn(r, statelog.TopicChange{ID: idA, Name: metadata.TrashName(idA)})
		r.wantCommitted(how+": restored", "t", 50, -1)
		if len(r.m.list(nil)) != 1 {
			t.Errorf("%s: the group is not listed after the topic was restored", how)
		}
	}
}

// Two restored topics may have exchanged their names while no coordinator was there.
func TestOffsetsOfExchangedNames(t *testing.T) {
	for range 50 { // the order in which the offsets are moved is random
		r := trashRig(t, 2)
		r.create("u", idB)
		r.commit("g", "", -1, "t", 0, 1)
		r.commit("g", "", -1, "u", 0, 2)
		r.trash("t", idA)
		r.trash("u", idB)
		r.restore("u", idA)
		r.restore("t", idB)
		r.reload()
		r.wantCommitted("exchanged", "t", 2)
		r.wantCommitted("exchanged", "u", 1)
	}
}

// The offsets of a topic in the trash stay as long as the topic, and then begin a new retention, or are dropped with it.
func TestOffsetsInTheTrashDoNotExpire(t *testing.T) {
	r := trashRig(t, 2)
	r.commit("g", "", -1, "t", 0, 50)
	r.trash("t", idA)
	r.notify(statelog.TopicChange{ID: idA, Name: "t"})
	expire := func() {
		for r.m.expire(100) {
			r.settle()
		}
		r.settle()
	}
	r.pass(10 * time.Hour)
	expire()
	r.restore("t", idA)
	r.notify(statelog.TopicChange{ID: idA, Name: metadata.TrashName(idA)})
	r.pass(30 * time.Minute)
	expire()
	r.wantCommitted("half an hour after the topic was restored", "t", 50)
	r.trash("t", idA)
	r.notify(statelog.TopicChange{ID: idA, Name: "t"})
	r.create("t", idB)
	r.commit("g", "", -1, "t", 0, 3)
	r.change(&metadata.TopicDeleted{Name: metadata.TrashName(idA), TopicID: idA, TimestampMs: 1})
	r.notify(statelog.TopicChange{ID: idA, Name: "t", Deleted: true})
	r.wantCommitted("after the old topic was deleted permanently", "t", 3)
	if n := r.m.groups["g"].offsets.Len(); n != 1 {
		t.Errorf("%d offsets are stored, want 1", n)
	}
	r.pass(2 * time.Hour)
	expire()
	r.wantState("g", Dead)
}

// Members of a group have positions in the topic that had the name before. They must not commit them to the restored one.
func TestRestoringExpelsMembers(t *testing.T) {
	r := trashRig(t, 2)
	ids, gen := r.stable("g", 2)
	wantAnswer(t, "commit", r.commit("g", ids[0], gen, "t", 0, 50), nil)
	r.trash("t", idA)
	r.create("t", idB)
	r.notify(statelog.TopicChange{ID: idA, Name: "t"})
	wantAnswer(t, "commit for the new topic", r.commit("g", ids[0], gen, "t", 0, 3), nil)
	r.wantState("g", Stable)
	r.trash("t", idB)
	r.restore("t", idA)
	wantAnswer(t, "commit of an outdated position", r.commit("g", ids[0], gen, "t", 0, 4), ErrUnknownMember)
	r.notify(statelog.TopicChange{ID: idB, Name: "t"}, statelog.TopicChange{ID: idA, Name: metadata.TrashName(idA)})
	wantErr(t, "heartbeat", r.beat("g", ids[1], gen), ErrUnknownMember)
	r.wantCommitted("restored", "t", 50)
}

// A commit that was checked before its topic was deleted is refused.
func TestCommitForDeletedTopic(t *testing.T) {
	r := trashRig(t, 2)
	late := &CommitRequest{Group: "g", Generation: -1, Retention: -1, Offsets: []CommitOffset{{Topic: "t", TopicID: idA, Offset: 1}}}
	r.trash("t", idA)
	got := collect(r, func(rep *statelog.Reply[[]error]) { r.m.commit(late, rep) })
	wantAnswer(t, "commit", got, nil)
	wantErr(t, "offset", got.v[0], ErrUnknownTopic)
	r.wantState("g", Dead)
}

// Nothing is lost if the log ends anywhere while offsets are moved, or refuses them.
func TestMoveIsNotAtomic(t *testing.T) {
	r := trashRig(t, 2)
	r.commit("g", "", -1, "t", 0, 50)
	r.commit("g", "", -1, "t", 1, 51)
	before := len(r.log)
	r.trash("t", idA)
	r.refuse = errors.New("disk is full")
	r.notify(statelog.TopicChange{ID: idA, Name: "t"})
	r.refuse = nil
	r.create("t", idB)
	r.wantCommitted("moved by the request", "t", -1, -1)
	r.trash("t", idB)
	r.restore("t", idA)
	log := r.log
	if len(log) != before+4 {
		t.Fatalf("the move has %d records, want 4", len(log)-before)
	}
	for cut := before; cut <= len(log); cut++ {
		r.log = log[:cut:cut]
		r.reload()
		r.wantCommitted("log cut", "t", 50, 51)
	}
}

// Clusters below metadata.version 2 store no ids. Later these offsets belong to the topic that had the name when they were committed.
func TestOffsetsWithoutTopicID(t *testing.T) {
	r := trashRig(t, 1)
	r.pass(time.Second)
	r.commit("g", "", -1, "t", 0, 50)
	if s, err := offsets.Decode(r.log[0].Key, r.log[0].Value); err != nil || !s.Offset.Topic.IsZero() {
		t.Fatalf("the first record is %+v, %v", s.Offset, err)
	}
	r.change(&metadata.VersionFinalized{MetadataVersion: 2})
	r.pass(time.Second)
	r.trash("t", idA)
	r.create("t", idB)
	r.reload()
	r.wantCommitted("created again", "t", -1)
	r.trash("t", idB)
	r.restore("t", idA)
	r.wantCommitted("restored", "t", 50)
}

// An offset that was stored in a transaction belongs to its topic, even if the transaction ends after another topic got the name.
func TestTransactionOutlivesItsTopic(t *testing.T) {
	r := trashRig(t, 2)
	r.m.open.Add(7, offsets.Pending{Ref: offsets.Ref{Group: "g", Topic: "t"}, Offset: offsets.Offset{Offset: 5, Topic: idA, ExpireMs: -1}})
	r.trash("t", idA)
	r.notify(statelog.TopicChange{ID: idA, Name: "t"})
	r.create("t", idB)
	wantAnswer(t, "commit", r.commit("g", "", -1, "t", 0, 3), nil)
	r.m.placeCommitted(r.m.endTransaction(7, true))
	r.settle()
	r.wantCommitted("after the end of the transaction", "t", 3)
	r.trash("t", idB)
	r.restore("t", idA)
	r.wantCommitted("restored", "t", 5)
}

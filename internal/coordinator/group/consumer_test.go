package group

import (
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/group/consumer"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// pair returns the members of a stable group, which have one partition each.
func (r *rig) pair() (a, b *modern) {
	r.t.Helper()
	a, b = &modern{id: "a"}, &modern{id: "b"}
	r.heartbeats(a, b, a, a, b)
	r.wantListed(KindConsumer, "Stable")
	return a, b
}

func (r *rig) described() consumer.Description {
	r.t.Helper()
	c, err := r.m.consumerOf("g")
	wantErr(r.t, "describe", err, nil)
	return c.state.Describe()
}

func TestConsumerGroupSurvivesLoadingAndCleaning(t *testing.T) {
	r := consumerRig(t)
	a, b := r.pair()
	before := r.described()
	for _, clean := range []bool{false, true} {
		if clean {
			r.log = nil
			r.rewrite("g")
		}
		written := len(r.log)
		r.wantBalanced()
		r.heartbeats(a, b)
		if after := r.described(); !reflect.DeepEqual(before, after) || len(r.log) != written {
			t.Fatalf("%+v became %+v, with %d new records", before, after, len(r.log)-written)
		}
	}
}

func TestHeartbeatsWaitForTheMembershipOnly(t *testing.T) {
	r := consumerRig(t)
	a := &modern{id: "a"}
	r.hold = true
	first, repeated := r.ask(a.request()), r.ask(a.request())
	wantWaiting(t, "join", first)
	wantWaiting(t, "repeated join", repeated)
	r.hold = false
	r.settle()
	a.receive(repeated.v.HeartbeatResult)
	r.hold = true
	wantWaiting(t, "commit", r.commit("g", "a", a.epoch, "t", 0, 1))
	wantAnswer(t, "heartbeat", r.ask(a.request()), nil)
	waiting := r.ask((&modern{id: "b"}).request())
	r.reload()
	wantAnswer(t, "join when the term ends", waiting, statelog.ErrNotCoordinator)
}

func TestRefusedFirstMemberLeavesNothing(t *testing.T) {
	r := consumerRig(t)
	wantAnswer(t, "no group", r.ask((&modern{id: "a", epoch: 3}).request()), ErrGroupNotFound)
	r.refuse = statelog.ErrNotAvailable
	wantAnswer(t, "no log", r.ask((&modern{id: "a"}).request()), statelog.ErrNotAvailable)
	if len(r.m.groups) != 0 || r.m.usage.memory.Used() != 0 {
		t.Fatalf("%d groups and %d bytes", len(r.m.groups), r.m.usage.memory.Used())
	}
}

func TestConsumerSessions(t *testing.T) {
	r := consumerRig(t)
	r.configure(func(s *config.ConsumerGroup) { s.SessionTimeout = 10 * time.Second })
	a, _ := r.pair()
	r.m.journal.Now = r.m.journal.Now.Add(time.Minute) // the process was paused
	r.m.journal.Tick()
	r.heartbeats(a)
	r.pass(9 * time.Second)
	r.heartbeats(a)
	r.wantListed(KindConsumer, "Stable")
	r.pass(2 * time.Second)
	if r.heartbeats(a); len(a.owned[idA]) != 2 {
		t.Fatalf("a has %v after the session of b", a.owned)
	}
	r.pass(11 * time.Second)
	r.wantListed(KindConsumer, "Empty")
}

func TestOffsetsOfAConsumerGroup(t *testing.T) {
	r := consumerRig(t)
	a, b := r.pair()
	mine, other := a.owned[idA][0], b.owned[idA][0]
	wantAnswer(t, "current epoch", r.commit("g", "a", a.epoch, "t", mine, 5), nil)
	wantAnswer(t, "former epoch, same partition", r.commit("g", "a", a.epoch-1, "t", mine, 6), nil)
	wantAnswer(t, "former epoch, lost partition", r.commit("g", "a", a.epoch-1, "t", other, 7), consumer.ErrStaleEpoch)
	wantAnswer(t, "administrator", r.commit("g", "", -1, "t", mine, 8), consumer.ErrUnknownMember)
	for partition, want := range map[int32]error{mine: nil, other: consumer.ErrIllegalGeneration} {
		wantAnswer(t, "transaction", collect(r, func(rep *statelog.Reply[[]error]) {
			r.m.commitInTransaction(&Transaction{}, &CommitRequest{Group: "g", MemberID: "a", Generation: a.epoch - 1, Retention: -1,
				Offsets: []CommitOffset{{Topic: "t", TopicID: idA, Partition: partition}}}, rep)
		}), want)
	}
	for by, want := range map[Fetcher]error{anyone: nil, {"a", a.epoch}: nil, {"a", a.epoch + 1}: consumer.ErrStaleEpoch, {"x", 1}: consumer.ErrUnknownMember} {
		wantAnswer(t, "fetch", collect(r, func(rep *statelog.Reply[[]TopicOffsets]) { r.m.fetch("g", by, nil, rep) }), want)
	}
	deleted := collect(r, func(rep *statelog.Reply[[][]error]) {
		r.m.deleteOffsets("g", []TopicPartitions{{Topic: "t", Partitions: []int32{mine}}}, rep)
	})
	wantErr(t, "delete an offset", deleted.v[0][0], ErrSubscribed)
	var p Position
	if p.read(r.m.groups["g"], r.im); p.Members != 2 || len(p.Topics) != 1 || !reflect.DeepEqual(p.Topics[0].Offsets, []Committed{{mine, 6}}) {
		t.Fatalf("position %+v", p)
	}
}

func TestAdministratorEmptiesAndDeletesAConsumerGroup(t *testing.T) {
	r := consumerRig(t)
	instance := "i"
	a, b := &modern{id: "a"}, &modern{id: "b", instance: &instance}
	r.heartbeats(a, b)
	r.commit("g", "a", a.epoch, "t", 0, 5)
	remove := func() *got[struct{}] {
		return collect(r, func(rep *statelog.Reply[struct{}]) { r.m.deleteGroup("g", rep) })
	}
	wantAnswer(t, "with members", remove(), ErrGroupNotEmpty)
	r.wantState("g", Dead) // for DescribeGroups
	left := r.leave("g", LeaveMember{MemberID: "a"}, LeaveMember{InstanceID: instance}, LeaveMember{MemberID: "x"})
	for i, want := range []error{nil, nil, consumer.ErrUnknownMember} {
		wantErr(t, "remove a member", left.v[i], want)
	}
	wantAnswer(t, "empty", remove(), nil)
	if r.wantBalanced(); len(r.m.groups) != 0 {
		t.Fatalf("the log still has %v", r.m.IDs())
	}
}

// The offsets of a group that was just emptied are kept even if they are old: its consumers may only be restarting.
func TestConsumerGroupExpires(t *testing.T) {
	r := consumerRig(t)
	r.configure(func(s *config.ConsumerGroup) { s.SessionTimeout = 100 * time.Hour })
	r.create("u", idB)
	a := &modern{id: "a"}
	r.heartbeats(a)
	r.commit("g", "a", a.epoch, "t", 0, 5)
	r.commit("g", "a", a.epoch, "u", 0, 6)
	after := func(d time.Duration) {
		r.pass(d)
		r.m.expire(100)
		r.settle()
	}
	after(2 * time.Hour)
	r.wantCommitted("not subscribed", "u", -1)
	r.depart(a)
	after(59 * time.Minute)
	r.wantCommitted("subscribed until recently", "t", 5)
	after(time.Minute)
	if r.wantBalanced(); len(r.m.groups) != 0 {
		t.Fatalf("the log still has %v", r.m.IDs())
	}
}

func TestConsumerGroupFollowsItsTopic(t *testing.T) {
	r := consumerRig(t)
	a := &modern{id: "a"}
	r.heartbeats(a)
	r.commit("g", "a", a.epoch, "t", 0, 50)
	owns := func(when string, ofA, ofB int) {
		t.Helper()
		if r.heartbeats(a, a); len(a.owned[idA]) != ofA || len(a.owned[idB]) != ofB {
			t.Fatalf("%s: the member has %v", when, a.owned)
		}
	}
	r.change(&metadata.PartitionsAdded{Name: "t", TopicID: idA, First: 2, Partitions: []metadata.PartitionState{{Replicas: []int32{1}, ISR: []int32{1}, Leader: 1}}})
	owns("grown", 3, 0)
	r.trash("t", idA)
	r.notify(statelog.TopicChange{ID: idA, Name: "t"})
	owns("in the trash", 0, 0)
	r.create("t", idB)
	owns("created again", 0, 2)
	r.wantCommitted("created again", "t", -1)
	r.trash("t", idB)
	r.restore("t", idA)
	wantAnswer(t, "position in the other topic", r.commit("g", "a", a.epoch, "t", 0, 3), consumer.ErrUnknownMember)
	a.epoch = consumer.JoinEpoch
	owns("restored", 3, 0)
	r.wantCommitted("restored", "t", 50)
}

func TestConsumerGroupsAreBounded(t *testing.T) {
	r := consumerRig(t)
	a, b := r.pair()
	r.limit(1 << 20)
	r.fill(1<<20 + 1<<18)
	wantAnswer(t, "new member", r.ask((&modern{id: "c"}).request()), statelog.ErrStateFull)
	wantAnswer(t, "new classic member", r.join(consumerJoin("")), statelog.ErrStateFull)
	large := a.request()
	large.Topics = []string{"t", strings.Repeat("x", 10_000)}
	wantAnswer(t, "large subscription", r.ask(large), statelog.ErrStateFull)
	r.fill(1 << 20)
	a.epoch = consumer.JoinEpoch
	r.heartbeats(a, b)
	r.depart(b)
	r.fill(r.m.groups["g"].size())
	r.cfg.Budget = nil // the next machine counts on its own
	r.wantBalanced()
}

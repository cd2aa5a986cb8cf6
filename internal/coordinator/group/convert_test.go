package group

import (
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/group/classic"
	"github.com/chronik-io/chronik/internal/coordinator/group/consumer"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

func TestMigrationAndBack(t *testing.T) {
	r := consumerRig(t)
	ids, generation := r.classicConsumers(2)
	r.commit("g", ids[0], generation, "t", 0, 5)
	r.leave("g", LeaveMember{MemberID: ids[1]})
	a := &modern{id: "a"}
	r.heartbeats(a)
	r.wantListed(KindConsumer, "Reconciling")
	if !slices.Equal(a.owned[idA], []int32{1}) {
		t.Fatalf("the new member has %v, and the classic one partition 0", a.owned)
	}
	wantAnswer(t, "commit in the former generation", r.commit("g", ids[0], generation, "t", 0, 6), nil)
	wantErr(t, "classic heartbeat", r.beat("g", ids[0], generation), consumer.ErrRebalanceInProgress)
	generation = r.rejoin(ids[0])
	r.wantBalanced()
	r.wantListed(KindConsumer, "Stable")

	r.depart(a)
	r.wantListed(KindClassic, "PreparingRebalance")
	wantAnswer(t, "commit after the downgrade", r.commit("g", ids[0], generation, "t", 1, 7), nil)
	r.wantBalanced()
	wantErr(t, "classic heartbeat after loading", r.beat("g", ids[0], generation), ErrRebalanceInProgress)
	r.rejoin(ids[0])
	r.wantListed(KindClassic, "Stable")
	r.wantCommitted("at the end", "t", 6, 7)
}

func TestUpgradeAnswersWaitingJoins(t *testing.T) {
	r := consumerRig(t)
	ids, _ := r.classicConsumers(2)
	waiting := r.join(consumerJoin(ids[0]))
	wantWaiting(t, "join", waiting)
	r.heartbeats(&modern{id: "a"})
	wantAnswer(t, "join", waiting, ErrRebalanceInProgress)
	r.rejoin(ids[0])
}

// Whatever part of a conversion a crash keeps, the group has its classic member, and records of the other kind never come back.
func TestCrashInAConversion(t *testing.T) {
	r := consumerRig(t)
	ids, _ := r.classicConsumers(1)
	from := len(r.log)
	a := &modern{id: "a"}
	r.heartbeats(a)
	r.depart(a)
	r.wantListed(KindClassic, "PreparingRebalance")
	log, interrupted := r.log, 0
	for cut := from; cut <= len(log); cut++ {
		r.log = log[:cut:cut]
		r.reload()
		g := r.m.groups["g"]
		if c, ok := g.members.(*consumerMembers); ok {
			if !c.state.Has(ids[0], "") {
				t.Fatalf("cut at %d: the consumer group lacks the classic member", cut)
			}
			continue
		}
		if d, err := r.m.describe("g"); err != nil || len(d.Members) != 1 || d.Members[0].MemberID != ids[0] {
			t.Fatalf("cut at %d: %+v, %v", cut, d, err)
		}
		if g.leftovers != nil {
			interrupted++
		}
		r.leave("g", LeaveMember{MemberID: ids[0]})
		r.heartbeats(&modern{id: "b"})
		if r.wantBalanced(); len(r.described().Members) != 1 {
			t.Fatalf("cut at %d: members %+v", cut, r.described().Members)
		}
	}
	if interrupted < 8 {
		t.Fatalf("only %d cuts left records of both kinds", interrupted)
	}
}

func TestRefusedUpgradeChangesNothing(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(*rig)
		want    error
	}{
		"policy": {func(r *rig) { r.configure(func(s *config.ConsumerGroup) { s.Upgrade = false }) }, consumer.ErrNotConvertible},
		"size":   {func(r *rig) { r.configure(func(s *config.ConsumerGroup) { s.MaxSize = 2 }) }, consumer.ErrGroupFull},
		"log":    {func(r *rig) { r.refuse = statelog.ErrNotAvailable }, statelog.ErrNotAvailable},
	} {
		r := consumerRig(t)
		ids, generation := r.classicConsumers(2)
		written := len(r.log)
		c.prepare(r)
		wantAnswer(t, name, r.ask((&modern{id: "a"}).request()), c.want)
		wantErr(t, name, r.beat("g", ids[0], generation), nil)
		if r.wantBalanced(); len(r.log) != written {
			t.Errorf("%s: %d records were appended", name, len(r.log)-written)
		}
	}
	r := consumerRig(t)
	connect := oldJoin("g", "")
	connect.ProtocolType = "connect"
	r.join(connect)
	wantAnswer(t, "no consumers", r.ask((&modern{id: "a"}).request()), consumer.ErrNotConvertible)
}

func TestMigrationPolicyWithoutDowngrade(t *testing.T) {
	r := consumerRig(t)
	r.configure(func(s *config.ConsumerGroup) { s.Downgrade = false })
	ids, _ := r.classicConsumers(1)
	a := &modern{id: "a"}
	r.heartbeats(a)
	r.depart(a)
	r.rejoin(ids[0])
	r.wantListed(KindConsumer, "Stable")
	r.configure(func(s *config.ConsumerGroup) { s.Upgrade, s.Downgrade = false, false })
	wantAnswer(t, "new classic member", r.join(consumerJoin("")), ErrInconsistentProtocol)
	r.rejoin(ids[0])
}

// A group without members changes its kind whatever the policy is, and keeps its offsets.
func TestEmptyGroupChangesItsKind(t *testing.T) {
	r := consumerRig(t)
	r.configure(func(s *config.ConsumerGroup) { s.Upgrade, s.Downgrade = false, false })
	ids, generation := r.classicConsumers(1)
	r.commit("g", ids[0], generation, "t", 0, 5)
	r.leave("g", LeaveMember{MemberID: ids[0]})
	a := &modern{id: "a"}
	r.heartbeats(a)
	r.wantBalanced()
	r.wantListed(KindConsumer, "Stable")
	r.depart(a)
	wantAnswer(t, "former classic member", r.join(consumerJoin(ids[0])), ErrUnknownMember)
	r.wantListed(KindConsumer, "Empty")
	r.classicConsumers(1)
	r.wantBalanced()
	r.wantListed(KindClassic, classic.Stable.String())
	r.wantCommitted("at the end", "t", 5)
	if g := r.m.groups["g"]; g.leftovers != nil {
		t.Fatalf("%d records of the consumer group are left", len(g.leftovers))
	}
}

package group

import (
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/group/assign"
	"github.com/chronik-io/chronik/internal/coordinator/group/consumer"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// consumerRig is a trashRig that allows consumer groups and assigns without delay.
func consumerRig(t *testing.T) *rig {
	r := trashRig(t, metadata.ConsumerGroupVersion)
	r.configure(func(*config.ConsumerGroup) {})
	return r
}

// configure replaces the settings of all consumer groups.
func (r *rig) configure(change func(*config.ConsumerGroup)) {
	s := config.GroupOf(config.Layers{})
	s.Consumer.AssignmentInterval = 0
	change(&s.Consumer)
	r.cfg.Settings = func(*metadata.Image, string) config.Group { return s }
	r.im = r.im.WithOffset(r.im.Offset() + 1)
}

// modern is a member of group g that uses the consumer protocol and subscribes to t.
type modern struct {
	id       string
	instance *string
	epoch    int32
	owned    assign.Assignment
}

func (c *modern) request() *ConsumerHeartbeat {
	r := &ConsumerHeartbeat{Group: "g", HeartbeatRequest: consumer.HeartbeatRequest{MemberID: c.id, InstanceID: c.instance, Epoch: c.epoch,
		RebalanceTimeoutMs: -1, Owned: c.owned}}
	if c.epoch == consumer.JoinEpoch {
		r.RebalanceTimeoutMs, r.Topics, r.Owned = 30_000, []string{"t"}, assign.Assignment{}
	}
	return r
}

func (c *modern) receive(res consumer.HeartbeatResult) {
	if c.epoch = res.Epoch; res.Assignment != nil {
		c.owned = res.Assignment
	}
}

func (r *rig) ask(req *ConsumerHeartbeat) *got[beat] {
	return collect(r, func(rep *statelog.Reply[beat]) { r.m.consumerHeartbeat(req, rep) })
}

// heartbeats sends one heartbeat of each member, which must succeed.
func (r *rig) heartbeats(members ...*modern) {
	r.t.Helper()
	for _, c := range members {
		answer := r.ask(c.request())
		wantAnswer(r.t, "heartbeat of "+c.id, answer, nil)
		c.receive(answer.v.HeartbeatResult)
	}
}

func (r *rig) depart(c *modern) {
	r.t.Helper()
	c.epoch = consumer.LeaveEpoch
	r.heartbeats(c)
}

// wantListed checks the only group of the machine.
func (r *rig) wantListed(kind Kind, state string) {
	r.t.Helper()
	if list := r.m.list(nil); len(list) != 1 || list[0].Kind != kind || list[0].State != state {
		r.t.Fatalf("groups %+v, want a %v group in state %s", list, kind, state)
	}
}

// classicConsumers creates the stable classic group g, in which member i has partition i of t.
func (r *rig) classicConsumers(n int) (ids []string, generation int32) {
	r.t.Helper()
	var joins []*got[JoinResult]
	for i := range n {
		ids = append(ids, r.join(aJoin("g", "")).v.MemberID)
		joins = append(joins, r.join(consumerJoin(ids[i])))
	}
	if n > 1 {
		joins[0] = r.join(consumerJoin(ids[0]))
	}
	r.pass(time.Millisecond)
	generation = joins[0].v.Generation
	var list []Assignment
	for i, id := range ids {
		a := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{{Topic: "t", Partitions: []int32{int32(i)}}}}
		list = append(list, Assignment{MemberID: id, Data: a.AppendTo(nil)})
	}
	for _, id := range ids {
		wantAnswer(r.t, "sync", r.sync("g", id, generation, list...), nil)
	}
	return ids, generation
}

// consumerJoin is the join of an eager classic consumer, which has given up its partitions.
func consumerJoin(member string) *JoinRequest {
	j := aJoin("g", member)
	j.Protocols[0].Metadata = (&kmsg.ConsumerMemberMetadata{Version: 1, Topics: []string{"t"}}).AppendTo(nil)
	return j
}

// rejoin makes a classic member of a consumer group fetch its assignment, and returns its generation.
func (r *rig) rejoin(member string) int32 {
	r.t.Helper()
	joined := r.join(consumerJoin(member))
	wantAnswer(r.t, "join", joined, nil)
	wantAnswer(r.t, "sync", r.sync("g", member, joined.v.Generation), nil)
	return joined.v.Generation
}

// wantBalanced checks that the accounting equals the live state, and that nothing is left of it when the machine is dropped. It reloads.
func (r *rig) wantBalanced() {
	r.t.Helper()
	old := r.m
	if live := int64(len(old.LiveRecords("g", nil))); old.journal.Live.Records != live {
		r.t.Errorf("%d live records, %d counted", live, old.journal.Live.Records)
	}
	r.reload()
	_, armed := old.journal.Timers.Next()
	if bytes, groups := old.usage.memory.Used(), old.usage.groups.Load(); bytes != 0 || groups != 0 || old.journal.Live != (statelog.Size{}) || armed {
		r.t.Errorf("after the drop: %d bytes, %d groups, live %+v, timer %v", bytes, groups, old.journal.Live, armed)
	}
}

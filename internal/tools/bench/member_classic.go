package bench

import (
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// In a classic group the client chooses these. They are the defaults of Kafka's clients.
const (
	classicInterval  = 3 * time.Second
	classicSessionMs = 45_000
	classicAssignor  = "range"
	classicType      = "consumer"
)

func (m *member) classicHeartbeat(ctx context.Context) (time.Duration, error) {
	if m.epoch == 0 {
		return classicInterval, m.joinClassic(ctx)
	}
	resp, err := (&kmsg.HeartbeatRequest{Group: m.load.run.groupName(), MemberID: m.id, Generation: m.epoch}).RequestWith(ctx, m)
	if err != nil {
		return 0, err
	}
	return classicInterval, m.check(resp.ErrorCode)
}

func (m *member) joinClassic(ctx context.Context) error {
	subscription := kmsg.ConsumerMemberMetadata{Topics: []string{m.load.run.topic}}
	req := &kmsg.JoinGroupRequest{Group: m.load.run.groupName(), MemberID: m.id, SessionTimeoutMillis: classicSessionMs, RebalanceTimeoutMillis: rebalanceTimeoutMs,
		ProtocolType: classicType, Protocols: []kmsg.JoinGroupRequestProtocol{{Name: classicAssignor, Metadata: subscription.AppendTo(nil)}}}
	resp, err := req.RequestWith(ctx, m)
	if err != nil {
		return err
	}
	if err = m.check(resp.ErrorCode); errors.Is(err, kerr.MemberIDRequired) && m.id == "" && resp.MemberID != "" {
		m.id = resp.MemberID
		return m.joinClassic(ctx)
	}
	if err != nil {
		return err
	}
	m.id = resp.MemberID
	return m.syncClassic(ctx, resp)
}

func (m *member) syncClassic(ctx context.Context, joined *kmsg.JoinGroupResponse) error {
	r := m.load.run
	req := &kmsg.SyncGroupRequest{Group: r.groupName(), MemberID: m.id, Generation: joined.Generation, ProtocolType: kmsg.StringPtr(classicType),
		Protocol: kmsg.StringPtr(classicAssignor), GroupAssignment: assignRanges(joined.Members, r.topic, r.partitions)}
	resp, err := req.RequestWith(ctx, m)
	if err != nil {
		return err
	}
	if err := m.check(resp.ErrorCode); err != nil {
		return err
	}
	var assignment kmsg.ConsumerMemberAssignment
	if err := assignment.ReadFrom(resp.MemberAssignment); err != nil || len(assignment.Topics) != 1 {
		return cli.Failf("a member did not get the assignment of its leader")
	}
	return m.adopt(joined.Generation, assignment.Topics[0].Partitions)
}

// assignRanges divides the partitions evenly. Only the leader is given members.
func assignRanges(members []kmsg.JoinGroupResponseMember, topic string, partitions int) (all []kmsg.SyncGroupRequestGroupAssignment) {
	slices.SortFunc(members, func(a, b kmsg.JoinGroupResponseMember) int { return strings.Compare(a.MemberID, b.MemberID) })
	for i, m := range members {
		t := kmsg.ConsumerMemberAssignmentTopic{Topic: topic}
		for p := i * partitions / len(members); p < (i+1)*partitions/len(members); p++ {
			t.Partitions = append(t.Partitions, int32(p))
		}
		assignment := kmsg.ConsumerMemberAssignment{Topics: []kmsg.ConsumerMemberAssignmentTopic{t}}
		all = append(all, kmsg.SyncGroupRequestGroupAssignment{MemberID: m.MemberID, MemberAssignment: assignment.AppendTo(nil)})
	}
	return all
}

func (m *member) leaveClassic(ctx context.Context) error {
	req := &kmsg.LeaveGroupRequest{Group: m.load.run.groupName(), MemberID: m.id, Members: []kmsg.LeaveGroupRequestMember{{MemberID: m.id}}}
	resp, err := req.RequestWith(ctx, m)
	if err != nil {
		return err
	}
	return m.check(resp.ErrorCode)
}

package kafkaserver

import (
	"errors"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/coordinator/group/consumer"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.JoinGroup, min: 0, max: 9}, (*groupAPIs).handleJoinGroup)
}

// handleJoinGroup waits until the next generation of the group begins.
func (h *groupAPIs) handleJoinGroup(r *request, req *kmsg.JoinGroupRequest) kmsg.Response {
	resp := kmsg.NewPtrJoinGroupResponse()
	resp.Generation, resp.MemberID = -1, req.MemberID
	instance, err := instanceOf(req.InstanceID)
	if err != nil {
		resp.ErrorCode = errorCode(err)
		return resp
	}
	join := group.JoinRequest{Group: req.Group, MemberID: req.MemberID, InstanceID: instance, Client: clientOf(r), ProtocolType: req.ProtocolType,
		SessionTimeout:   time.Duration(req.SessionTimeoutMillis) * time.Millisecond,
		RebalanceTimeout: time.Duration(req.RebalanceTimeoutMillis) * time.Millisecond,
		// Older clients treat the error as fatal (KIP-394), and static members are identified by their instance ID.
		RequireKnownMember: r.version >= 4 && instance == "",
		CanSkipAssignment:  r.version >= 9,
		Connection:         r.connection(),
	}
	if r.version == 0 {
		join.RebalanceTimeout = join.SessionTimeout
	}
	if req.Reason != nil {
		join.Reason = printable(*req.Reason)
	}
	for _, p := range req.Protocols {
		join.Protocols = append(join.Protocols, group.Protocol{Name: p.Name, Metadata: slices.Clone(p.Metadata)})
	}
	r.detach()
	res, err := h.groups.Join(r.ctx, join)
	if errors.Is(err, consumer.ErrStaleConnection) {
		r.conn.end(err)
		return nil
	}
	resp.MemberID = res.MemberID
	if err != nil {
		resp.ErrorCode = groupCode(err)
		return resp
	}
	resp.Generation, resp.LeaderID, resp.SkipAssignment = res.Generation, res.LeaderID, res.SkipAssignment
	resp.ProtocolType, resp.Protocol = &res.ProtocolType, &res.Protocol
	for _, m := range res.Members {
		member := kmsg.NewJoinGroupResponseMember()
		member.MemberID, member.InstanceID, member.ProtocolMetadata = m.MemberID, instancePtr(m.InstanceID), m.Metadata
		resp.Members = append(resp.Members, member)
	}
	return resp
}

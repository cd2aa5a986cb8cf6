package kafkaserver

import (
	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.LeaveGroup, min: 0, max: 5}, (*groupAPIs).handleLeaveGroup)
}

// handleLeaveGroup removes members. Each member has its own error. Before version 3 there is one member, whose error is that of the
// response.
func (h *groupAPIs) handleLeaveGroup(r *request, req *kmsg.LeaveGroupRequest) kmsg.Response {
	resp := kmsg.NewPtrLeaveGroupResponse()
	asked := req.Members
	if r.version < 3 {
		asked = []kmsg.LeaveGroupRequestMember{{MemberID: req.MemberID}}
	}
	members := make([]group.LeaveMember, 0, len(asked))
	for _, m := range asked {
		l := group.LeaveMember{MemberID: m.MemberID}
		if m.InstanceID != nil {
			l.InstanceID = *m.InstanceID
		}
		if m.Reason != nil {
			l.Reason = printable(*m.Reason)
		}
		members = append(members, l)
	}
	results, err := h.groups.Leave(r.ctx, req.Group, members)
	if err != nil {
		resp.ErrorCode = groupCode(err)
		return resp
	}
	for i, err := range results {
		if r.version < 3 {
			resp.ErrorCode = groupCode(err)
			return resp
		}
		m := kmsg.NewLeaveGroupResponseMember()
		m.MemberID, m.InstanceID, m.ErrorCode = asked[i].MemberID, asked[i].InstanceID, groupCode(err)
		resp.Members = append(resp.Members, m)
	}
	return resp
}

package kafkaserver

import (
	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.Heartbeat, min: 0, max: 4}, (*groupAPIs).handleHeartbeat)
}

// handleHeartbeat renews a member's session.
func (h *groupAPIs) handleHeartbeat(r *request, req *kmsg.HeartbeatRequest) kmsg.Response {
	resp := kmsg.NewPtrHeartbeatResponse()
	instance, err := instanceOf(req.InstanceID)
	if err == nil {
		err = h.groups.Heartbeat(r.ctx, group.HeartbeatRequest{Group: req.Group, MemberID: req.MemberID, InstanceID: instance,
			Generation: req.Generation})
	}
	resp.ErrorCode = groupCode(err)
	return resp
}

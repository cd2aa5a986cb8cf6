package kafkaserver

import (
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.DescribeGroups, min: 0, max: 6}, (*groupAPIs).handleDescribeGroups)
}

// handleDescribeGroups describes groups and their members.
func (h *groupAPIs) handleDescribeGroups(r *request, req *kmsg.DescribeGroupsRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeGroupsResponse()
	seen := mentions{}
	for _, id := range req.Groups {
		g := kmsg.NewDescribeGroupsResponseGroup()
		g.Group = id
		if seen.exceeded(id) {
			g.ErrorCode, g.ErrorMessage = kerr.InvalidRequest.Code, errorText(errMentions)
			resp.Groups = append(resp.Groups, g)
			continue
		}
		d, err := h.groups.Describe(r.ctx, id)
		switch {
		case errors.Is(err, group.ErrGroupNotFound): // an error only from version 6 on
			g.State = group.Dead.String()
			if r.version >= 6 {
				g.ErrorCode, g.ErrorMessage = groupCode(err), errorText(fmt.Errorf("group %s not found, or not a classic group", id))
			}
		case err != nil:
			g.ErrorCode, g.ErrorMessage = groupCode(err), errorText(err)
		default:
			describeGroup(&g, d)
		}
		if req.IncludeAuthorizedOperations && g.ErrorCode == 0 {
			g.AuthorizedOperations = r.access(h.guard).operations(metadata.ACLGroup, id)
		}
		resp.Groups = append(resp.Groups, g)
	}
	return resp
}

func describeGroup(g *kmsg.DescribeGroupsResponseGroup, d group.Description) {
	g.State, g.ProtocolType, g.Protocol = d.State.String(), d.ProtocolType, d.Protocol
	for _, m := range d.Members {
		member := kmsg.NewDescribeGroupsResponseGroupMember()
		member.MemberID, member.InstanceID, member.ClientID, member.ClientHost = m.MemberID, instancePtr(m.InstanceID), m.Client.ID, m.Client.Host
		member.ProtocolMetadata, member.MemberAssignment = m.Metadata, m.Assignment
		g.Members = append(g.Members, member)
	}
}

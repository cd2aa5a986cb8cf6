package kafkaserver

import "github.com/twmb/franz-go/pkg/kmsg"

func init() {
	register(&api{key: kmsg.DeleteGroups, min: 0, max: 2}, (*groupAPIs).handleDeleteGroups)
}

// handleDeleteGroups deletes groups without members, including their offsets.
func (h *groupAPIs) handleDeleteGroups(r *request, req *kmsg.DeleteGroupsRequest) kmsg.Response {
	resp := kmsg.NewPtrDeleteGroupsResponse()
	for _, id := range distinct(req.Groups) {
		g := kmsg.NewDeleteGroupsResponseGroup()
		g.Group, g.ErrorCode = id, groupCode(h.groups.DeleteGroup(r.ctx, id))
		change := auditedChange{action: "delete-group", kind: "group", name: id}
		change.add(g.ErrorCode, "", -1, -1)
		h.guard.logChange(r, &change)
		resp.Groups = append(resp.Groups, g)
	}
	return resp
}

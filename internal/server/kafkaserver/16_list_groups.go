package kafkaserver

import (
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.ListGroups, min: 0, max: 5}, (*groupAPIs).handleListGroups)
}

// handleListGroups lists the groups that this broker coordinates, filtered by state and type. An empty filter matches all.
func (h *groupAPIs) handleListGroups(_ *request, req *kmsg.ListGroupsRequest) kmsg.Response {
	resp := kmsg.NewPtrListGroupsResponse()
	list, err := h.groups.List()
	resp.ErrorCode = groupCode(err) // the groups loaded so far are listed nevertheless
	for _, l := range list {
		if !among(req.TypesFilter, l.Kind.String()) || !among(req.StatesFilter, l.State) {
			continue
		}
		g := kmsg.NewListGroupsResponseGroup()
		g.Group, g.ProtocolType, g.GroupState, g.GroupType = l.Group, l.ProtocolType, l.State, l.Kind.String()
		resp.Groups = append(resp.Groups, g)
	}
	return resp
}

// among reports whether a filter matches a value. It ignores case, and an empty filter matches everything.
func among(filter []string, value string) bool {
	return len(filter) == 0 || slices.ContainsFunc(filter, func(f string) bool { return strings.EqualFold(strings.TrimSpace(f), value) })
}

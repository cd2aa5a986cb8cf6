package kafkaserver

import (
	"context"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.DeleteACLs, min: 1, max: 3}, (*adminAPIs).deleteACLs, (*adminAPIs).deleteACLsResponse)
}

// deleteACLs removes all ACLs that match the filters of a request. Nothing is removed if one of the filters is invalid.
func (h *adminAPIs) deleteACLs(ctx context.Context, req *kmsg.DeleteACLsRequest) ([][]metadata.ACL, error) {
	if h.guard.authorizerAt(h.image()) == nil {
		return nil, errNoAuthorizer
	}
	filters := make([]metadata.ACLFilter, len(req.Filters))
	for i := range req.Filters {
		f := &req.Filters[i]
		filter := aclFilter{int8(f.ResourceType), int8(f.ResourcePatternType), int8(f.Operation), int8(f.PermissionType), f.ResourceName, f.Principal, f.Host}
		if err := filter.check(); err != nil {
			return nil, err
		}
		filters[i] = filter.terms()
	}
	return h.controller.DeleteACLs(ctx, filters)
}

func (h *adminAPIs) deleteACLsResponse(req *kmsg.DeleteACLsRequest, results [][]metadata.ACL, err error) kmsg.Response {
	resp := kmsg.NewPtrDeleteACLsResponse()
	for i := range req.Filters {
		out := kmsg.NewDeleteACLsResponseResult()
		out.ErrorCode, out.ErrorMessage = errorCode(err), errorText(err)
		if err == nil {
			for _, a := range results[i] {
				m := kmsg.NewDeleteACLsResponseResultMatchingACL()
				m.ResourceType, m.ResourceName = kmsg.ACLResourceType(codeOf(aclResources, a.Resource)), a.Name
				m.ResourcePatternType = kmsg.ACLResourcePatternType(codeOf(aclPatterns, a.Type))
				m.Principal, m.Host, m.Operation = a.Principal, a.Host, kmsg.ACLOperation(codeOf(aclOperations, a.Operation))
				m.PermissionType = kmsg.ACLPermissionType(codeOf(aclPermissions, a.Permission))
				out.MatchingACLs = append(out.MatchingACLs, m)
			}
		}
		resp.Results = append(resp.Results, out)
	}
	return resp
}

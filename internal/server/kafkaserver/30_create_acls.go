package kafkaserver

import (
	"context"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.CreateACLs, min: 1, max: 3}, (*adminAPIs).createACLs, (*adminAPIs).createACLsResponse)
}

// createACLs adds ACLs in one proposal.
func (h *adminAPIs) createACLs(ctx context.Context, req *kmsg.CreateACLsRequest) ([]error, error) {
	if h.guard.authorizerAt(h.image()) == nil {
		return nil, errNoAuthorizer
	}
	acls := make([]metadata.ACL, len(req.Creations))
	for i := range req.Creations {
		c := &req.Creations[i]
		acls[i] = metadata.ACL{
			ACLPattern: metadata.ACLPattern{Resource: termOf(aclResources, int8(c.ResourceType)), Type: termOf(aclPatterns, int8(c.ResourcePatternType)), Name: c.ResourceName},
			ACLEntry: metadata.ACLEntry{Principal: c.Principal, Host: c.Host, Operation: termOf(aclOperations, int8(c.Operation)),
				Permission: termOf(aclPermissions, int8(c.PermissionType))},
		}
	}
	return h.controller.CreateACLs(ctx, acls)
}

func (h *adminAPIs) createACLsResponse(req *kmsg.CreateACLsRequest, results []error, err error) kmsg.Response {
	resp := kmsg.NewPtrCreateACLsResponse()
	for i := range req.Creations {
		itemErr := err
		if err == nil {
			itemErr = results[i]
		}
		resp.Results = append(resp.Results, kmsg.CreateACLsResponseResult{ErrorCode: errorCode(itemErr), ErrorMessage: errorText(itemErr)})
	}
	return resp
}

package kafkaserver

import (
	"errors"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.DescribeACLs, min: 1, max: 3}, (*adminAPIs).handleDescribeACLs)
}

// errNoAuthorizer is returned for ACL requests if there is no authorizer, because the ACLs would have no effect.
var errNoAuthorizer = errors.New("the cluster has no authorizer: chronikctl cluster security enable --audit, or authorizer.class.name")

func init() { mapErrors(errorMapping{errNoAuthorizer, kerr.SecurityDisabled}) }

// handleDescribeACLs lists the ACLs that match a filter.
func (h *adminAPIs) handleDescribeACLs(_ *request, req *kmsg.DescribeACLsRequest) kmsg.Response {
	resp := kmsg.NewPtrDescribeACLsResponse()
	if h.guard.authorizerAt(h.image()) == nil {
		resp.ErrorCode, resp.ErrorMessage = errorCode(errNoAuthorizer), errorText(errNoAuthorizer)
		return resp
	}
	filter := aclFilter{int8(req.ResourceType), int8(req.ResourcePatternType), int8(req.Operation), int8(req.PermissionType), req.ResourceName, req.Principal, req.Host}
	if err := filter.check(); err != nil {
		resp.ErrorCode, resp.ErrorMessage = errorCode(err), errorText(err)
		return resp
	}
	var pattern metadata.ACLPattern
	for _, a := range h.image().MatchACLs([]metadata.ACLFilter{filter.terms()}) {
		if a.ACLPattern != pattern {
			pattern = a.ACLPattern
			out := kmsg.NewDescribeACLsResponseResource()
			out.ResourceType = kmsg.ACLResourceType(codeOf(aclResources, a.Resource))
			out.ResourceName = a.Name
			out.ResourcePatternType = kmsg.ACLResourcePatternType(codeOf(aclPatterns, a.Type))
			resp.Resources = append(resp.Resources, out)
		}
		out := &resp.Resources[len(resp.Resources)-1]
		out.ACLs = append(out.ACLs, kmsg.DescribeACLsResponseResourceACL{
			Principal:      a.Principal,
			Host:           a.Host,
			Operation:      kmsg.ACLOperation(codeOf(aclOperations, a.Operation)),
			PermissionType: kmsg.ACLPermissionType(codeOf(aclPermissions, a.Permission)),
		})
	}
	return resp
}

// aclFilter selects ACLs. Codes are those of the protocol; a nil string matches everything.
type aclFilter struct {
	resource, pattern, operation, permission int8
	name, principal, host                    *string
}

// check returns an error if the filter contains an unknown code.
func (f *aclFilter) check() error {
	if f.resource != aclAny && termOf(aclResources, f.resource) == "" || f.operation != aclAny && termOf(aclOperations, f.operation) == "" ||
		f.pattern != aclAny && f.pattern != aclMatch && termOf(aclPatterns, f.pattern) == "" ||
		f.permission != aclAny && termOf(aclPermissions, f.permission) == "" {
		return kerr.InvalidRequest
	}
	return nil
}

// terms returns a filter that has passed check in the terms of the metadata, where "" stands for any.
func (f *aclFilter) terms() metadata.ACLFilter {
	return metadata.ACLFilter{
		Resource:   termOf(aclResources, f.resource),
		Type:       termOf(aclPatterns, f.pattern),
		Name:       f.name,
		Covering:   f.pattern == aclMatch,
		Principal:  f.principal,
		Host:       f.host,
		Operation:  termOf(aclOperations, f.operation),
		Permission: termOf(aclPermissions, f.permission),
	}
}

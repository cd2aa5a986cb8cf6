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
	for set := range h.image().ACLs() {
		out := kmsg.NewDescribeACLsResponseResource()
		out.ResourceType, out.ResourceName = kmsg.ACLResourceType(codeOf(aclResources, set.Resource)), set.Name
		out.ResourcePatternType = kmsg.ACLResourcePatternType(codeOf(aclPatterns, set.Type))
		for _, e := range set.Entries {
			if filter.matches(metadata.ACL{ACLPattern: set.ACLPattern, ACLEntry: e}) {
				out.ACLs = append(out.ACLs, kmsg.DescribeACLsResponseResourceACL{Principal: e.Principal, Host: e.Host,
					Operation: kmsg.ACLOperation(codeOf(aclOperations, e.Operation)), PermissionType: kmsg.ACLPermissionType(codeOf(aclPermissions, e.Permission))})
			}
		}
		if len(out.ACLs) > 0 {
			resp.Resources = append(resp.Resources, out)
		}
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

func (f *aclFilter) matches(a metadata.ACL) bool {
	same := func(want *string, is string) bool { return want == nil || *want == is }
	return (f.resource == aclAny || termOf(aclResources, f.resource) == a.Resource) && f.matchesName(a.ACLPattern) &&
		(f.operation == aclAny || termOf(aclOperations, f.operation) == a.Operation) &&
		(f.permission == aclAny || termOf(aclPermissions, f.permission) == a.Permission) &&
		same(f.principal, a.Principal) && same(f.host, a.Host)
}

// matchesName compares the name of a pattern, or, with the pattern type MATCH, whether the pattern matches the name.
func (f *aclFilter) matchesName(p metadata.ACLPattern) bool {
	switch {
	case f.pattern == aclMatch:
		return f.name == nil || p.Matches(*f.name)
	case f.pattern != aclAny && termOf(aclPatterns, f.pattern) != p.Type:
		return false
	}
	return f.name == nil || *f.name == p.Name
}

package source

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// ACLs returns all ACLs of the source, in its order. They are unchecked: a code that Chronik lacks becomes a name that ACL.Check refuses.
// A source without an authorizer has no ACLs, and authorizer is false (X1).
func (c *Client) ACLs(ctx context.Context) (acls []metadata.ACL, authorizer bool, err error) {
	answer, err := c.askAny(ctx, func() kmsg.Request {
		return &kmsg.DescribeACLsRequest{ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
			Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny}
	})
	if err != nil {
		return nil, false, err
	}
	resp := answer.(*kmsg.DescribeACLsResponse)
	if resp.ErrorCode == kerr.SecurityDisabled.Code {
		return nil, false, nil
	}
	if err := describeCluster.errorFor(resp.ErrorCode); err != nil {
		return nil, false, err
	}
	for _, r := range resp.Resources {
		pattern := metadata.ACLPattern{Resource: nameOf(resources, r.ResourceType), Type: nameOf(patterns, r.ResourcePatternType), Name: r.ResourceName}
		for _, a := range r.ACLs {
			acls = append(acls, metadata.ACL{ACLPattern: pattern, ACLEntry: metadata.ACLEntry{Principal: a.Principal, Host: a.Host,
				Operation: nameOf(operations, a.Operation), Permission: nameOf(permissions, a.PermissionType)}})
		}
	}
	return acls, true, nil
}

func nameOf[Code ~int8, Name ~string](names map[Code]Name, code Code) Name {
	if name, ok := names[code]; ok {
		return name
	}
	return Name(fmt.Sprintf("unknown-%d", int8(code)))
}

var (
	resources = map[kmsg.ACLResourceType]metadata.ACLResource{
		kmsg.ACLResourceTypeTopic: metadata.ACLTopic, kmsg.ACLResourceTypeGroup: metadata.ACLGroup,
		kmsg.ACLResourceTypeCluster: metadata.ACLCluster, kmsg.ACLResourceTypeTransactionalId: metadata.ACLTransactionalID,
		kmsg.ACLResourceTypeDelegationToken: metadata.ACLDelegationToken, kmsg.ACLResourceTypeUser: metadata.ACLUser,
	}
	patterns = map[kmsg.ACLResourcePatternType]metadata.PatternType{
		kmsg.ACLResourcePatternTypeLiteral: metadata.PatternLiteral, kmsg.ACLResourcePatternTypePrefixed: metadata.PatternPrefixed,
	}
	permissions = map[kmsg.ACLPermissionType]metadata.Permission{
		kmsg.ACLPermissionTypeAllow: metadata.PermissionAllow, kmsg.ACLPermissionTypeDeny: metadata.PermissionDeny,
	}
	operations = map[kmsg.ACLOperation]metadata.ACLOperation{
		kmsg.ACLOperationAll: metadata.OpAll, kmsg.ACLOperationRead: metadata.OpRead, kmsg.ACLOperationWrite: metadata.OpWrite,
		kmsg.ACLOperationCreate: metadata.OpCreate, kmsg.ACLOperationDelete: metadata.OpDelete, kmsg.ACLOperationAlter: metadata.OpAlter,
		kmsg.ACLOperationDescribe: metadata.OpDescribe, kmsg.ACLOperationClusterAction: metadata.OpClusterAction,
		kmsg.ACLOperationDescribeConfigs: metadata.OpDescribeConfigs, kmsg.ACLOperationAlterConfigs: metadata.OpAlterConfigs,
		kmsg.ACLOperationIdempotentWrite: metadata.OpIdempotentWrite, kmsg.ACLOperationCreateTokens: metadata.OpCreateTokens,
		kmsg.ACLOperationDescribeTokens: metadata.OpDescribeTokens,
	}
)

package metaclient

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// Codes in filters that match everything.
const (
	anyPattern    = kmsg.ACLResourcePatternTypeAny
	anyResource   = kmsg.ACLResourceTypeAny
	anyOperation  = kmsg.ACLOperationAny
	anyPermission = kmsg.ACLPermissionTypeAny
)

// ACLs returns all ACLs of the cluster.
func (c *Client) ACLs(ctx context.Context) ([]metadata.ACL, error) {
	const what = "read the ACLs"
	req := kmsg.NewPtrDescribeACLsRequest()
	req.ResourceType, req.ResourcePatternType, req.Operation, req.PermissionType = anyResource, anyPattern, anyOperation, anyPermission
	answer, err := c.kafka.Request(ctx, req)
	if err != nil {
		return nil, Explain(what, err)
	}
	resp := answer.(*kmsg.DescribeACLsResponse)
	if err := aclError(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, Explain(what, err)
	}
	all := []metadata.ACL{}
	for _, r := range resp.Resources {
		p := metadata.ACLPattern{Resource: term[metadata.ACLResource](r.ResourceType), Type: term[metadata.PatternType](r.ResourcePatternType), Name: r.ResourceName}
		for _, a := range r.ACLs {
			all = append(all, metadata.ACL{ACLPattern: p, ACLEntry: metadata.ACLEntry{Principal: a.Principal, Host: a.Host, Operation: operationTerm(a.Operation),
				Permission: term[metadata.Permission](a.PermissionType)}})
		}
	}
	return all, nil
}

// CreateACLs adds ACLs, and returns an error or nil for each. It succeeds for ACLs that already exist.
func (c *Client) CreateACLs(ctx context.Context, acls []metadata.ACL) ([]error, error) {
	req := kmsg.NewPtrCreateACLsRequest()
	for i := range acls {
		a := kmsg.NewCreateACLsRequestCreation()
		a.ResourceName, a.Principal, a.Host = acls[i].Name, acls[i].Principal, acls[i].Host
		a.ResourceType, a.ResourcePatternType, a.Operation, a.PermissionType = aclCodes(&acls[i])
		req.Creations = append(req.Creations, a)
	}
	answer, err := c.kafka.Request(ctx, req)
	if err != nil {
		return nil, Explain("create ACLs", err)
	}
	errs := make([]error, len(acls))
	for i, r := range answer.(*kmsg.CreateACLsResponse).Results {
		errs[i] = aclError(r.ErrorCode, r.ErrorMessage)
	}
	return errs, nil
}

// DeleteACLs removes ACLs, and returns an error or nil for each. It succeeds for ACLs that do not exist.
func (c *Client) DeleteACLs(ctx context.Context, acls []metadata.ACL) ([]error, error) {
	req := kmsg.NewPtrDeleteACLsRequest()
	for i := range acls {
		f := kmsg.NewDeleteACLsRequestFilter()
		f.ResourceName, f.Principal, f.Host = &acls[i].Name, &acls[i].Principal, &acls[i].Host
		f.ResourceType, f.ResourcePatternType, f.Operation, f.PermissionType = aclCodes(&acls[i])
		req.Filters = append(req.Filters, f)
	}
	answer, err := c.kafka.Request(ctx, req)
	if err != nil {
		return nil, Explain("delete ACLs", err)
	}
	errs := make([]error, len(acls))
	for i, r := range answer.(*kmsg.DeleteACLsResponse).Results {
		errs[i] = aclError(r.ErrorCode, r.ErrorMessage)
	}
	return errs, nil
}

// ErrNoAuthorizer is the cause of errors about ACLs on a cluster that has none.
var ErrNoAuthorizer = errors.New("the cluster does not check permissions, because it has no authorizer")

func aclError(code int16, message *string) error {
	err := kerr.ErrorForCode(code)
	if err == kerr.SecurityDisabled {
		return &cli.Error{Code: cli.ExitFailed, Err: ErrNoAuthorizer, Next: "chronikctl cluster security enable --audit   (docs/security.md, Permissions)"}
	}
	if err != nil && message != nil && *message != "" {
		return &cli.Error{Code: Code(err), What: *message}
	}
	return err
}

// term returns the term of an ACL for its value in Kafka's protocol, such as describe-configs for DESCRIBE_CONFIGS.
func term[T ~string](v interface{ String() string }) T {
	return T(strings.ReplaceAll(strings.ToLower(v.String()), "_", "-"))
}

// Kafka 4.1 has added this operation. Neither Chronik nor the client library has it.
const (
	twoPhaseCommit     metadata.ACLOperation = "two-phase-commit"
	twoPhaseCommitCode kmsg.ACLOperation     = 15
)

func operationTerm(code kmsg.ACLOperation) metadata.ACLOperation {
	if code == twoPhaseCommitCode {
		return twoPhaseCommit
	}
	return term[metadata.ACLOperation](code)
}

// aclCodes is the reverse of term. Terms unknown to Kafka get the code 0, which the cluster refuses.
func aclCodes(a *metadata.ACL) (r kmsg.ACLResourceType, p kmsg.ACLResourcePatternType, op kmsg.ACLOperation, permission kmsg.ACLPermissionType) {
	r, _ = kmsg.ParseACLResourceType(string(a.Resource))
	p, _ = kmsg.ParseACLResourcePatternType(string(a.Type))
	op, _ = kmsg.ParseACLOperation(string(a.Operation))
	if a.Operation == twoPhaseCommit {
		op = twoPhaseCommitCode
	}
	permission, _ = kmsg.ParseACLPermissionType(string(a.Permission))
	return r, p, op, permission
}

// aclTypes are the names of resource types in arguments.
var aclTypes = map[string]metadata.ACLResource{"topic": metadata.ACLTopic, "group": metadata.ACLGroup, "txn": metadata.ACLTransactionalID,
	"delegation-token": metadata.ACLDelegationToken, "user": metadata.ACLUser}

// ParsePattern parses the resources of an ACL as commands name them: orders, topic/orders-*, group/billing, txn/ID or cluster.
func ParsePattern(arg string) (metadata.ACLPattern, error) {
	if arg == "cluster" {
		return metadata.ACLPattern{Resource: metadata.ACLCluster, Type: metadata.PatternLiteral, Name: metadata.ClusterResource}, nil
	}
	kind, name, typed := strings.Cut(arg, "/")
	if !typed {
		kind, name = "topic", arg
	}
	p := metadata.ACLPattern{Resource: aclTypes[kind], Type: metadata.PatternLiteral, Name: name}
	if p.Resource == "" || name == "" {
		return p, cli.Usagef("%q is not a resource: use TOPIC, topic/NAME, group/NAME, txn/ID or cluster", arg)
	}
	if beginning, ok := strings.CutSuffix(name, "*"); ok && beginning != "" {
		p.Type, p.Name = metadata.PatternPrefixed, beginning
	}
	return p, nil
}

// PatternText is the reverse of ParsePattern.
func PatternText(p metadata.ACLPattern) string {
	if p.Resource == metadata.ACLCluster {
		return "cluster"
	}
	kind := string(p.Resource)
	for name, t := range aclTypes {
		if t == p.Resource {
			kind = name
		}
	}
	if p.Type == metadata.PatternPrefixed {
		return kind + "/" + p.Name + "*"
	}
	return kind + "/" + p.Name
}

// ACLText describes an ACL on one line, such as: allow anna read on topic/orders.
func ACLText(a metadata.ACL) string {
	text := fmt.Sprintf("%s %s %s on %s", a.Permission, UserName(a.Principal), a.Operation, PatternText(a.ACLPattern))
	if a.Host != metadata.Wildcard {
		text += " from " + a.Host
	}
	return text
}

// UserName returns the name of a principal that is a user.
func UserName(principal string) string { return strings.TrimPrefix(principal, "User:") }

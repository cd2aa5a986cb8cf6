package kafkaserver

import (
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// The terms of ACLs by their codes in the protocol, where 0 is unknown and 1 stands for any in filters.
var (
	aclResources = []metadata.ACLResource{2: metadata.ACLTopic, metadata.ACLGroup, metadata.ACLCluster, metadata.ACLTransactionalID,
		metadata.ACLDelegationToken, metadata.ACLUser}
	aclPatterns   = []metadata.PatternType{3: metadata.PatternLiteral, metadata.PatternPrefixed}
	aclOperations = []metadata.ACLOperation{2: metadata.OpAll, metadata.OpRead, metadata.OpWrite, metadata.OpCreate, metadata.OpDelete, metadata.OpAlter,
		metadata.OpDescribe, metadata.OpClusterAction, metadata.OpDescribeConfigs, metadata.OpAlterConfigs, metadata.OpIdempotentWrite,
		metadata.OpCreateTokens, metadata.OpDescribeTokens}
	aclPermissions = []metadata.Permission{2: metadata.PermissionDeny, metadata.PermissionAllow}
)

// Codes of filters.
const (
	aclAny   = 1
	aclMatch = 2 // a pattern type: all patterns that match the name
)

// codeOf returns the protocol's code of a term.
func codeOf[T ~string](terms []T, term T) int8 { return int8(slices.Index(terms, term)) }

// termOf returns the term with a code, and "" for an unknown code.
func termOf[T ~string](terms []T, code int8) T {
	if code < 0 || int(code) >= len(terms) {
		return ""
	}
	return terms[code]
}

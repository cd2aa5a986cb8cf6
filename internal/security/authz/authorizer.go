package authz

import (
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// anyUser is the principal of ACLs that apply to all users.
const anyUser = "User:" + metadata.Wildcard

// Authorizer decides whether operations are allowed. The zero value has no super users and denies what no ACL allows.
type Authorizer struct {
	// SuperUsers are principals that may do everything, such as User:admin.
	SuperUsers []string
	// OpenWithoutACL allows everything on resources to which no ACL applies.
	OpenWithoutACL bool
	// Audit is set while the decisions are only logged: callers allow what Decide denies.
	Audit bool
}

// Client identifies the sender of a request: an authenticated principal such as User:anna, and the address of its host.
type Client struct {
	Principal, Host string
	// Aliases are other spellings of the principal. ACLs and super users apply under each.
	Aliases []string
}

func (c *Client) is(principal string) bool {
	return principal == c.Principal || slices.Contains(c.Aliases, principal)
}

// appendPrincipals appends the principals whose ACLs apply to the client to an empty slice. They are
// sorted, like the entries of a set.
func (c *Client) appendPrincipals(to []string) []string {
	to = append(append(to, c.Principal, anyUser), c.Aliases...)
	slices.Sort(to)
	return to
}

// Resource is what the client wants to use.
type Resource struct {
	Type metadata.ACLResource
	Name string
}

// Reason is why an operation is allowed or denied.
type Reason int

// The reasons.
const (
	NotAllowed Reason = iota // no ACL allows it
	ByACL                    // Decision.ACL decides
	SuperUser
	WithoutACL // no ACL applies to the resource, which is therefore open
)

// Decision is the result of one authorization check.
type Decision struct {
	Allowed bool
	Reason  Reason
	ACL     metadata.ACL // of ByACL
}

// Decide returns whether a client may use a resource for an operation, given the ACLs of an image.
func (a *Authorizer) Decide(im *metadata.Image, c Client, op metadata.ACLOperation, r Resource) Decision {
	if slices.ContainsFunc(a.SuperUsers, c.is) {
		return Decision{Allowed: true, Reason: SuperUser}
	}
	if r == (Resource{metadata.ACLTopic, metadata.MetadataTopic}) {
		return a.decideMetadataLog(im, c, op)
	}
	d := Decision{Allowed: a.OpenWithoutACL, Reason: WithoutACL}
	if !a.OpenWithoutACL {
		d.Reason = NotAllowed
	}
	var scratch [4]string // avoids an allocation: this is called for every topic of a request
	principals := c.appendPrincipals(scratch[:0])
	for set := range im.ACLsFor(r.Type, r.Name) {
		if d.Reason == WithoutACL {
			d = Decision{}
		}
		if e := deciding(set, principals, c, op); e != nil {
			d = Decision{Allowed: e.Permission == metadata.PermissionAllow, Reason: ByACL, ACL: metadata.ACL{ACLPattern: set.ACLPattern, ACLEntry: *e}}
			if !d.Allowed {
				return d
			}
		}
	}
	return d
}

// decideMetadataLog decides for the topic with the metadata log, which describes the whole cluster. Of the ACLs for topics, only
// a denial that names it counts: patterns are meant for the topics of applications.
func (a *Authorizer) decideMetadataLog(im *metadata.Image, c Client, op metadata.ACLOperation) Decision {
	for set := range im.ACLsFor(metadata.ACLTopic, metadata.MetadataTopic) {
		if set.Name != metadata.MetadataTopic {
			continue
		}
		if e := deciding(set, c.appendPrincipals(nil), c, op); e != nil && e.Permission == metadata.PermissionDeny {
			return Decision{Reason: ByACL, ACL: metadata.ACL{ACLPattern: set.ACLPattern, ACLEntry: *e}}
		}
	}
	return a.Decide(im, c, metadata.OpDescribe, Resource{metadata.ACLCluster, metadata.ClusterResource})
}

// DecideAny reports whether a client may use at least one resource of a type for an operation, whether or not such a resource exists.
func (a *Authorizer) DecideAny(im *metadata.Image, c Client, op metadata.ACLOperation, t metadata.ACLResource) bool {
	const other = "\x00" // ends names that no literal pattern contains
	if a.Decide(im, c, op, Resource{t, other}).Allowed {
		return true
	}
	for _, principal := range c.appendPrincipals(nil) {
		for pattern := range im.ACLPatternsOf(principal, t) {
			name := pattern.Name
			if pattern.Type == metadata.PatternPrefixed {
				name += other
			}
			if allowedBy(im, pattern, principal, c, op) && a.Decide(im, c, op, Resource{t, name}).Allowed {
				return true
			}
		}
	}
	return false
}

// allowedBy reports whether a principal's own entries for a pattern allow an operation of a client.
func allowedBy(im *metadata.Image, p metadata.ACLPattern, principal string, c Client, op metadata.ACLOperation) bool {
	e := deciding(im.ACLSet(p), []string{principal}, c, op)
	return e != nil && e.Permission == metadata.PermissionAllow
}

// deciding returns the first entry of the principals that denies an operation of a client, or else the
// last one that allows it, or nil. It reads no entry of another principal.
func deciding(set *metadata.ACLSet, principals []string, c Client, op metadata.ACLOperation) (last *metadata.ACLEntry) {
	for _, principal := range principals {
		entries := set.EntriesOf(principal)
		for i := range entries {
			if !applies(&entries[i], c, op) {
				continue
			}
			last = &entries[i]
			if last.Permission == metadata.PermissionDeny {
				return last
			}
		}
	}
	return last
}

// applies reports whether an ACL of one of the client's principals concerns an operation.
func applies(e *metadata.ACLEntry, c Client, op metadata.ACLOperation) bool {
	if !hostMatches(e, c.Host) {
		return false
	}
	if e.Operation == op || e.Operation == metadata.OpAll {
		return true
	}
	return e.Permission == metadata.PermissionAllow && slices.Contains(impliedBy[op], e.Operation)
}

// impliedBy lists the operations whose permission includes another one.
var impliedBy = map[metadata.ACLOperation][]metadata.ACLOperation{
	metadata.OpDescribe:        {metadata.OpRead, metadata.OpWrite, metadata.OpDelete, metadata.OpAlter},
	metadata.OpDescribeConfigs: {metadata.OpAlterConfigs},
}

package reconcile

import (
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

const anyUser = "User:" + metadata.Wildcard

// aclIndex has the ACLs of a cluster by their patterns.
type aclIndex map[metadata.ACLPattern][]metadata.ACLEntry

func indexOf(acls []metadata.ACL) aclIndex {
	x := aclIndex{}
	for _, a := range acls {
		x[a.ACLPattern] = append(x[a.ACLPattern], a.ACLEntry)
	}
	return x
}

// on returns the ACLs that match a topic.
func (x aclIndex) on(topic string) (acls []metadata.ACL) {
	take := func(kind metadata.PatternType, name string) {
		p := metadata.ACLPattern{Resource: metadata.ACLTopic, Type: kind, Name: name}
		for _, e := range x[p] {
			acls = append(acls, metadata.ACL{ACLPattern: p, ACLEntry: e})
		}
	}
	take(metadata.PatternLiteral, topic)
	take(metadata.PatternLiteral, metadata.Wildcard)
	for n := range len(topic) {
		take(metadata.PatternPrefixed, topic[:n+1])
	}
	return acls
}

// Excess returns the ALLOW entries that only this cluster has, and that give more access to one of the topics than the source does (X19).
func Excess(topics []string, ours, theirs []metadata.ACL) []metadata.ACL {
	return excess(topics, indexOf(ours), indexOf(theirs))
}

// excess tries the most general client of each entry. A DENY of the source that excepts narrower ones is compared on its own.
func excess(topics []string, ours, theirs aclIndex) (found []metadata.ACL) {
	seen, operations := map[metadata.ACL]bool{}, metadata.ACLTopic.Operations()
	for _, topic := range topics {
		here, there := ours.on(topic), theirs.on(topic)
		listed := make(map[metadata.ACLEntry]bool, len(there))
		for _, a := range there {
			listed[a.ACLEntry] = true
		}
		// A lock-out is exempt, so it must not make every grant of Write here an excess.
		writers := slices.DeleteFunc(slices.Clone(there), func(a metadata.ACL) bool { return a.LocksOutWriters() })
		for _, a := range here {
			if a.Permission != metadata.PermissionAllow || seen[a] || listed[a.ACLEntry] {
				continue
			}
			if slices.ContainsFunc(operations, func(op metadata.ACLOperation) bool {
				source := there
				if op == metadata.OpWrite {
					source = writers
				}
				return includes(a.ACLEntry, op) && allows(here, a.ACLEntry, op) && !allows(source, a.ACLEntry, op)
			}) {
				found, seen[a] = append(found, a), true
			}
		}
	}
	return found
}

// allows reports whether the ACLs of a resource allow an operation to the principal and host of an entry.
func allows(acls []metadata.ACL, who metadata.ACLEntry, op metadata.ACLOperation) (allowed bool) {
	for _, a := range acls {
		if (a.Principal == who.Principal || a.Principal == anyUser) && (a.Host == who.Host || a.Host == metadata.Wildcard) && includes(a.ACLEntry, op) {
			if a.Permission != metadata.PermissionAllow {
				return false
			}
			allowed = true
		}
	}
	return allowed
}

// includes reports whether an entry concerns an operation, as in package authz.
func includes(e metadata.ACLEntry, op metadata.ACLOperation) bool {
	switch e.Operation {
	case op, metadata.OpAll:
		return true
	case metadata.OpRead, metadata.OpWrite, metadata.OpDelete, metadata.OpAlter:
		return e.Permission == metadata.PermissionAllow && op == metadata.OpDescribe
	}
	return e.Permission == metadata.PermissionAllow && e.Operation == metadata.OpAlterConfigs && op == metadata.OpDescribeConfigs
}

// covers reports whether p matches every resource that q matches.
func covers(p, q metadata.ACLPattern) bool {
	all := metadata.ACLPattern{Resource: q.Resource, Type: metadata.PatternLiteral, Name: metadata.Wildcard}
	return p == all || p == q || p.Resource == q.Resource && p.Type == metadata.PatternPrefixed && q != all && p.Matches(q.Name)
}

// limits reports whether a DENY may refuse something that an ALLOW permits. It does not compare hosts, which have several spellings.
func limits(deny, allow metadata.ACL) bool {
	return (covers(deny.ACLPattern, allow.ACLPattern) || covers(allow.ACLPattern, deny.ACLPattern)) &&
		(deny.Principal == allow.Principal || deny.Principal == anyUser || allow.Principal == anyUser) &&
		(deny.Operation == metadata.OpAll || includes(allow.ACLEntry, deny.Operation))
}

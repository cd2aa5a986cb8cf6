package metadata

import (
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/chronik-io/chronik/internal/uuid"
)

// ACLVersion is the first metadata.version with ACLs.
const ACLVersion int32 = 3

// ACLResource is a type of resource that ACLs protect.
type ACLResource string

// The types of resources, as in Kafka.
const (
	ACLTopic           ACLResource = "topic"
	ACLGroup           ACLResource = "group"
	ACLCluster         ACLResource = "cluster"
	ACLTransactionalID ACLResource = "transactional-id"
	ACLDelegationToken ACLResource = "delegation-token"
	ACLUser            ACLResource = "user"
)

// ClusterResource is the name of the only resource of type ACLCluster.
const ClusterResource = "kafka-cluster"

// PatternType determines which names a pattern matches.
type PatternType string

// The types of patterns. A literal pattern with the name Wildcard matches all resources.
const (
	PatternLiteral  PatternType = "literal"
	PatternPrefixed PatternType = "prefixed"
)

// Wildcard matches all names, and as a host all hosts.
const Wildcard = "*"

// ACLPattern matches resources.
type ACLPattern struct {
	Resource ACLResource `json:"resource"`
	Type     PatternType `json:"pattern"`
	Name     string      `json:"name"`
}

// ACLOperation is what a client does with a resource.
type ACLOperation string

// The operations, as in Kafka.
const (
	OpAll             ACLOperation = "all"
	OpRead            ACLOperation = "read"
	OpWrite           ACLOperation = "write"
	OpCreate          ACLOperation = "create"
	OpDelete          ACLOperation = "delete"
	OpAlter           ACLOperation = "alter"
	OpDescribe        ACLOperation = "describe"
	OpClusterAction   ACLOperation = "cluster-action"
	OpDescribeConfigs ACLOperation = "describe-configs"
	OpAlterConfigs    ACLOperation = "alter-configs"
	OpIdempotentWrite ACLOperation = "idempotent-write"
	OpCreateTokens    ACLOperation = "create-tokens"
	OpDescribeTokens  ACLOperation = "describe-tokens"
)

// aclOperations lists the operations that exist for each type of resource, besides OpAll.
var aclOperations = map[ACLResource][]ACLOperation{
	ACLTopic:           {OpRead, OpWrite, OpCreate, OpDelete, OpAlter, OpDescribe, OpDescribeConfigs, OpAlterConfigs},
	ACLGroup:           {OpRead, OpDelete, OpDescribe, OpDescribeConfigs, OpAlterConfigs},
	ACLCluster:         {OpCreate, OpAlter, OpDescribe, OpClusterAction, OpDescribeConfigs, OpAlterConfigs, OpIdempotentWrite},
	ACLTransactionalID: {OpWrite, OpDescribe},
	ACLDelegationToken: {OpDescribe},
	ACLUser:            {OpCreateTokens, OpDescribeTokens},
}

// Operations returns the operations that exist for a type of resource, besides OpAll; nil for an unknown type.
func (r ACLResource) Operations() []ACLOperation { return slices.Clone(aclOperations[r]) }

// Permission is what an ACL does with the operations that it matches.
type Permission string

// The permissions. PermissionDeny wins.
const (
	PermissionAllow Permission = "allow"
	PermissionDeny  Permission = "deny"
)

// ACLEntry allows or denies an operation for a principal, such as User:anna, on a host. Principal and host can be wildcards: User:* and *.
type ACLEntry struct {
	Principal  string       `json:"principal"`
	Host       string       `json:"host"`
	Operation  ACLOperation `json:"operation"`
	Permission Permission   `json:"permission"`
}

// ACL is an entry with the resources that it applies to.
type ACL struct {
	ACLPattern
	ACLEntry
}

// Check returns an error unless the cluster can store the ACL.
func (a *ACL) Check() error {
	operations, ok := aclOperations[a.Resource]
	kind, name, typed := strings.Cut(a.Principal, ":")
	switch {
	case !ok:
		return fmt.Errorf("%q is not a resource type", a.Resource)
	case a.Type != PatternLiteral && a.Type != PatternPrefixed:
		return fmt.Errorf("%q is not a pattern type", a.Type)
	case a.Name == "":
		return errors.New("the name of the resource is empty")
	case a.Resource == ACLCluster && a.Name != ClusterResource && (a.Name != Wildcard || a.Type != PatternLiteral):
		return fmt.Errorf("the only resource of type cluster is %s", ClusterResource)
	case len(a.Name) > maxACLField || len(a.Principal) > maxACLField || len(a.Host) > maxACLField:
		return fmt.Errorf("a field is longer than %d bytes", maxACLField)
	case !utf8.ValidString(a.Name + a.Principal + a.Host):
		return errors.New("a field is not UTF-8")
	case !typed || kind == "" || name == "":
		return fmt.Errorf("%q is not a principal: expected a form like User:anna", a.Principal)
	case a.Host == "":
		return errors.New("the host is empty")
	case a.Operation != OpAll && !slices.Contains(operations, a.Operation):
		return fmt.Errorf("there is no operation %q on resources of type %s", a.Operation, a.Resource)
	case a.Permission != PermissionAllow && a.Permission != PermissionDeny:
		return fmt.Errorf("%q is not a permission", a.Permission)
	}
	return nil
}

// maxACLField bounds the strings of an ACL in bytes.
const maxACLField = 32 << 10

// ACLSet holds the ACLs of one pattern. It is immutable.
type ACLSet struct {
	ACLPattern
	// Entries are sorted and distinct.
	Entries []ACLEntry `json:"entries"`
	// Copied are those of Entries that mirrors created, in the same order.
	Copied []CopiedACL `json:"copied,omitempty"`

	hash Hash
	// hashStates are the states of SHA-256 after every hashStride entries. A set from a snapshot has none.
	hashStates [][]byte
}

// ACLsChanged adds and removes ACLs of one pattern. Entries to add must not exist, and entries to remove must exist.
type ACLsChanged struct {
	ACLPattern
	Add    []ACLEntry `json:"add"`
	Remove []ACLEntry `json:"remove"`
	// MirrorID is the mirror that makes the change, zero for a user. It owns what it adds, and removes only what it owns (X11).
	MirrorID uuid.UUID `json:"mirrorId,omitzero"`
}

func (*ACLsChanged) Type() string  { return "AclsChanged" }
func (*ACLsChanged) Version() int  { return 1 }
func (e *ACLsChanged) Key() string { return e.ACLPattern.key() }

func (e *ACLsChanged) since() int32 {
	if !e.MirrorID.IsZero() {
		return MirrorVersion
	}
	return ACLVersion
}

func (e *ACLsChanged) appendFields(w *jsonWriter) {
	e.ACLPattern.append(w)
	objects(w, "add", e.Add, appendACLEntry)
	objects(w, "remove", e.Remove, appendACLEntry)
	if !e.MirrorID.IsZero() {
		w.uuid("mirrorId", e.MirrorID)
	}
}

func (p *ACLPattern) append(w *jsonWriter) {
	w.str("resource", string(p.Resource))
	w.str("pattern", string(p.Type))
	w.str("name", p.Name)
}

func appendACLEntry(w *jsonWriter, e *ACLEntry) {
	w.str("principal", e.Principal)
	w.str("host", e.Host)
	w.str("operation", string(e.Operation))
	w.str("permission", string(e.Permission))
}

func compareACLEntries(a, b ACLEntry) int {
	return cmp.Or(cmp.Compare(a.Principal, b.Principal), cmp.Compare(a.Host, b.Host), cmp.Compare(a.Operation, b.Operation),
		cmp.Compare(a.Permission, b.Permission))
}

func (e *ACLsChanged) apply(b *Batch) error {
	if len(e.Add)+len(e.Remove) == 0 {
		return errors.New("no ACL to add or remove")
	}
	key := []byte(e.key())
	old, had := b.acls.get(key)
	if err := b.checkMirrorACLs(e, old); err != nil {
		return err
	}
	if !had {
		old = &ACLSet{}
	}
	entries, unchanged, err := e.entriesAfter(old.Entries)
	if err != nil {
		return err
	}
	next := &ACLSet{ACLPattern: e.ACLPattern, Entries: entries, Copied: e.copiedAfter(old.Copied)}
	if len(entries) > 0 {
		next.rehash(old.hashStates[:min(len(old.hashStates), unchanged/hashStride)])
		b.acls.put(key, next)
	} else {
		b.acls.remove(key)
	}
	b.exchange(old.hash, next.hash)
	b.indexPrincipals(next, e.Remove)
	b.indexPrincipals(next, e.Add)
	b.tally.bytes.Access += e.Bytes()
	b.aclChanges = append(b.aclChanges, e)
	return nil
}

func (s *ACLSet) entity() record {
	return newRecord(s.key(), func(w *jsonWriter) {
		s.append(w)
		objects(w, "entries", s.Entries, appendACLEntry)
		if len(s.Copied) > 0 {
			objects(w, "copied", s.Copied, appendCopiedACL)
		}
	})
}

func (p *ACLPattern) key() string { return string(appendACLKey(nil, p.Resource, p.Type, p.Name)) }

func appendACLKey(b []byte, r ACLResource, t PatternType, name string) []byte {
	b = append(append(b, "acl/"...), r...)
	b = append(append(append(b, '/'), t...), '/')
	return append(b, name...)
}

// ACLs returns the ACLs of all patterns sorted by key.
func (im *Image) ACLs() iter.Seq[*ACLSet] { return walk(im.acls) }

// ACLsFor returns the ACLs whose pattern matches a resource.
func (im *Image) ACLsFor(r ACLResource, name string) iter.Seq[*ACLSet] {
	return func(yield func(*ACLSet) bool) {
		var scratch [128]byte // avoids an allocation: this is called for every topic of a request
		for _, literal := range [...]string{name, Wildcard} {
			if s, ok := im.acls.Get(appendACLKey(scratch[:0], r, PatternLiteral, literal)); ok && !yield(s) {
				return
			}
			if name == Wildcard {
				break
			}
		}
		im.acls.radix.Root().WalkPath(appendACLKey(scratch[:0], r, PatternPrefixed, name), func(_ []byte, s any) bool { return !yield(s.(*ACLSet)) })
	}
}

// ACLSet returns the ACLs of a pattern, or nil.
func (im *Image) ACLSet(p ACLPattern) *ACLSet {
	s, _ := im.acls.Get([]byte(p.key()))
	return s
}

// HasACL reports whether an ACL exists.
func (im *Image) HasACL(a ACL) bool {
	return im.ACLSet(a.ACLPattern).has(a.ACLEntry)
}

// Matches reports whether the pattern matches the name of a resource of its type.
func (p ACLPattern) Matches(name string) bool {
	if p.Type == PatternPrefixed {
		return strings.HasPrefix(name, p.Name)
	}
	return p.Name == name || p.Name == Wildcard
}

// ImageWithACLs returns an image that contains only ACLs, to decide with them outside a cluster.
func ImageWithACLs(acls []ACL) (*Image, error) {
	b := NewBatch(emptyImage)
	b.next.cluster = &Cluster{MetadataVersion: ACLVersion}
	var patterns []ACLPattern
	entries := map[ACLPattern][]ACLEntry{}
	for _, a := range acls {
		if entries[a.ACLPattern] == nil {
			patterns = append(patterns, a.ACLPattern)
		}
		entries[a.ACLPattern] = append(entries[a.ACLPattern], a.ACLEntry)
	}
	for i, p := range patterns {
		if err := b.Apply(int64(i), &ACLsChanged{ACLPattern: p, Add: entries[p]}); err != nil {
			return nil, err
		}
	}
	im, _ := b.Done()
	return im, nil
}

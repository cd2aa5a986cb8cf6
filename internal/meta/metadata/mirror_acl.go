package metadata

import (
	"fmt"
	"iter"
	"slices"
	"sort"

	"github.com/chronik-io/chronik/internal/uuid"
)

// CopiedACL is an entry of an ACLSet that a mirror created. Only that mirror may remove it again (X11).
type CopiedACL struct {
	ACLEntry
	MirrorID uuid.UUID `json:"mirrorId"`
}

// copiedBy returns the mirror that created an entry, zero if none did. The set may be nil.
func (s *ACLSet) copiedBy(e ACLEntry) uuid.UUID {
	if s != nil {
		if i, ok := findCopied(s.Copied, e); ok {
			return s.Copied[i].MirrorID
		}
	}
	return uuid.UUID{}
}

func findCopied(copied []CopiedACL, e ACLEntry) (int, bool) {
	return slices.BinarySearchFunc(copied, e, func(c CopiedACL, e ACLEntry) int { return compareACLEntries(c.ACLEntry, e) })
}

// ACLOwner returns the id of the mirror that created an ACL; zero if a user did, or if the ACL does not exist.
func (im *Image) ACLOwner(a ACL) uuid.UUID {
	s, _ := im.acls.Get([]byte(a.key()))
	return s.copiedBy(a.ACLEntry)
}

// MirrorACLs returns the existing ACLs that a mirror created, sorted.
func (im *Image) MirrorACLs(mirror uuid.UUID) iter.Seq[ACL] {
	return func(yield func(ACL) bool) {
		for s := range im.ACLs() {
			for _, c := range s.Copied {
				if c.MirrorID == mirror && !yield(ACL{s.ACLPattern, c.ACLEntry}) {
					return
				}
			}
		}
	}
}

// checkMirrorACLs checks a change by a mirror, given the ACLs of the pattern, which may be nil.
func (b *Batch) checkMirrorACLs(e *ACLsChanged, old *ACLSet) error {
	if e.MirrorID.IsZero() {
		return nil
	}
	if m := b.next.MirrorByID(e.MirrorID); m == nil || !m.CopiesACLs() {
		return fmt.Errorf("no mirror with id %s copies ACLs", e.MirrorID)
	}
	for _, x := range e.Remove {
		if old.copiedBy(x) != e.MirrorID {
			return fmt.Errorf("the mirror did not create the ACL %v", x)
		}
	}
	return nil
}

// copiedAfter returns ACLSet.Copied after the event, given that before it.
func (e *ACLsChanged) copiedAfter(old []CopiedACL) []CopiedACL {
	removed := map[int]bool{}
	for _, x := range e.Remove {
		if i, ok := findCopied(old, x); ok {
			removed[i] = true
		}
	}
	if len(removed) == 0 && e.MirrorID.IsZero() {
		return old
	}
	var copied []CopiedACL
	for i := range old {
		if !removed[i] {
			copied = append(copied, old[i])
		}
	}
	if !e.MirrorID.IsZero() {
		for _, x := range e.Add {
			copied = append(copied, CopiedACL{x, e.MirrorID})
		}
		slices.SortFunc(copied, func(a, b CopiedACL) int { return compareACLEntries(a.ACLEntry, b.ACLEntry) })
	}
	return copied
}

// TopicNames are sorted names of topics.
type TopicNames []string

// Matching returns the names that a pattern matches. The result shares its memory with n.
func (n TopicNames) Matching(p ACLPattern) TopicNames {
	if p.Resource != ACLTopic {
		return nil
	}
	if p.Type == PatternLiteral && p.Name == Wildcard {
		return n
	}
	from, _ := slices.BinarySearch(n, p.Name)
	return n[from : from+sort.Search(len(n)-from, func(i int) bool { return !p.Matches(n[from+i]) })]
}

// MovedTopics are the topics whose cut-over has begun, whichever mirror brought them. Their clients work here.
type MovedTopics struct{ TopicNames }

// MovedTopics visits all topics.
func (im *Image) MovedTopics() (moved MovedTopics) {
	for t := range im.ClientTopics() {
		if t.HasSourceName() && !t.AwaitsCutOver() {
			moved.TopicNames = append(moved.TopicNames, t.Name)
		}
	}
	return moved
}

// Hold reports whether no mirror may add an ACL, or remove it, because that concerns clients that have moved (X18).
func (m MovedTopics) Hold(a ACL, remove bool) bool {
	if a.Resource == ACLTopic {
		return len(m.Matching(a.ACLPattern)) > 0
	}
	return len(m.TopicNames) > 0 && (a.Permission == PermissionDeny) != remove
}

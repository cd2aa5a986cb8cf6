package metadata

import (
	"fmt"
	"iter"
	"slices"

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

// copiedAfter returns ACLSet.Copied after the event, given the ACLs of the pattern, which may be nil.
func (e *ACLsChanged) copiedAfter(old *ACLSet) []CopiedACL {
	var copied []CopiedACL
	if old != nil {
		copied = slices.Clone(old.Copied)
	}
	for _, x := range e.Remove {
		if i, ok := findCopied(copied, x); ok {
			copied = slices.Delete(copied, i, i+1)
		}
	}
	if !e.MirrorID.IsZero() {
		for _, x := range e.Add {
			i, _ := findCopied(copied, x)
			copied = slices.Insert(copied, i, CopiedACL{x, e.MirrorID})
		}
	}
	return copied
}

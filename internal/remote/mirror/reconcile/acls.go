package reconcile

import (
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// ACLs is a complete listing of the source's ACLs.
type ACLs struct {
	All []metadata.ACL
	// Authorizer is false if the source has none.
	Authorizer bool
}

// Concerns reports whether an ACL of the source is the mirror's business: it is on topics, groups or transactional ids, and does not
// merely allow something on one topic that the mirror leaves out.
func Concerns(m *metadata.Mirror, a metadata.ACL) bool {
	if allowsOnOneTopic(a) {
		return m.SelectsTopic(a.Name)
	}
	return a.Resource == metadata.ACLTopic || a.Resource == metadata.ACLGroup || a.Resource == metadata.ACLTransactionalID
}

func allowsOnOneTopic(a metadata.ACL) bool {
	return a.Resource == metadata.ACLTopic && a.Type == metadata.PatternLiteral && a.Name != metadata.Wildcard && a.Permission == metadata.PermissionAllow
}

func (p *Plan) planACLs(im *metadata.Image, m *metadata.Mirror, source *ACLs) {
	if !source.Authorizer { // no listing: one broker that has lost its authorizer must not remove every DENY here
		for range im.MirrorACLs(m.ID) {
			p.Report.differ("the source has no authorizer any more; the copied ACLs stay")
			break
		}
		return
	}
	listed := make(map[metadata.ACL]bool, len(source.All))
	for _, a := range source.All {
		if listed[a] {
			continue
		}
		if listed[a] = true; !Concerns(m, a) || im.HasACL(a) {
			continue
		}
		if reason := whyNotCopied(im, m, a); reason != "" {
			p.Report.SkipACL(a, reason)
		} else {
			p.AddACLs = append(p.AddACLs, a)
		}
	}
	for a := range im.MirrorACLs(m.ID) {
		switch {
		case listed[a]:
		case m.CopiesACLs():
			p.RemoveACLs = append(p.RemoveACLs, a)
		default:
			p.Report.differ("only here: " + Describe(a) + " (" + endedAtCutOver + ")")
		}
	}
	// X11: no prefix of the changes allows what neither the old nor the new ACLs allow.
	slices.SortStableFunc(p.AddACLs, func(a, b metadata.ACL) int { return denies(b) - denies(a) })
	slices.SortStableFunc(p.RemoveACLs, func(a, b metadata.ACL) int { return denies(a) - denies(b) })
}

func denies(a metadata.ACL) int {
	if a.Permission == metadata.PermissionDeny {
		return 1
	}
	return 0
}

const endedAtCutOver = "ACLs are not copied after the first cut-over"

// whyNotCopied returns "" for an ACL to add.
func whyNotCopied(im *metadata.Image, m *metadata.Mirror, a metadata.ACL) string {
	if err := a.Check(); err != nil {
		return err.Error()
	}
	if a.LocksOutWriters() && !slices.Contains(m.WriteDenies, a) {
		return "it locks producers out of the source, and would lock them out here"
	}
	if t := im.Topic(a.Name); allowsOnOneTopic(a) && t != nil && !owns(m, t) {
		return "it would open another topic with this name here"
	}
	if !m.CopiesACLs() {
		return endedAtCutOver
	}
	return ""
}

// Describe returns an ACL as printable text.
func Describe(a metadata.ACL) string {
	kind, host := string(a.Resource), ""
	if a.Type != metadata.PatternLiteral {
		kind = string(a.Type) + " " + kind
	}
	if a.Host != metadata.Wildcard {
		host = " from " + printable(a.Host)
	}
	return fmt.Sprintf("%s %s%s %s on %s %s", a.Permission, printable(a.Principal), host, a.Operation, kind, printable(a.Name))
}

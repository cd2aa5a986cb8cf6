package controller

import (
	"context"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	// maxMirrorACLs bounds the ACLs that one mirror creates.
	maxMirrorACLs = 100_000
	// mirrorACLBytes bounds the names, principals and hosts of the ACLs of one proposal, unless it has only one.
	mirrorACLBytes = 128 << 10
)

// SkippedACL is an ACL of the source that this cluster does not copy (X11).
type SkippedACL struct {
	metadata.ACL
	Reason string
}

// aclStep adds or removes one ACL.
type aclStep struct {
	metadata.ACL
	remove bool
}

// ChangeMirrorACLs adds and removes ACLs for a mirror (X11). It leaves alone those to add that exist, and those to remove that the mirror
// did not create. Many ACLs take several proposals, and DENY entries are added first and removed last. It refuses at the first change
// that concerns clients that have moved (X18), because the changes that follow rely on it.
func (ms *Mirrors) ChangeMirrorACLs(ctx context.Context, mirror uuid.UUID, add, remove []metadata.ACL) ([]SkippedACL, error) {
	im := ms.log.Image()
	m, err := aclCopier(im, mirror)
	if err != nil {
		return nil, err
	}
	var skipped []SkippedACL
	add = slices.DeleteFunc(slices.Clone(add), func(a metadata.ACL) bool {
		reason := whyNotCopied(m, &a)
		if reason != "" {
			skipped = append(skipped, SkippedACL{a, reason})
		}
		return reason != "" || im.HasACL(a)
	})
	remove = slices.DeleteFunc(slices.Clone(remove), func(a metadata.ACL) bool { return im.ACLOwner(a) != mirror })
	if n := len(slices.Collect(im.MirrorACLs(mirror))) + len(add) - len(remove); len(add) > 0 && n > maxMirrorACLs {
		return nil, refuse(ErrInvalidRequest, "Mirror %s would create %d ACLs (at most %d).", m.Name, n, maxMirrorACLs)
	}
	for steps := orderACLs(add, remove); len(steps) > 0; {
		n := fittingACLs(steps)
		if err := ms.propose(ctx, "change mirror acls", func(d *draft) error { return draftACLs(d, mirror, steps[:n]) }); err != nil {
			return nil, err
		}
		steps = steps[n:]
	}
	return skipped, nil
}

// aclCopier returns a mirror that still copies ACLs.
func aclCopier(im *metadata.Image, mirror uuid.UUID) (*metadata.Mirror, error) {
	m, err := mirrorByID(im, mirror)
	if err == nil && !m.CopiesACLs() {
		return nil, refuse(ErrMirrorState, "Mirror %s does not copy ACLs, or no longer does since its first cut-over.", m.Name)
	}
	return m, err
}

// whyNotCopied returns why a mirror must not copy an ACL, or "".
func whyNotCopied(m *metadata.Mirror, a *metadata.ACL) string {
	switch err := a.Check(); {
	case err != nil:
		return printableText(err.Error())
	case a.Resource != metadata.ACLTopic && a.Resource != metadata.ACLGroup && a.Resource != metadata.ACLTransactionalID:
		return fmt.Sprintf("ACLs on resources of type %s are not copied", a.Resource)
	case a.LocksOutWriters() && !followsLockOut(m, a):
		return "it was added after the mirror was created, and would lock out all writers here"
	}
	return ""
}

// followsLockOut reports whether a lock-out stands for one that the source had when the mirror was created. On topics it must name a
// single one (X20).
func followsLockOut(m *metadata.Mirror, a *metadata.ACL) bool {
	if a.Resource != metadata.ACLTopic {
		return slices.Contains(m.WriteDenies, *a)
	}
	return a.Type == metadata.PatternLiteral && a.Name != metadata.Wildcard && slices.ContainsFunc(m.WriteDenies, func(first metadata.ACL) bool {
		return first.Resource == a.Resource && first.ACLEntry == a.ACLEntry && first.Matches(a.Name)
	})
}

// orderACLs returns the steps without duplicates, in an order in which no client gets a permission that it has neither before nor
// afterwards (X11). ALLOW entries are added before others are removed, because a resource without ACLs may be open to everybody.
func orderACLs(add, remove []metadata.ACL) []aclStep {
	var steps []aclStep
	seen := map[metadata.ACL]bool{}
	take := func(acls []metadata.ACL, p metadata.Permission, remove bool) {
		for _, a := range acls {
			if a.Permission == p && !seen[a] {
				steps, seen[a] = append(steps, aclStep{a, remove}), true
			}
		}
	}
	take(add, metadata.PermissionDeny, false)
	take(add, metadata.PermissionAllow, false)
	take(remove, metadata.PermissionAllow, true)
	take(remove, metadata.PermissionDeny, true)
	return steps
}

// fittingACLs returns how many of the steps one proposal takes, at least one.
func fittingACLs(steps []aclStep) int {
	size := 0
	for i, s := range steps {
		if size += len(s.Name) + len(s.Principal) + len(s.Host); i == mirrorBatch || i > 0 && size > mirrorACLBytes {
			return i
		}
	}
	return len(steps)
}

// draftACLs drafts the steps, which concern distinct ACLs, with one event for each run of steps of the same pattern.
func draftACLs(d *draft, mirror uuid.UUID, steps []aclStep) error {
	im := d.image()
	if _, err := aclCopier(im, mirror); err != nil {
		return err
	}
	var events []metadata.Event
	var ev *metadata.ACLsChanged
	moved := im.MovedTopics()
	for _, s := range steps {
		if s.remove && im.ACLOwner(s.ACL) != mirror || !s.remove && im.HasACL(s.ACL) {
			continue // a user was faster
		}
		if moved.Hold(s.ACL, s.remove) {
			return refuse(ErrMirrorState, "A cut-over has begun since the ACLs were compared.")
		}
		if ev == nil || ev.ACLPattern != s.ACLPattern {
			ev = &metadata.ACLsChanged{ACLPattern: s.ACLPattern, MirrorID: mirror}
			events = append(events, ev)
		}
		if s.remove {
			ev.Remove = append(ev.Remove, s.ACLEntry)
		} else {
			ev.Add = append(ev.Add, s.ACLEntry)
		}
	}
	return d.addACLs(events...)
}

// removableByMirror reports whether a mirror has created an ACL and may still remove it.
func removableByMirror(im *metadata.Image, a metadata.ACL) bool {
	m := im.MirrorByID(im.ACLOwner(a))
	return m != nil && m.CopiesACLs()
}

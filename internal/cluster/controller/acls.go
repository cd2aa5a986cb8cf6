package controller

import (
	"context"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// Estimates of the size of removed ACLs in the log, in bytes. They leave room for escaped characters.
const (
	removalEntryBytes    = 90  // without principal and host
	removalEventBytes    = 200 // without the name and the entries
	maxRemovalEventBytes = metalog.MaxEntryBytes / 2
	maxRemovalBytes      = metalog.MaxGroupBytes / 4 * 3
)

// CreateACLs adds ACLs in one proposal. It succeeds for ACLs that already exist; one that a mirror has created then
// belongs to the user, and the mirror no longer removes it (X11). The results are in the order of the request.
// If some node lacks the memory for all new ACLs, none is added: some of them alone could allow too much.
func (c *Controller) CreateACLs(ctx context.Context, acls []metadata.ACL) ([]error, error) {
	results := make([]error, len(acls))
	var patterns []metadata.ACLPattern
	entries := map[metadata.ACLPattern][]metadata.ACLEntry{}
	seen := make(map[metadata.ACL]bool, len(acls))
	for i, a := range acls {
		if err := a.Check(); err != nil {
			results[i] = refuse(ErrInvalidRequest, "Invalid ACL: %s", err)
			continue
		}
		if entries[a.ACLPattern] == nil {
			patterns = append(patterns, a.ACLPattern)
		}
		if !seen[a] {
			seen[a] = true
			entries[a.ACLPattern] = append(entries[a.ACLPattern], a.ACLEntry)
		}
	}
	err := c.propose(ctx, "create acls", func(d *draft) error {
		im := d.image()
		if err := checkACLVersion(im); err != nil {
			return err
		}
		var events []metadata.Event
		for _, p := range patterns {
			if ev := aclCreation(im, p, entries[p]); len(ev.Add) > 0 {
				events = append(events, ev)
			}
		}
		return d.addACLs(events...)
	})
	if err != nil {
		return nil, err
	}
	return results, nil
}

// aclCreation returns the event after which distinct entries exist and belong to no mirror. It may be empty.
func aclCreation(im *metadata.Image, p metadata.ACLPattern, entries []metadata.ACLEntry) *metadata.ACLsChanged {
	ev := &metadata.ACLsChanged{ACLPattern: p}
	for _, e := range entries {
		switch a := (metadata.ACL{ACLPattern: p, ACLEntry: e}); {
		case !im.HasACL(a):
			ev.Add = append(ev.Add, e)
		case removableByMirror(im, a):
			ev.Remove = append(ev.Remove, e)
			ev.Add = append(ev.Add, e)
		}
	}
	return ev
}

// matchedACL is an ACL with the index of the first filter that matches it.
type matchedACL struct {
	metadata.ACL
	filter int
}

// DeleteACLs removes the ACLs that match at least one of the filters. It returns those that each filter
// matches; an ACL is listed for the first filter only. The matching does not hold up other proposals.
//
// More ACLs than fit into one proposal take several, and DENY entries go last. After an error, earlier
// proposals may have been committed.
func (c *Controller) DeleteACLs(ctx context.Context, filters []metadata.ACLFilter) ([][]metadata.ACL, error) {
	const what = "delete acls"
	im, err := c.latest(ctx, what)
	if err != nil {
		return nil, err
	}
	var matched []matchedACL
	for filter, a := range im.MatchACLs(filters) {
		matched = append(matched, matchedACL{a, filter})
	}
	if fittingRemovals(matched) < len(matched) {
		matched = denialsLast(matched)
	}
	results := make([][]metadata.ACL, len(filters))
	for {
		part := matched[:fittingRemovals(matched)]
		var removed []matchedACL
		err := c.propose(ctx, what, func(d *draft) error {
			if err := checkACLVersion(d.image()); err != nil {
				return err
			}
			removed = slices.DeleteFunc(slices.Clone(part), func(m matchedACL) bool { return !d.image().HasACL(m.ACL) })
			return d.add(aclRemovals(removed)...)
		})
		if err != nil {
			return nil, err
		}
		for _, m := range removed {
			results[m.filter] = append(results[m.filter], m.ACL)
		}
		matched = matched[len(part):]
		if len(matched) == 0 {
			return results, nil
		}
	}
}

func isDenial(e metadata.ACLEntry) bool { return e.Permission == metadata.PermissionDeny }

func denialsLast(all []matchedACL) []matchedACL {
	var allowing, denying []matchedACL
	for _, m := range all {
		if isDenial(m.ACLEntry) {
			denying = append(denying, m)
		} else {
			allowing = append(allowing, m)
		}
	}
	return append(allowing, denying...)
}

// fittingRemovals returns how many of the ACLs one proposal removes. It is 0 only if there are none.
func fittingRemovals(acls []matchedACL) int {
	size := 0
	for i, m := range acls {
		if i == 0 || m.ACLPattern != acls[i-1].ACLPattern {
			size += removalEventBytes + len(m.Name)
		}
		size += removalEntryBytes + len(m.Principal) + len(m.Host)
		if size > maxRemovalBytes && i > 0 {
			return i
		}
	}
	return len(acls)
}

// aclRemovals returns an event for each run of ACLs with the same pattern, and several for a long run.
func aclRemovals(acls []matchedACL) (events []metadata.Event) {
	var ev *metadata.ACLsChanged
	size := 0
	for _, m := range acls {
		if ev == nil || ev.ACLPattern != m.ACLPattern || size > maxRemovalEventBytes {
			ev = &metadata.ACLsChanged{ACLPattern: m.ACLPattern}
			events = append(events, ev)
			size = 0
		}
		ev.Remove = append(ev.Remove, m.ACLEntry)
		size += removalEntryBytes + len(m.Principal) + len(m.Host)
	}
	return events
}

func checkACLVersion(im *metadata.Image) error {
	if v := im.Cluster().MetadataVersion; v < metadata.ACLVersion {
		return refuse(metadata.ErrVersion, "ACLs are not available at metadata.version %d."+finalizeHint, v)
	}
	return nil
}

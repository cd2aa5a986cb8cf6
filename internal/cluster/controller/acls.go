package controller

import (
	"context"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// CreateACLs adds ACLs in one proposal. It succeeds for ACLs that already exist; one that a mirror has created then
// belongs to the user, and the mirror no longer removes it (X11). The results are in the order of the request.
func (c *Controller) CreateACLs(ctx context.Context, acls []metadata.ACL) ([]error, error) {
	var results []error
	err := c.propose(ctx, "create acls", func(d *draft) error {
		if err := checkACLVersion(d.image()); err != nil {
			return err
		}
		results = make([]error, len(acls))
		changes := map[metadata.ACLPattern]*metadata.ACLsChanged{}
		var order []metadata.ACLPattern
		for i, a := range acls {
			if err := a.Check(); err != nil {
				results[i] = refuse(ErrInvalidRequest, "Invalid ACL: %s", err)
				continue
			}
			ev := changes[a.ACLPattern]
			if ev == nil {
				ev = &metadata.ACLsChanged{ACLPattern: a.ACLPattern}
				changes[a.ACLPattern] = ev
				order = append(order, a.ACLPattern)
			}
			switch {
			case slices.Contains(ev.Add, a.ACLEntry):
			case !d.image().HasACL(a):
				ev.Add = append(ev.Add, a.ACLEntry)
			case removableByMirror(d.image(), a):
				ev.Remove, ev.Add = append(ev.Remove, a.ACLEntry), append(ev.Add, a.ACLEntry)
			}
		}
		for _, p := range order {
			if len(changes[p].Add) == 0 {
				continue
			}
			if err := d.add(changes[p]); err != nil {
				return err
			}
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return results, nil
}

// DeleteACLs removes the ACLs that match at least one of the filters, in one proposal. It returns those that each
// filter matches; an ACL is listed for the first filter only.
func (c *Controller) DeleteACLs(ctx context.Context, filters []func(metadata.ACL) bool) ([][]metadata.ACL, error) {
	var results [][]metadata.ACL
	err := c.propose(ctx, "delete acls", func(d *draft) error {
		if err := checkACLVersion(d.image()); err != nil {
			return err
		}
		results = make([][]metadata.ACL, len(filters))
		var changes []metadata.Event
		for set := range d.image().ACLs() {
			ev := &metadata.ACLsChanged{ACLPattern: set.ACLPattern}
			for _, e := range set.Entries {
				a := metadata.ACL{ACLPattern: set.ACLPattern, ACLEntry: e}
				if i := slices.IndexFunc(filters, func(matches func(metadata.ACL) bool) bool { return matches(a) }); i >= 0 {
					results[i] = append(results[i], a)
					ev.Remove = append(ev.Remove, e)
				}
			}
			if len(ev.Remove) > 0 {
				changes = append(changes, ev)
			}
		}
		return d.add(changes...)
	})
	if err != nil {
		return nil, err
	}
	return results, nil
}

func checkACLVersion(im *metadata.Image) error {
	if v := im.Cluster().MetadataVersion; v < metadata.ACLVersion {
		return refuse(metadata.ErrVersion, "ACLs are not available at metadata.version %d."+finalizeHint, v)
	}
	return nil
}

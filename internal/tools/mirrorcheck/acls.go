package mirrorcheck

import (
	"context"
	"errors"
	"math"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/reconcile"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// compareACLs checks that the source's ACLs on topics, groups and transactional ids exist here (X11).
func (c *check) compareACLs(ctx context.Context) {
	const subject = "acls"
	switch {
	case !c.Whole:
		return
	case !c.Mirror.ACLs:
		c.report.add(note(LeftOut, subject, "ACLs, because of --no-acls"))
		return
	}
	theirs, err := c.sides[source].acls(ctx, &c.selection)
	if err != nil && !errors.Is(err, metaclient.ErrNoAuthorizer) {
		c.report.add(unread(subject, source.wrap(err)))
	}
	if len(theirs) == 0 {
		return
	}
	ours, err := c.sides[here].acls(ctx, &c.selection)
	if errors.Is(err, metaclient.ErrNoAuthorizer) {
		ours, err = c.sides[here].storedACLs(ctx, theirs)
	}
	if err != nil {
		c.report.add(unread(subject, here.wrap(err)))
		return
	}
	for a := range theirs {
		switch {
		case ours[a]:
			c.report.ACLs++
		case a.LocksOutWriters():
			c.report.add(note(LeftOut, subject, "%s, which locks producers out of the source", metaclient.ACLText(a)))
		default:
			c.report.add(note(Differs, subject, "missing here: %s", metaclient.ACLText(a)))
		}
	}
	for a := range ours {
		if !theirs[a] {
			c.report.add(note(LeftOut, subject, "ACLs that only this cluster has"))
			break
		}
	}
}

// acls returns the ACLs that concern a mirror.
func (c *cluster) acls(ctx context.Context, m *metadata.Mirror) (map[metadata.ACL]bool, error) {
	var all []metadata.ACL
	err := c.retry(ctx, func(ctx context.Context) (err error) {
		all, err = c.ACLs(ctx)
		return err
	})
	if err != nil {
		return nil, err
	}
	set := map[metadata.ACL]bool{}
	for _, a := range all {
		if reconcile.Concerns(m, a) {
			set[a] = true
		}
	}
	return set, nil
}

// storedACLs returns those of some ACLs that a Chronik cluster has. Without an authorizer it keeps the copies, but does not list them.
func (c *cluster) storedACLs(ctx context.Context, wanted map[metadata.ACL]bool) (map[metadata.ACL]bool, error) {
	set := map[metadata.ACL]bool{}
	return set, c.retry(ctx, func(ctx context.Context) error {
		base, err := c.GetImage(ctx, math.MaxInt64)
		if err != nil {
			return err
		}
		for a := range wanted {
			if base.Image.HasACL(a) {
				set[a] = true
			}
		}
		return nil
	})
}

package mirrorcheck

import (
	"context"
	"errors"
	"maps"
	"math"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/reconcile"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// compareACLs checks that the source's ACLs on topics, groups and transactional ids exist here, and that the copied topics
// allow no more than on the source (X19).
func (c *check) compareACLs(ctx context.Context) {
	const subject = "acls"
	switch {
	case !c.Whole:
		return
	case !c.Mirror.ACLs:
		c.report.add(note(LeftOut, subject, "ACLs, because of --no-acls"))
		return
	}
	known := map[metadata.ACL]bool{} // what the mirror has judged itself
	for _, a := range c.Mirror.Access {
		if known[a.ACL] = true; a.State == chronikapi.AccessOpen {
			c.report.add(note(Differs, subject, "%s", a.Text))
		} else {
			c.report.add(note(LeftOut, subject, "%s", a.Text))
		}
	}
	theirs, err := c.sides[source].acls(ctx)
	if err != nil {
		if !errors.Is(err, metaclient.ErrNoAuthorizer) {
			c.report.add(unread(subject, source.wrap(err)))
		}
		return
	}
	ours, err := c.sides[here].acls(ctx)
	if errors.Is(err, metaclient.ErrNoAuthorizer) {
		ours, err = c.sides[here].storedACLs(ctx)
	}
	if err != nil {
		c.report.add(unread(subject, here.wrap(err)))
		return
	}
	copied := metadata.TopicNames(c.Mirror.TopicNames(func(t *health.MirrorTopic) bool { return !t.Writable() && t.State != chronikapi.MirrorClosing }))
	slices.Sort(copied)
	for _, a := range reconcile.Excess(copied, ours, theirs) {
		if !known[a] {
			c.report.add(note(Differs, subject, "only here: %s", metaclient.ACLText(a)))
		}
		known[a] = true
	}
	c.findMissingACLs(copied, ours, theirs, known)
}

// findMissingACLs counts the source's ACLs that are here, as they are or as literal entries on the copied topics (X18), and names the others.
func (c *check) findMissingACLs(copied metadata.TopicNames, ours, theirs []metadata.ACL, known map[metadata.ACL]bool) {
	const subject = "acls"
	has, explained := map[metadata.ACL]bool{}, maps.Clone(known)
	for _, a := range ours {
		has[a] = true
	}
	for _, a := range theirs {
		if explained[a] = true; !reconcile.Concerns(&c.selection, a) {
			continue
		}
		topics, literal, judged := copied.Matching(a.ACLPattern), 0, 0
		for _, topic := range topics {
			one := reconcile.On(topic, a)
			if explained[one] = true; has[one] {
				literal++
			} else if known[one] {
				judged++
			}
		}
		switch {
		case has[a] || literal > 0 && literal == len(topics):
			c.report.ACLs++
		case known[a] || judged > 0 && literal+judged == len(topics):
		case a.LocksOutWriters():
			c.report.add(note(LeftOut, subject, "%s, which locks producers out of the source", metaclient.ACLText(a)))
		case len(topics) == 0 && (a.Resource == metadata.ACLTopic || len(copied) == 0 && len(c.Mirror.Topics) > 0):
			c.report.add(note(LeftOut, subject, "ACLs of the source that concern no topic that is being copied"))
		default:
			c.report.add(note(Differs, subject, "missing here: %s", metaclient.ACLText(a)))
		}
	}
	if len(theirs) > 0 && slices.ContainsFunc(ours, func(a metadata.ACL) bool { return !explained[a] && reconcile.Concerns(&c.selection, a) }) {
		c.report.add(note(LeftOut, subject, "ACLs that only this cluster has"))
	}
}

func (c *cluster) acls(ctx context.Context) (all []metadata.ACL, err error) {
	err = c.retry(ctx, func(ctx context.Context) (err error) {
		all, err = c.ACLs(ctx)
		return err
	})
	return all, err
}

// storedACLs returns the ACLs of a Chronik cluster. Without an authorizer it keeps the copies, but does not list them.
func (c *cluster) storedACLs(ctx context.Context) (all []metadata.ACL, err error) {
	err = c.retry(ctx, func(ctx context.Context) error {
		base, err := c.GetImage(ctx, math.MaxInt64)
		if err != nil {
			return err
		}
		for set := range base.Image.ACLs() {
			for _, e := range set.Entries {
				all = append(all, metadata.ACL{ACLPattern: set.ACLPattern, ACLEntry: e})
			}
		}
		return nil
	})
	return all, err
}

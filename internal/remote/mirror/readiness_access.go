package mirror

import (
	"context"
	"fmt"
	"slices"
	"sort"
	"strings"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
	"github.com/chronik-io/chronik/internal/shellword"
)

// checkLocalAccess warns of the topics that clients could not use here (X22). here is this cluster, and planned has further ACLs that it will get.
func (d *Director) checkLocalAccess(topics []string, warnings *findings, here *metadata.Image, planned ...*metadata.Image) {
	closed := d.o.EnforcesACLs() && !d.o.OpenWithoutACL()
	checkNumericDenials(here, topics, warnings)
	for _, name := range topics {
		for _, a := range lockOuts(here, name) {
			resource := "topic/" + a.Name
			if a.Type == metadata.PatternPrefixed {
				resource += "*"
			}
			remove := fmt.Sprintf("chronikctl acl delete '*' %s %s", shellword.Quote(string(a.Operation)), shellword.Quote(resource))
			warnings.about(name, "a DENY on this cluster locks all producers out of %s; to lift it: "+remove)
		}
		allows := func(im *metadata.Image) bool { return hasAllow(im, name) }
		if closed && !allows(here) && !slices.ContainsFunc(planned, allows) {
			warnings.about(name, "no ACL here allows access to %s, so only super users have it; if the source relies on "+config.AllowWithoutACL+
				", create ACLs before the clients move")
		}
	}
}

// lockOuts returns the ACLs that keep all producers out of a topic.
func lockOuts(im *metadata.Image, topic string) (all []metadata.ACL) {
	for set := range im.ACLsFor(metadata.ACLTopic, topic) {
		for _, e := range set.Entries {
			if a := (metadata.ACL{ACLPattern: set.ACLPattern, ACLEntry: e}); a.LocksOutWriters() {
				all = append(all, a)
			}
		}
	}
	return all
}

func hasAllow(im *metadata.Image, topic string) bool {
	for set := range im.ACLsFor(metadata.ACLTopic, topic) {
		if slices.ContainsFunc(set.Entries, func(e metadata.ACLEntry) bool { return e.Permission == metadata.PermissionAllow }) {
			return true
		}
	}
	return false
}

// checkPlannedAccess is checkLocalAccess for a mirror that does not exist yet, and would copy these ACLs.
func (k *check) checkPlannedAccess(listing source.Cluster, copied []metadata.ACL) {
	var names []string
	for _, t := range listing.Topics {
		if !t.Internal && k.wanted.SelectsTopic(t.Name) && k.im.Topic(t.Name) == nil {
			names = append(names, t.Name)
		}
	}
	var distinct []metadata.ACL
	seen := map[metadata.ACL]bool{}
	for _, a := range copied {
		if !seen[a] {
			seen[a], distinct = true, append(distinct, a)
		}
	}
	planned, err := metadata.ImageWithACLs(distinct)
	if err != nil {
		k.warnings.add("cannot check which topics clients may use here: %v", err)
		return
	}
	k.checkLocalAccess(names, &k.warnings, k.im, planned)
}

// missingUsers returns the sorted names of those who have a password on the source or are allowed something by the ACLs, and have no
// password here. The mirror's own login needs none.
func missingUsers(im *metadata.Image, onSource []string, acls []metadata.ACL, own string) []string {
	users := slices.Clone(onSource)
	for _, a := range acls {
		// A name with = is the subject of a certificate.
		if name, ok := strings.CutPrefix(a.Principal, "User:"); ok && a.Permission == metadata.PermissionAllow && !strings.Contains(name, "=") {
			users = append(users, name)
		}
	}
	users = slices.DeleteFunc(users, func(name string) bool {
		return name == own || name == metadata.Wildcard || name == "ANONYMOUS" || im.User(name) != nil
	})
	slices.Sort(users)
	return slices.Compact(users)
}

// sourceUsers are the users that had a password on the source when it last said so, and why it has not since.
type sourceUsers struct {
	names []string
	err   error
}

// readUsers asks the source for its users. One without this request has none.
func (w *watch) readUsers(ctx context.Context) {
	if !w.needsSource() {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	names, err := w.client().Users(ctx)
	w.observe(func(o *observations) {
		if err == nil || source.KindOf(err) == source.Unsupported {
			o.users = sourceUsers{names: names}
		} else {
			o.users.err = err
		}
	})
}

// judgeUsers warns of the users that cannot log in here, except those who use only other topics.
func (w *watch) judgeUsers(im *metadata.Image, topics []string, warnings *findings) {
	users := w.observed().users
	if users.err != nil {
		warnings.add("the source's users are unknown, so some may lack a password here: %v", users.err)
	}
	var others map[string]bool
	if acls := w.reconciler.listed.Load(); acls != nil {
		others = usersOfOtherTopics(*acls, topics)
	}
	for _, name := range missingUsers(im, users.names, slices.Collect(im.MirrorACLs(w.id)), w.client().Login().User) {
		if !others["User:"+name] {
			warnings.about(name, "users of the source have no password here: %s")
		}
	}
}

// usersOfOtherTopics returns the principals whom the source's ACLs allow some topic, but none of these. It returns none if one of these
// may be open to everybody.
func usersOfOtherTopics(acls []metadata.ACL, topics []string) map[string]bool {
	topics = slices.Sorted(slices.Values(topics))
	others, ours, granted := map[string]bool{}, map[string]bool{}, map[metadata.ACLPattern]bool{}
	for _, a := range acls {
		if a.Resource != metadata.ACLTopic || a.Permission != metadata.PermissionAllow {
			continue
		}
		if len(matching(a.ACLPattern, topics)) > 0 {
			ours[a.Principal], granted[a.ACLPattern] = true, true
		}
		others[a.Principal] = !ours[a.Principal]
	}
	closed := map[string]bool{}
	for p := range granted {
		for _, name := range matching(p, topics) {
			closed[name] = true
		}
	}
	if ours["User:"+metadata.Wildcard] || len(closed) < len(topics) {
		return nil
	}
	return others
}

// matching returns those of the sorted names that a pattern matches.
func matching(p metadata.ACLPattern, names []string) []string {
	if p.Type == metadata.PatternLiteral && p.Name == metadata.Wildcard {
		return names
	}
	first, _ := slices.BinarySearch(names, p.Name)
	names = names[first:]
	return names[:sort.Search(len(names), func(i int) bool { return !p.Matches(names[i]) })]
}

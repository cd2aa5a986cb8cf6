package mirror

import (
	"context"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/reconcile"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
)

// maxGuesses is the number of names with which the login's view of topics is tested.
const maxGuesses = 3000

// checkAccess checks ACLs and users, and what the login cannot see. It returns the ACLs that are not copied.
func (k *check) checkAccess(ctx context.Context, listing source.Cluster) reconcile.Report {
	acls, authorizer, err := k.client.ACLs(ctx)
	if source.KindOf(err) == source.Denied {
		k.warnings.add("the mirror's login lacks Describe on the source's cluster, so groups that it may not describe are left out unnoticed")
	}
	if err != nil && k.wanted.ACLs {
		k.obstacles.add("cannot list ACLs (--no-acls does without them): %v", err)
	}
	if authorizer || err != nil {
		k.checkHidden(ctx, listing, acls)
	}
	var copied []metadata.ACL
	var report reconcile.Report
	if err == nil && k.wanted.ACLs {
		copied, report = k.checkACLs(listing, acls, authorizer)
	}
	if err == nil || !k.wanted.ACLs {
		k.report.ACLs = int64(len(copied))
	}
	if len(acls) > 0 && !k.o.EnforcesACLs() {
		k.warnings.add("the source has ACLs, but this cluster enforces none: every client here can read the copy; see chronikctl cluster security enable --help")
	} else if authorizer && k.o.OpenWithoutACL() {
		k.warnings.add("%s is set here: every client can read copied topics that have no ACL, which the source may keep closed", config.AllowWithoutACL)
	}
	k.findUsers(ctx, copied)
	k.checkPlannedAccess(listing, copied)
	return report
}

// checkACLs returns the ACLs that this cluster has after the copy, and the others.
func (k *check) checkACLs(listing source.Cluster, acls []metadata.ACL, authorizer bool) (copied []metadata.ACL, _ reconcile.Report) {
	m, own, elsewhere := *k.wanted, "User:"+k.client.Login().User, 0
	m.WriteDenies = nil
	var topics []string
	for _, t := range listing.Topics {
		if !t.Internal && reconcile.Wanted(k.im, &m, t.Name) {
			topics = append(topics, t.Name)
		}
	}
	for _, a := range acls {
		// The lock-outs of other teams' topics must not use up the limit.
		foreign := a == reconcile.On(a.Name, a) && a.Name != metadata.Wildcard && !reconcile.Wanted(k.im, &m, a.Name)
		if reconcile.Concerns(&m, a) && a.LocksOutWriters() && a.Check() == nil && !foreign {
			m.WriteDenies = append(m.WriteDenies, a)
		}
		if reconcile.Concerns(&m, a) && k.im.HasACL(a) {
			copied = append(copied, a)
		}
		if a.Resource == metadata.ACLCluster && a.Principal != own {
			elsewhere++
		}
	}
	if elsewhere > 0 {
		k.warnings.add("ACLs on the cluster itself are not copied; the source has %s of that kind", plural(elsewhere, "ACL"))
	}
	k.report.Mirror.WriteDenies = m.WriteDenies
	plan := reconcile.PlanACLs(k.im, &m, &reconcile.ACLs{All: acls, Authorizer: authorizer, OpenHere: k.o.OpenWithoutACL()}, topics)
	for _, a := range plan.AddACLs {
		if a.LocksOutWriters() {
			k.warnings.about(reconcile.Describe(a), "ACLs that keep all producers out are copied, and will keep them out here: %s")
		}
	}
	for _, d := range plan.Report.Access {
		k.warnings.about(d.Text, "access here will differ from the source's: %s")
	}
	k.checkReach(plan.AddACLs)
	return append(copied, plan.AddACLs...), plan.Report
}

// checkReach names the topics of this cluster to which ACLs of the source would apply. They were not written for them.
func (k *check) checkReach(added []metadata.ACL) {
	patterns := map[metadata.ACLPattern]bool{}
	for _, a := range added {
		patterns[a.ACLPattern] = true
	}
	has := func(kind metadata.PatternType, name string) bool {
		return patterns[metadata.ACLPattern{Resource: metadata.ACLTopic, Type: kind, Name: name}]
	}
	for t := range k.im.ClientTopics() {
		reached := has(metadata.PatternLiteral, t.Name) || has(metadata.PatternLiteral, metadata.Wildcard)
		for n := len(t.Name); n > 0 && !reached; n-- {
			reached = has(metadata.PatternPrefixed, t.Name[:n])
		}
		if reached && !t.Internal {
			k.warnings.about(t.Name, "the source's ACLs also allow or deny access to topics that are here already: %s; --no-acls avoids that")
		}
	}
}

// checkHidden warns of topics that the listing may lack. The source denies a name whether or not a topic has it, so names that the
// patterns and the ACLs suggest show where the login cannot look.
func (k *check) checkHidden(ctx context.Context, listing source.Cluster, acls []metadata.ACL) {
	const other = "chronik-mirror-check"
	guesses := map[string]string{other: "*"} // for each name, what it stands for
	for _, p := range k.wanted.Topics {
		guesses[strings.NewReplacer("*", other, "?", "x").Replace(p)] = p
	}
	for _, a := range acls {
		switch {
		case a.Resource != metadata.ACLTopic || len(guesses) >= maxGuesses:
		case a.Type == metadata.PatternPrefixed:
			guesses[a.Name+other] = a.Name + "*"
		default:
			guesses[a.Name] = a.Name
		}
	}
	var names []string
	for name := range guesses {
		if _, listed := listing.Topic(name); !listed && metadata.CheckTopicName(name) == nil && k.wanted.SelectsTopic(name) {
			names = append(names, name)
		}
	}
	answer, err := k.client.Topics(ctx, names)
	if err != nil {
		k.obstacles.add("cannot read the topics of the source: %v", err)
	}
	for _, t := range answer.Topics {
		switch {
		case source.KindOf(t.Err) != source.Denied:
		case slices.Contains(k.wanted.Topics, t.Name):
			k.failed(t.Name, t.Err)
		default:
			k.warnings.about(guesses[t.Name], "the source hides topics that the mirror's login may not describe, and these are left out unnoticed: allow it Describe on topic %s")
		}
	}
}

// findUsers lists the users that need a password here. The mirror's own login needs none.
func (k *check) findUsers(ctx context.Context, acls []metadata.ACL) {
	users, err := k.client.Users(ctx)
	if err != nil && source.KindOf(err) != source.Unsupported { // a source without this request has no such users
		k.warnings.add("passwords cannot be copied, and the source's users are unknown: %v", err)
	}
	if users = missingUsers(k.im, users, acls, k.client.Login().User); len(users) > maxUsers {
		k.warnings.add("%d more users need a password here", len(users)-maxUsers)
		users = users[:maxUsers]
	}
	for _, name := range users {
		k.report.Users = append(k.report.Users, source.Printable(name))
	}
}

package reconcile

import (
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// ACLs is a complete listing of the source's ACLs.
type ACLs struct {
	All []metadata.ACL
	// Authorizer is false if the source has none.
	Authorizer bool
	// OpenHere is set if this cluster lets everybody use a resource that has no ACL.
	OpenHere bool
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

// maxAdded bounds Plan.AddACLs. It is more than the controller accepts, so a plan that reaches it is refused as a whole.
const maxAdded = 200_000

// aclPlanner applies X18 to X20 to one listing. It uses no memory of earlier ones.
type aclPlanner struct {
	*Plan
	im     *metadata.Image
	m      *metadata.Mirror
	open   bool
	theirs aclIndex
	// copied are the mirror's topics before their cut-over, with those that the plan creates.
	copied  metadata.TopicNames
	moved   metadata.MovedTopics
	copying map[uuid.UUID]bool // the mirrors that have such topics

	decided     map[metadata.ACL]bool // added, removed or reported
	unprotected map[string]bool       // topics that lack a restriction of the source
	unaccepted  int
}

// PlanACLs plans only the ACLs, for a mirror that is about to create the named topics.
func PlanACLs(im *metadata.Image, m *metadata.Mirror, source *ACLs, topics []string) Plan {
	var p Plan
	for _, name := range topics {
		p.Create = append(p.Create, NewTopic{Name: name})
	}
	p.planACLs(im, m, source)
	return p
}

// Postpone keeps a plan from creating topics. Without their DENY entries, an ALLOW for a prefix or for all topics would open them (X18).
func (p *Plan) Postpone(reason string) {
	for _, t := range p.Create {
		p.Report.Skip(t.Name, "", reason)
	}
	p.Create = nil
}

func (p *Plan) planACLs(im *metadata.Image, m *metadata.Mirror, source *ACLs) {
	if !source.Authorizer { // no listing: one broker that has lost its authorizer must not remove every DENY here
		for range im.MirrorACLs(m.ID) {
			p.Report.differ("the source has no authorizer any more; the copied ACLs stay")
			p.Postpone("it is created when the source has an authorizer again")
			break
		}
		return
	}
	k := &aclPlanner{Plan: p, im: im, m: m, open: source.OpenHere, theirs: indexOf(source.All), moved: im.MovedTopics(),
		copying: map[uuid.UUID]bool{}, decided: map[metadata.ACL]bool{}, unprotected: map[string]bool{}}
	k.findTopics()
	if len(k.copied) == 0 && m.CutOverMs != 0 {
		return
	}
	for _, a := range source.All {
		if Concerns(m, a) && !im.HasACL(a) {
			k.added(a)
		}
	}
	k.findRemoved()
	for _, a := range excess(k.copied, k.after(), k.theirs) {
		k.hold(Difference{ACL: a, Remove: true, ByHand: im.ACLOwner(a).IsZero()}, "it allows more than the source does")
	}
	p.Create = slices.DeleteFunc(p.Create, func(t NewTopic) bool {
		if k.unprotected[t.Name] {
			p.Report.Skip(t.Name, "", "it is created when the ACLs that protect it on the source exist here")
		}
		return k.unprotected[t.Name]
	})
	// X11: no prefix of the changes allows what neither the old nor the new ACLs allow.
	slices.SortStableFunc(p.AddACLs, func(a, b metadata.ACL) int { return denies(b) - denies(a) })
	slices.SortStableFunc(p.RemoveACLs, func(a, b metadata.ACL) int { return denies(a) - denies(b) })
}

func (k *aclPlanner) findTopics() {
	for t := range k.im.ClientTopics() {
		if !t.HasSourceName() {
			continue
		}
		if t.AwaitsCutOver() {
			k.copying[t.Mirror.MirrorID] = true
		}
		if t.AwaitsCutOver() && owns(k.m, t) {
			k.copied = append(k.copied, t.Name)
		}
		if owns(k.m, t) && len(k.theirs.on(t.Name)) == 0 {
			k.Report.WithoutACL = append(k.Report.WithoutACL, t.Name)
		}
	}
	for _, t := range k.Create {
		k.copied = append(k.copied, t.Name)
	}
	slices.Sort(k.copied)
}

// The reasons why a change of the source is held.
const (
	frozen     = "ACLs are not copied after a first cut-over before metadata.version 5"
	affects    = "the change could stop clients that have moved"
	locksOut   = "it locks producers out of the source, and would lock them out here"
	otherOwner = "another mirror has copied it"
)

// added decides on an ACL that only the source has.
func (k *aclPlanner) added(a metadata.ACL) {
	if err := a.Check(); err != nil {
		k.Report.SkipACL(a, err.Error())
		return
	}
	onTopic, held := a.Resource == metadata.ACLTopic, k.moved.Hold(a, false)
	switch {
	case k.lateLockOut(a):
		if onTopic && len(k.copied.Matching(a.ACLPattern)) == 0 {
			return
		}
		if a.Operation == metadata.OpWrite {
			k.Report.SkipACL(a, locksOut)
		} else if !onTopic || slices.ContainsFunc(k.copied.Matching(a.ACLPattern), func(name string) bool { return !k.im.HasACL(On(name, a)) }) {
			k.hold(Difference{ACL: a}, locksOut) // it also keeps readers out, so it is not exempt (X19)
		}
	case onTopic && (held || a.LocksOutWriters()):
		for _, name := range k.copied.Matching(a.ACLPattern) {
			k.add(On(name, a))
		}
	case held || !onTopic && k.closes(a):
		k.hold(Difference{ACL: a}, affects)
	case allowsOnOneTopic(a) && k.im.Topic(a.Name) != nil && !owns(k.m, k.im.Topic(a.Name)):
		k.Report.SkipACL(a, "it would open another topic with this name here")
	default:
		k.add(a)
	}
}

// On returns the entry of an ACL as a literal ACL on one topic.
func On(topic string, a metadata.ACL) metadata.ACL {
	return metadata.ACL{ACLPattern: metadata.ACLPattern{Resource: metadata.ACLTopic, Type: metadata.PatternLiteral, Name: topic}, ACLEntry: a.ACLEntry}
}

func (k *aclPlanner) lateLockOut(a metadata.ACL) bool {
	return a.LocksOutWriters() && !slices.Contains(k.m.WriteDenies, a)
}

// closes reports whether an ACL would be the first on a group or transactional id that clients of moved topics may be using.
func (k *aclPlanner) closes(a metadata.ACL) bool {
	if !k.open || len(k.moved.TopicNames) == 0 {
		return false
	}
	for set := range k.im.ACLsFor(a.Resource, a.Name) {
		if covers(set.ACLPattern, a.ACLPattern) {
			return false
		}
	}
	return true
}

func (k *aclPlanner) add(a metadata.ACL) {
	switch {
	case k.im.HasACL(a) || len(k.AddACLs) == maxAdded:
	case !k.m.CopiesACLs():
		for _, name := range k.copied.Matching(a.ACLPattern) {
			if a.Permission == metadata.PermissionDeny || k.open && !hasACLs(k.im, name) {
				k.unprotected[name] = true
			}
		}
		k.hold(Difference{ACL: a}, frozen)
	case !k.decided[a]:
		k.AddACLs, k.decided[a] = append(k.AddACLs, a), true
	}
}

func hasACLs(im *metadata.Image, topic string) bool {
	for range im.ACLsFor(metadata.ACLTopic, topic) {
		return true
	}
	return false
}

// findRemoved decides on the ACLs that mirrors have copied from this source, and that it no longer has.
func (k *aclPlanner) findRemoved() {
	var gone, stay []metadata.ACL
	for set := range k.im.ACLs() {
		for _, c := range set.Copied {
			a, owner := metadata.ACL{ACLPattern: set.ACLPattern, ACLEntry: c.ACLEntry}, k.im.MirrorByID(c.MirrorID)
			own, reason := c.MirrorID == k.m.ID, ""
			switch {
			case k.wanted(a), !own && (owner == nil || owner.SourceClusterID != k.m.SourceClusterID):
				continue
			case k.moved.Hold(a, true):
				reason = affects
			case own && k.m.CopiesACLs():
				gone = append(gone, a)
				continue
			case own:
				reason = frozen
			case owner.CopiesACLs() && (owner.CutOverMs == 0 || k.copying[owner.ID]): // it removes the ACL in its next pass
				if a.Permission == metadata.PermissionAllow {
					stay = append(stay, a)
				}
				continue
			default:
				reason = otherOwner
			}
			if k.hold(Difference{ACL: a, Remove: true}, reason) && a.Permission == metadata.PermissionAllow {
				stay = append(stay, a)
			}
		}
	}
	for _, a := range gone {
		if a.Permission == metadata.PermissionDeny && slices.ContainsFunc(stay, func(allow metadata.ACL) bool { return limits(a, allow) }) {
			k.hold(Difference{ACL: a, Remove: true}, "it limits an ALLOW that is held")
		} else {
			k.RemoveACLs, k.decided[a] = append(k.RemoveACLs, a), true
		}
	}
}

// wanted reports whether the source has an ACL, or a pattern that is not here and for which it may stand.
func (k *aclPlanner) wanted(a metadata.ACL) bool {
	if a.Resource != metadata.ACLTopic || a.Type != metadata.PatternLiteral {
		return slices.Contains(k.theirs[a.ACLPattern], a.ACLEntry)
	}
	return slices.ContainsFunc(k.theirs.on(a.Name), func(b metadata.ACL) bool {
		exempt := k.lateLockOut(b) && b.Operation == metadata.OpWrite // one of all operations also keeps readers out
		return b == a || b.ACLEntry == a.ACLEntry && covers(b.ACLPattern, a.ACLPattern) && !exempt && !k.im.HasACL(b)
	})
}

// after returns the ACLs that this cluster has when the plan is applied.
func (k *aclPlanner) after() aclIndex {
	x, removed := indexOf(k.AddACLs), map[metadata.ACL]bool{}
	for _, a := range k.RemoveACLs {
		removed[a] = true
	}
	for set := range k.im.ACLs() {
		for _, e := range set.Entries {
			if !removed[metadata.ACL{ACLPattern: set.ACLPattern, ACLEntry: e}] {
				x[set.ACLPattern] = append(x[set.ACLPattern], e)
			}
		}
	}
	return x
}

// hold reports a difference (X19), and returns false if it is on topics, none of which is copied.
func (k *aclPlanner) hold(d Difference, reason string) bool {
	if d.Resource == metadata.ACLTopic && len(k.copied.Matching(d.ACLPattern)) == 0 {
		return false
	}
	if k.decided[d.ACL] {
		return true
	}
	if d.Text = "only on the source: "; d.Remove {
		d.Text = "only here: "
	}
	d.Text += Describe(d.ACL) + " (" + reason + ")"
	if !k.m.Accepts(d.Text) { // accepted differences must not crowd out others
		if k.unaccepted++; k.unaccepted > MaxListed {
			k.Report.Unlisted++
			return true
		}
	}
	k.Report.Access, k.decided[d.ACL] = append(k.Report.Access, d), true
	return true
}

func denies(a metadata.ACL) int {
	if a.Permission == metadata.PermissionDeny {
		return 1
	}
	return 0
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

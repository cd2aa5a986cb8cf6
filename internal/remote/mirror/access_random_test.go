package mirror

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/reconcile"
	"github.com/chronik-io/chronik/internal/security/authz"
	"github.com/chronik-io/chronik/internal/testkit/mutation"
	"github.com/chronik-io/chronik/internal/uuid"
)

// teams is a source whose ACLs change at random while two mirrors move its topics. The real authorizer judges the access on both sides.
type teams struct {
	t       *testing.T
	rng     *rand.Rand
	ctrl    *controller.Controller
	judge   authz.Authorizer
	topics  []string // of the source; the first letter is the team
	acls    []metadata.ACL
	mirrors map[string]*team
	errs    []error
}

// team is one mirror, with what its controller remembers.
type team struct {
	*reconciler
	first  []metadata.ACL // the source's ACLs at its creation
	access []reconcile.Difference
}

func oneOf[T any](w *teams, all ...T) T { return all[w.rng.IntN(len(all))] }

func (w *teams) failf(format string, args ...any) {
	w.errs = append(w.errs, fmt.Errorf(format, args...))
}

func (w *teams) randomACL() metadata.ACL {
	const topic, group, literal, prefixed = metadata.ACLTopic, metadata.ACLGroup, metadata.PatternLiteral, metadata.PatternPrefixed
	pattern := func(r metadata.ACLResource, kind metadata.PatternType, name string) metadata.ACLPattern {
		return metadata.ACLPattern{Resource: r, Type: kind, Name: name}
	}
	one := pattern(topic, literal, oneOf(w, w.topics...))
	a := metadata.ACL{ACLPattern: oneOf(w, one, one, pattern(topic, prefixed, oneOf(w, "a", "b")), pattern(topic, literal, "*"),
		oneOf(w, pattern(group, literal, "g1"), pattern(group, prefixed, "g"), pattern(group, literal, "*"))),
		ACLEntry: metadata.ACLEntry{Principal: oneOf(w, "User:anna", "User:*"), Host: oneOf(w, "*", "*", "*", "192.0.2.1"),
			Operation: oneOf(w, metadata.OpRead, metadata.OpWrite, metadata.OpAll), Permission: oneOf(w, metadata.PermissionAllow, metadata.PermissionDeny)}}
	if a.Check() != nil { // groups have no Write
		a.Operation = metadata.OpRead
	}
	return a
}

// each calls f for each kind of request, with the decisions of two sets of ACLs.
func (w *teams) each(r metadata.ACLResource, name string, x, y *metadata.Image, f func(what string, x, y authz.Decision)) {
	for _, c := range []authz.Client{{Principal: "User:anna", Host: "192.0.2.1"}, {Principal: "User:anna", Host: "192.0.2.2"},
		{Principal: "User:ben", Host: "192.0.2.1"}, {Principal: "User:ben", Host: "192.0.2.2"}} {
		for _, op := range []metadata.ACLOperation{metadata.OpRead, metadata.OpWrite, metadata.OpDescribe, metadata.OpDelete} {
			resource := authz.Resource{Type: r, Name: name}
			if dx, dy := w.judge.Decide(x, c, op, resource), w.judge.Decide(y, c, op, resource); dx.Allowed != dy.Allowed {
				f(fmt.Sprint(c.Principal, " from ", c.Host, " ", op, " ", name), dx, dy)
			}
		}
	}
}

func isLockOut(a metadata.ACL) bool {
	return a.Principal == "User:*" && a.Host == "*" && a.Permission == metadata.PermissionDeny && a.Operation != metadata.OpRead
}

func (m *team) late(a metadata.ACL) bool { return isLockOut(a) && !slices.Contains(m.first, a) }

func (w *teams) create(name string) {
	denies := slices.DeleteFunc(slices.Clone(w.acls), func(a metadata.ACL) bool { return !isLockOut(a) })
	m := must(w.ctrl.Mirrors.CreateMirror(w.t.Context(), metadata.Mirror{Name: name, Bootstrap: []string{"source:9092"}, SourceClusterID: "there",
		Topics: []string{name + "*"}, ACLs: true, WriteDenies: denies}, false))
	w.mirrors[name] = &team{reconciler: &reconciler{o: &Options{Controller: w.ctrl.Mirrors}, mirror: m.ID}, first: slices.Clone(w.acls)}
}

func (w *teams) promote() {
	if t := w.ctrl.Image().Topic(oneOf(w, w.topics...)); t != nil && t.AwaitsCutOver() {
		must(w.ctrl.Mirrors.CloseMirrorTopics(w.t.Context(), []uuid.UUID{t.ID}, metadata.CutOverPromote))
	}
}

func (w *teams) moved(im *metadata.Image) []string {
	return slices.DeleteFunc(slices.Clone(w.topics), func(name string) bool { return im.Topic(name) == nil || im.Topic(name).AwaitsCutOver() })
}

// pass is a pass of X11. A cut-over may begin between its plan and its proposals.
func (w *teams) pass(m *team) {
	ctx, planned := w.t.Context(), w.ctrl.Image()
	mirror, snapshot := planned.MirrorByID(m.mirror), reconcile.Snapshot{}
	if w.rng.IntN(10) == 0 { // the listing fails
		if plan := m.state.Plan(0, planned, mirror, snapshot); reconcile.Copies(planned, mirror) && !slices.Equal(plan.Report.Access, m.access) {
			w.failf("a failed listing has changed the findings")
		}
		return
	}
	for _, name := range slices.Sorted(slices.Values(w.topics)) {
		snapshot.Topics = append(snapshot.Topics, reconcile.Topic{Name: name, Epochs: []int32{0},
			Values: map[string]string{"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1"}})
	}
	snapshot.ACLs = &reconcile.ACLs{All: w.acls, Authorizer: true, OpenHere: w.judge.OpenWithoutACL}
	plan := m.state.Plan(0, planned, mirror, snapshot)
	if m.access = plan.Report.Access; w.rng.IntN(6) == 0 {
		w.promote()
	}
	before := w.ctrl.Image()
	err := m.changeACLs(ctx, mirror, &plan)
	if err == nil {
		err = m.createTopics(ctx, mirror, &plan)
	}
	if err != nil && (before.Offset() == planned.Offset() || !errors.Is(err, controller.ErrMirrorState)) {
		w.failf("the pass fails: %v", err)
	}
	w.checkMoved(planned, before)
	if err == nil && before.Offset() == planned.Offset() {
		w.checkCopied(m, before)
	}
	for _, a := range slices.Collect(w.ctrl.Image().MirrorACLs(m.mirror)) {
		if isLockOut(a) && a.Resource == metadata.ACLTopic && (a.Type != metadata.PatternLiteral || !mirror.SelectsTopic(a.Name) ||
			!slices.ContainsFunc(m.first, func(f metadata.ACL) bool { return f.ACLEntry == a.ACLEntry && f.Matches(a.Name) })) {
			w.failf("a lock-out has spread: %s", reconcile.Describe(a))
		}
	}
}

// checkMoved checks that a pass has taken nothing from the clients that have moved.
func (w *teams) checkMoved(planned, before *metadata.Image) {
	now := w.ctrl.Image()
	for _, topic := range w.moved(before) {
		w.each(metadata.ACLTopic, topic, before, now, func(what string, _, _ authz.Decision) { w.failf("a moved topic's access has changed: %s", what) })
	}
	if len(w.moved(planned)) == 0 {
		return
	}
	for _, group := range []string{"g1", "g2", "other"} {
		w.each(metadata.ACLGroup, group, before, now, func(what string, was, _ authz.Decision) {
			if was.Allowed {
				w.failf("a group has lost access: %s", what)
			}
		})
	}
}

// checkCopied checks, after a whole pass, that the copied topics follow the source, and that any excess has a finding.
func (w *teams) checkCopied(m *team, before *metadata.Image) {
	now := w.ctrl.Image()
	mirror := now.MirrorByID(m.mirror)
	follows := mirror.CutOverMs == 0 || now.Cluster().MetadataVersion >= 5
	source := must(metadata.ImageWithACLs(slices.DeleteFunc(slices.Clone(w.acls), func(a metadata.ACL) bool { return m.late(a) && a.Operation == metadata.OpWrite })))
	reported := func(a metadata.ACL) bool {
		return slices.ContainsFunc(m.access, func(d reconcile.Difference) bool { return d.ACL == a })
	}
	for t := range now.MirrorTopics(m.mirror) {
		if !t.AwaitsCutOver() {
			continue
		}
		matches := func(a metadata.ACL) bool { return a.Resource == metadata.ACLTopic && a.Matches(t.Name) }
		listed := func(e metadata.ACLEntry) bool {
			return slices.ContainsFunc(w.acls, func(a metadata.ACL) bool { return a.ACLEntry == e && matches(a) })
		}
		w.each(metadata.ACLTopic, t.Name, now, source, func(what string, here, _ authz.Decision) {
			if here.Allowed && !slices.ContainsFunc(m.access, func(d reconcile.Difference) bool { return matches(d.ACL) }) {
				w.failf("excess access without a finding: %s", what)
			}
		})
		w.each(metadata.ACLTopic, t.Name, before, now, func(what string, _, here authz.Decision) {
			if before.Topic(t.Name) != nil && here.Allowed && !now.ACLOwner(here.ACL).IsZero() && !listed(here.ACL.ACLEntry) &&
				!w.judge.OpenWithoutACL {
				w.failf("a revoked ALLOW has opened %s", what)
			}
		})
		for _, a := range w.acls {
			needed := follows || before.Topic(t.Name) == nil && a.Permission == metadata.PermissionDeny
			if matches(a) && needed && !m.late(a) && !now.HasACL(a) && !now.HasACL(reconcile.On(t.Name, a)) {
				w.failf("%s lacks %s", t.Name, reconcile.Describe(a))
			}
		}
		for a := range now.MirrorACLs(m.mirror) {
			if matches(a) && !listed(a.ACLEntry) && (!reported(a) || follows && a.Name == t.Name && a.Permission == metadata.PermissionAllow) {
				w.failf("%s keeps %s", t.Name, reconcile.Describe(a))
			}
		}
		for _, a := range w.acls {
			if a.Resource == metadata.ACLGroup && !now.HasACL(a) && (!reported(a) || follows && !w.judge.OpenWithoutACL && a.Permission == metadata.PermissionAllow) {
				w.failf("neither copied nor rightly held: %s", reconcile.Describe(a))
			}
		}
	}
}

// moveTeams runs one history, and returns the first broken rule.
func moveTeams(t *testing.T, seed uint64) error {
	w := &teams{t: t, rng: rand.New(rand.NewPCG(seed, 18)), topics: []string{"a1", "a2", "a3", "b1", "b2"}, mirrors: map[string]*team{}}
	w.ctrl = newController(t, &memoryLog{metadata.Empty()}, 1, oneOf(w, metadata.MirrorVersion, metadata.MirrorACLVersion, metadata.MirrorACLVersion))
	w.judge.OpenWithoutACL = w.rng.IntN(3) == 0
	for step := 0; step < 80 && len(w.errs) == 0; step++ {
		name, a := oneOf(w, "a", "b"), w.randomACL()
		switch m, n := w.mirrors[name], w.rng.IntN(100); {
		case n < 28 || step < 4:
			if !slices.Contains(w.acls, a) {
				w.acls = append(w.acls, a)
			}
		case n < 52 && len(w.acls) > 0:
			i := w.rng.IntN(len(w.acls))
			w.acls = slices.Delete(w.acls, i, i+1)
		case n < 56:
			w.promote()
		case n < 59:
			w.topics = append(w.topics, fmt.Sprint(name, "-", step))
		case n < 62 && a.Permission == metadata.PermissionAllow:
			must(w.ctrl.CreateACLs(t.Context(), []metadata.ACL{a}))
		case n < 67: // an election
			for _, m := range w.mirrors {
				m.state, m.access = reconcile.State{}, nil
			}
		case m != nil:
			w.pass(m)
		case name == "a" || n < 80:
			w.create(name)
		}
	}
	if len(w.errs) > 0 {
		return fmt.Errorf("seed %d: %w", seed, w.errs[0])
	}
	return nil
}

func firstBrokenRule(t *testing.T, seeds uint64) error {
	for seed := range seeds {
		if err := moveTeams(t, seed); err != nil {
			return err
		}
	}
	return nil
}

func TestAccessWhileTeamsMove(t *testing.T) {
	seeds := uint64(1000)
	if testing.Short() {
		seeds = 50
	}
	if err := firstBrokenRule(t, seeds); err != nil {
		t.Error(err)
	}
}

var accessMutated = []string{"reconcile", "../../cluster/controller"}

func TestAccessMutationsApply(t *testing.T) {
	for _, dir := range accessMutated {
		if _, err := mutation.ApplyOwn(dir); err != nil {
			t.Error(err)
		}
	}
}

// TestAccessScorecard verifies that random histories find each seeded mistake in X18 to X20.
func TestAccessScorecard(t *testing.T) {
	if !mutation.Compiled() {
		mutation.RunOwn(t, accessMutated...)
		return
	}
	for _, name := range mutation.Names() {
		if err := mutation.Select(name); err != nil {
			t.Fatal(err)
		}
		if err := firstBrokenRule(t, 1000); err == nil {
			t.Errorf("%s is not found", name)
		} else {
			t.Logf("%-32s %v", name, err)
		}
	}
}

package mirrorsim

import (
	"errors"
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/reconcile"
)

// snapshot returns what a pass of X11 reads.
func (s *source) snapshot() (snapshot reconcile.Snapshot) {
	w := s.w
	for _, t := range s.topics {
		read := reconcile.Topic{Name: t.name, Missing: t.deleted}
		if !t.deleted {
			read.ID, read.Values = t.id, t.settings
			for _, l := range t.logs {
				read.Epochs = append(read.Epochs, l.epoch)
			}
			if w.fault(w.listingFailsPercent / 4) {
				read.Values, read.Err = nil, errNoAnswer
			}
		}
		snapshot.Topics = append(snapshot.Topics, read)
	}
	snapshot.ACLs = &reconcile.ACLs{All: s.acls, Authorizer: true}
	return snapshot
}

// runReconcile is one pass of X11.
func (d *director) runReconcile(p *process) (unlisted error) {
	w := d.w
	d.reconcile.take(p)
	defer d.reconcile.release()
	im := d.Image()
	snapshot, ok := ask(p, func() (reconcile.Snapshot, bool) { return w.source.snapshot(), w.source.reachable() })
	if !ok {
		d.plans.Unreachable()
		return errNoAnswer
	}
	m, listed := im.MirrorByID(w.mirror), snapshot.ACLs.All
	if p.fault(w.listingFailsPercent) {
		w.note("listing of ACLs fails")
		if snapshot.ACLs = pick(p.schedule, []*reconcile.ACLs{nil, {}}); w.Mistake == failedListingIsEmpty {
			snapshot.ACLs = &reconcile.ACLs{Authorizer: true}
		} else if snapshot.ACLs == nil && m.CopiesACLs() {
			unlisted = errNoAnswer
		}
	}
	plan := d.plans.Plan(p.now, im, m, snapshot)
	if d.deposed != nil {
		return errDeposed
	}
	w.ledger.listed = listed
	for _, t := range snapshot.Topics {
		w.ledger.noteSettings(t.Name, t.Err == nil)
	}
	if err := d.applyPlan(&plan); err != nil {
		w.failf("the controller fails: %v", err)
	}
	return unlisted
}

// applyPlan returns errors other than refusals.
func (d *director) applyPlan(plan *reconcile.Plan) error {
	c, w := d.controller.Mirrors, d.w
	var errs []error
	note := func(err error) {
		if _, refused := errors.AsType[*controller.Refusal](err); !refused {
			errs = append(errs, err)
		}
	}
	if len(plan.AddACLs)+len(plan.RemoveACLs) > 0 {
		_, err := c.ChangeMirrorACLs(background, w.mirror, plan.AddACLs, plan.RemoveACLs)
		note(err)
	}
	for _, h := range plan.Halts {
		w.note("topic halts: " + string(h.Code))
		w.checkTopicHalt(h.Topic.Name, h.Topic.Mirror.SourceID, h.Code)
		note(c.HaltMirrorTopic(background, h.Topic.ID, h.Code, h.Text))
	}
	for _, s := range plan.Settings {
		_, err := c.ChangeMirrorSettings(background, s.Topic.ID, s.Values)
		note(err)
	}
	for _, a := range plan.Partitions {
		note(c.AddMirrorPartitions(background, a.Topic.ID, a.Epochs))
	}
	for _, t := range plan.Create {
		_, err := c.CreateMirrorTopics(background, w.mirror, []controller.NewMirrorTopic{{Name: t.Name, SourceID: t.SourceID, SourceEpochs: t.Epochs, Configs: t.Values}}, false)
		note(err)
	}
	return errors.Join(errs...)
}

var (
	users      = []string{"User:anna", "User:ben"}
	operations = []metadata.ACLOperation{metadata.OpRead, metadata.OpWrite}
	everyTopic = metadata.ACLPattern{Resource: metadata.ACLTopic, Type: metadata.PatternLiteral, Name: metadata.Wildcard}
	// lockOut is what an operator adds to the source to stop its producers.
	lockOut = metadata.ACL{ACLPattern: everyTopic,
		ACLEntry: metadata.ACLEntry{Principal: "User:*", Host: metadata.Wildcard, Operation: metadata.OpWrite, Permission: metadata.PermissionDeny}}
)

// randomACL returns an ACL that concerns inTopic.
func (w *world) randomACL() metadata.ACL {
	s := &w.schedule
	a := metadata.ACL{ACLPattern: everyTopic, ACLEntry: metadata.ACLEntry{Principal: pick(s, []string{users[0], users[1], "User:*"}), Host: metadata.Wildcard,
		Operation: pick(s, operations), Permission: pick(s, []metadata.Permission{metadata.PermissionAllow, metadata.PermissionDeny})}}
	if s.chance(50) {
		a.Name = inTopic
	}
	return a
}

// allows reports whether ACLs let a user do something with inTopic.
func allows(acls []metadata.ACL, user string, op metadata.ACLOperation) (allowed bool) {
	for _, a := range acls {
		if a.Matches(inTopic) && a.Operation == op && (a.Principal == user || a.Principal == "User:*") {
			if a.Permission == metadata.PermissionDeny {
				return false
			}
			allowed = true
		}
	}
	return allowed
}

func aclsOf(im *metadata.Image) (acls []metadata.ACL) {
	for s := range im.ACLs() {
		for _, e := range s.Entries {
			acls = append(acls, metadata.ACL{ACLPattern: s.ACLPattern, ACLEntry: e})
		}
	}
	return acls
}

// addOwnACL adds a DENY here, which the source may have too, or get later.
func (w *world) addOwnACL() {
	if a := w.randomACL(); a.Permission == metadata.PermissionDeny && !a.LocksOutWriters() && !w.image.HasACL(a) {
		w.ledger.ownACLs = append(w.ledger.ownACLs, a)
		w.publish(&metadata.ACLsChanged{ACLPattern: a.ACLPattern, Add: []metadata.ACLEntry{a.ACLEntry}})
	}
}

// wantedACLs returns those of a listing that the mirror copies: lock-outs only if they are older than the mirror, and then
// on each of its topics (X20).
func (w *world) wantedACLs(listed []metadata.ACL) []metadata.ACL {
	var wanted []metadata.ACL
	for _, a := range listed {
		switch {
		case a.ACLEntry != lockOut.ACLEntry:
			wanted = append(wanted, a)
		case slices.Contains(w.ledger.firstACLs, a):
			for t := range w.image.MirrorTopics(w.mirror) {
				if a.Matches(t.Name) {
					wanted = append(wanted, reconcile.On(t.Name, a))
				}
			}
		}
	}
	return wanted
}

// lateLockOut reports whether an ACL here is a lock-out that X20 forbids.
func (w *world) lateLockOut(a metadata.ACL) bool {
	return a.ACLEntry == lockOut.ACLEntry && (a == lockOut || !slices.Contains(w.ledger.firstACLs, a) && !slices.Contains(w.ledger.firstACLs, lockOut))
}

// checkACLs checks X11 after each event of a proposal, because many ACLs take several proposals.
func (w *world) checkACLs(im *metadata.Image, events []metadata.Event) {
	before, wanted, ended := aclsOf(im), w.wantedACLs(w.ledger.listed), w.ledger.closed
	for _, e := range events {
		im = must(applied(im, []metadata.Event{e}))
		now := aclsOf(im)
		for _, user := range users {
			for _, op := range operations {
				if allows(now, user, op) && !allows(before, user, op) && !allows(wanted, user, op) {
					w.failf("%s may %s here, which the source denies", user, op)
				}
			}
		}
		for _, a := range before {
			if !im.HasACL(a) && (slices.Contains(w.ledger.ownACLs, a) || slices.Contains(wanted, a)) {
				w.failf("the mirror has removed %s, which the source or a user here wants", reconcile.Describe(a))
			}
		}
		if i := slices.IndexFunc(now, w.lateLockOut); i >= 0 {
			w.failf("%s locks out the producers here too", reconcile.Describe(now[i]))
		}
	}
	if ended {
		w.failf("ACLs change after the first cut-over")
	}
}

// settingsDiffer reports whether a copy lacks settings of its source, or has one that stays local.
func (w *world) settingsDiffer(t *sourceTopic) bool {
	here := w.image.Config(metadata.ResourceTopic, t.name)
	for name, value := range t.settings {
		if (here[name] == value) == (name == config.MinInsyncReplicas) {
			return true
		}
	}
	return false
}

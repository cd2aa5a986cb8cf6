package mirror

import (
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

func writeACL(kind metadata.PatternType, name, user string, permission metadata.Permission) metadata.ACL {
	change := topicACL(kind, name, "User:"+user, permission)
	return metadata.ACL{ACLPattern: change.ACLPattern, ACLEntry: change.Add[0]}
}

func TestUsersOfOtherTopicsAreNotMissing(t *testing.T) {
	run(t, metadata.MirrorVersion, func(r *rig) {
		w := must(r.watchOf(r.mirror("shop.a")))
		w.observe(func(o *observations) { o.users.names = []string{"admin", "both", "pay", "shop"} })
		grant := func(prefix, user string) metadata.ACL {
			return writeACL(metadata.PatternPrefixed, prefix, user, metadata.PermissionAllow)
		}
		for want, lists := range map[string][][]metadata.ACL{
			"here: admin, both, shop":      {{grant("pay", "pay"), grant("shop", "both"), grant("pay", "both"), grant("shop.", "shop")}},
			"here: admin, both, pay, shop": {{grant("pay", "pay")}, {grant("pay", "pay"), grant("shop", "*")}}, // open to all
		} {
			for _, acls := range lists {
				w.reconciler.listed.Store(&acls)
				wantSentences(t, r.status().Warnings, want)
			}
		}
	})
}

func TestNumericDenialsStayVisible(t *testing.T) {
	for cluster, want := range map[string][]string{"lkc-1": {"by number: 123;"}, "other": nil} {
		ctrl := newController(t, &memoryLog{metadata.Empty()}, 1, metadata.MirrorVersion)
		m := must(ctrl.Mirrors.CreateMirror(t.Context(), metadata.Mirror{Name: "m", Bootstrap: []string{"127.0.0.1:1"}, SourceClusterID: cluster, ACLs: true}, false))
		must(ctrl.Mirrors.CreateMirrorTopics(t.Context(), m.ID, []controller.NewMirrorTopic{{Name: "a", SourceEpochs: []int32{0}}}, false))
		must(ctrl.Mirrors.ChangeMirrorACLs(t.Context(), m.ID, []metadata.ACL{writeACL(metadata.PatternLiteral, "a", "123", metadata.PermissionDeny),
			writeACL(metadata.PatternLiteral, "a", "anna", metadata.PermissionDeny), writeACL(metadata.PatternLiteral, "a", "4", metadata.PermissionAllow),
			writeACL(metadata.PatternPrefixed, "b", "5", metadata.PermissionDeny)}, nil))
		var warnings findings
		New(Options{EnforcesACLs: func() bool { return false }}).checkLocalAccess([]string{"a"}, &warnings, ctrl.Image())
		wantSentences(t, warnings.sentences(), want...)
	}
}

func TestUncountedShareGroupsAreAWarning(t *testing.T) {
	run(t, metadata.MirrorVersion, func(r *rig) {
		w := must(r.watchOf(r.mirror("a")))
		time.Sleep(2 * reconcileInterval)
		wantSentences(t, r.status().Warnings, "not yet known whether the source has share groups")
		w.observe(func(o *observations) { o.sharesListed = true })
		wantSentences(t, r.status().Warnings)
	})
}

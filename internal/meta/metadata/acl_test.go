package metadata

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/uuid"
)

func aclImage(t *testing.T, events ...Event) *Image {
	t.Helper()
	return mustApply(t, Empty(), append([]Event{&ClusterFounded{ClusterID: "c", MetadataVersion: LatestVersion, Founders: []Voter{{1, idA}}}}, events...)...)
}

func topicACL(kind PatternType, name string, entries ...ACLEntry) *ACLsChanged {
	return &ACLsChanged{ACLPattern: ACLPattern{ACLTopic, kind, name}, Add: entries}
}

func TestACLsForAResource(t *testing.T) {
	e := ACLEntry{"User:a", Wildcard, OpRead, PermissionAllow}
	im := aclImage(t, topicACL(PatternLiteral, "orders", e), topicACL(PatternLiteral, "orders-eu", e), topicACL(PatternLiteral, Wildcard, e),
		topicACL(PatternPrefixed, "ord", e), topicACL(PatternPrefixed, "orders", e), topicACL(PatternPrefixed, "orders-eu", e),
		topicACL(PatternPrefixed, "x", e), &ACLsChanged{ACLPattern{ACLGroup, PatternLiteral, "orders"}, []ACLEntry{e}, nil, uuid.UUID{}})
	var got []string
	for s := range im.ACLsFor(ACLTopic, "orders") {
		got = append(got, s.key())
	}
	slices.Sort(got)
	want := []string{"acl/topic/literal/*", "acl/topic/literal/orders", "acl/topic/prefixed/ord", "acl/topic/prefixed/orders"}
	if !slices.Equal(got, want) {
		t.Errorf("got %v, want %v", got, want)
	}
}

func TestRefusedACLs(t *testing.T) {
	e := ACLEntry{"User:a", Wildcard, OpRead, PermissionAllow}
	im := aclImage(t, topicACL(PatternLiteral, "t", e))
	for _, tt := range []struct {
		why string
		ev  *ACLsChanged
	}{
		{"the ACL exists", topicACL(PatternLiteral, "t", e)},
		{"the ACL exists", topicACL(PatternLiteral, "u", e, e)},
		{"no such ACL", &ACLsChanged{ACLPattern{ACLTopic, PatternPrefixed, "t"}, nil, []ACLEntry{e}, uuid.UUID{}}},
		{"no ACL to add", topicACL(PatternLiteral, "t")},
		{"not a pattern type", topicACL("glob", "t", e)},
		{"name of the resource is empty", topicACL(PatternPrefixed, "", e)},
		{"not a principal", topicACL(PatternLiteral, "u", ACLEntry{"anna", Wildcard, OpRead, PermissionAllow})},
		{"host is empty", topicACL(PatternLiteral, "u", ACLEntry{"User:a", "", OpRead, PermissionAllow})},
		{"no operation", topicACL(PatternLiteral, "u", ACLEntry{"User:a", Wildcard, OpIdempotentWrite, PermissionAllow})},
		{"not a permission", topicACL(PatternLiteral, "u", ACLEntry{"User:a", Wildcard, OpRead, "maybe"})},
		{"only resource of type cluster", &ACLsChanged{ACLPattern{ACLCluster, PatternLiteral, "c"}, []ACLEntry{{"User:a", Wildcard, OpAlter, PermissionAllow}}, nil, uuid.UUID{}}},
	} {
		_, _, err := Apply(im, Entry{im.Offset() + 1, tt.ev})
		if !errors.Is(err, ErrInvalid) || !strings.Contains(err.Error(), tt.why) {
			t.Errorf("%s: got %v, want an error with %q", AppendEvent(nil, tt.ev), err, tt.why)
		}
	}
}

// A rollback names the ACLs that have changed, and leaves them.
func TestUndoLeavesACLs(t *testing.T) {
	before := aclImage(t)
	now := mustApply(t, before, topicACL(PatternLiteral, "t", ACLEntry{"User:a", "h", OpRead, PermissionDeny}))
	p := PlanUndo(now, before, now, UndoOptions{})
	if len(p.Steps) != 1 || p.Steps[0].Class != UndoNever || p.Steps[0].Key != "acl/topic/literal/t" || *p.Steps[0].From != "deny User:a read from h" || p.Steps[0].To != nil {
		t.Errorf("got %+v", p.Steps)
	}
}

package authz

import (
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	literal, prefixed = metadata.PatternLiteral, metadata.PatternPrefixed
	allow, deny       = metadata.PermissionAllow, metadata.PermissionDeny
	topic, group      = metadata.ACLTopic, metadata.ACLGroup
)

type rule = metadata.ACL

func acl(r metadata.ACLResource, pattern metadata.PatternType, name, user, host string, op metadata.ACLOperation, p metadata.Permission) rule {
	return rule{ACLPattern: metadata.ACLPattern{Resource: r, Type: pattern, Name: name},
		ACLEntry: metadata.ACLEntry{Principal: user, Host: host, Operation: op, Permission: p}}
}

func image(t testing.TB, rules []rule) *metadata.Image {
	t.Helper()
	b := metadata.NewBatch(metadata.Empty())
	founders := []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}}
	if err := b.Apply(0, &metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.LatestVersion, Founders: founders}); err != nil {
		t.Fatal(err)
	}
	for i, r := range rules {
		if err := b.Apply(int64(i+1), &metadata.ACLsChanged{ACLPattern: r.ACLPattern, Add: []metadata.ACLEntry{r.ACLEntry}}); err != nil {
			t.Fatal(err)
		}
	}
	im, _ := b.Done()
	return im
}

func TestDecide(t *testing.T) {
	read := acl(topic, literal, "orders", "User:anna", "*", "read", allow)
	for _, tt := range []struct {
		name  string
		rules []rule
		op    metadata.ACLOperation
		on    string
		want  bool
		why   Reason
	}{
		{"nothing is allowed without an ACL", nil, "read", "orders", false, NotAllowed},
		{"an ACL allows its operation", []rule{read}, "read", "orders", true, ByACL},
		{"and no other", []rule{read}, "write", "orders", false, NotAllowed},
		{"and on no other topic", []rule{read}, "read", "orders2", false, NotAllowed},
		{"read implies describe", []rule{read}, "describe", "orders", true, ByACL},
		{"read does not imply describe-configs", []rule{read}, "describe-configs", "orders", false, NotAllowed},
		{"alter-configs implies describe-configs", []rule{acl(topic, literal, "*", "User:anna", "*", "alter-configs", allow)}, "describe-configs", "orders", true, ByACL},
		{"of another user", []rule{acl(topic, literal, "orders", "User:ben", "*", "read", allow)}, "read", "orders", false, NotAllowed},
		{"of all users", []rule{acl(topic, literal, "orders", "User:*", "*", "read", allow)}, "read", "orders", true, ByACL},
		{"on another host", []rule{acl(topic, literal, "orders", "User:anna", "10.0.0.9", "read", allow)}, "read", "orders", false, NotAllowed},
		{"on the host", []rule{acl(topic, literal, "orders", "User:anna", "10.0.0.1", "read", allow)}, "read", "orders", true, ByACL},
		{"of a group with the same name", []rule{acl(group, literal, "orders", "User:anna", "*", "read", allow)}, "read", "orders", false, NotAllowed},
		{"a prefix", []rule{acl(topic, prefixed, "ord", "User:anna", "*", "all", allow)}, "delete", "orders", true, ByACL},
		{"a longer prefix", []rule{acl(topic, prefixed, "orders-", "User:anna", "*", "all", allow)}, "delete", "orders", false, NotAllowed},
		{"a denial wins over a more specific permission", []rule{read, acl(topic, prefixed, "o", "User:*", "*", "read", deny)}, "read", "orders", false, ByACL},
		{"a denial of all topics", []rule{read, acl(topic, literal, "*", "User:anna", "*", "all", deny)}, "describe", "orders", false, ByACL},
		{"a denial of read does not deny describe", []rule{acl(topic, literal, "orders", "User:anna", "*", "read", deny),
			acl(topic, literal, "orders", "User:anna", "*", "write", allow)}, "describe", "orders", true, ByACL},
	} {
		var a Authorizer
		d := a.Decide(image(t, tt.rules), Client{Principal: "User:anna", Host: "10.0.0.1"}, tt.op, Resource{topic, tt.on})
		if d.Allowed != tt.want || d.Reason != tt.why {
			t.Errorf("%s: got %+v", tt.name, d)
		}
	}
}

func TestSuperUsersAndOpenResources(t *testing.T) {
	im := image(t, []rule{acl(topic, prefixed, "orders", "User:*", "*", "all", deny)})
	a := Authorizer{SuperUsers: []string{"User:root"}, OpenWithoutACL: true}
	if d := a.Decide(im, Client{Principal: "User:root"}, "write", Resource{topic, "orders"}); !d.Allowed || d.Reason != SuperUser {
		t.Errorf("a super user: %+v", d)
	}
	if d := a.Decide(im, Client{Principal: "User:anna"}, "write", Resource{topic, "other"}); !d.Allowed || d.Reason != WithoutACL {
		t.Errorf("a topic without ACLs: %+v", d)
	}
	other := image(t, []rule{acl(topic, literal, "orders", "User:ben", "*", "read", allow)})
	if d := a.Decide(other, Client{Principal: "User:anna"}, "read", Resource{topic, "orders"}); d.Allowed {
		t.Errorf("a topic that has ACLs for others: %+v", d)
	}
}

func TestDecideAny(t *testing.T) {
	write := acl(topic, literal, "orders", "User:anna", "*", "write", allow)
	for _, tt := range []struct {
		name  string
		rules []rule
		want  bool
	}{
		{"no ACL", nil, false},
		{"one topic", []rule{write}, true},
		{"one topic that is denied", []rule{write, acl(topic, prefixed, "ord", "User:anna", "*", "write", deny)}, false},
		{"all topics", []rule{acl(topic, literal, "*", "User:anna", "*", "write", allow)}, true},
		{"all topics but one", []rule{acl(topic, literal, "*", "User:anna", "*", "write", allow), acl(topic, literal, "orders", "User:anna", "*", "write", deny)}, true},
		{"a prefix of which one name is denied", []rule{acl(topic, prefixed, "ord", "User:anna", "*", "write", allow), acl(topic, literal, "ord", "User:*", "*", "all", deny)}, true},
		{"a denied prefix", []rule{acl(topic, prefixed, "ord", "User:anna", "*", "write", allow), acl(topic, prefixed, "o", "User:*", "*", "all", deny)}, false},
		{"another operation", []rule{acl(topic, literal, "orders", "User:anna", "*", "read", allow)}, false},
		{"a group", []rule{acl(group, literal, "orders", "User:anna", "*", "all", allow)}, false},
	} {
		var a Authorizer
		if got := a.DecideAny(image(t, tt.rules), Client{Principal: "User:anna"}, "write", topic); got != tt.want {
			t.Errorf("%s: got %v", tt.name, got)
		}
	}
}

// A request names up to thousands of topics, each of which is checked.
func BenchmarkDecide(b *testing.B) {
	rules := make([]rule, 600)
	for i := range rules {
		rules[i] = acl(topic, prefixed, string(rune('a'+i%26))+string(rune('a'+i/26)), "User:anna", "*", "write", allow)
	}
	im := image(b, rules)
	a := Authorizer{SuperUsers: []string{"User:admin"}}
	b.ReportAllocs()
	for b.Loop() {
		if !a.Decide(im, Client{Principal: "User:anna", Host: "10.0.0.1"}, "write", Resource{topic, "cd-orders"}).Allowed {
			b.Fatal("denied")
		}
	}
}

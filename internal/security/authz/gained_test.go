package authz

import (
	"strings"
	"testing"
)

func TestGained(t *testing.T) {
	all := acl(topic, prefixed, "orders", "User:*", "*", "all", allow)
	ben := acl(topic, prefixed, "orders", "User:ben", "*", "read", allow)
	denial := acl(topic, literal, "orders", "User:ben", "*", "read", deny)
	for _, tt := range []struct {
		name         string
		saved, today []rule
		want         string
	}{
		{"unchanged", []rule{ben}, []rule{ben}, ""},
		{"allowed since", nil, []rule{ben}, "User:ben"},
		{"denied since", []rule{ben}, []rule{ben, denial}, "User:ben"},
		{"denied in the backup", []rule{ben, denial}, []rule{ben}, "User:ben"},
		{"allowed as anybody", []rule{all}, []rule{all, denial}, "User:ben"},
		{"everybody is denied", []rule{all, ben},
			[]rule{all, ben, acl(topic, literal, "orders", "User:*", "*", "all", deny)}, "User:* User:ben"},
		{"denied on one host", []rule{all},
			[]rule{all, acl(topic, literal, "orders", "User:ben", "10.0.0.1", "read", deny)}, "User:ben"},
		{"denied both names", []rule{ben}, []rule{ben, acl(topic, literal, "*", "User:ben", "*", "read", deny)}, ""},
		{"withdrawn", []rule{ben}, []rule{acl(topic, prefixed, "orders-", "User:ben", "*", "read", allow)}, "User:ben"},
	} {
		var a Authorizer
		saved, today := image(t, tt.saved), image(t, tt.today)
		got := a.Gained("read", NamedTopic{today, "orders-old"}, NamedTopic{saved, "orders"}, NamedTopic{today, "orders"})
		if strings.Join(got, " ") != tt.want {
			t.Errorf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}

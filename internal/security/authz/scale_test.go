package authz

import (
	"fmt"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// The test overwrites entries of other users with entries for the client, which no event can do. Only a
// decision that reads the ACLs of others finds them.
func TestDecisionsReadOnlyTheClientsOwnACLs(t *testing.T) {
	rules := []rule{acl(topic, literal, "orders", "User:anna", "*", "read", allow)}
	for i := range 100 {
		user := fmt.Sprint("User:other-", i)
		rules = append(rules, acl(topic, literal, "orders", user, "*", "read", allow), acl(topic, literal, "theirs", user, "*", "write", allow))
	}
	im := image(t, rules)
	im.ACLSet(rules[0].ACLPattern).Entries[90] = acl(topic, literal, "orders", "User:anna", "*", "read", deny).ACLEntry
	im.ACLSet(rules[2].ACLPattern).Entries[0].Principal = "User:anna"

	var a Authorizer
	anna := Client{Principal: "User:anna", Host: "10.0.0.1"}
	if !a.Decide(im, anna, metadata.OpRead, Resource{topic, "orders"}).Allowed {
		t.Error("Decide has read the entries of other users")
	}
	if a.DecideAny(im, anna, metadata.OpWrite, topic) {
		t.Error("DecideAny has visited the patterns of other users")
	}
}

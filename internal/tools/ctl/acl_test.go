package ctl

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// allow creates ACLs.
func allow(t *testing.T, c *metaclient.Client, user, operations, resource string) {
	t.Helper()
	p, err := metaclient.ParsePattern(resource)
	if err != nil {
		t.Fatal(err)
	}
	var acls []metadata.ACL
	for op := range strings.SplitSeq(operations, ",") {
		acls = append(acls, metadata.ACL{ACLPattern: p, ACLEntry: metadata.ACLEntry{Principal: "User:" + user, Host: metadata.Wildcard,
			Operation: metadata.ACLOperation(op), Permission: metadata.PermissionAllow}})
	}
	errs, err := c.CreateACLs(t.Context(), acls)
	if err != nil {
		t.Fatal(err)
	}
	for _, err := range errs {
		if err != nil {
			t.Fatal(err)
		}
	}
}

func TestACLCheck(t *testing.T) {
	_, sh := newShell(t)
	c := clientOf(t, sh)
	allow(t, c, "anna", "read", "orders*")
	allow(t, c, "*", "create", "cluster")
	for _, tt := range []struct {
		args, want string
		code       int
	}{
		{"anna read orders-eu", "yes, by the ACL: allow anna read on topic/orders*", cli.ExitOK},
		{"anna describe orders", "yes, by the ACL: allow anna read on topic/orders*", cli.ExitOK},
		{"ben read orders", "no, no ACL allows it", cli.ExitNo},
		{"ben create new", "yes, by the ACL: allow * create on cluster", cli.ExitOK},
		{"ben read group/orders", "no, no ACL allows it", cli.ExitNo},
		{"ben read planet/orders", "not a resource", cli.ExitUsage},
		{"ben idempotent-write orders", "no operation", cli.ExitUsage},
	} {
		if r := sh.run(t, strings.Fields("acl check "+tt.args)...); r.code != tt.code || !strings.Contains(r.out+r.err, tt.want) {
			t.Errorf("%s: %+v", tt.args, r)
		}
	}
}

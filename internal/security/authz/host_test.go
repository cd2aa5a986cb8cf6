package authz

import (
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

func TestHostsAreComparedAsAddresses(t *testing.T) {
	for _, tt := range []struct {
		acl, client    string
		allows, denies bool
	}{
		{"10.0.0.1", "10.0.0.1", true, true},
		{"10.0.0.1", "10.0.0.10", false, false},
		{"0:0:0:0:0:0:0:1", "::1", true, true},
		{"2001:DB8:0:0:0:0:0:00a", "2001:db8::a", true, true},
		{"2001:db8::a", "2001:db8::b", false, false},
		{"::ffff:10.0.0.1", "10.0.0.1", true, true},
		{"10.0.0.1", "::ffff:10.0.0.1", true, true},
		{"fe80::1", "fe80::1%eth0", true, true},
		{"fe80:0:0:0:0:0:0:1%eth0", "fe80::1%eth0", true, true},
		{"fe80::1%2", "fe80::1%eth0", false, true},
		{"2001:db8::/32", "2001:db8::", false, false},
		{"::1", "", false, false},
	} {
		decide := func(rules ...rule) bool {
			return new(Authorizer).Decide(image(t, rules), Client{Principal: "User:anna", Host: tt.client}, metadata.OpRead, Resource{topic, "t"}).Allowed
		}
		allows := decide(acl(topic, literal, "t", "User:anna", tt.acl, "read", allow))
		denies := !decide(acl(topic, literal, "t", "User:anna", "*", "read", allow), acl(topic, literal, "t", "User:anna", tt.acl, "read", deny))
		if allows != tt.allows || denies != tt.denies {
			t.Errorf("ACL for %q, client at %q: allows %v, denies %v", tt.acl, tt.client, allows, denies)
		}
	}
}

func TestHostCanMatch(t *testing.T) {
	for host, want := range map[string]bool{"*": true, "10.0.0.1": true, "::1": true, "localhost": false, "10.0.0.0/8": false, "10.0.*": false,
		"[::1]": false, "10.0.0.1:9092": false, "10.0.0.01": false, "10.0.0.1,10.0.0.2": false} {
		if HostCanMatch(host) != want {
			t.Errorf("%q: want %v", host, want)
		}
	}
}

func TestMetadataLog(t *testing.T) {
	monitor := acl(metadata.ACLCluster, literal, metadata.ClusterResource, "User:anna", "*", "describe", allow)
	for name, tt := range map[string]struct {
		rules []rule
		want  bool
	}{
		"describe on the cluster":   {[]rule{monitor}, true},
		"read on the topic":         {[]rule{acl(topic, literal, metadata.MetadataTopic, "User:anna", "*", "read", allow)}, false},
		"denied by its name":        {[]rule{monitor, acl(topic, literal, metadata.MetadataTopic, "User:anna", "*", "read", deny)}, false},
		"denied to another user":    {[]rule{monitor, acl(topic, literal, metadata.MetadataTopic, "User:ben", "*", "read", deny)}, true},
		"denied to read all topics": {[]rule{monitor, acl(topic, literal, "*", "User:anna", "*", "read", deny)}, true},
	} {
		if d := new(Authorizer).Decide(image(t, tt.rules), Client{Principal: "User:anna", Host: "10.0.0.1"}, metadata.OpRead, Resource{topic, metadata.MetadataTopic}); d.Allowed != tt.want {
			t.Errorf("%s: %+v", name, d)
		}
	}
}

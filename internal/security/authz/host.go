package authz

import (
	"net/netip"
	"strings"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// HostCanMatch reports whether the host of an ACL can match a client: it is the wildcard or one IP address. Kafka stores any text, and
// names and ranges never match.
func HostCanMatch(host string) bool {
	_, err := netip.ParseAddr(host)
	return err == nil || host == metadata.Wildcard
}

// hostMatches reports whether an ACL applies to the address of a client. An IPv6 address has many spellings: Kafka writes all eight
// groups, Go the shortest form. A zone, as in fe80::1%eth0, narrows only an ACL that allows, because it has several spellings too.
func hostMatches(e *metadata.ACLEntry, client string) bool {
	if e.Host == metadata.Wildcard || e.Host == client {
		return true
	}
	if !strings.Contains(e.Host, ":") && !strings.Contains(client, ":") {
		return false
	}
	want, err := netip.ParseAddr(e.Host)
	if err != nil {
		return false
	}
	have, err := netip.ParseAddr(client)
	if err != nil {
		return false
	}
	if want.Zone() == "" || e.Permission == metadata.PermissionDeny {
		want, have = want.WithZone(""), have.WithZone("")
	}
	return want.Unmap() == have.Unmap()
}

package certs

import (
	"crypto/x509"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// A certificate that other nodes refuse replaces no good one in a cluster. A node that has it starts, and says so.
func TestUnfitCertificate(t *testing.T) {
	root := sign(t, nil, "root", asAuthority)
	good, revoked := sign(t, root, "node", ofNode(1)), sign(t, root, "node", ofNode(1))
	for want, options := range map[string][]option{
		"lacks the URI chronik://node/1":          nil,
		"is the certificate of node 2":            {ofNode(2)},
		"lacks the extended key usage clientAuth": {ofNode(1), onlyFor(x509.ExtKeyUsageServerAuth)},
	} {
		s := newSite(t, 1, pemOf(root), good).open()
		s.writePair("node", sign(t, root, "node", options...))
		if s.reports("not-loaded: " + want); !s.Certificate().Equal(good.Certificate) {
			t.Errorf("%s: it is in use", want)
		}
		s.open().reports("unfit: " + want)
		renewed := sign(t, root, "node", options...)
		s.writePair("node", renewed)
		if s.reports("unfit: " + want); !s.Certificate().Equal(renewed.Certificate) {
			t.Errorf("%s: its renewal is not in use", want)
		}

		s = newSite(t, 1, pemOf(root), good).open()
		hasPeers := false
		s.FollowCluster(func() bool { return hasPeers })
		s.writePair("node", renewed)
		s.reports()
		hasPeers = true
		s.reports("unfit: " + want)
	}
	s := newSite(t, 1, pemOf(root), revoked).open()
	s.write("ca.crl", root.revokes(t, revoked))
	s.reports("unfit: certificate is revoked")
	s.writePair("node", sign(t, root, "node", ofNode(1), onlyFor(x509.ExtKeyUsageClientAuth)))
	s.reports("not-loaded: lacks the extended key usage serverAuth", "unfit: certificate is revoked")
	s.writePair("node", good)
	s.reports()
}

// A mistake in one file holds up no other.
func TestPartsLoadSeparately(t *testing.T) {
	root, other := sign(t, nil, "root", asAuthority), sign(t, nil, "other", asAuthority)
	own, ben := sign(t, root, "node", ofNode(1)), sign(t, root, "ben")
	s := newSite(t, 1, pemOf(root, other), own).open()
	s.write("node.key", ben.keyPEM(t))
	s.write("ca.crt", pemOf(root))
	s.write("ca.crl", root.revokes(t, ben))
	if s.reports("not-loaded: does not match"); s.admits(ben) || s.admits(sign(t, other, "eva")) {
		t.Error("a wrong key holds up a revocation or a removal")
	}
	own = sign(t, root, "node", ofNode(1))
	s.writePair("node", own)
	s.write("ca.crt", "")
	s.write("ca.crl", "x")
	if s.reports("not-loaded: no certificate in it", "not-loaded: no revocation list in it"); !s.Certificate().Equal(own.Certificate) {
		t.Error("the other files hold up a renewal")
	}
}

// A file without the authority of the node's own certificate would cut it off from its peers.
func TestOwnAuthorityStays(t *testing.T) {
	root, other := sign(t, nil, "root", asAuthority), sign(t, nil, "other", asAuthority)
	ben := sign(t, root, "ben")
	s := newSite(t, 1, pemOf(root), sign(t, root, "node", ofNode(1))).open()
	s.write("ca.crt", pemOf(other))
	if s.reports("not-loaded: lacks the authority of the node's certificate"); !s.admits(ben) {
		t.Error("the file is in use")
	}
	s.FollowCluster(func() bool { return false })
	if s.reports(); s.admits(ben) {
		t.Error("a single node keeps the removed authority")
	}
}

// A damaged bundle does not stop a start, and replaces no intact one.
func TestDamagedBundle(t *testing.T) {
	root, other := sign(t, nil, "root", asAuthority), sign(t, nil, "other", asAuthority)
	cut, eva := pemOf(other)[:200], sign(t, other, "eva")
	s := newSite(t, 1, pemOf(root, other), sign(t, root, "node", ofNode(1))).open()
	s.write("ca.crt", pemOf(root)+cut)
	if s.reports("not-loaded: no END line; the previous content stays in use"); !s.admits(eva) {
		t.Error("half a file is in use")
	}
	s.open().reports("not-loaded: no END line; the rest is in use")
	s.write("ca.crt", pemOf(root, other)+cut)
	if s.reports("not-loaded: the rest is in use"); !s.admits(eva) {
		t.Error("a file that was always damaged is not reloaded")
	}
}

func TestEnds(t *testing.T) {
	root := sign(t, nil, "root", asAuthority)
	ending := sign(t, root, "ending", asAuthority, validFor(2))
	due := func(s *site, days int) (all []string) {
		for _, e := range s.State().Ends {
			if now.AddDate(0, 0, days).UnixMilli() >= e.DueMs {
				all = append(all, strings.TrimSpace(e.Setting+" "+e.Authority))
			}
		}
		return all
	}
	expect := func(s *site, days int, want ...string) {
		t.Helper()
		if got := due(s, days); !slices.Equal(got, want) {
			t.Errorf("overdue after %d days: %q, want %q", days, got, want)
		}
	}
	s := newSite(t, 1, pemOf(root), sign(t, ending, "node", ofNode(1)), ending).open()
	expect(s, 0, "tls.cert CN=ending")
	for _, days := range []int{0, 3} { // an expiry is no further problem
		s.reload(now.AddDate(0, 0, days))
		if state := s.State(); FirstEnd(state) != ending.NotAfter.UnixMilli() || len(state.Problems) > 0 || state.Ends[0].Created {
			t.Errorf("after %d days: %+v", days, state)
		}
	}
	s.write("ca.crt", pemOf(root, signKey(t, root, ending.key, "ending", asAuthority)))
	s.reports()
	expect(s, 61) // cert-manager renews after 60 days
	expect(s, 68, "tls.cert")

	s = newSite(t, 1, pemOf(root), sign(t, root, "node", ofNode(1), validFor(1)))
	expect(s.open(), 0)
	s.files.Clients.CA = s.write("apps.crt", pemOf(sign(t, nil, "older", asAuthority, validFor(1)), ending))
	s.files.Clients.Cert, s.files.Clients.Key = s.writePair("public", sign(t, sign(t, nil, "public", asAuthority), "shown", validFor(2)))
	expect(s.open(), 2, "tls.cert", "tls.clients.cert", "tls.clients.ca CN=ending")

	own, err := Open(filesOf(newDir(t), "node1"), nil)
	check(t, err)
	if !slices.ContainsFunc(own.State().Ends, func(e chronikapi.CertificateEnd) bool { return e.Created }) {
		t.Errorf("a certificate of this package: %+v", own.State())
	}
}

func TestOlderStringTypes(t *testing.T) {
	for value, want := range map[string][]string{
		"\x14\x03a,b":           {`CN=a\,b`, "CN=#1403612c62"},
		"\x14\x03M\xfcl":        {"CN=Mül", "CN=#14034dfc6c"},
		"\x14\x04M\xc3\xbcl":    {"CN=Mül", "CN=#14044dc3bc6c"},
		"\x1e\x04\x00a\x00b":    {"CN=ab", `CN=\00a\00b`, "CN=#1e0400610062"},
		"\x1e\x04\x00a\x00\xfc": {"CN=aü", "CN=#1e04006100fc"},
		"\x1e\x04anna":          {"CN=\u616e\u6e61", "CN=#1e04616e6e61"}, // and not anna
		"\x12\x0212":            {"CN=#12023132"},
	} {
		n := byte(len(value))
		raw := append([]byte{0x30, n + 9, 0x31, n + 7, 0x30, n + 5, 6, 3, 0x55, 4, 3}, value...)
		if got, err := Subjects(&x509.Certificate{RawSubject: raw}); err != nil || !slices.Equal(got, want) {
			t.Errorf("%q: %q, want %q; %v", value, got, want, err)
		}
	}
}

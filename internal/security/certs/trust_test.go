package certs

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"math/big"
	"os"
	"path/filepath"
	"testing"
)

// The list of an authority that is removed holds up neither the removal, nor renewals, nor a restart.
func TestRemovedAuthorityWithAList(t *testing.T) {
	old, next := sign(t, nil, "old", asAuthority), sign(t, nil, "next", asAuthority)
	s := newSite(t, 1, pemOf(old), sign(t, old, "node", ofNode(1)))
	s.write("ca.crl", old.revokes(t, sign(t, old, "lost")))
	ben := sign(t, old, "ben")
	open, _, err := s.open().client(ben)
	check(t, err)

	s.write("ca.crt", pemOf(old, next))
	s.writePair("node", sign(t, next, "node", ofNode(1)))
	s.reports()
	check(t, s.CheckClient(open))

	s.write("ca.crt", pemOf(next))
	renewed := sign(t, next, "node", ofNode(1))
	s.writePair("node", renewed)
	s.reports("foreign-list: CN=old")
	if s.admits(ben) || !s.admits(sign(t, next, "eva")) || !s.Certificate().Equal(renewed.Certificate) {
		t.Error("the new files are not in use")
	}
	if err := s.CheckClient(open); !errors.Is(err, ErrWithdrawn) {
		t.Errorf("an open connection: %v", err)
	}
	s.open().reports("foreign-list: CN=old")
	check(t, os.Remove(filepath.Join(s.dir, "ca.crl")))
	s.reports()
}

// A revoked authority takes all below it along, whichever certificates the client sends and the node has.
func TestRevokedAuthority(t *testing.T) {
	root := sign(t, nil, "root", asAuthority)
	policy := sign(t, root, "policy", asAuthority)
	issuing, good := sign(t, policy, "issuing", asAuthority), sign(t, root, "good", asAuthority)
	app := sign(t, issuing, "app")
	for name, c := range map[string]struct {
		trusted, sent []*issued
		list          string
	}{
		"sent by the client":           {[]*issued{root}, []*issued{app, issuing, policy}, root.revokes(t, policy)},
		"in the bundle":                {[]*issued{root, policy, issuing}, []*issued{app}, policy.revokes(t, issuing)},
		"its issuer is revoked":        {[]*issued{issuing, policy, root}, []*issued{app}, root.revokes(t, policy)},
		"its issuer is not known":      {[]*issued{root, issuing}, []*issued{app}, policy.revokes(t, issuing)},
		"list of a sent authority":     {[]*issued{root}, []*issued{app, issuing, policy}, issuing.revokes(t, app)},
		"the second list of two lists": {[]*issued{root, policy}, []*issued{app, issuing}, root.revokes(t) + policy.revokes(t, issuing)},
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, 1, pemOf(c.trusted...), sign(t, root, "node", ofNode(1))).open()
			open, _, err := s.client(c.sent...)
			check(t, err)
			check(t, s.CheckClient(open))
			s.write("ca.crl", c.list)
			s.reload(now)
			if _, _, err := s.client(c.sent...); !errors.Is(err, ErrRevoked) {
				t.Errorf("a new connection: %v", err)
			}
			if err := s.CheckClient(open); !errors.Is(err, ErrRevoked) {
				t.Errorf("an open connection: %v", err)
			}
			if !s.admits(sign(t, good, "app"), good) {
				t.Error("a client of another authority is refused")
			}
		})
	}
}

// Two authorities may have the same name and count from the same number, and one may have two certificates.
func TestValidTrustStays(t *testing.T) {
	seven := func(c *x509.Certificate) { c.SerialNumber = big.NewInt(7) }
	root, twin := sign(t, nil, "root", asAuthority), sign(t, nil, "root", asAuthority)
	issuing := sign(t, root, "issuing", asAuthority)
	s := newSite(t, 1, pemOf(root, twin, issuing), sign(t, twin, "node", ofNode(1))).open()
	open, _, err := s.client(sign(t, issuing, "app"))
	check(t, err)
	lost := sign(t, root, "lost", seven)
	s.write("ca.crl", root.revokes(t, lost, issuing))
	s.write("ca.crt", pemOf(root, twin, issuing, signKey(t, root, issuing.key, "issuing", asAuthority)))
	s.reports()
	if s.admits(lost) || !s.admits(sign(t, twin, "other", seven)) {
		t.Error("the list applies to the wrong authority")
	}
	if err := s.CheckClient(open); err != nil {
		t.Errorf("the authority has a second certificate: %v", err)
	}
}

func TestOpenConnectionsOfNodesEnd(t *testing.T) {
	root, other := sign(t, nil, "root", asAuthority), sign(t, nil, "other", asAuthority)
	issuing := sign(t, root, "issuing", asAuthority)
	for want, file := range map[error][2]string{ErrRevoked: {"ca.crl", root.revokes(t, issuing)}, ErrWithdrawn: {"ca.crt", pemOf(other)}} {
		near := newSite(t, 1, pemOf(root, issuing, other), sign(t, other, "node1", ofNode(1))).open()
		far := newSite(t, 2, pemOf(root, issuing, other), sign(t, issuing, "node2", ofNode(2))).open()
		out, _, err1, err2 := connect(t, near, far)
		sender, in, err3, err4 := connect(t, far, near)
		check(t, errors.Join(err1, err2, err3, err4))
		near.write(file[0], file[1])
		near.reports()
		if _, err := out.Write([]byte("x")); !errors.Is(err, want) {
			t.Errorf("write: %v, want %v", err, want)
		}
		_, err := sender.Write([]byte("x"))
		check(t, err)
		if n, err := in.Read(make([]byte, 1)); n > 0 || !errors.Is(err, want) {
			t.Errorf("read: %v, want %v", err, want)
		}
		if _, _, err, _ := connect(t, near, far); err == nil {
			t.Errorf("%v: the node is dialed again", want)
		}
		if _, _, _, err := connect(t, far, near); err == nil {
			t.Errorf("%v: the node is accepted again", want)
		}
	}
}

// Revocations survive a list that is lost or damaged.
func TestListsStayInUse(t *testing.T) {
	root := sign(t, nil, "root", asAuthority)
	lost := sign(t, root, "lost")
	list := root.revokes(t, lost)
	b, _ := pem.Decode([]byte(list))
	s := newSite(t, 1, pemOf(root), sign(t, root, "node", ofNode(1)))
	s.write("ca.crl", string(b.Bytes)) // DER
	s.open().reports()
	b.Bytes[len(b.Bytes)-1]++
	for text, want := range map[string]string{
		"":                            "no longer has a list of CN=root",
		"<html>Not found</html>":      "no revocation list in it",
		list[:len(list)/2]:            "line 1: the block has no END line",
		pemOf(root):                   "is not a revocation list",
		string(pem.EncodeToMemory(b)): "wrong signature",
	} {
		s.write("ca.crl", list)
		s.reports()
		s.write("ca.crl", text)
		if s.reports("not-loaded: " + want); s.admits(lost) {
			t.Errorf("%s: the revoked client is admitted", want)
		}
	}
	s.write("ca.crl", root.revokes(t))
	if s.reports(); !s.admits(lost) {
		t.Error("a new list does not replace the previous one")
	}
}

// The authority of clients admits no node, and the reverse.
func TestSeparateAuthorities(t *testing.T) {
	cluster, apps, public := sign(t, nil, "cluster", asAuthority), sign(t, nil, "apps", asAuthority), sign(t, nil, "public", asAuthority)
	s := newSite(t, 1, pemOf(cluster), sign(t, cluster, "node1", ofNode(1)))
	shown := sign(t, public, "kafka.example.com", onlyFor(x509.ExtKeyUsageServerAuth))
	s.files.Clients.CA = s.write("apps.crt", pemOf(apps))
	s.files.Clients.Cert, s.files.Clients.Key = s.writePair("public", shown)
	s.open().reports()
	app := sign(t, apps, "app")
	open, seen, err := s.client(app)
	if err != nil || !seen.Equal(shown.Certificate) {
		t.Fatalf("a client: %v", err)
	}
	if s.admits(sign(t, cluster, "app")) || s.admits(sign(t, public, "app")) {
		t.Error("a client of another authority is admitted")
	}
	for _, by := range []*issued{cluster, apps, public} {
		peer := newSite(t, 2, pemOf(cluster, by), sign(t, by, "node2", ofNode(2))).open()
		_, _, _, accepting := connect(t, peer, s)
		_, _, dialing, _ := connect(t, s, peer)
		if (accepting == nil) != (by == cluster) || (dialing == nil) != (by == cluster) {
			t.Errorf("a node of %s: %v, %v", by.Subject, accepting, dialing)
		}
	}
	shown = sign(t, public, "kafka.example.com", onlyFor(x509.ExtKeyUsageServerAuth))
	s.writePair("public", shown)
	s.write("apps.crl", apps.revokes(t, app))
	s.reports()
	if _, seen, err := s.client(sign(t, apps, "next")); err != nil || !seen.Equal(shown.Certificate) {
		t.Errorf("after a renewal: %v", err)
	}
	if err := s.CheckClient(open); !errors.Is(err, ErrRevoked) {
		t.Errorf("a revoked client: %v", err)
	}
	files := s.files.Clients
	if got := AuthoritiesFor(files.Cert, s.files.CA, "", files.CA); got != files.Cert {
		t.Errorf("tools trust %s", got)
	}
	if got := AuthoritiesFor(s.files.Cert, files.CA, s.files.CA); got != s.files.CA {
		t.Errorf("tools trust %s", got)
	}
}

// A single node may trust only the authority of its clients, which then admits no node.
func TestSingleNodeWithAForeignCertificate(t *testing.T) {
	apps, public := sign(t, nil, "apps", asAuthority), sign(t, nil, "public", asAuthority)
	s := newSite(t, 1, pemOf(apps), sign(t, public, "node1", ofNode(1)))
	if _, err := Open(s.files, nil); err == nil {
		t.Error("it starts in a cluster")
	}
	s.files.InCluster = false
	s.open().reports()
	if !s.admits(sign(t, apps, "app")) || s.admits(sign(t, public, "app")) {
		t.Error("the wrong clients are admitted")
	}
	peer := newSite(t, 2, pemOf(apps, public), sign(t, apps, "node2", ofNode(2))).open()
	if _, _, _, err := connect(t, peer, s); err == nil {
		t.Error("the authority of clients admits a node")
	}
	renewed := sign(t, public, "node1")
	s.writePair("node", renewed)
	if s.reports(); !s.Certificate().Equal(renewed.Certificate) {
		t.Error("the renewed certificate is not in use")
	}
}

// While the authority is replaced, ca.crt has two certificates and ca.crl two lists.
func TestRevokeWithTwoAuthorities(t *testing.T) {
	old, dir := newDir(t), newDir(t)
	_, _, err := Revoke(old, "node1", now)
	check(t, err)
	for _, name := range []string{"ca.crt", "ca.crl"} {
		first, err := os.ReadFile(filepath.Join(old, name))
		check(t, err)
		second, err := os.ReadFile(filepath.Join(dir, name))
		if name == "ca.crt" {
			check(t, err)
		}
		check(t, os.WriteFile(filepath.Join(dir, name), append(first, second...), 0o600))
	}
	for _, name := range []string{"anna", "ben"} {
		_, err = CreateClient(dir, name, 10, now)
		check(t, err)
		_, _, err = Revoke(dir, name, now)
		check(t, err)
	}
	s, err := Open(filesOf(dir, "node1"), nil)
	check(t, err)
	for _, c := range []*x509.Certificate{leaf(t, old, "node1"), leaf(t, dir, "anna"), leaf(t, dir, "ben")} {
		if err := s.CheckClient(&Peer{sent: []*x509.Certificate{c}, usage: x509.ExtKeyUsageClientAuth}); !errors.Is(err, ErrRevoked) {
			t.Errorf("%s: %v", c.Subject, err)
		}
	}
}

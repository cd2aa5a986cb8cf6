package kafkaserver

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/asn1"
	"encoding/hex"
	"path/filepath"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// teletex returns the configuration of a client whose common name is a T61String.
func (a authority) teletex(name string) *tls.Config {
	a.t.Helper()
	ca, err := tls.LoadX509KeyPair(filepath.Join(a.dir, "ca.crt"), filepath.Join(a.dir, "ca.key"))
	if err != nil {
		a.t.Fatal(err)
	}
	c := a.client("anna") // for its key
	own := &c.Certificates[0]
	subject := pkix.Name{ExtraNames: []pkix.AttributeTypeAndValue{{Type: asn1.ObjectIdentifier{2, 5, 4, 3}, Value: asn1.RawValue{Tag: asn1.TagT61String, Bytes: []byte(name)}}}}
	der, err := x509.CreateCertificate(rand.Reader, &x509.Certificate{Subject: subject, NotBefore: own.Leaf.NotBefore, NotAfter: time.Now().Add(time.Hour)}, ca.Leaf, own.Leaf.PublicKey, ca.PrivateKey)
	if err != nil {
		a.t.Fatal(err)
	}
	own.Certificate = [][]byte{der}
	if own.Leaf, err = x509.ParseCertificate(der); err != nil {
		a.t.Fatal(err)
	}
	return c
}

// ACLs and super users apply under both spellings of a T61String, also to open connections, and a denial under either one wins.
func TestSpellingsOfAName(t *testing.T) {
	inHex := func(name string) string {
		return "User:CN=#" + hex.EncodeToString(append([]byte{asn1.TagT61String, byte(len(name))}, name...))
	}
	s, a := newStackWith(t, Limits{}, secured(inHex("root"))), newAuthority(t)
	s.topic(t, "orders", 1)
	s.upgrade(t)
	address := s.listenTLS(t, a.server(tls.RequireAndVerifyClientCert))
	principal := func(name string) string {
		all, err := s.principalsOf(a.teletex(name).Certificates[0].Leaf)
		if err != nil {
			t.Fatal(err)
		}
		return all[0]
	}
	for _, c := range []struct {
		name, allowed, denied, principal string
		writes                           bool
	}{
		{"root", "", "", inHex("root"), true},
		{"a", "", "", "User:CN=a", false},
		{"b", "User:CN=b", "", "User:CN=b", true},
		{"c", inHex("c"), "", inHex("c"), true},
		{"d", "User:CN=d", inHex("d"), "User:CN=d", false},
		{"e", inHex("e"), "User:CN=e", inHex("e"), false},
		{"f", "User:*", inHex("f"), "User:CN=f", false},
	} {
		nc, err := tls.Dial("tcp", address, a.teletex(c.name))
		if err != nil {
			t.Fatal(err)
		}
		cl := &client{t: t, c: nc}
		cl.ask(3, apiVersionsRequest())
		if c.allowed != "" {
			s.allow(t, c.allowed, metadata.OpWrite, metadata.ACLTopic, "orders")
		}
		if c.denied != "" {
			errs, err := s.deps.Controller.CreateACLs(t.Context(), []metadata.ACL{{
				ACLPattern: metadata.ACLPattern{Resource: metadata.ACLTopic, Type: metadata.PatternLiteral, Name: "orders"},
				ACLEntry:   metadata.ACLEntry{Principal: c.denied, Host: metadata.Wildcard, Operation: metadata.OpWrite, Permission: metadata.PermissionDeny}}})
			if err != nil || errs[0] != nil {
				t.Fatal(err, errs)
			}
		}
		got := cl.ask(9, produceRequest("orders", -1, map[int32][]byte{0: records(1, 10)})).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode
		if (got == 0) != c.writes || principal(c.name) != c.principal {
			t.Errorf("%s is %s, and its record gets %s", c.name, principal(c.name), code(got))
		}
		_ = nc.Close()
	}
}

// A rule that finds no name in the hexadecimal spelling gives clients no alias that they would share.
func TestNoEmptyAlias(t *testing.T) {
	s, a := newStack(t, Limits{}), newAuthority(t)
	var err error
	if s.names, err = config.ParsePrincipalRules("RULE:CN=([a-z]*).*/$1/"); err != nil {
		t.Fatal(err)
	}
	if all, err := s.principalsOf(a.teletex("ben").Certificates[0].Leaf); err != nil || len(all) != 1 || all[0] != "User:ben" {
		t.Errorf("principals %q, %v", all, err)
	}
}

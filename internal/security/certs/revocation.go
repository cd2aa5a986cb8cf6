package certs

import (
	"crypto"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// ErrRevoked is returned for a certificate in the revocation list.
var ErrRevoked = errors.New("certificate is revoked")

// ErrNoCertificate is returned for a name for which the authority has signed no certificate.
var ErrNoCertificate = errors.New("there is no certificate")

// listOf returns the path of the revocation list (CRL) that belongs to a file of authorities: ca.crl beside ca.crt.
func listOf(authorities string) string {
	return strings.TrimSuffix(authorities, filepath.Ext(authorities)) + ".crl"
}

// serial identifies a certificate.
func serial(issuer []byte, number *big.Int) string { return string(issuer) + number.String() }

// parseLists returns the certificates in a file's revocation lists. Each list must be signed by one of the authorities.
func parseLists(lists, authorities []byte) (map[string]bool, error) {
	var trusted []*x509.Certificate
	for b, rest := pem.Decode(authorities); b != nil; b, rest = pem.Decode(rest) {
		if c, err := x509.ParseCertificate(b.Bytes); err == nil {
			trusted = append(trusted, c)
		}
	}
	revoked := map[string]bool{}
	for len(strings.TrimSpace(string(lists))) > 0 {
		b, rest := pem.Decode(lists)
		if b == nil {
			return nil, errors.New("the revocation list is not PEM-encoded")
		}
		l, err := x509.ParseRevocationList(b.Bytes)
		if err != nil {
			return nil, fmt.Errorf("revocation list: %w", err)
		}
		if !slices.ContainsFunc(trusted, func(ca *x509.Certificate) bool { return l.CheckSignatureFrom(ca) == nil }) {
			return nil, errors.New("the revocation list is not signed by a trusted authority")
		}
		for _, e := range l.RevokedCertificateEntries {
			revoked[serial(l.RawIssuer, e.SerialNumber)] = true
		}
		lists = rest
	}
	return revoked, nil
}

// refuse returns an error if one of the certificates is revoked.
func (m *material) refuse(chain []*x509.Certificate) error {
	for _, c := range chain {
		if m.revoked[serial(c.RawIssuer, c.SerialNumber)] {
			return fmt.Errorf("%w: %s", ErrRevoked, c.Subject)
		}
	}
	return nil
}

// CheckRevoked returns ErrRevoked for a certificate that is revoked.
func (s *Source) CheckRevoked(c *x509.Certificate) error {
	return s.current.Load().refuse([]*x509.Certificate{c})
}

// watched is a connection between nodes. It ends when the certificate of the other node is revoked.
type watched struct {
	*tls.Conn
	source  *Source
	checked *material // belongs to the reader
	wrote   *material // belongs to the writer
}

func (w *watched) Read(b []byte) (int, error) {
	n, err := w.Conn.Read(b)
	if err == nil {
		err = w.check(&w.checked)
	}
	if err != nil {
		n = 0
	}
	return n, err
}

func (w *watched) Write(b []byte) (int, error) {
	if err := w.check(&w.wrote); err != nil {
		return 0, err
	}
	return w.Conn.Write(b)
}

func (w *watched) check(last **material) error {
	m := w.source.current.Load()
	if m == *last {
		return nil
	}
	if err := m.refuse(w.ConnectionState().PeerCertificates); err != nil {
		_ = w.Close() // the first error is returned
		return err
	}
	*last = m
	return nil
}

// replacedDir contains the certificates that were renewed, because they can still be used and have to be revoked too.
const replacedDir = "replaced"

func replacedName(name string, c *x509.Certificate) string {
	return fmt.Sprintf("%s-%x.crt", name, c.SerialNumber)
}

// keepReplaced keeps a copy of the certificate that a new one replaces.
func keepReplaced(path string) error {
	c, err := readCertificate(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	dir := filepath.Join(filepath.Dir(path), replacedDir)
	if err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	if err == nil {
		err = replaceFile(filepath.Join(dir, replacedName(strings.TrimSuffix(filepath.Base(path), ".crt"), c)), 0o644, &pem.Block{Type: "CERTIFICATE", Bytes: c.Raw})
	}
	if err != nil {
		return fmt.Errorf("keep the previous certificate: %w", err)
	}
	return nil
}

func readCertificate(path string) (*x509.Certificate, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	b, _ := pem.Decode(text)
	if b == nil {
		return nil, fmt.Errorf("%s is not a PEM certificate", path)
	}
	return x509.ParseCertificate(b.Bytes)
}

// Revoke adds all certificates that the authority in dir has signed for a node or a client, such as node4 or anna, to the revocation list
// there. It returns the path of the list and how many certificates it contains for the name.
func Revoke(dir, name string, now time.Time) (path string, count int, err error) {
	ca, err := tls.LoadX509KeyPair(filepath.Join(dir, "ca.crt"), filepath.Join(dir, "ca.key"))
	if err != nil {
		return "", 0, fmt.Errorf("read certificate authority: %w", err)
	}
	files, err := filepath.Glob(filepath.Join(dir, replacedDir, name+"-*.crt"))
	if err != nil {
		return "", 0, fmt.Errorf("find certificates: %w", err)
	}
	path = filepath.Join(dir, "ca.crl")
	list := &x509.RevocationList{Number: big.NewInt(1), ThisUpdate: now.Add(-clockSkew), NextUpdate: ca.Leaf.NotAfter}
	if text, err := os.ReadFile(path); err == nil {
		b, _ := pem.Decode(text)
		if b == nil {
			return "", 0, fmt.Errorf("%s is not a PEM revocation list", path)
		}
		old, err := x509.ParseRevocationList(b.Bytes)
		if err != nil {
			return "", 0, fmt.Errorf("read %s: %w", path, err)
		}
		list.RevokedCertificateEntries = old.RevokedCertificateEntries
		list.Number.Add(old.Number, list.Number)
	} else if !errors.Is(err, fs.ErrNotExist) {
		return "", 0, fmt.Errorf("read revocation list: %w", err)
	}
	for _, f := range append(files, filepath.Join(dir, name+".crt")) {
		c, err := readCertificate(f)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return "", 0, fmt.Errorf("read certificate: %w", err)
		}
		if base := filepath.Base(f); base != name+".crt" && base != replacedName(name, c) {
			continue // of another name that begins like this one
		}
		count++
		if !slices.ContainsFunc(list.RevokedCertificateEntries, func(e x509.RevocationListEntry) bool { return e.SerialNumber.Cmp(c.SerialNumber) == 0 }) {
			list.RevokedCertificateEntries = append(list.RevokedCertificateEntries, x509.RevocationListEntry{SerialNumber: c.SerialNumber, RevocationTime: now})
		}
	}
	if count == 0 {
		return "", 0, fmt.Errorf("%w for %s in %s", ErrNoCertificate, name, dir)
	}
	der, err := x509.CreateRevocationList(rand.Reader, list, ca.Leaf, ca.PrivateKey.(crypto.Signer)) // every private key of crypto/tls is one
	if err != nil {
		return "", 0, fmt.Errorf("sign revocation list: %w", err)
	}
	return path, count, replaceFile(path, 0o644, &pem.Block{Type: "X509 CRL", Bytes: der})
}

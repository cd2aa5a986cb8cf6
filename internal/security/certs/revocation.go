package certs

import (
	"crypto"
	"crypto/rand"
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

// ErrNoCertificate is returned for a name for which the authority has signed no certificate.
var ErrNoCertificate = errors.New("there is no certificate")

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
	f, err := readPEM(path)
	if err != nil {
		return nil, err
	}
	all, err := f.certificates()
	if err == nil && f.skipped() != "" {
		err = errors.New(string(f.skipped()))
	}
	if err != nil {
		return nil, err
	}
	return all[0], nil
}

// readLists returns a list that continues the one of ca in a file, and the lists of other authorities there.
func readLists(path string, ca *x509.Certificate) (next *x509.RevocationList, others []*pem.Block, err error) {
	next = &x509.RevocationList{Number: big.NewInt(1)}
	f, err := readPEM(path)
	if errors.Is(err, fs.ErrNotExist) {
		return next, nil, nil
	}
	if err != nil {
		return nil, nil, err
	}
	all, err := f.lists()
	if err == nil && len(all) == 0 {
		err = f.lacks("revocation list")
	}
	if err != nil {
		return nil, nil, err
	}
	for _, l := range all {
		if !(&list{RevocationList: l}).signedBy(ca) {
			others = append(others, &pem.Block{Type: listBlock, Bytes: l.Raw})
			continue
		}
		next.RevokedCertificateEntries = append(next.RevokedCertificateEntries, l.RevokedCertificateEntries...)
		if l.Number != nil && l.Number.Cmp(next.Number) >= 0 {
			next.Number.Add(l.Number, big.NewInt(1))
		}
	}
	return next, others, nil
}

// Revoke adds all certificates that the authority in dir has signed for a node or a client, such as node4 or anna, to the revocation list
// there. It returns the path of the list and how many certificates it contains for the name. Lists of other authorities stay in the file.
func Revoke(dir, name string, now time.Time) (path string, count int, err error) {
	ca, err := readAuthority(dir)
	if err != nil {
		return "", 0, err
	}
	files, err := filepath.Glob(filepath.Join(dir, replacedDir, name+"-*.crt"))
	if err != nil {
		return "", 0, fmt.Errorf("find certificates: %w", err)
	}
	path = filepath.Join(dir, "ca.crl")
	list, others, err := readLists(path, ca.Leaf)
	if err != nil {
		return "", 0, fmt.Errorf("read revocation list: %w", err)
	}
	list.ThisUpdate, list.NextUpdate = now.Add(-clockSkew), ca.Leaf.NotAfter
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
		if len(issuersOf(c, []*x509.Certificate{ca.Leaf})) == 0 {
			continue // of an earlier authority: a list of this one does not revoke it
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
	return path, count, replaceFile(path, 0o644, append([]*pem.Block{{Type: listBlock, Bytes: der}}, others...)...)
}

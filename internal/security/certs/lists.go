package certs

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/textfile"
)

// maxKeptLists bounds the lists that stay in use after they have left their file.
const maxKeptLists = 100

// ErrRevoked is returned for a certificate in a revocation list, and for all that it has issued.
var ErrRevoked = errors.New("certificate is revoked")

// listOf returns the path of the revocation lists (CRLs) that belong to a file of authorities: ca.crl beside ca.crt.
func listOf(authorities string) string {
	return strings.TrimSuffix(authorities, filepath.Ext(authorities)) + ".crl"
}

// list is a revocation list. It is immutable.
type list struct {
	*x509.RevocationList
	serials map[string]bool
}

// signedBy ignores the authority's key usage: a list can only take trust away.
func (l *list) signedBy(c *x509.Certificate) bool {
	return bytes.Equal(l.RawIssuer, c.RawSubject) && c.CheckSignature(l.SignatureAlgorithm, l.RawTBSRevocationList, l.Signature) == nil
}

// listFile is a file of revocation lists. It is immutable, and empty if the file does not exist.
type listFile struct {
	text []byte
	all  []*list
}

// loadLists reads the lists that belong to a bundle. It returns old, which may be nil, if the file is unchanged or cannot be used.
func loadLists(b *bundle, old *listFile) (*listFile, error) {
	path := listOf(b.path)
	text, err := textfile.Read(path)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return old, fmt.Errorf("read revocation list: %w", err)
	}
	if old != nil && bytes.Equal(text, old.text) {
		return old, nil
	}
	all, err := splitPEM(path, text).lists()
	if err != nil {
		return old, fmt.Errorf("read revocation list: %w", err)
	}
	file := &listFile{text: text}
	for _, parsed := range all {
		l := &list{parsed, map[string]bool{}}
		named := func(c *x509.Certificate) bool {
			return len(l.AuthorityKeyId) > 0 && bytes.Equal(l.AuthorityKeyId, c.SubjectKeyId) && bytes.Equal(l.RawIssuer, c.RawSubject)
		}
		if slices.ContainsFunc(b.all, named) && !slices.ContainsFunc(b.all, l.signedBy) {
			return old, fmt.Errorf("read revocation list: %s: the list of %s has a wrong signature", path, l.Issuer)
		}
		for _, e := range l.RevokedCertificateEntries {
			l.serials[e.SerialNumber.String()] = true
		}
		l.RevokedCertificateEntries, l.RevokedCertificates = nil, nil // the parser fills both, and they may be large
		file.all = append(file.all, l)
	}
	return file, nil
}

// boundList is a list in use.
type boundList struct {
	*list
	signer *x509.Certificate // nil if it is not in the bundle
	kept   bool              // it has left the file
}

// bindLists returns the lists of a file, and those of old that have no successor in it: losing a file must not undo revocations.
func bindLists(b *bundle, file *listFile, old *trust) []boundList {
	bind := func(l *list, kept bool) boundList {
		if i := slices.IndexFunc(b.all, l.signedBy); i >= 0 {
			return boundList{l, b.all[i], kept}
		}
		return boundList{l, nil, kept}
	}
	var all []boundList
	for _, l := range file.all {
		all = append(all, bind(l, false))
	}
	if old == nil {
		return all
	}
	for _, was := range old.lists {
		l := bind(was.list, true)
		succeeded := slices.ContainsFunc(all[:len(file.all)], func(next boundList) bool {
			return next.signer == l.signer && bytes.Equal(next.RawIssuer, l.RawIssuer) && (l.signer != nil || bytes.Equal(next.AuthorityKeyId, l.AuthorityKeyId))
		})
		if !succeeded && len(l.serials) > 0 && len(all) < len(file.all)+maxKeptLists {
			all = append(all, l)
		}
	}
	return all
}

// revoked returns ErrRevoked if one of the issuers of c has revoked it. They need not be in the bundle. If none is known, the issuer's name
// on the list decides.
func (t *trust) revoked(c *x509.Certificate, issuers []*x509.Certificate) error {
	for _, l := range t.lists {
		if bytes.Equal(l.RawIssuer, c.RawIssuer) && l.serials[c.SerialNumber.String()] && (len(issuers) == 0 || slices.ContainsFunc(issuers, l.signedBy)) {
			return fmt.Errorf("%w: %s", ErrRevoked, c.Subject)
		}
	}
	return nil
}

// revocations returns how many certificates are revoked.
func (t *trust) revocations() (n int) {
	for _, l := range t.lists {
		n += len(l.serials)
	}
	return n
}

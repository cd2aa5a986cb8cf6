package certs

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/textfile"
)

// ErrWithdrawn is returned for an open connection whose authority has been removed.
var ErrWithdrawn = errors.New("the certificate's authority is no longer trusted")

// bundle is a file of authorities. It is immutable.
type bundle struct {
	path    string
	text    []byte
	all     []*x509.Certificate
	pool    *x509.CertPool
	skipped Skipped
}

// loadBundle reads a file of authorities. It returns old, which may be nil, if the file is unchanged or cannot be used. A damaged file
// replaces no intact one: it may be half written, and connections of the authorities that it lacks would end.
func loadBundle(path string, old *bundle) (*bundle, error) {
	text, err := textfile.Read(path)
	if err != nil {
		return old, fmt.Errorf("read authorities: %w", err)
	}
	if old != nil && bytes.Equal(text, old.text) {
		return old, nil
	}
	f := splitPEM(path, text)
	all, err := f.certificates()
	if err == nil && f.skipped() != "" && old != nil && old.skipped == "" {
		err = errors.New(string(f.skipped()))
	}
	if err != nil {
		return old, fmt.Errorf("read authorities: %w", err)
	}
	return &bundle{path: path, text: text, all: all, pool: poolOf(all), skipped: f.skipped()}, nil
}

// trust decides whose certificates are accepted. It is immutable.
type trust struct {
	*bundle
	file  *listFile
	lists []boundList
	// withdrawn has the reason for each authority that is revoked, or whose issuers in the bundle all are. The key is its DER form.
	withdrawn map[string]error
}

// newTrust combines authorities with revocation lists. It returns old, which may be nil, if both are unchanged.
func newTrust(b *bundle, file *listFile, old *trust) *trust {
	if old != nil && old.bundle == b && old.file == file {
		return old
	}
	t := &trust{bundle: b, file: file, lists: bindLists(b, file, old), withdrawn: map[string]error{}}
	if len(t.lists) == 0 {
		return t
	}
	// Verification ends at the first authority in the pool, so it does not see who has issued that one.
	issuers := make([][]*x509.Certificate, len(b.all))
	for i, c := range b.all {
		issuers[i] = issuersOf(c, b.all)
		if err := t.revoked(c, issuers[i]); err != nil {
			t.withdrawn[string(c.Raw)] = err
		}
	}
	valid := func(c *x509.Certificate) bool { return t.withdrawn[string(c.Raw)] == nil }
	for before := 0; before < len(t.withdrawn); {
		before = len(t.withdrawn)
		for i, c := range b.all {
			if valid(c) && len(issuers[i]) > 0 && !slices.ContainsFunc(issuers[i], valid) {
				t.withdrawn[string(c.Raw)] = t.withdrawn[string(issuers[i][0].Raw)]
			}
		}
	}
	return t
}

// issuersOf returns the candidates that have signed c. A root has signed itself.
func issuersOf(c *x509.Certificate, candidates []*x509.Certificate) (issuers []*x509.Certificate) {
	for _, p := range candidates {
		if bytes.Equal(p.RawSubject, c.RawIssuer) && p.CheckSignature(c.SignatureAlgorithm, c.RawTBSCertificate, c.Signature) == nil {
			issuers = append(issuers, p)
		}
	}
	return issuers
}

// verify returns the chains from the first certificate to an authority. It does not look at revocations.
func (b *bundle) verify(sent []*x509.Certificate, usage x509.ExtKeyUsage, now time.Time) ([][]*x509.Certificate, error) {
	if len(sent) == 0 {
		return nil, errors.New("no certificate was presented")
	}
	return sent[0].Verify(x509.VerifyOptions{Roots: b.pool, Intermediates: poolOf(sent[1:]), KeyUsages: []x509.ExtKeyUsage{usage}, CurrentTime: now})
}

// refuse returns ErrRevoked if each of the verified chains has a revoked certificate.
func (t *trust) refuse(chains [][]*x509.Certificate) (err error) {
	for _, chain := range chains {
		err = t.withdrawn[string(chain[len(chain)-1].Raw)]
		for i := 0; err == nil && i+1 < len(chain); i++ {
			err = t.revoked(chain[i], chain[i+1:i+2])
		}
		if err == nil {
			break
		}
	}
	return err
}

// admit verifies the certificates that the other side has sent, and that they are not revoked.
func (t *trust) admit(sent []*x509.Certificate, usage x509.ExtKeyUsage, now time.Time) ([][]*x509.Certificate, error) {
	chains, err := t.verify(sent, usage, now)
	if err != nil {
		return nil, err
	}
	return chains, t.refuse(chains)
}

// Peer is the other side of an open connection, with the certificates that admitted it. One goroutine at a time may check it.
type Peer struct {
	sent    []*x509.Certificate
	chains  [][]*x509.Certificate
	usage   x509.ExtKeyUsage
	checked *trust
}

// ClientOf returns the client of a listener after a handshake in which it has presented a certificate.
func ClientOf(state tls.ConnectionState) *Peer {
	return &Peer{sent: state.PeerCertificates, chains: state.VerifiedChains, usage: x509.ExtKeyUsageClientAuth}
}

// check returns ErrRevoked or ErrWithdrawn if t no longer admits the peer. A certificate that has only expired keeps its connection.
func (p *Peer) check(t *trust) error {
	if p.checked == t {
		return nil
	}
	chains := slices.DeleteFunc(slices.Clone(p.chains), func(chain []*x509.Certificate) bool {
		return !slices.ContainsFunc(t.all, chain[len(chain)-1].Equal)
	})
	err := t.refuse(chains)
	if len(chains) == 0 || err != nil { // there may be a new chain, such as to the renewed certificate of the same authority
		var again error
		if chains, again = t.admit(p.sent, p.usage, time.Now()); again == nil || errors.Is(again, ErrRevoked) {
			err = again
		} else if err == nil {
			err = fmt.Errorf("%w: %s, issued by %s", ErrWithdrawn, p.sent[0].Subject, p.sent[0].Issuer)
		}
	}
	if err == nil {
		p.chains, p.checked = chains, t
	}
	return err
}

package certs

import (
	"crypto/x509"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

const (
	// A renewal is overdue in the last renewShare-th of a certificate's lifetime, but at most renewBefore before its end. cert-manager and ACME
	// clients renew when a third is left.
	renewBefore = 30 * 24 * time.Hour
	renewShare  = 4
	// maxListProblems bounds the problems that are reported for one file of revocation lists.
	maxListProblems = 5
)

// FirstEnd returns when the first of the certificates expires, in Unix milliseconds; 0 if there is none.
func FirstEnd(state chronikapi.Certificates) (ms int64) {
	for _, e := range state.Ends {
		if ms == 0 || e.EndsMs < ms {
			ms = e.EndsMs
		}
	}
	return ms
}

func byEnd(a, b *x509.Certificate) int { return a.NotAfter.Compare(b.NotAfter) }

func endOf(setting string, c *x509.Certificate) chronikapi.CertificateEnd {
	due := c.NotAfter.Add(-min(renewBefore, c.NotAfter.Sub(c.NotBefore)/renewShare))
	return chronikapi.CertificateEnd{Setting: setting, EndsMs: c.NotAfter.UnixMilli(), DueMs: due.UnixMilli()}
}

// ends returns when the node's certificates and their authorities expire.
func (m *material) ends(now time.Time) []chronikapi.CertificateEnd {
	all := m.endsOf(m.nodes.own, "tls.cert", now)
	if m.clients.own != m.nodes.own {
		all = append(all, m.endsOf(m.clients.own, "tls.clients.cert", now)...)
	}
	if m.clients.trust != m.nodes.trust { // the others may be left over from a replacement
		last := slices.MaxFunc(m.clients.trust.all, byEnd)
		e := endOf("tls.clients.ca", last)
		e.Authority = last.Subject.String()
		all = append(all, e)
	}
	return all
}

// endsOf returns the end of a certificate, and that of the first of its authorities to expire.
func (m *material) endsOf(p *pair, setting string, now time.Time) []chronikapi.CertificateEnd {
	chain := m.longestLived(p, now)
	own := endOf(setting, chain[0])
	own.Created = strings.HasPrefix(chain[0].Issuer.CommonName, authorityName)
	if len(chain) == 1 {
		return []chronikapi.CertificateEnd{own}
	}
	first := slices.MinFunc(chain[1:], byEnd)
	authority := endOf(setting, first)
	authority.Authority = first.Subject.String()
	if authority.EndsMs < own.EndsMs { // whatever renews the certificate does not expect that
		authority.DueMs = first.NotAfter.Add(-renewBefore).UnixMilli()
	}
	return []chronikapi.CertificateEnd{own, authority}
}

// longestLived returns the chain of a certificate that is valid for longest, also if it has expired. If the node does not know its
// authority, that is the chain in its file.
func (m *material) longestLived(p *pair, now time.Time) []*x509.Certificate {
	for _, at := range []time.Time{now, p.chain[0].NotBefore.Add(clockSkew)} {
		for _, t := range []*trust{m.nodes.trust, m.clients.trust} {
			if chains, err := t.verify(p.chain, x509.ExtKeyUsageAny, at); err == nil {
				return slices.MaxFunc(chains, func(a, b []*x509.Certificate) int { return byEnd(slices.MinFunc(a, byEnd), slices.MinFunc(b, byEnd)) })
			}
		}
	}
	return p.chain
}

// problems returns what an operator has to look at. It begins with the failures of the last reload, in their order.
func (m *material) problems(failed failures, inCluster bool, node int32, now time.Time) (all []chronikapi.CertificateProblem) {
	add := func(kind, format string, args ...any) {
		all = append(all, chronikapi.CertificateProblem{Kind: kind, Text: fmt.Sprintf(format, args...)})
	}
	for _, err := range failed {
		add(chronikapi.CertificateNotLoaded, "%v; the previous content stays in use", err)
	}
	if !inCluster {
		if err := m.nodes.own.revoked(m.nodes.trust, now); err != nil {
			add(chronikapi.CertificateUnfit, "%v", err)
		}
	} else if err := m.nodes.own.unfit(m.nodes.trust, node, now); err != nil && now.UnixMilli() <= FirstEnd(chronikapi.Certificates{Ends: m.endsOf(m.nodes.own, "", now)}) {
		add(chronikapi.CertificateUnfit, "%v; other nodes refuse it", err) // an expiry is reported as such
	}
	if m.clients.own != m.nodes.own {
		for _, t := range slices.Compact([]*trust{m.nodes.trust, m.clients.trust}) {
			if err := m.clients.own.revoked(t, now); err != nil {
				add(chronikapi.CertificateUnfit, "%v", err)
				break
			}
		}
	}
	for _, p := range slices.Compact([]*pair{m.nodes.own, m.clients.own}) {
		if p.skipped != "" {
			add(chronikapi.CertificateNotLoaded, "%s; the rest is in use", p.skipped)
		}
	}
	for _, t := range slices.Compact([]*trust{m.nodes.trust, m.clients.trust}) {
		if t.skipped != "" {
			add(chronikapi.CertificateNotLoaded, "%s; the rest is in use", t.skipped)
		}
		limit := len(all) + maxListProblems
		for _, l := range t.lists {
			switch {
			case len(all) == limit:
			case l.signer != nil && !l.kept:
			case l.signer == nil && !slices.ContainsFunc(slices.Concat(m.nodes.own.chain, m.clients.own.chain), l.signedBy):
				if !l.kept {
					add(chronikapi.CertificateOtherList, "%s has a list of %s, which is not in %s", listOf(t.path), l.Issuer, t.path)
				}
			case l.kept:
				add(chronikapi.CertificateNotLoaded, "%s no longer has a list of %s; the previous one stays in use until the node restarts", listOf(t.path), l.Issuer)
			}
		}
	}
	return all
}

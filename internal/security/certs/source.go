package certs

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

const (
	// reloadEvery is how often the files are read. They are compared by content, so replaced files and replaced links are noticed alike.
	reloadEvery = 2 * time.Second
	// warnEvery is how often the log warns of a certificate whose renewal is overdue.
	warnEvery = 24 * time.Hour
)

// Files are the paths of a node's certificates, in PEM.
type Files struct {
	CA   string // the authorities to trust; during a change of the authority it contains the old and the new one. See listOf for revocations
	Cert string
	Key  string
	// Clients replaces CA, or Cert and Key, or all of them on the listeners for clients.
	Clients struct{ CA, Cert, Key string }
	// AnyMode accepts a key that every user can read, as some containers provide it.
	AnyMode bool
	// InCluster is set if the node is known to have peers, which require that Cert is that of Node. See also Source.FollowCluster.
	InCluster bool
	Node      int32
}

// Source provides a node's current certificates. Its TLS configurations use new files without a restart; connections that are open keep
// theirs, as long as the other side is still trusted.
type Source struct {
	files    Files
	logger   *slog.Logger
	current  atomic.Pointer[material]
	hasPeers atomic.Pointer[func() bool]
	logged   []chronikapi.CertificateProblem // owned by Run
	warned   time.Time                       // owned by Run
}

// material is what is in use of the files. It is immutable.
type material struct {
	nodes, clients side
	// foreign is set if the node's certificate is not from the authorities of nodes. Those may then be meant for clients, and admit no node.
	foreign error
	state   chronikapi.Certificates
}

// side is what the node presents and whom it trusts, towards other nodes or towards clients.
type side struct {
	own   *pair
	trust *trust
}

// Open loads the files. It does not fail for a certificate that other nodes would reject, because the node can still serve clients. State reports that.
func Open(files Files, logger *slog.Logger) (*Source, error) {
	s := &Source{files: files, logger: logger}
	m, failed := s.load(&material{}, time.Now())
	if len(failed) > 0 {
		return nil, failed[0]
	}
	if m.foreign != nil && (files.InCluster || !errors.As(m.foreign, new(x509.UnknownAuthorityError))) {
		return nil, fmt.Errorf("certificate: %w", m.foreign)
	}
	s.current.Store(m)
	return s, nil
}

// FollowCluster sets how to find out whether the node has peers, which changes when nodes are added and removed. Run calls hasPeers.
func (s *Source) FollowCluster(hasPeers func() bool) { s.hasPeers.Store(&hasPeers) }

func (s *Source) inCluster() bool {
	if hasPeers := s.hasPeers.Load(); hasPeers != nil {
		return (*hasPeers)()
	}
	return s.files.InCluster
}

// Certificate returns the node's current certificate, that of Files.Cert.
func (s *Source) Certificate() *x509.Certificate { return s.current.Load().nodes.own.chain[0] }

// State returns when the certificates expire and what is wrong with the files, as of the last reload. The caller must not change it.
func (s *Source) State() chronikapi.Certificates { return s.current.Load().state }

// Run loads new files until ctx is done.
func (s *Source) Run(ctx context.Context) error {
	if m := s.current.Load(); !s.files.InCluster {
		if err := m.nodes.own.unfit(m.nodes.trust, s.files.Node, time.Now()); err != nil {
			s.logger.Info("certificate is only good for a single node", "error", err)
		}
	}
	t := time.NewTicker(reloadEvery)
	defer t.Stop()
	for {
		s.reload(time.Now())
		select {
		case <-ctx.Done():
			return nil
		case <-t.C:
		}
	}
}

// reload loads the files that have changed. It logs each problem once, and warns before a certificate expires.
func (s *Source) reload(now time.Time) {
	old := s.current.Load()
	m, failed := s.load(old, now)
	s.current.Store(m)
	if m.nodes != old.nodes || m.clients != old.clients {
		revoked := m.nodes.trust.revocations()
		if m.clients.trust != m.nodes.trust {
			revoked += m.clients.trust.revocations()
		}
		s.logger.Info("certificate loaded", "until", day(FirstEnd(m.state)), "revoked", revoked)
	}
	for i, p := range m.state.Problems {
		switch {
		case slices.Contains(s.logged, p):
		case i < len(failed):
			s.logger.Error("cannot load new certificate, the previous one stays in use", "error", failed[i])
		case p.Kind == chronikapi.CertificateOtherList:
			s.logger.Warn("revocation list of an unknown authority", "error", p.Text)
		default:
			s.logger.Error("certificate files need attention", "error", p.Text)
		}
	}
	s.logged = m.state.Problems
	if now.Sub(s.warned) < warnEvery && slices.Equal(m.state.Ends, old.state.Ends) {
		return
	}
	for _, e := range m.state.Ends {
		if now.UnixMilli() < e.DueMs {
			continue
		}
		s.warned = now
		attrs := []any{"until", day(e.EndsMs), "days", int(time.UnixMilli(e.EndsMs).Sub(now).Hours() / 24), "setting", e.Setting}
		if e.Authority != "" {
			attrs = append(attrs, "authority", e.Authority)
		}
		s.logger.Warn("certificate expires soon", attrs...)
	}
}

func day(ms int64) string { return time.UnixMilli(ms).UTC().Format(time.DateOnly) }

// failures collects why files were not loaded.
type failures []error

func (f *failures) add(err error) {
	if err != nil {
		*f = append(*f, err)
	}
}

// load reads all files. Each part that fails stays as it is in old, so that no mistake holds up a revocation or a renewal. The material is
// nil if old has no such part.
func (s *Source) load(old *material, now time.Time) (*material, failures) {
	var failed failures
	var err error
	f, inCluster := &s.files, s.inCluster()
	m := &material{}
	m.nodes.trust = loadTrust(f.CA, old.nodes.trust, &failed)
	m.nodes.own, err = loadPair(f.Cert, f.Key, f.AnyMode, old.nodes.own, now)
	failed.add(err)
	if old.nodes.own != nil && m.nodes != old.nodes {
		m.nodes = s.keepFit(m.nodes, old.nodes, inCluster, now, &failed)
	}
	m.clients = m.nodes
	if f.Clients.CA != "" {
		m.clients.trust = loadTrust(f.Clients.CA, old.clients.trust, &failed)
	}
	if f.Clients.Cert != "" {
		m.clients.own, err = loadPair(f.Clients.Cert, f.Clients.Key, f.AnyMode, old.clients.own, now)
		failed.add(err)
	}
	if old.nodes.own == nil && len(failed) > 0 {
		return nil, failed
	}
	m.foreign = m.nodes.own.untrusted(m.nodes.trust.bundle, now)
	m.state = chronikapi.Certificates{Ends: m.ends(now), Problems: m.problems(failed, inCluster, f.Node, now)}
	return m, failed
}

// loadTrust reads authorities and their revocation lists. It returns nil if one of them fails and old is nil.
func loadTrust(path string, old *trust, failed *failures) *trust {
	was := cmp.Or(old, &trust{})
	b, err := loadBundle(path, was.bundle)
	if failed.add(err); b == nil {
		return nil
	}
	file, err := loadLists(b, was.file)
	if failed.add(err); file == nil {
		return nil
	}
	return newTrust(b, file, old)
}

// keepFit returns next without the changes that would take the node out of its cluster, or give it a certificate of a foreign authority.
func (s *Source) keepFit(next, old side, inCluster bool, now time.Time, failed *failures) side {
	wasTrusted := old.own.untrusted(old.trust.bundle, now) == nil
	if next.own != old.own {
		var err error
		if inCluster && old.own.unfit(old.trust, s.files.Node, now) == nil {
			err = next.own.unfit(next.trust, s.files.Node, now)
		} else if wasTrusted {
			err = next.own.untrusted(next.trust.bundle, now)
		}
		if failed.add(err); err != nil {
			next.own = old.own
		}
	}
	if inCluster && wasTrusted && next.own.untrusted(next.trust.bundle, now) != nil {
		failed.add(fmt.Errorf("%s lacks the authority of the node's certificate, %s: renew the certificate first", next.trust.path, next.own.chain[0].Issuer))
		next.trust = newTrust(old.trust.bundle, next.trust.file, old.trust)
	}
	return next
}

// Server returns the configuration of a listener for clients. They must present a certificate of their authorities if auth requires it.
//
// There are no session tickets: a session that is resumed would skip the check of a certificate that may have expired since.
func (s *Source) Server(auth tls.ClientAuthType) *tls.Config {
	return &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
		c := s.current.Load().clients
		return &tls.Config{MinVersion: tls.VersionTLS12, SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true, Certificates: []tls.Certificate{c.own.tls},
			ClientAuth: auth, ClientCAs: c.trust.pool, VerifyConnection: func(state tls.ConnectionState) error { return c.trust.refuse(state.VerifiedChains) }}, nil
	}}
}

// CheckClient returns ErrRevoked or ErrWithdrawn if a client's open connection has to end. It is cheap while the files are unchanged.
func (s *Source) CheckClient(p *Peer) error { return p.check(s.current.Load().clients.trust) }

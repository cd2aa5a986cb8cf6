package certs

import (
	"bufio"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"syscall"
	"time"
)

// dialTimeout bounds the connection to another node, handshake included.
const dialTimeout = 2 * time.Second

// ErrNotNode is returned when the other side of a connection does not have the certificate of the expected node.
var ErrNotNode = errors.New("certificate does not belong to the node")

// Nodes connects nodes with mutual TLS: both sides need a node certificate from a trusted authority. The caller compares the node's id with
// VerifyNode, once the other side has sent it.
type Nodes struct {
	source *Source
	// plain also accepts connections without TLS, and dials them if TLS fails. It is set while a running cluster migrates to TLS.
	plain     bool
	mu        sync.Mutex // guards the rest
	refusedAt time.Time  // when a refusal was last logged
}

// Nodes returns the connector for the certificates of s.
func (s *Source) Nodes(plain bool) *Nodes { return &Nodes{source: s, plain: plain} }

// watched is a connection between nodes. It ends when the other node's certificate is revoked, or its authority removed.
type watched struct {
	*tls.Conn
	source         *Source
	reader, writer Peer // the same node, for each of the two goroutines
}

// watch returns a connection before its handshake, and the configuration for that. The handshake checks that the other side has the
// certificate of a node, whose addresses do not matter.
func (s *Source) watch(usage x509.ExtKeyUsage) (*watched, *tls.Config) {
	m, w := s.current.Load(), &watched{source: s}
	verify := func(state tls.ConnectionState) error {
		if m.foreign != nil {
			return fmt.Errorf("this node cannot be in a cluster: %w", m.foreign)
		}
		sent := state.PeerCertificates
		chains, err := m.nodes.trust.admit(sent, usage, time.Now())
		if err != nil {
			return err
		}
		if _, ok := NodeID(sent[0]); !ok {
			return fmt.Errorf("%w: it was issued to the client %s, without a URI chronik://node/ID", ErrNotNode, sent[0].Subject)
		}
		w.reader = Peer{sent: sent, chains: chains, usage: usage, checked: m.nodes.trust}
		w.writer = w.reader
		return nil
	}
	return w, &tls.Config{MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true, DynamicRecordSizingDisabled: true,
		Certificates: []tls.Certificate{m.nodes.own.tls}, ClientCAs: m.nodes.trust.pool, VerifyConnection: verify}
}

func (w *watched) Read(b []byte) (int, error) {
	n, err := w.Conn.Read(b)
	if err == nil {
		err = w.check(&w.reader)
	}
	if err != nil {
		n = 0
	}
	return n, err
}

func (w *watched) Write(b []byte) (int, error) {
	if err := w.check(&w.writer); err != nil {
		return 0, err
	}
	return w.Conn.Write(b)
}

func (w *watched) check(p *Peer) error {
	err := p.check(w.source.current.Load().nodes.trust)
	if err != nil {
		_ = w.Close() // the first error is returned
	}
	return err
}

// Dial connects to the port of another node.
func (n *Nodes) Dial(ctx context.Context, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dialTimeout)
	defer cancel()
	var d net.Dialer
	nc, err := d.DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	w, config := n.source.watch(x509.ExtKeyUsageServerAuth)
	config.InsecureSkipVerify = true // the host name is not verified, but the node
	w.Conn = tls.Client(nc, config)
	if err = w.HandshakeContext(ctx); err == nil {
		return w, nil
	}
	_ = nc.Close() // the first error is returned
	if n.plain && ctx.Err() == nil {
		return d.DialContext(ctx, "tcp", address)
	}
	return nil, fmt.Errorf("connect to node at %s: %w", address, err)
}

// Listen returns a listener for the connections of other nodes. The handshake takes place in the first call of Read or Write.
func (n *Nodes) Listen(l net.Listener) net.Listener { return &nodeListener{l, n} }

type nodeListener struct {
	net.Listener
	nodes *Nodes
}

func (l *nodeListener) Accept() (net.Conn, error) {
	nc, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &accepted{Conn: nc, nodes: l.nodes}, nil
}

// accepted is a connection from another node.
type accepted struct {
	net.Conn // the socket
	nodes    *Nodes
	once     sync.Once // guards the rest
	stream   net.Conn
	err      error
}

// NetConn returns the socket, like that of tls.Conn.
func (a *accepted) NetConn() net.Conn { return a.Conn }

func (a *accepted) Read(b []byte) (int, error) {
	if a.once.Do(a.shake); a.err != nil {
		return 0, a.err
	}
	return a.stream.Read(b)
}

func (a *accepted) Write(b []byte) (int, error) {
	if a.once.Do(a.shake); a.err != nil {
		return 0, a.err
	}
	return a.stream.Write(b)
}

// shake performs the handshake, unless the other node uses plaintext and that is allowed.
func (a *accepted) shake() {
	const handshakeRecord = 22 // the first byte of every TLS connection
	a.stream = a.Conn
	if a.nodes.plain {
		r := bufio.NewReaderSize(a.Conn, 16)
		first, err := r.Peek(1)
		if a.stream = (&peeked{a.Conn, r}); err != nil || first[0] != handshakeRecord {
			a.err = err
			return
		}
	}
	w, config := a.nodes.source.watch(x509.ExtKeyUsageClientAuth)
	config.ClientAuth = tls.RequireAndVerifyClientCert
	w.Conn = tls.Server(a.stream, config)
	if a.err = w.Handshake(); a.err != nil {
		a.nodes.refused(a.Conn.RemoteAddr(), a.err)
	}
	a.stream = w
}

// refused logs why a connection was refused, at most once per second. Connections that only probe the port are not logged.
func (n *Nodes) refused(from net.Addr, err error) {
	if timeout := net.Error(nil); errors.Is(err, io.EOF) || errors.Is(err, net.ErrClosed) || errors.Is(err, syscall.ECONNRESET) || errors.As(err, &timeout) && timeout.Timeout() {
		return
	}
	n.mu.Lock()
	defer n.mu.Unlock()
	if time.Since(n.refusedAt) >= time.Second {
		n.refusedAt = time.Now()
		n.source.logger.Warn("connection refused on a port for nodes", "peer", from.String(), "error", err)
	}
}

// peeked is a connection whose first bytes have been read.
type peeked struct {
	net.Conn
	r *bufio.Reader
}

func (p *peeked) Read(b []byte) (int, error) { return p.r.Read(b) }

// VerifyNode checks that the other side of a connection has the certificate of a node. It accepts connections without TLS, which exist only if the
// ports allow them.
func VerifyNode(nc net.Conn, node int32) error {
	if a, ok := nc.(*accepted); ok {
		nc = a.stream
	}
	t, ok := nc.(*watched)
	if !ok {
		return nil
	}
	chain := t.ConnectionState().PeerCertificates
	if len(chain) == 0 {
		return fmt.Errorf("%w %d: no certificate was presented", ErrNotNode, node)
	}
	if id, ok := NodeID(chain[0]); !ok || id != node {
		return fmt.Errorf("%w %d: it was issued to %s", ErrNotNode, node, chain[0].Subject)
	}
	return nil
}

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

// verifyRole checks that the other side has the certificate of a node. TLS has verified a client's certificate already, but not a server's,
// whose addresses do not matter.
func (s *Source) verifyRole(usage x509.ExtKeyUsage) func(tls.ConnectionState) error {
	return func(state tls.ConnectionState) error {
		var chain [][]byte
		for _, c := range state.PeerCertificates {
			chain = append(chain, c.Raw)
		}
		m := s.current.Load()
		if err := errors.Join(verify(m, chain, usage, time.Now()), m.refuse(state.PeerCertificates)); err != nil {
			return err
		}
		if _, ok := NodeID(state.PeerCertificates[0]); !ok {
			return fmt.Errorf("%w: it was issued to the client %s", ErrNotNode, state.PeerCertificates[0].Subject)
		}
		return nil
	}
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
	m := n.source.current.Load()
	t := tls.Client(nc, &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{m.pair}, DynamicRecordSizingDisabled: true,
		InsecureSkipVerify: true, VerifyConnection: n.source.verifyRole(x509.ExtKeyUsageServerAuth)}) // the host name is not verified, but the node
	if err = t.HandshakeContext(ctx); err == nil {
		return &watched{Conn: t, source: n.source, checked: m, wrote: m}, nil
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
	s := a.nodes.source
	m := s.current.Load()
	t := tls.Server(a.stream, &tls.Config{MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true, Certificates: []tls.Certificate{m.pair}, DynamicRecordSizingDisabled: true,
		ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: m.trusted, VerifyConnection: s.verifyRole(x509.ExtKeyUsageClientAuth)})
	if a.err = t.Handshake(); a.err != nil {
		a.nodes.refused(a.Conn.RemoteAddr(), a.err)
	}
	a.stream = &watched{Conn: t, source: s, checked: m, wrote: m}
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

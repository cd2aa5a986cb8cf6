package node

import (
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"slices"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/security/certs"
)

// openCertificate loads this node's certificate, if it is configured, and keeps it current.
func (n *Node) openCertificate() error {
	if !n.c.TLS.Enabled() {
		return nil
	}
	var err error
	n.certs, err = certs.Open(certs.Files{CA: n.c.TLS.CA, Cert: n.c.TLS.Cert, Key: n.c.TLS.Key, Clients: n.c.TLS.Clients, AnyMode: slices.Contains(n.c.Insecure, "key"),
		Node: n.c.NodeID, InCluster: n.c.Nodes() > 1 || n.c.Joins()}, n.logger)
	if err != nil {
		return fmt.Errorf("tls: %w", err)
	}
	n.run("certificate", n.certs.Run)
	return nil
}

// clientTLS returns the configuration of a listener for clients, or nil if it does not encrypt. As in Kafka, ssl.client.auth does not apply to
// listeners with SASL.
func (n *Node) clientTLS(p config.Protocol) *tls.Config {
	if !p.TLS() {
		return nil
	}
	auth := map[string]tls.ClientAuthType{"requested": tls.VerifyClientCertIfGiven, "required": tls.RequireAndVerifyClientCert}
	if p.SASL() {
		return n.certs.Server(tls.NoClientCert)
	}
	return n.certs.Server(auth[n.c.Kafka[config.SSLClientAuth]])
}

// nodeTLS returns the TLS connector for the ports between nodes, or nil without a certificate. During a migration to TLS, a port that is
// listed in insecure accepts both TLS and plaintext.
func (n *Node) nodeTLS(port string) *certs.Nodes {
	if n.certs == nil {
		return nil
	}
	return n.certs.Nodes(slices.Contains(n.c.Insecure, port))
}

func (n *Node) nodeListener(port string, l net.Listener) net.Listener {
	if t := n.nodeTLS(port); t != nil {
		return t.Listen(l)
	}
	return l
}

func (n *Node) nodeDialer(port string) func(ctx context.Context, address string) (net.Conn, error) {
	if t := n.nodeTLS(port); t != nil {
		return t.Dial
	}
	return nil
}

package metaclient

import (
	"context"
	"crypto/tls"
	"net"

	"github.com/chronik-io/chronik/internal/security/clientlogin"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// warnOfSkipped names the parts of the PEM files that cannot be used.
func warnOfSkipped(app *cli.App, settings map[string]string) {
	for _, skipped := range clientlogin.Skipped(settings) {
		app.Hintf("warning: %s; the rest is in use", skipped)
	}
}

// handshake checks that TLS works on a connection to an address.
func handshake(ctx context.Context, conn net.Conn, address string, config *tls.Config) error {
	config = config.Clone()
	if config.ServerName == "" {
		config.ServerName, _, _ = net.SplitHostPort(address) // was checked
	}
	return tls.Client(conn, config).HandshakeContext(ctx)
}

// tlsCause describes a TLS error for users; "" for other errors.
func tlsCause(err error) string { return clientlogin.TLSCause(err, "--cert FILE", "--ca FILE") }

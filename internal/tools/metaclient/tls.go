package metaclient

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// targetTLS returns the TLS configuration that the settings of a target ask for, or nil.
func targetTLS(settings map[string]string) (*tls.Config, error) {
	if !strings.HasSuffix(protocolOf(settings), "ssl") {
		return nil, nil
	}
	return tlsConfig(settings)
}

// warnOfSkipped names the parts of the PEM files that cannot be used. They are no error, because the rest may be all that is needed. Files
// that cannot be read at all are left to checkSettings.
func warnOfSkipped(app *cli.App, settings map[string]string) {
	for _, key := range []string{"ssl.ca.location", "ssl.certificate.location", providerCA} {
		if path := settings[key]; path != "" {
			if _, skipped, err := certs.ReadAuthorities(path); err == nil && skipped != "" {
				app.Hintf("warning: %s; the rest is in use", string(skipped))
			}
		}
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
func tlsCause(err error) string {
	var unknown x509.UnknownAuthorityError
	var invalid x509.CertificateInvalidError
	var host x509.HostnameError
	var record tls.RecordHeaderError
	var alert tls.AlertError
	var remote *net.OpError
	switch {
	case err == nil:
		return ""
	case errors.As(err, &unknown):
		return "the broker's certificate is not signed by a trusted authority"
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return fmt.Sprintf("the broker's certificate is valid only from %s to %s", invalid.Cert.NotBefore.Format(time.DateOnly), invalid.Cert.NotAfter.Format(time.DateOnly))
	case errors.As(err, &host):
		return "the broker's certificate is for other addresses: " + host.Error()
	case errors.As(err, &record):
		return "the broker does not use TLS on this port"
	case errors.As(err, &alert), errors.As(err, &remote) && remote.Op == "remote error":
		return "the broker refused the TLS connection (" + strings.TrimPrefix(rootCause(err).Error(), "tls: ") + "); it may require a client certificate: --cert FILE"
	case strings.Contains(err.Error(), "speaking to a tls endpoint"): // the client library's text for a plain connection
		return "the broker requires TLS: --ca FILE"
	}
	return ""
}

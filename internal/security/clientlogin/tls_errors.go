package clientlogin

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"
)

// TLSCause describes a TLS error for users; "" for other errors. The other arguments say how to give a client certificate, and how to
// turn TLS on.
func TLSCause(err error, giveCertificate, useTLS string) string {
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
		for errors.Unwrap(err) != nil {
			err = errors.Unwrap(err)
		}
		return "the broker refused the TLS connection (" + strings.TrimPrefix(err.Error(), "tls: ") + "); it may require a client certificate: " + giveCertificate
	case strings.Contains(err.Error(), "speaking to a tls endpoint"): // the client library's text for a plain connection
		return "the broker requires TLS: " + useTLS
	}
	return ""
}

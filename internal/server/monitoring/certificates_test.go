package monitoring

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

func TestCertificates(t *testing.T) {
	got := gather(t, func(ch chan<- prometheus.Metric) {
		collectCertificates(ch, []chronikapi.CertificateEnd{
			{Setting: "tls.cert", EndsMs: 2000, DueMs: 1000},
			{Setting: "tls.cert", EndsMs: 4000, DueMs: 3000}, // an authority without a name
			{Setting: "tls.clients.ca", Authority: "CN=a", EndsMs: 6000, DueMs: 5000},
		})
	})
	got.expect(t, "certificate_expiry_timestamp_seconds", samples{"certificate tls.cert": 2, "authority tls.cert": 4, "authority tls.clients.ca": 6})
	got.expect(t, "certificate_renewal_timestamp_seconds", samples{"certificate tls.cert": 1, "authority tls.cert": 3, "authority tls.clients.ca": 5})
}

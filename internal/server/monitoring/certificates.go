package monitoring

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

var (
	descExpiry  = describe("certificate_expiry_timestamp_seconds", "when a certificate or its authority expires, in Unix time", "setting", "kind")
	descRenewal = describe("certificate_renewal_timestamp_seconds", "from when on its renewal is overdue, in Unix time", "setting", "kind")
)

// collectCertificates reports when the certificates end. A setting has at most one end of each kind.
func collectCertificates(ch chan<- prometheus.Metric, ends []chronikapi.CertificateEnd) {
	seen := map[[2]string]bool{}
	for _, e := range ends {
		kind := "certificate"
		// An authority may have an empty name. It follows its certificate.
		if e.Authority != "" || seen[[2]string{e.Setting, kind}] {
			kind = "authority"
		}
		seen[[2]string{e.Setting, kind}] = true
		ch <- gauge(descExpiry, e.EndsMs/1000, e.Setting, kind)
		ch <- gauge(descRenewal, e.DueMs/1000, e.Setting, kind)
	}
}

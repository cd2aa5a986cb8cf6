package monitoring

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-io/chronik/internal/server/kafkaserver"
)

var (
	descErrors       = describe("request_errors_total", "error codes in responses, by API and Kafka's name of the error", "api", "error")
	descFailedLogins = describe("logins_failed_total", "clients that failed to authenticate with SASL, or failed the TLS handshake", "method")
)

// collectFailures reports the errors that clients got.
func collectFailures(ch chan<- prometheus.Metric, server *kafkaserver.Server) {
	for e, count := range server.Errors() {
		ch <- prometheus.MustNewConstMetric(descErrors, prometheus.CounterValue, float64(count), apiName(e.Key), e.Name)
	}
	stats := server.Stats()
	ch <- prometheus.MustNewConstMetric(descFailedLogins, prometheus.CounterValue, float64(stats.FailedSASL), "sasl")
	ch <- prometheus.MustNewConstMetric(descFailedLogins, prometheus.CounterValue, float64(stats.FailedTLS), "tls")
}

package monitoring

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-io/chronik/internal/coordinator/share"
	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
)

var (
	descShareSessions     = describe("share_sessions", "open share sessions")
	descSharePartitions   = describe("share_partitions", "share partitions in memory: one for each share group and partition led here")
	descShareInFlight     = describe("share_records_in_flight", "records that count towards share.partition.max.record.locks")
	descShareLocked       = describe("share_records_locked", "records that a share consumer has acquired and not acknowledged")
	descShareAcquired     = describe("share_records_acquired_total", "deliveries of records to share consumers")
	descShareAcknowledged = describe("share_acknowledgements_total", "records acknowledged by share consumers, by type", "type")
	descShareTimeouts     = describe("share_lock_timeouts_total", "records whose lock has timed out")
	descShareOverLimit    = describe("share_records_over_delivery_limit_total", "records given up at share.delivery.count.limit")
)

var ackTypeNames = [...]string{queue.Gap: "gap", queue.Accept: "accept", queue.Release: "release", queue.Reject: "reject", queue.Renew: "renew"}

// collectShares reports the share consumers of the partitions that this node leads.
func collectShares(ch chan<- prometheus.Metric, queues *share.Queues) {
	var st share.Stats
	if queues != nil {
		st = queues.Stats()
	}
	count := func(d *prometheus.Desc, n int64, labels ...string) {
		ch <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(n), labels...)
	}
	ch <- gauge(descShareSessions, st.Sessions)
	ch <- gauge(descSharePartitions, st.Partitions)
	ch <- gauge(descShareInFlight, st.InFlight)
	ch <- gauge(descShareLocked, st.Locked)
	count(descShareAcquired, st.Acquired)
	count(descShareTimeouts, st.LockTimeouts)
	count(descShareOverLimit, st.OverLimit)
	for kind, n := range st.Acknowledged {
		count(descShareAcknowledged, n, ackTypeNames[kind])
	}
}

package monitoring

import (
	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

var (
	descLed             = describe("partitions_led", "partitions that this node leads")
	descOffline         = describe("partitions_offline", "partitions without a leader; 0 on nodes other than the controller")
	descUnderReplicated = describe("partitions_under_replicated", "partitions led here with a replica that is not in sync")
	descUnderMinISR     = describe("partitions_under_min_isr", "partitions led here with fewer in-sync replicas than min.insync.replicas")
)

// partitionCounts are the partitions that one node reports. Each has one reporter, so that the counts of all nodes add up: its leader, or the
// controller while it has none.
type partitionCounts struct{ led, offline, underReplicated, underMinISR int }

// countPartitions counts the partitions that clients can see. A replica that a reassignment is still adding is not expected in the ISR.
func countPartitions(im *metadata.Image, node int32, controller bool) (c partitionCounts) {
	for t := range im.ClientTopics() {
		for _, p := range t.Partitions {
			if p.Leader == metadata.NoLeader && controller {
				c.offline++
			}
			if p.Leader != node {
				continue
			}
			c.led++
			replicas := len(p.OriginalReplicas())
			if len(p.ISR) >= replicas {
				continue
			}
			c.underReplicated++
			if len(p.ISR) < im.MinISR(t.Name, replicas) {
				c.underMinISR++
			}
		}
	}
	return c
}

func (c partitionCounts) collect(ch chan<- prometheus.Metric) {
	ch <- gauge(descLed, c.led)
	ch <- gauge(descOffline, c.offline)
	ch <- gauge(descUnderReplicated, c.underReplicated)
	ch <- gauge(descUnderMinISR, c.underMinISR)
}

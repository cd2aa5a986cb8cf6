package monitoring

import (
	"context"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/remote/mirror"
	"github.com/chronik-io/chronik/internal/remote/mirror/fetcher"
)

// mirrorsWithin bounds a scrape's wait for the progress of mirrors.
const mirrorsWithin = 1500 * time.Millisecond

// Mirrors provides the metrics of mirrors. The zero value has none.
type Mirrors struct {
	Gauges func(context.Context) []mirror.Gauges
	Totals func() []fetcher.Totals
}

var (
	descMirrorBytes     = describe("mirror_copied_bytes_total", "bytes that this node has copied from the source", "mirror")
	descMirrorRecords   = describe("mirror_copied_records_total", "records that this node has copied from the source", "mirror")
	descMirrorLag       = describe("mirror_lag_records", "offsets of the source that are not committed here", "mirror")
	descMirrorBehind    = describe("mirror_behind_seconds", "age of the newest source end that is committed here, in the slowest partition", "mirror")
	descMirrorUnknown   = describe("mirror_behind_unknown_partitions", "partitions that mirror_behind_seconds leaves out", "mirror")
	descMirrorHalted    = describe("mirror_halted_partitions", "partitions whose copy has halted; alert if above 0", "mirror")
	descMirrorClosing   = describe("mirror_closing_partitions", "partitions whose cut-over has begun and not ended", "mirror")
	descMirrorReachable = describe("mirror_source_reachable", "1 if the source answers the controller", "mirror")
	descMirrorRound     = describe("mirror_round_age_seconds", "age of the copied group offsets", "mirror")
	descMirrorGrown     = describe("mirror_source_grown_records", "offsets that the source has added to promoted topics; alert if above 0", "mirror")
)

// start begins to ask for the metrics, and returns the function that waits for them and reports them.
func (m Mirrors) start() func(chan<- prometheus.Metric) {
	var totals []fetcher.Totals
	if m.Totals != nil {
		totals = m.Totals()
	}
	if len(totals) == 0 { // there is no mirror
		return func(chan<- prometheus.Metric) {}
	}
	gauges := make(chan []mirror.Gauges, 1)
	go func() {
		ctx, cancel := context.WithTimeout(context.Background(), mirrorsWithin)
		defer cancel()
		gauges <- m.Gauges(ctx)
	}()
	return func(ch chan<- prometheus.Metric) {
		for _, t := range totals {
			ch <- prometheus.MustNewConstMetric(descMirrorBytes, prometheus.CounterValue, float64(t.Bytes), t.Mirror)
			ch <- prometheus.MustNewConstMetric(descMirrorRecords, prometheus.CounterValue, float64(t.Records), t.Mirror)
		}
		for _, g := range <-gauges {
			collectMirror(ch, &g)
		}
	}
}

// collectMirror leaves out what is unknown.
func collectMirror(ch chan<- prometheus.Metric, g *mirror.Gauges) {
	known := func(d *prometheus.Desc, value int64, per float64) {
		if value != chronikapi.None {
			ch <- prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(value)/per, g.Mirror)
		}
	}
	known(descMirrorLag, g.Lag, 1)
	known(descMirrorBehind, g.BehindMs, 1000)
	known(descMirrorUnknown, g.Unknown, 1)
	known(descMirrorHalted, g.Halted, 1)
	known(descMirrorClosing, g.Closing, 1)
	known(descMirrorReachable, g.Reachable, 1)
	known(descMirrorRound, g.RoundAgeMs, 1000)
	known(descMirrorGrown, g.Grown, 1)
}

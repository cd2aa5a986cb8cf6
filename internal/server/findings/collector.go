package findings

import (
	"context"
	"log/slog"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-io/chronik/internal/meta/survey"
)

var (
	descNode      = prometheus.NewDesc("chronik_node_info", "always 1", []string{"cluster_id", "node_id"}, nil)
	descStatus    = prometheus.NewDesc("chronik_status", "1 for this node's verdict on the cluster", []string{"verdict"}, nil)
	descAge       = prometheus.NewDesc("chronik_status_age_seconds", "age of the verdict and the findings", nil, nil)
	descAnswered  = prometheus.NewDesc("chronik_status_answering_nodes", "nodes in service whose answers the verdict rests on", nil, nil)
	descTolerates = prometheus.NewDesc("chronik_status_tolerated_failures", "nodes that may fail without an outage", nil, nil)
	descFindings  = prometheus.NewDesc("chronik_findings", "findings of chronikctl status in the whole cluster, by code", []string{"code"}, nil)
	descAbout     = prometheus.NewDesc("chronik_node_findings", "1 for each node that a finding is about", []string{"code", "node_id"}, nil)
)

// Collector is a prometheus.Collector of the verdict and the findings.
type Collector struct {
	cache   *cache
	serving func() *Cluster
}

// NewCollector returns the metrics. serving returns nil unless the node serves.
func NewCollector(judge survey.Judge, serving func() *Cluster, logger *slog.Logger) *Collector {
	return &Collector{serving: serving, cache: newCache(func(ctx context.Context) survey.Verdict {
		if cluster := serving(); cluster != nil {
			return judge(ctx, cluster)
		}
		return survey.NoVerdict()
	}, logger)}
}

// Close ends a running survey. From then on the verdict is UNKNOWN.
func (c *Collector) Close() { c.cache.close() }

// Describe implements prometheus.Collector.
func (c *Collector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{descNode, descStatus, descAge, descAnswered, descTolerates, descFindings, descAbout} {
		ch <- d
	}
}

// Collect implements prometheus.Collector.
func (c *Collector) Collect(ch chan<- prometheus.Metric) {
	v := survey.NoVerdict()
	if cluster := c.serving(); cluster != nil {
		ch <- gauge(descNode, 1, cluster.Image().Cluster().ID, strconv.Itoa(int(cluster.rpc.Self)))
		if r := c.cache.get(); r != nil {
			v = r.verdict
			ch <- gauge(descAge, time.Since(r.began).Seconds())
		}
	}
	collectVerdict(ch, &v)
}

func collectVerdict(ch chan<- prometheus.Metric, v *survey.Verdict) {
	for _, state := range survey.States {
		if state == v.State {
			ch <- gauge(descStatus, 1, state)
		} else {
			ch <- gauge(descStatus, 0, state)
		}
	}
	ch <- gauge(descAnswered, float64(v.Answered))
	if v.Tolerates >= 0 {
		ch <- gauge(descTolerates, float64(v.Tolerates))
	}
	for code, count := range v.Findings {
		ch <- gauge(descFindings, float64(count), code)
	}
	for code, nodes := range v.Nodes {
		for _, id := range nodes {
			ch <- gauge(descAbout, 1, code, strconv.Itoa(int(id)))
		}
	}
}

func gauge(d *prometheus.Desc, value float64, labels ...string) prometheus.Metric {
	return prometheus.MustNewConstMetric(d, prometheus.GaugeValue, value, labels...)
}

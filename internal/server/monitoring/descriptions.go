package monitoring

import "github.com/prometheus/client_golang/prometheus"

// descriptions are those of the metrics that the collector reports besides the readings. They are complete after the package's initialization.
var descriptions []*prometheus.Desc

// describe adds the description of a metric.
func describe(name, help string, labels ...string) *prometheus.Desc {
	d := prometheus.NewDesc(metricPrefix+name, help, labels, nil)
	descriptions = append(descriptions, d)
	return d
}

// gauge returns a sample of a gauge. The values of the labels must be valid UTF-8.
func gauge[T int | int64](d *prometheus.Desc, value T, labels ...string) prometheus.Metric {
	return prometheus.MustNewConstMetric(d, prometheus.GaugeValue, float64(value), labels...)
}

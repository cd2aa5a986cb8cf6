package monitoring

import (
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// counters stands for the replicas of a node.
type counters map[uuid.UUID]*replica.Traffic

func (c counters) of(id uuid.UUID) *replica.Traffic {
	if c[id] == nil {
		c[id] = new(replica.Traffic)
	}
	return c[id]
}

func TestTopicsOverTheLimitAreSummed(t *testing.T) {
	c, on, m := newCluster(t), counters{}, topicMeter{limit: 2}
	for _, name := range []string{"a", "b", "c", "d"} {
		c.topic(name, 1, 1)
	}
	c.topic("_elsewhere", 1, 2)
	write := func(name string, records int64) { on.of(c.im.Topic(name).ID).In.Add(10*records, records) }
	expect := func(want samples, unnamed float64) {
		t.Helper()
		got := gather(t, func(ch chan<- prometheus.Metric) { m.collect(ch, c.image, 1, on.of) })
		got.expect(t, "topic_records_in_total", want)
		got.expect(t, "metrics_unnamed_topics", samples{"": unnamed})
	}
	expect(samples{"a": 0, "b": 0, other: 0}, 2)
	write("c", 1)
	write("d", 2)
	expect(samples{"c": 1, "d": 2, other: 0}, 2) // idle topics give way
	write("a", 100)
	write("d", 2)
	expect(samples{"c": 1, "d": 4, other: 100}, 2) // busy ones do not
	c.apply(&metadata.TopicDeleted{Name: "c", TopicID: c.im.Topic("c").ID, TimestampMs: 2})
	write("a", 7)
	expect(samples{"a": 7, "d": 4, other: 100}, 1) // nothing moves from one series to another

	m = topicMeter{}
	on.of(c.im.Topic("a").ID).Out.Add(30, 3)
	gather(t, func(ch chan<- prometheus.Metric) { m.collect(ch, c.image, 1, on.of) }).expect(t, "topic_",
		samples{"bytes_in_total (other)": 1110, "records_in_total (other)": 111, "bytes_out_total (other)": 30, "records_out_total (other)": 3})
}

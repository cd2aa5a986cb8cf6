package monitoring

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// cluster is the metadata of three brokers.
type cluster struct {
	t  testing.TB
	im *metadata.Image
}

func newCluster(t testing.TB) *cluster {
	c := &cluster{t, metadata.Empty()}
	c.apply(&metadata.ClusterFounded{ClusterID: "c", TimestampMs: 1, MetadataVersion: metadata.LatestVersion,
		Founders: []metadata.Voter{{NodeID: 1, DiskID: uuid.UUID{1}}, {NodeID: 2, DiskID: uuid.UUID{2}}, {NodeID: 3, DiskID: uuid.UUID{3}}}})
	for id := range byte(3) {
		c.apply(&metadata.BrokerRegistered{BrokerID: int32(id + 1), BrokerEpoch: c.im.Offset() + 1, Incarnation: uuid.UUID{id + 1}, DiskID: uuid.UUID{id + 1}})
	}
	return c
}

func (c *cluster) image() *metadata.Image { return c.im }

func (c *cluster) apply(e metadata.Event) {
	c.t.Helper()
	b := metadata.NewBatch(c.im)
	if err := b.Apply(c.im.Offset()+1, e); err != nil {
		c.t.Fatal(err)
	}
	c.im, _ = b.Done()
}

// topic creates a topic that the first of its replicas leads.
func (c *cluster) topic(name string, partitions int, replicas ...int32) *metadata.Topic {
	c.t.Helper()
	state := metadata.PartitionState{Replicas: replicas, ISR: slices.Sorted(slices.Values(replicas)), Leader: replicas[0]}
	c.apply(&metadata.TopicCreated{Name: name, TopicID: uuid.New(), TimestampMs: 1, Partitions: slices.Repeat([]metadata.PartitionState{state}, partitions)})
	return c.im.Topic(name)
}

// lead sets the leader and the ISR of a topic's first partition.
func (c *cluster) lead(name string, leader int32, isr ...int32) {
	c.t.Helper()
	t := c.im.Topic(name)
	p := t.Partitions[0]
	c.apply(&metadata.SetLeader{Name: name, TopicID: t.ID, Leader: leader, ISR: isr, LeaderEpoch: p.LeaderEpoch + 1, PartitionEpoch: p.PartitionEpoch + 1})
}

// unchecked is a collector without descriptions.
type unchecked func(chan<- prometheus.Metric)

func (unchecked) Describe(chan<- *prometheus.Desc)      {}
func (u unchecked) Collect(ch chan<- prometheus.Metric) { u(ch) }

// samples are values by their metric's name without the prefix, followed by the values of the labels in the order of their names.
type samples map[string]float64

// gather collects like a scrape, which refuses duplicate series and invalid labels.
func gather(t testing.TB, collect unchecked) samples {
	t.Helper()
	r := prometheus.NewRegistry()
	r.MustRegister(collect)
	families, err := r.Gather()
	if err != nil {
		t.Fatal(err)
	}
	all := samples{}
	for _, f := range families {
		for _, m := range f.Metric {
			key := strings.TrimPrefix(f.GetName(), metricPrefix)
			for _, l := range m.Label {
				key += " " + l.GetValue()
			}
			all[key] = m.GetGauge().GetValue() + m.GetCounter().GetValue()
		}
	}
	return all
}

// expect compares all samples whose keys have a prefix.
func (s samples) expect(t testing.TB, prefix string, want samples) {
	t.Helper()
	got := samples{}
	for key, v := range s {
		if rest, ok := strings.CutPrefix(key, prefix); ok {
			got[strings.TrimSpace(rest)] = v
		}
	}
	if !maps.Equal(got, want) {
		t.Errorf("%s: got %v, want %v", prefix, got, want)
	}
}

package monitoring

import (
	"slices"
	"sync"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

var (
	descTraffic = [len(traffic{})]*prometheus.Desc{
		describe("topic_bytes_in_total", "bytes of record batches that clients appended here", "topic"),
		describe("topic_records_in_total", "records that clients appended here", "topic"),
		describe("topic_bytes_out_total", "bytes of record batches sent to clients", "topic"),
		describe("topic_records_out_total", "records sent to clients", "topic"),
	}
	descUnnamedTopics = describe("metrics_unnamed_topics", "topics over metrics_max_topics, which are summed as "+other)
)

// traffic has the counters of a topic in the order of descTraffic.
type traffic [4]int64

func loadTraffic(from *replica.Traffic) (t traffic) {
	t[0], t[1] = from.In.Load()
	t[2], t[3] = from.Out.Load()
	return t
}

// addSince adds the growth of counters from before to now.
func (t *traffic) addSince(before, now traffic) {
	for i := range t {
		t[i] += now[i] - before[i]
	}
}

// topicMeter decides which topics are named. A topic that has had traffic under its name keeps the name until it is deleted. Idle topics fill the
// remaining places, so that their counters exist before the first record. All growth goes to exactly one series, so none ever decreases.
type topicMeter struct {
	limit int

	mu     sync.Mutex // guards the rest
	topics map[uuid.UUID]*topicSeries
	other  traffic
}

// topicSeries is the state of one topic.
type topicSeries struct {
	name      string  // "" if it needs no series: it is in the trash, or has had neither traffic nor a replica here
	seen, now traffic // its counters at the last collection and at this one
	shown     traffic // the part of seen that is reported under its name
}

// rank orders the claims to a name; the lowest wins.
func (t *topicSeries) rank() int {
	switch {
	case t.shown != traffic{}:
		return 0
	case t.now != t.seen:
		return 1
	}
	return 2
}

// collect reports the traffic of the topics on a node.
func (m *topicMeter) collect(ch chan<- prometheus.Metric, image func() *metadata.Image, node int32, counters func(uuid.UUID) *replica.Traffic) {
	m.mu.Lock()
	defer m.mu.Unlock()
	all := m.read(image(), node, counters)
	slices.SortStableFunc(all, func(a, b *topicSeries) int { return a.rank() - b.rank() })
	named, unnamed := 0, 0
	for _, t := range all {
		if t.name != "" && named < m.limit {
			named++
			t.shown.addSince(t.seen, t.now)
			t.shown.collect(ch, t.name)
		} else {
			if t.name != "" {
				unnamed++
			}
			m.other.addSince(t.seen, t.now)
			t.shown = traffic{}
		}
		t.seen = t.now
	}
	m.other.collect(ch, other)
	ch <- gauge(descUnnamedTopics, unnamed)
}

// read loads the counters of all topics, in the order of their names, and forgets the topics that are gone.
func (m *topicMeter) read(im *metadata.Image, node int32, counters func(uuid.UUID) *replica.Traffic) (all []*topicSeries) {
	before := m.topics
	m.topics = make(map[uuid.UUID]*topicSeries, len(before))
	for t := range im.Topics() {
		c := counters(t.ID)
		if c == nil {
			continue
		}
		s := before[t.ID]
		if s == nil {
			s = &topicSeries{}
		}
		s.name, s.now = "", loadTraffic(c)
		here := func(p *metadata.Partition) bool { return p.HasReplica(node) }
		if !t.InTrash() && (s.now != traffic{} || slices.ContainsFunc(t.Partitions, here)) {
			s.name = t.Name
		} else if t.InTrash() {
			s.seen = s.now // its series is gone, and with it what was not collected
		}
		m.topics[t.ID], all = s, append(all, s)
	}
	return all
}

func (t *traffic) collect(ch chan<- prometheus.Metric, topic string) {
	for i, d := range descTraffic {
		ch <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(t[i]), topic)
	}
}

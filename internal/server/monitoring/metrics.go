package monitoring

import (
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/coordinator/share"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/remote/tier/status"
	"github.com/chronik-io/chronik/internal/security/certs"
	"github.com/chronik-io/chronik/internal/server/kafkaserver"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/version"
)

const metricPrefix = "chronik_"

// Sources are the components of a serving node from which its metrics are read. Nothing is counted twice: every value belongs to the
// package that reports it.
type Sources struct {
	NodeID   int32
	Certs    *certs.Source // nil without TLS
	Kafka    *kafkaserver.Server
	Metadata *metalog.Log
	Replicas *replica.Set
	Store    *partition.Store
	Groups   Groups
	Shares   *share.Queues
	Budgets  *budget.Set
	Mirrors  Mirrors
	Remote   *status.Report // nil without [store]
	Leaders  Leaders
	ReadyMs  int64 // from start to ready
}

// Metrics returns the node's metrics. serving returns nil until the node serves; free returns the free disk space, if it is known.
func Metrics(disk *Disk, serving func() *Sources, free func() (uint64, bool), limits Limits) *prometheus.Registry {
	r := prometheus.NewRegistry()
	r.MustRegister(collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	r.MustRegister(disk.syncs)
	r.MustRegister(&collector{serving: serving, free: free, limits: limits, topics: topicMeter{limit: limits.Topics}})
	return r
}

// reading is one metric without labels: its description, and the function that reads its value on collection.
type reading struct {
	name, help string
	kind       prometheus.ValueType
	read       func(*Sources) float64
}

// readings are the metrics that are available once the node serves.
var readings = []reading{
	{"connections", "open Kafka connections", prometheus.GaugeValue, func(s *Sources) float64 { return float64(s.Kafka.Stats().Connections) }},
	{"connections_accepted_total", "Kafka connections accepted", prometheus.CounterValue, func(s *Sources) float64 { return float64(s.Kafka.Stats().Accepted) }},
	{"connections_evicted_total", "idle Kafka connections closed to make room for new ones", prometheus.CounterValue, func(s *Sources) float64 { return float64(s.Kafka.Stats().Evicted) }},
	{"connections_refused_total", "Kafka connections over a limit", prometheus.CounterValue, func(s *Sources) float64 { return float64(s.Kafka.Stats().Refused) }},
	{"connections_closed_total", "Kafka connections ended by the server: malformed input, timeouts, limits", prometheus.CounterValue, func(s *Sources) float64 { return float64(s.Kafka.Stats().Closed) }},
	{"throttled_total", "times that clients had to wait because of a quota", prometheus.CounterValue, func(s *Sources) float64 { return float64(s.Kafka.Stats().Throttled) }},
	{"produce_waits_total", "batches of heavy writers that had to wait for their turn", prometheus.CounterValue,
		func(s *Sources) float64 { return float64(s.Replicas.Admission().Waits) }},
	{"produce_wait_seconds_total", "time that these batches have waited", prometheus.CounterValue,
		func(s *Sources) float64 { return s.Replicas.Admission().Waited.Seconds() }},
	{"produce_waiting_connections", "connections that are waiting for their turn", prometheus.GaugeValue,
		func(s *Sources) float64 { return float64(s.Replicas.Admission().Waiting) }},
	{"produce_window_bytes", "bytes that heavy writers may have queued for this node's disk", prometheus.GaugeValue,
		func(s *Sources) float64 { return float64(s.Replicas.Admission().WindowBytes) }},
	{"kafka_bytes_in_total", "bytes read from clients", prometheus.CounterValue, func(s *Sources) float64 { return float64(s.Kafka.Stats().BytesIn) }},
	{"kafka_bytes_out_total", "bytes written to clients", prometheus.CounterValue, func(s *Sources) float64 { return float64(s.Kafka.Stats().BytesOut) }},
	{"kafka_frame_bytes", "memory held by requests", prometheus.GaugeValue, func(s *Sources) float64 { return float64(s.Kafka.Stats().FrameBytes) }},
	{"kafka_fetch_bytes", "memory held by requests being decoded and by responses", prometheus.GaugeValue, func(s *Sources) float64 { return float64(s.Kafka.Stats().FetchBytes) }},
	{"fetch_cache_bytes", "memory held by records that consumers share", prometheus.GaugeValue, func(s *Sources) float64 { return float64(s.Kafka.Stats().FetchCache.Memory) }},
	{"fetch_cache_loads_total", "reads of records into the cache that consumers share", prometheus.CounterValue, func(s *Sources) float64 { return float64(s.Kafka.Stats().FetchCache.Loads) }},
	{"fetch_cache_hits_total", "reads that the cache has saved", prometheus.CounterValue, func(s *Sources) float64 { return float64(s.Kafka.Stats().FetchCache.Hits) }},
	{"fetch_sessions", "fetch sessions kept", prometheus.GaugeValue, func(s *Sources) float64 { return float64(s.Kafka.Stats().FetchSessions) }},
	{"partitions", "partitions in the metadata, including those in the trash", prometheus.GaugeValue, func(s *Sources) float64 { return float64(s.Metadata.Image().PartitionCount()) }},
	{"topics", "topics in the metadata, including those in the trash", prometheus.GaugeValue, func(s *Sources) float64 { return float64(s.Metadata.Image().TopicCount()) }},
	{"trash_partitions", "partitions of deleted topics that can be restored", prometheus.GaugeValue, func(s *Sources) float64 { return float64(s.Metadata.Image().TrashSize().Partitions) }},
	{"trash_topics", "deleted topics that can be restored", prometheus.GaugeValue, func(s *Sources) float64 { return float64(s.Metadata.Image().TrashSize().Topics) }},
	{"replicas", "replicas on this node", prometheus.GaugeValue, func(s *Sources) float64 { return float64(len(s.Replicas.All())) }},
	{"replicas_damaged_total", "replicas whose data was found damaged here", prometheus.CounterValue, func(s *Sources) float64 { return float64(s.Replicas.Stats().Damaged) }},
	{"replicas_repaired_total", "damaged replicas rebuilt from their leader", prometheus.CounterValue, func(s *Sources) float64 { return float64(s.Replicas.Stats().Repaired) }},
	{"ranges_compared_total", "ranges of partitions led here that were compared with a follower's", prometheus.CounterValue, func(s *Sources) float64 { return float64(s.Replicas.Stats().Compared) }},
	{"ranges_differ_total", "ranges below the high watermark that are not the same on two replicas; alert if above 0", prometheus.CounterValue, func(s *Sources) float64 { return float64(s.Replicas.Stats().Differ) }},
	{"placed_bytes_total", "bytes of batches that were written straight to segments", prometheus.CounterValue, func(s *Sources) float64 { return float64(s.Store.PlacedBytes()) }},
	{"wal_commits_total", "commits made durable; one sync each", prometheus.CounterValue, func(s *Sources) float64 { return float64(s.Store.Usage().Commits) }},
	{"wal_records_total", "records appended to the WAL", prometheus.CounterValue, func(s *Sources) float64 { return float64(s.Store.Usage().Records) }},
	{"wal_used_bytes", "live bytes of the WAL", prometheus.GaugeValue, func(s *Sources) float64 { return float64(s.Store.Usage().UsedBytes) }},
	{"wal_max_bytes", "maximum size of the WAL", prometheus.GaugeValue, func(s *Sources) float64 { return float64(s.Store.Usage().MaxBytes) }},
	{"wal_pending_bytes", "bytes appended and not durable yet", prometheus.GaugeValue, func(s *Sources) float64 { return float64(s.Store.Usage().Pending) }},
	{"wal_ring_bytes", "memory of recent commits", prometheus.GaugeValue, func(s *Sources) float64 { return float64(s.Store.Usage().RingBytes) }},
	{"producer_state_bytes", "memory of the producer ids that the partitions remember", prometheus.GaugeValue, func(s *Sources) float64 { return float64(s.Store.ProducerStats().Bytes) }},
	{"producer_state_max_bytes", "budget for that memory", prometheus.GaugeValue, func(s *Sources) float64 { return float64(s.Store.ProducerStats().MaxBytes) }},
	{"producers_evicted_total", "producer ids that a partition forgot before they expired", prometheus.CounterValue, func(s *Sources) float64 { return float64(s.Store.ProducerStats().Evicted) }},
	{"producers_evicted_active_total", "evicted producer ids that had written within 15 minutes; their retries may be appended twice", prometheus.CounterValue, func(s *Sources) float64 { return float64(s.Store.ProducerStats().EvictedActive) }},
	{"compaction_runs_total", "runs of the cleaner over a partition", prometheus.CounterValue, func(s *Sources) float64 { return float64(s.Store.CompactionStats().Runs) }},
	{"compaction_removed_records_total", "records removed by compaction", prometheus.CounterValue, func(s *Sources) float64 { return float64(s.Store.CompactionStats().RemovedRecords) }},
	{"compaction_removed_bytes_total", "bytes of removed records", prometheus.CounterValue, func(s *Sources) float64 { return float64(s.Store.CompactionStats().RemovedBytes) }},
	{"compaction_waiting_partitions", "partitions waiting for the cleaner", prometheus.GaugeValue, func(s *Sources) float64 { return float64(s.Store.CompactionStats().Waiting) }},
	{"metadata_commit_offset", "end of the committed metadata log", prometheus.CounterValue, func(s *Sources) float64 { return float64(s.Metadata.Commit()) }},
	{"metadata_end_offset", "end of this node's metadata log", prometheus.CounterValue, func(s *Sources) float64 { return float64(s.Metadata.End()) }},
	{"metadata_log_commit_offset", "end of the committed metadata log", prometheus.GaugeValue, func(s *Sources) float64 { return float64(s.Metadata.Commit()) }},
	{"metadata_log_end_offset", "end of this node's metadata log", prometheus.GaugeValue, func(s *Sources) float64 { return float64(s.Metadata.End()) }},
	{"metadata_epoch", "epoch of the last metadata entry", prometheus.GaugeValue, func(s *Sources) float64 { return float64(s.Metadata.Status().Epoch) }},
	{"controller", "1 if this node is the controller", prometheus.GaugeValue, func(s *Sources) float64 { return oneIf(s.Metadata.Status().Role == metalog.RoleLeader) }},
	{"ready_ms", "milliseconds from start to ready", prometheus.GaugeValue, func(s *Sources) float64 { return float64(s.ReadyMs) }},
	{"startup_seconds", "time from start to ready", prometheus.GaugeValue, func(s *Sources) float64 { return float64(s.ReadyMs) / 1000 }},
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

// collector reads all values on collection. Before the node serves it only reports that it does not.
type collector struct {
	serving func() *Sources
	free    func() (uint64, bool)
	limits  Limits
	topics  topicMeter
	lag     lagMeter
}

var (
	descReady    = describe("ready", "1 while the node serves")
	descBuild    = describe("build_info", "always 1", "version")
	descRequests = describe("requests_total", "requests by API", "api")
	descLatency  = describe("request_seconds", "latency of requests: produce, fetch (without the wait for records) and commit", "request")
	descTroubles = describe("troubles", "nodes that this one sees half working, by cause; alert if above 0", "cause")
	descFree     = describe("disk_free_bytes", "bytes that may still be written on the disk of the data directory")
)

// Describe implements prometheus.Collector.
func (c *collector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range descriptions {
		ch <- d
	}
	for _, r := range readings {
		ch <- prometheus.NewDesc(metricPrefix+r.name, r.help, nil, nil)
	}
}

// Collect implements prometheus.Collector.
func (c *collector) Collect(ch chan<- prometheus.Metric) {
	s := c.serving()
	ch <- prometheus.MustNewConstMetric(descReady, prometheus.GaugeValue, oneIf(s != nil))
	ch <- prometheus.MustNewConstMetric(descBuild, prometheus.GaugeValue, 1, version.Version)
	if free, ok := c.free(); ok {
		ch <- prometheus.MustNewConstMetric(descFree, prometheus.GaugeValue, float64(free))
	}
	if s == nil {
		return
	}
	measuring := c.lag.start(func() lags { return measureLags(s.Metadata.Image(), s.Groups, s.Leaders) })
	collectMirrors := s.Mirrors.start()
	s.collect(ch)
	c.topics.collect(ch, s.Metadata.Image, s.NodeID, s.Replicas.Traffic)
	measuring.wait().collect(ch, c.limits)
	collectMirrors(ch)
	collectStore(ch, s.Remote, s.Metadata.Image(), time.Now())
}

// collect reports the metrics that name no topic or group.
func (s *Sources) collect(ch chan<- prometheus.Metric) {
	for _, r := range readings {
		ch <- prometheus.MustNewConstMetric(prometheus.NewDesc(metricPrefix+r.name, r.help, nil, nil), r.kind, r.read(s))
	}
	countPartitions(s.Metadata.Image(), s.NodeID, s.Metadata.Status().Role == metalog.RoleLeader).collect(ch)
	if s.Certs != nil {
		collectCertificates(ch, s.Certs.State().Ends)
	}
	collectFailures(ch, s.Kafka)
	collectShares(ch, s.Shares)
	collectBudgets(ch, s.Budgets)
	for cause, nodes := range troubledNodes(s.Kafka.Troubles()) {
		ch <- prometheus.MustNewConstMetric(descTroubles, prometheus.GaugeValue, float64(len(nodes)), cause)
	}
	sums := s.Kafka.LatencySums()
	for i, l := range s.Kafka.Latencies() {
		ch <- latencyHistogram(&l, sums[i])
	}
	for key, count := range s.Kafka.Stats().Requests {
		ch <- prometheus.MustNewConstMetric(descRequests, prometheus.CounterValue, float64(count), apiName(key))
	}
}

// troubledNodes returns the nodes that troubles are about, by cause. Every cause is present, so that an alert sees it return to 0.
func troubledNodes(troubles []chronikapi.Trouble) map[string][]int32 {
	by := map[string][]int32{chronikapi.TroubleDiskHangs: nil, chronikapi.TroubleNoMetadata: nil, chronikapi.TroubleCutOff: nil,
		chronikapi.TroubleSlowFollower: nil, chronikapi.TroubleSlowLeader: nil}
	for _, t := range troubles {
		if nodes, halfWorks := by[t.Cause]; halfWorks && !slices.Contains(nodes, t.NodeID) {
			by[t.Cause] = append(by[t.Cause], t.NodeID)
		}
	}
	return by
}

// latencyBounds are the upper bounds of the buckets of latencies in microseconds: 128 us to 8.4 s. All of them are bounds of kafkaserver's
// histograms.
var latencyBounds = func() (all []int64) {
	for us := int64(1 << 7); us <= 1<<23; us *= 2 {
		all = append(all, us)
	}
	return all
}()

// latencyHistogram returns a latency as a metric, whose buckets do not depend on what was measured.
func latencyHistogram(l *chronikapi.Latency, sum time.Duration) prometheus.Metric {
	buckets := map[float64]uint64{}
	var count uint64
	next := 0
	for _, us := range latencyBounds {
		for ; next < len(l.Buckets) && l.Buckets[next].UpToUs <= us; next++ {
			count += uint64(l.Buckets[next].Count)
		}
		buckets[float64(us)/1e6] = count
	}
	for _, b := range l.Buckets[next:] {
		count += uint64(b.Count)
	}
	return prometheus.MustNewConstHistogram(descLatency, count, sum.Seconds(), buckets, l.Name)
}

// apiName returns the name of an API key.
func apiName(key int16) string {
	if key < 0 {
		return "not served"
	}
	if name := chronikapi.Name(key); name != "Unknown" {
		return name
	}
	return strconv.Itoa(int(key))
}

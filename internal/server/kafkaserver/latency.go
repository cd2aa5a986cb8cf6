package kafkaserver

import (
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// The buckets of a histogram are linear up to 8 us, and then 8 for each doubling: bounds exceed the measured durations by at most an eighth.
const (
	latencySteps   = 8
	latencyBuckets = latencySteps * 24 // up to a minute; longer ones are in the last
)

// histogram counts durations. It is safe for concurrent use.
type histogram struct {
	counts [latencyBuckets]atomic.Int64
	sum    atomic.Int64 // in nanoseconds
}

func (h *histogram) observe(d time.Duration) {
	h.counts[latencyBucket(d.Microseconds())].Add(1)
	h.sum.Add(int64(d))
}

// latencyBucket returns the bucket of a duration in microseconds.
func latencyBucket(us int64) int {
	us = max(us, 0)
	if us < latencySteps {
		return int(us)
	}
	shift := bits.Len64(uint64(us)) - 4 // leaves a number from 8 to 15
	return min(latencySteps*shift+int(us>>shift), latencyBuckets-1)
}

// latencyBound returns the exclusive upper bound of a bucket in microseconds.
func latencyBound(bucket int) int64 {
	if bucket < latencySteps {
		return int64(bucket) + 1
	}
	shift := bucket/latencySteps - 1
	return int64(bucket%latencySteps+latencySteps+1) << shift
}

// read returns the buckets that are not empty.
func (h *histogram) read(name string) chronikapi.Latency {
	l := chronikapi.Latency{Name: name}
	for i := range h.counts {
		if n := h.counts[i].Load(); n > 0 {
			l.Buckets = append(l.Buckets, chronikapi.LatencyBucket{UpToUs: latencyBound(i), Count: n})
		}
	}
	return l
}

// latencies are what clients experience of this node.
type latencies struct{ produce, fetch, commit histogram }

// Latencies returns the latencies of requests since the start.
func (s *Server) Latencies() []chronikapi.Latency {
	l := &s.latencies
	return []chronikapi.Latency{l.produce.read(chronikapi.LatencyProduce), l.fetch.read(chronikapi.LatencyFetch), l.commit.read(chronikapi.LatencyCommit)}
}

// LatencySums returns the sums of the latencies, in the order of Latencies.
func (s *Server) LatencySums() []time.Duration {
	l := &s.latencies
	return []time.Duration{time.Duration(l.produce.sum.Load()), time.Duration(l.fetch.sum.Load()), time.Duration(l.commit.sum.Load())}
}

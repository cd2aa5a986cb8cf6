package chronikapi

import (
	"math"
	"time"
)

// Latency is a histogram of durations since the start of a node. To measure a period, use Since to subtract the
// histogram taken at its start.
type Latency struct {
	Name    string          `json:"name"`
	Buckets []LatencyBucket `json:"buckets"` // ascending; empty ones are omitted
}

// LatencyBucket counts durations up to a bound, and above that of the previous bucket.
type LatencyBucket struct {
	UpToUs int64 `json:"upToUs"`
	Count  int64 `json:"count"`
}

// The names of latencies.
const (
	LatencyProduce = "produce" // from the request to the response, which waits for the replicas that the producer requires
	LatencyFetch   = "fetch"   // of responses with records, without the time in which there were none
	LatencyCommit  = "commit"  // of committed offsets
	LatencySync    = "sync"    // one sync of the write-ahead log to disk
)

func (l *Latency) fields(w *wire) {
	w.string(&l.Name)
	list(w, &l.Buckets, func(w *wire, b *LatencyBucket) {
		w.i64(&b.UpToUs)
		w.i64(&b.Count)
	})
}

// Count returns the number of durations.
func (l *Latency) Count() (n int64) {
	for _, b := range l.Buckets {
		n += b.Count
	}
	return n
}

// Percentile returns an upper bound of the given share of durations, and false if there are none. A share of 1 gives the longest one.
func (l *Latency) Percentile(share float64) (time.Duration, bool) {
	want := int64(math.Ceil(share * float64(l.Count())))
	for _, b := range l.Buckets {
		if want -= b.Count; want <= 0 && b.Count > 0 {
			return time.Duration(b.UpToUs) * time.Microsecond, true
		}
	}
	return 0, false
}

// Since returns what was added after an earlier histogram of the same node. If the node has restarted, that is everything.
func (l *Latency) Since(old *Latency) Latency {
	out := Latency{Name: l.Name}
	k := 0
	for _, b := range l.Buckets {
		for k < len(old.Buckets) && old.Buckets[k].UpToUs < b.UpToUs {
			k++
		}
		if k < len(old.Buckets) && old.Buckets[k].UpToUs == b.UpToUs {
			if b.Count -= old.Buckets[k].Count; b.Count < 0 {
				return *l
			}
		}
		if b.Count > 0 {
			out.Buckets = append(out.Buckets, b)
		}
	}
	return out
}

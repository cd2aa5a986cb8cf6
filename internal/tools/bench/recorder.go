package bench

import (
	"sync/atomic"
	"time"

	"github.com/HdrHistogram/hdrhistogram-go"
)

// Histograms contain nanoseconds with three significant figures, from one microsecond to ten minutes.
const (
	histogramMin = 1_000
	histogramMax = 600_000_000_000
)

func newHistogram() *hdrhistogram.Histogram { return hdrhistogram.New(histogramMin, histogramMax, 3) }

// shard contains what one goroutine has measured since the sampler last exchanged its shard.
type shard struct {
	response *hdrhistogram.Histogram // from the intended start to the end
	service  *hdrhistogram.Histogram // from the real start to the end; nil in a closed loop, where both starts are equal
	lag      *hdrhistogram.Histogram // from the intended to the real start
	done     int64                   // successes that ended within the measured time
	late     int64                   // successes that ended after it
	discard  int64                   // successes that ended in the warm-up
	failed   int64
	bytes    int64
	overflow int64
}

func newShard(open bool) *shard {
	s := &shard{response: newHistogram()}
	if open {
		s.service, s.lag = newHistogram(), newHistogram()
	}
	return s
}

func (s *shard) reset() {
	s.response.Reset()
	if s.service != nil {
		s.service.Reset()
		s.lag.Reset()
	}
	s.done, s.late, s.discard, s.failed, s.bytes, s.overflow = 0, 0, 0, 0, 0, 0
}

// merge adds o to s and does not change o.
func (s *shard) merge(o *shard) {
	s.overflow += s.response.Merge(o.response)
	if o.service != nil && s.service != nil {
		s.overflow += s.service.Merge(o.service)
		s.overflow += s.lag.Merge(o.lag)
	}
	s.done += o.done
	s.late += o.late
	s.discard += o.discard
	s.failed += o.failed
	s.bytes += o.bytes
	s.overflow += o.overflow
}

func (s *shard) record(h *hdrhistogram.Histogram, ns int64) {
	if ns < histogramMin {
		ns = histogramMin
	}
	if h.RecordValue(ns) != nil {
		s.overflow++
		_ = h.RecordValue(histogramMax)
	}
}

// recorder contains the shard of one measuring goroutine. The goroutine takes the shard out while it adds a sample. Between two samples the
// sampler may exchange it for an empty one, so that all samples are in the right row, even if the goroutine adds none for a while. The
// goroutine never waits.
type recorder struct {
	cur    atomic.Pointer[shard] // nil while the goroutine adds a sample
	window *window
}

// window is the measured time, in nanoseconds since the start of the run. It is set before the load starts; Ctrl-C moves end.
type window struct {
	start, end atomic.Int64
}

func newRecorder(w *window, open bool) *recorder {
	r := &recorder{window: w}
	r.cur.Store(newShard(open))
	return r
}

// ok adds a success with its intended start, its real start and its end. The throughput counts what ends within the measured time, and
// the latencies what starts within it. Requiring both would leave out slow operations, and so understate the throughput of slow clusters.
func (r *recorder) ok(intended, sent, end, bytes int64) {
	s := r.cur.Swap(nil)
	defer r.cur.Store(s)
	start := r.window.start.Load()
	switch {
	case end < start:
		s.discard++
	case end <= r.window.end.Load():
		s.done++
		s.bytes += bytes
	default:
		s.late++
	}
	if intended < start {
		return
	}
	s.record(s.response, end-intended)
	if s.service != nil {
		s.record(s.service, end-sent)
		s.record(s.lag, sent-intended)
	}
}

func (r *recorder) fail() {
	s := r.cur.Swap(nil)
	s.failed++
	r.cur.Store(s)
}

// exchange returns the shard and replaces it by an empty one. It returns nil if the goroutine is adding a sample.
func (r *recorder) exchange(empty *shard) *shard {
	s := r.cur.Load()
	if s == nil || !r.cur.CompareAndSwap(s, empty) {
		return nil
	}
	return s
}

// clock returns the monotonic time since the start of the run in nanoseconds.
type clock struct{ base time.Time }

func (c clock) now() int64 { return int64(time.Since(c.base)) }

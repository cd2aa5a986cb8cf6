package bench

import (
	"slices"
	"sync"
	"time"
)

// maxExchange bounds the time in which the sampler tries to exchange a shard whose goroutine is adding a sample and may be preempted. If it
// fails, the samples are added to the next row.
const maxExchange = 500 * time.Millisecond

// Row contains the results of one interval of a run.
type Row struct {
	EndS        float64 `json:"endSeconds"` // end of the interval, since the load began
	Phase       string  `json:"phase"`
	Records     int64   `json:"records"`
	PerSecond   float64 `json:"recordsPerSecond"`
	MiBPerS     float64 `json:"mibPerSecond"`
	Failed      int64   `json:"failed"`
	P50Ms       float64 `json:"p50Ms"`
	P99Ms       float64 `json:"p99Ms"`
	P999Ms      float64 `json:"p999Ms"`
	MaxMs       float64 `json:"maxMs"`
	ClientCores float64 `json:"clientCores"`
}

// Phases of a row.
const (
	phaseWarmup   = "warm-up"
	phaseMeasured = "measured"
	phaseDrain    = "drain"
)

// sampler builds a row from the recorders' shards for every interval of the measured time, and at the start and the end of that time.
// Records count for the row in which they ended.
type sampler struct {
	run       *run
	recorders []*recorder
	spare     []*shard
	total     *shard
	carry     *shard // samples added just after the end of a row of the warm-up
	rows      []Row
	log       *histogramLog // nil unless requested
	begin     int64
	last      int64
	lastUsage usage
	onRow     func(Row)
	stop      chan struct{}
	done      sync.WaitGroup
}

// startSampler starts to collect rows. Call finish when all measuring goroutines have ended.
func (r *run) startSampler(onRow func(Row)) *sampler {
	open := r.o.model() == modelOpen && r.o.Mode != modeEndToEnd && r.o.Mode != modeQueue // there the producers have a schedule, the consumers do not
	s := &sampler{run: r, recorders: r.recorders, total: newShard(open), carry: newShard(open), stop: make(chan struct{}), onRow: onRow,
		begin: r.clock.now(), lastUsage: readUsage()}
	s.last = s.begin
	if r.o.wants(hdrFormat) {
		s.log = newHistogramLog(r.clock.base.Add(time.Duration(s.begin)))
	}
	for range s.recorders {
		s.spare = append(s.spare, newShard(open))
	}
	s.done.Go(s.loop)
	return s
}

func (s *sampler) loop() {
	stopped := s.run.stopped.ch
	for {
		end := s.rowEnd()
		t := time.NewTimer(time.Duration(end - s.run.clock.now()))
		select {
		case <-s.stop:
			t.Stop()
			return
		case <-t.C:
		case <-stopped: // the end was reached or moved forward
			t.Stop()
			stopped = nil
			continue
		}
		s.row(s.collect(), end)
	}
}

// rowEnd returns the end of the row that started at last. Rows are whole intervals from the start of the measured time on, and are cut at
// the start and the end of that time.
func (s *sampler) rowEnd() int64 {
	start, end, interval := s.run.window.start.Load(), s.run.window.end.Load(), int64(s.run.o.Interval)
	n := (s.last - start) / interval
	if s.last >= start {
		n++
	}
	next := start + n*interval
	if next-s.last < interval/100 { // the timer fired early
		next += interval
	}
	if s.last < end {
		next = min(next, end)
	}
	return next
}

// collect exchanges the shards of all recorders and returns the sum of the full ones.
func (s *sampler) collect() *shard {
	interval := newShard(s.total.service != nil)
	left := make([]int, len(s.recorders))
	for i := range left {
		left[i] = i
	}
	for deadline := time.Now().Add(min(maxExchange, s.run.o.Interval/2)); ; time.Sleep(50 * time.Microsecond) {
		left = slices.DeleteFunc(left, func(i int) bool {
			full := s.recorders[i].exchange(s.spare[i])
			if full == nil {
				return false
			}
			interval.merge(full)
			full.reset()
			s.spare[i] = full
			return true
		})
		if len(left) == 0 || time.Now().After(deadline) {
			break
		}
	}
	s.total.merge(interval)
	return interval
}

// row adds a row that was due at end and ends now.
func (s *sampler) row(sh *shard, end int64) {
	now, u := s.run.clock.now(), readUsage()
	seconds := float64(now-s.last) / 1e9
	sh.merge(s.carry)
	s.carry.reset()
	r := Row{EndS: float64(now-s.begin) / 1e9, Phase: phaseMeasured, Records: sh.done + sh.late, Failed: sh.failed,
		ClientCores: between(s.lastUsage, u).ClientCores}
	latency := sh.response
	switch {
	case end <= s.run.window.start.Load():
		r.Phase, r.Records, latency = phaseWarmup, sh.discard, newHistogram()
		sh.discard, sh.failed = 0, 0 // samples added between end and now belong to the next row
		s.carry.merge(sh)
	case s.last >= s.run.window.end.Load():
		r.Phase = phaseDrain
	}
	if seconds > 0 && r.Phase != phaseDrain { // outstanding records all complete within a moment, which is not a rate
		r.PerSecond = float64(r.Records) / seconds
		if !countsRequests(s.run.o.Mode) { // which have no size
			r.MiBPerS = r.PerSecond * float64(s.run.o.size) / (1 << 20)
			if s.run.o.Mode == modeTransactions {
				r.MiBPerS *= float64(s.run.o.TransactionRecords)
			}
		}
	}
	if latency.TotalCount() > 0 {
		s.log.add(latency, time.Duration(s.last-s.begin), time.Duration(now-s.begin))
		r.P50Ms, r.P99Ms = ms(latency.ValueAtPercentile(50)), ms(latency.ValueAtPercentile(99))
		r.P999Ms, r.MaxMs = ms(latency.ValueAtPercentile(99.9)), ms(latency.Max())
	}
	if r.Phase != phaseDrain || r.Records+r.Failed > 0 { // skips empty rows while waiting for outstanding records
		s.rows, s.lastUsage = append(s.rows, r), u
	}
	s.last = now
	if s.onRow != nil {
		s.onRow(r)
	}
}

// finish adds the remaining samples. The measuring goroutines have ended, so it may read their shards.
func (s *sampler) finish() {
	close(s.stop)
	s.done.Wait()
	rest := newShard(s.total.service != nil)
	for _, r := range s.recorders {
		rest.merge(r.cur.Load())
	}
	s.total.merge(rest)
	if rest.done+rest.late+rest.discard+rest.failed+s.carry.done+s.carry.late > 0 {
		s.row(rest, s.run.clock.now())
	}
}

func ms(ns int64) float64 { return float64(ns) / 1e6 }

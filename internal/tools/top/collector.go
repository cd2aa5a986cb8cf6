package top

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient/logreader"
)

// Bounds of the collector's memory.
const (
	maxEvents     = 10_000
	maxSeries     = 240
	maxTopics     = 5_000 // topics whose rates are kept as a series
	topicSeries   = 60
	frameInterval = 100 * time.Millisecond
	inputBound    = 64
)

// collector owns the state from which snapshots are built.
type collector struct {
	target string
	replay bool

	status     *health.Status
	statusAt   time.Time // time to which status refers
	topicsAt   time.Time // time to which the topics refer
	offsetsAt  time.Time // time of the last offsets; rates cover the time between two of these
	clusterErr string
	offsetsErr string
	logErr     string
	noLog      bool
	// logLate and offsetsLate are set if the last attempt to read these ran out of time.
	logLate, offsetsLate bool

	behind      int64 // committed entries that have not been received
	behindSince time.Time

	series []float64
	since  []time.Time // start of the period that each value of series covers
	peak   float64
	rate   float64
	topics map[string]*TopicRate
	listed []TopicRate // topics, by name
	unread int         // partitions in it that were not read
	// samples and topicSamples count the samples of any kind and of the topics.
	samples, topicSamples int

	partitions []health.Partition
	lagging    []ReplicaGauge

	groups    groupFold
	latencies latencyFold
	past      []Activity // oldest first

	cluster string // whose log the events are of
	logs    int    // how many logs were read
	events  []Event
	shared  int // events since the last one with an image
	recent  int // index of the first event in the last minute
	timed   int // events from there on that have a time
	dropped int64
	routine routineEvents
	fold    *logreader.Fold
	base    *LogImage // at which the fold began; nil for none
	logEnd  int64     // where the log ended when it was last opened
	hashed  int64
	now     time.Time
}

func newCollector(target string, replay bool) *collector {
	return &collector{target: target, replay: replay, topics: map[string]*TopicRate{}, hashed: -1}
}

// run processes inputs and emits snapshots: at most ten per second, and at least one per second so that displayed ages advance. It returns
// when inputs is closed or ctx is done.
func (c *collector) run(ctx context.Context, inputs <-chan Input, now func() time.Time, emit func(*Snapshot)) {
	tick := time.NewTicker(frameInterval)
	defer tick.Stop()
	dirty, last := true, time.Time{}
	for {
		select {
		case <-ctx.Done():
			return
		case in, ok := <-inputs:
			if !ok {
				emit(c.snapshot())
				return
			}
			c.take(in)
			dirty = true
		case <-tick.C:
			if t := now(); dirty || t.Sub(last) >= time.Second {
				if !c.replay && t.After(c.now) {
					c.now = t
				}
				emit(c.snapshot())
				dirty, last = false, t
			}
		}
	}
}

// take applies one input to the state.
func (c *collector) take(in Input) {
	if in.At.After(c.now) {
		c.now = in.At
	}
	switch {
	case in.Header != nil:
		c.target = in.Header.Target
	case in.Gauges != nil:
		c.takeGauges(in.At, in.Gauges)
	case in.Log != nil:
		c.takeLog(in.At, in.Log)
	case in.Trouble != nil:
		switch in.Trouble.Part {
		case partLog:
			c.logErr, c.noLog = in.Trouble.Text, in.Trouble.Absent
			c.logLate = in.Trouble.late
		case partTopics:
			c.offsetsErr = in.Trouble.Text
		case partGroups:
			c.groups.err = in.Trouble.Text
		case partTransactions:
			c.groups.txnsErr = in.Trouble.Text
		default:
			c.clusterErr = in.Trouble.Text
		}
	}
	c.measureBehind()
	c.keepActivity()
}

// measureBehind compares the received part of the log with what the quorum has committed: otherwise a stalled tail looks like an idle log.
func (c *collector) measureBehind() {
	c.behind = 0
	if c.status != nil && c.status.Quorum != nil && len(c.events) > 0 {
		c.behind = max(0, c.status.Quorum.HighWatermark-c.events[len(c.events)-1].Offset-1)
	}
	switch {
	case c.behind == 0:
		c.behindSince = time.Time{}
	case c.behindSince.IsZero():
		c.behindSince = c.now
	}
}

func (c *collector) takeGauges(at time.Time, g *Gauges) {
	c.samples++
	began := at
	if took := time.Duration(g.TookMs) * time.Millisecond; took >= partTimeout { // waited for a silent node, so the rest is that old
		began = at.Add(-took)
	}
	if g.Status != nil {
		c.status, c.statusAt, c.clusterErr = g.Status, began, ""
		if g.Partitions != nil || g.Status.Counts.Partitions == 0 {
			c.partitions = g.Partitions
		}
	}
	if g.Topics != nil {
		c.takeTopics(at, g.Topics)
		c.topicSamples++
		c.offsetsLate = g.late
		c.topicsAt, c.offsetsAt, c.offsetsErr, c.lagging = began, at, "", g.Lagging
	}
	if g.Groups != nil {
		c.groups.take(at, g.Groups, c.topics)
		c.groups.err = g.Incomplete
	}
	if g.Latencies != nil {
		c.latencies.take(at, g.Latencies)
	}
	if g.Transactions != nil {
		c.groups.txns, c.groups.txnsAt, c.groups.txnsErr = g.Transactions, at, g.Incomplete
	}
}

func (c *collector) takeTopics(at time.Time, topics []TopicGauge) {
	seconds := at.Sub(c.offsetsAt).Seconds()
	known := !c.offsetsAt.IsZero() && seconds > 0.05
	present := map[string]bool{}
	var total float64
	c.listed, c.unread = make([]TopicRate, 0, len(topics)), 0 // older snapshots refer to the old list
	for _, t := range topics {
		present[t.Name] = true
		old := c.topics[t.Name]
		next := &TopicRate{TopicGauge: t}
		if old != nil && t.Extents == nil {
			next.Extents, next.Sizes = old.Extents, old.Sizes
		}
		if old != nil {
			next.Series = old.Series
		}
		switch {
		case old == nil || !known || t.EndOffset < old.EndOffset:
		case t.Unread < old.Unread: // the growth of partitions that are readable again took longer than this interval
			next.Rate = old.Rate
		default:
			next.Rate = float64(t.EndOffset-old.EndOffset) / seconds
		}
		if len(c.listed) < maxTopics {
			next.Series = appendBounded(next.Series, next.Rate, topicSeries)
		}
		next.Steady = average(next.Series, next.Rate)
		next.Rates = partitionRates(old, next, known, seconds)
		if !t.Internal {
			total += next.Rate
		}
		c.topics[t.Name] = next
		c.listed = append(c.listed, *next)
		c.unread += next.Unread
	}
	for name := range c.topics {
		if !present[name] {
			delete(c.topics, name)
		}
	}
	if known {
		c.rate = total
		c.peak = max(c.peak, total)
		c.since = append(c.since, c.offsetsAt)
		c.since = c.since[max(0, len(c.since)-maxSeries):]
		c.series = appendBounded(c.series, total, maxSeries)
	}
}

// partitionRates returns the rates of a topic's partitions since the previous sample.
func partitionRates(old, next *TopicRate, known bool, seconds float64) []float64 {
	if old != nil && next.Unread < old.Unread {
		return old.Rates
	}
	rates := make([]float64, len(next.Extents))
	for i := range rates {
		if old != nil && known && i < len(old.Extents) && old.Extents[i].End >= 0 {
			rates[i] = float64(max(0, next.Extents[i].End-old.Extents[i].End)) / seconds
		}
	}
	return rates
}

// steadySamples is the number of samples over which lists are sorted.
const steadySamples = 10

// average returns the average of the last values, or the given fallback if there are none.
func average(values []float64, otherwise float64) float64 {
	values = values[max(0, len(values)-steadySamples):]
	if len(values) == 0 {
		return otherwise
	}
	sum := 0.0
	for _, v := range values {
		sum += v
	}
	return sum / float64(len(values))
}

// appendBounded returns a new slice, because older snapshots refer to the old one.
func appendBounded(s []float64, v float64, bound int) []float64 {
	if len(s) >= bound {
		s = s[len(s)-bound+1:]
	}
	out := make([]float64, 0, bound)
	return append(append(out, s...), v)
}

func (c *collector) takeLog(at time.Time, b *LogBatch) {
	c.logErr, c.noLog = "", false
	if b.Cluster != c.cluster && c.cluster != "" { // the cluster was replaced: nothing of the old log is left
		c.fold, c.events, c.recent, c.timed, c.dropped, c.hashed = nil, nil, 0, 0, 0, -1
		c.routine = routineEvents{}
	}
	c.cluster = b.Cluster
	c.logEnd = b.End
	c.logLate = false
	if c.fold == nil {
		c.fold = logreader.NewFold(b.Start)
		c.base = b.Base
		if b.Base != nil {
			c.fold = &logreader.Fold{Image: b.Base.Image, Complete: !b.Base.Redacted}
		}
		c.logs++
	}
	for i := range b.Entries {
		in := &b.Entries[i]
		if n := len(c.events); n > 0 && in.Offset <= c.events[n-1].Offset {
			continue // read again after a reconnection
		}
		e := in.entry()
		var before *logreader.Fold
		c.shared++
		if len(c.events) == 0 || c.shared >= foldEvery {
			c.fold.Freeze()
			before = new(*c.fold)
			c.shared = 0
		}
		c.fold.Advance(e)
		if e.Type == logreader.TypeImageHash && c.fold.Err == nil && c.fold.Complete {
			c.hashed = e.Offset
		}
		if e.Time.IsZero() && e.Offset >= b.End {
			e.Time = at // it was just committed; older entries without a time keep none
		}
		ev := Event{Entry: e, What: logreader.Describe(e), before: before}
		c.events = append(c.events, ev)
		c.routine.add(&ev, 1)
		if !e.Time.IsZero() {
			c.timed++
		}
	}
	c.events = c.routine.strip(c.events)
	if over := len(c.events) - maxEvents - min(c.routine.count, maxEvents); over > 0 {
		for c.events[over].before == nil {
			over++
		}
		for i := range over {
			c.routine.add(&c.events[i], -1)
		}
		c.dropped += int64(over)
		c.forgetUntil(func(i int) bool { return i >= over })
		c.recent -= over
		c.events = c.events[over:] // older snapshots keep their view; append allocates a new array when this one is full
	}
}

func (c *collector) snapshot() *Snapshot {
	s := &Snapshot{At: c.now, Target: c.target, Replay: c.replay, Status: c.status, StatusAt: c.statusAt, TopicsAt: c.topicsAt, Cluster: c.clusterErr, Offsets: c.offsetsErr, Log: c.logErr, NoLog: c.noLog,
		Rate: c.rate, Peak: c.peak, Series: c.series, Events: c.events[:len(c.events):len(c.events)], Dropped: c.dropped, HashOffset: c.hashed,
		Behind: c.behind, BehindSince: c.behindSince, Partitions: c.partitions, Lagging: c.lagging, Topics: c.listed, Unread: c.unread, samples: c.samples, logs: c.logs}
	s.Activity, s.past = c.activity(), c.past
	if len(c.since) > 0 {
		s.Span = c.offsetsAt.Sub(c.since[0])
	}
	if c.fold != nil {
		c.fold.Freeze()
		s.Image, s.Whole = c.fold.Image, c.fold.Complete
		s.Base = c.base
		s.CatchingUp = c.catchingUp()
		if c.fold.Err != nil {
			s.FoldErr = c.fold.Err.Error()
		}
	}
	c.forgetUntil(func(i int) bool { return c.now.Sub(c.events[i].Time) < time.Minute }) // those without a time too
	s.PerMinute = c.timed
	return s
}

// catchingUp reports whether the image still lacks entries that the log had when it was opened.
func (c *collector) catchingUp() bool {
	return c.fold.Err == nil && c.fold.Image.Offset()+1 < c.logEnd
}

// forgetUntil drops events from the last minute's list, up to the first recent one.
func (c *collector) forgetUntil(recent func(i int) bool) {
	for ; c.recent < len(c.events) && !recent(c.recent); c.recent++ {
		if !c.events[c.recent].Time.IsZero() {
			c.timed--
		}
	}
}

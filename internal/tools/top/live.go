package top

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/tools/metaclient/logreader"
)

// partTimeout bounds each read of status, offsets or log, so that a silent broker only delays its own data.
const partTimeout = 2 * time.Second

// live reads the status, the topics' offsets and the metadata log of a cluster, each at its own pace, and sends them as inputs. It returns
// when ctx is done and all its goroutines have ended.
type live struct {
	app      *cli.App
	client   *metaclient.Client
	interval time.Duration
	inputs   chan<- Input
	// history makes it read all of the metadata log, and not only the recent part.
	history bool
	// newest is the latest status. It contains the leaders of all partitions.
	newest atomic.Pointer[health.Status]
	// changed signals that the log has an event that affects the status. It has one slot; further signals are dropped.
	changed chan struct{}
}

func (l *live) run(ctx context.Context) {
	var wg sync.WaitGroup
	l.changed = make(chan struct{}, 1)
	first := make(chan struct{}) // closed with the first status
	wg.Go(func() { l.status(ctx, sync.OnceFunc(func() { close(first) })) })
	wg.Go(func() {
		select {
		case <-first:
			wg.Go(func() { l.latencies(ctx) })
			wg.Go(func() { l.groups(ctx) })
			wg.Go(func() { l.transactions(ctx) })
			l.topics(ctx)
		case <-ctx.Done():
		}
	})
	wg.Go(func() { l.log(ctx) })
	wg.Wait()
}

// send waits while the channel is full: a slow collector slows the readers down, and no input is dropped.
func (l *live) send(ctx context.Context, in Input) {
	in.At = l.app.Now()
	select {
	case l.inputs <- in:
	case <-ctx.Done():
	}
}

// status samples the cluster's status repeatedly. It calls got after each successful read.
func (l *live) status(ctx context.Context, got func()) {
	bound := min(partTimeout, l.app.Timeout)
	for {
		begin := time.Now()
		st, err := l.client.StatusWithin(ctx, bound)
		took := time.Since(begin)
		if err != nil {
			if rerr := l.client.Reach(ctx); rerr != nil {
				err = rerr // it lists every address with its error
			}
		}
		if ctx.Err() != nil {
			return
		}
		if err != nil {
			bound = min(2*bound, l.app.Timeout) // a large cluster may need longer
			trouble := &Trouble{Part: partCluster, Text: err.Error()}
			if cli.ExitCode(err) == cli.ExitDenied {
				trouble.denial = err
			}
			l.send(ctx, Input{Trouble: trouble})
		} else {
			bound = min(max(partTimeout, 2*took), l.app.Timeout)
			l.newest.Store(st)
			got()
			l.send(ctx, Input{Gauges: &Gauges{Status: st, Partitions: st.Partitions, TookMs: took.Milliseconds()}})
		}
		if l.restUntilChange(ctx, restFor(l.interval, took)) != nil {
			return
		}
	}
}

// restUntilChange pauses between two samples of the status. A change in the log shortens the pause, down to leastRest.
func (l *live) restUntilChange(ctx context.Context, rest time.Duration) error {
	least := l.leastRest()
	if err := pause.For(ctx, least); err != nil {
		return err
	}
	select {
	case <-l.changed:
		return pause.For(ctx, applyDelay)
	case <-time.After(rest - least):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// leastRest returns the shortest pause between samples of all partitions, whose cost grows with their number.
func (l *live) leastRest() time.Duration {
	st := l.newest.Load()
	if st == nil {
		return 0
	}
	return min(time.Duration(len(st.Partitions))*partitionRest, longestRest)
}

// affectsStatus reports whether an entity of the metadata is a node, topic, partition or operation.
func affectsStatus(key string) bool {
	kind, _, _ := strings.Cut(key, "/")
	return slices.Contains([]string{"broker", "node", "topic", "partition", "operation"}, kind)
}

// topics samples the topics' offsets repeatedly.
func (l *live) topics(ctx context.Context) {
	last := metaclient.Extents{}
	for {
		begin := time.Now()
		st := l.newest.Load()
		g, err := l.readTopics(ctx, st, last)
		lagging := l.readLagging(ctx, st, last)
		if ctx.Err() != nil {
			return
		}
		took := time.Since(begin)
		l.send(ctx, Input{Gauges: &Gauges{Topics: g, Lagging: lagging, TookMs: took.Milliseconds(), late: logreader.Late(err)}})
		if err != nil {
			l.send(ctx, Input{Trouble: &Trouble{Part: partTopics, Text: err.Error()}})
		}
		if pause.For(ctx, max(l.leastRest(), restFor(l.interval, took))) != nil {
			return
		}
	}
}

// Pauses between samples. The longer one limits the load of sampling a large cluster. The shorter one follows a sample that waited for a
// silent node: waiting causes no load, and the next change should be visible soon.
const (
	longestRest = 1500 * time.Millisecond
	silenceRest = 500 * time.Millisecond
)

const (
	partitionRest = 150 * time.Microsecond // pause for each partition that was sampled
	applyDelay    = 100 * time.Millisecond // until all nodes have applied a committed event
)

// restFor returns the pause after a sample that took the given time. It ends at the next interval, or later so that sampling takes only a
// small share of the time.
func restFor(interval, took time.Duration) time.Duration {
	busy := min(9*took, longestRest)
	if took >= partTimeout {
		busy = silenceRest
	}
	return max(interval-took, busy)
}

// readTopics reads the offsets of all partitions whose leader is up. last holds the last known offsets of each partition and is updated.
// The error concerns only the leaders that were asked.
func (l *live) readTopics(ctx context.Context, st *health.Status, last metaclient.Extents) ([]TopicGauge, error) {
	up := nodesUp(st)
	asked := make([]health.Partition, 0, len(st.Partitions))
	for _, p := range st.Partitions {
		if up(p.Leader) {
			asked = append(asked, p)
		}
	}
	read, err := l.client.Extents(ctx, asked)
	out := gaugesOf(st.Partitions, read, last)
	addSizes(out, st)
	markTiered(out, st)
	return out, err
}

// nodesUp returns a function that reports whether a node answers.
func nodesUp(st *health.Status) func(int32) bool {
	up := map[int32]bool{}
	for _, n := range st.Nodes {
		up[n.ID] = n.State == health.Up
	}
	return func(id int32) bool { return up[id] }
}

// addSizes sets the sizes of topics and their partitions, as far as the leaders report them.
func addSizes(topics []TopicGauge, st *health.Status) {
	sizes := map[int32]map[string]map[int32]int64{}
	for _, n := range st.Nodes {
		sizes[n.ID] = n.Sizes
	}
	rest := st.Partitions
	for i := range topics {
		t := &topics[i]
		t.Sizes = make([]int64, len(t.Extents))
		for ; len(rest) > 0 && rest[0].Topic == t.Name; rest = rest[1:] {
			size, known := sizes[rest[0].Leader][t.Name][rest[0].Partition]
			if !known {
				size = -1
			}
			t.Sizes[rest[0].Partition] = size
			t.Bytes += max(0, size)
		}
		if !slices.ContainsFunc(t.Sizes, func(n int64) bool { return n >= 0 }) {
			t.Bytes = -1
		}
	}
}

// readLagging reads how far the replicas that are not in sync are behind the ends in last.
func (l *live) readLagging(ctx context.Context, st *health.Status, last metaclient.Extents) []ReplicaGauge {
	var out []ReplicaGauge
	for _, r := range l.client.LaggingReplicas(ctx, st.Partitions, nodesUp(st)) {
		if end := last[r.Topic][r.Partition].End; end >= 0 {
			out = append(out, ReplicaGauge{r.Topic, r.Partition, r.Node, max(0, end-r.End)})
		}
	}
	return out
}

// gaugesOf sums the offsets by topic. For partitions that were not read it uses those in last, which is updated.
func gaugesOf(partitions []health.Partition, read, last metaclient.Extents) []TopicGauge {
	out := []TopicGauge{}
	for _, p := range partitions { // which are sorted by topic
		if n := len(out); n == 0 || out[n-1].Name != p.Topic {
			out = append(out, TopicGauge{Name: p.Topic, Internal: p.Internal})
		}
		g := &out[len(out)-1]
		g.Partitions++
		e, ok := read[p.Topic][p.Partition]
		if !ok {
			if e, ok = last[p.Topic][p.Partition]; !ok {
				e = metaclient.Extent{Start: -1, End: -1}
			}
			g.Unread++
		}
		g.EndOffset += max(0, e.End)
		g.Records += e.End - e.Start
		for int(p.Partition) >= len(g.Extents) {
			g.Extents = append(g.Extents, metaclient.Extent{})
		}
		g.Extents[p.Partition] = e
		if last[p.Topic] == nil {
			last[p.Topic] = map[int32]metaclient.Extent{}
		}
		last[p.Topic][p.Partition] = e
	}
	for name := range last {
		if _, here := slices.BinarySearchFunc(out, name, func(g TopicGauge, n string) int { return strings.Compare(g.Name, n) }); !here {
			delete(last, name)
		}
	}
	return out
}

package top

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// latencyKinds are the latencies in the order of the screen.
var latencyKinds = []struct{ name, title, help string }{
	{chronikapi.LatencyProduce, "PRODUCE", "until the replicas that the producer requires have the records"},
	{chronikapi.LatencyFetch, "FETCH", "responses with records, without waiting for new ones"},
	{chronikapi.LatencyCommit, "COMMIT", "of consumer offsets"},
	{chronikapi.LatencySync, "SYNC", "of the write-ahead log to disk"},
}

// latencyWindow is the time over which percentiles are taken: long enough for a p99 of a modest load, short enough to notice a change.
const (
	latencyWindow = 10 * time.Second
	latencySeries = 60
)

// NodeRates are the recent latencies of one node.
type NodeRates struct {
	Node  int32
	Kinds []LatencyRate // in the order of latencyKinds
}

// LatencyRate is one kind of latency over the last seconds.
type LatencyRate struct {
	chronikapi.Latency           // of the window
	Rate               float64   // per second, -1 if it is not known yet
	Series             []float64 // p99 of the last samples in microseconds, oldest first
}

// latencyFold derives recent latencies from samples of the nodes' histograms.
type latencyFold struct {
	at    time.Time
	rates []NodeRates
	kept  []latencySample // oldest first; one of them is at least as old as the window
}

type latencySample struct {
	at    time.Time
	nodes []NodeLatencies
}

func (f *latencyFold) take(at time.Time, nodes []NodeLatencies) {
	for len(f.kept) > 1 && at.Sub(f.kept[1].at) >= latencyWindow {
		f.kept = f.kept[1:]
	}
	rates := make([]NodeRates, len(nodes))
	for i, n := range nodes {
		rates[i] = NodeRates{Node: n.Node, Kinds: make([]LatencyRate, len(latencyKinds))}
		k := slices.IndexFunc(f.rates, func(r NodeRates) bool { return r.Node == n.Node })
		for j, kind := range latencyKinds {
			r := &rates[i].Kinds[j]
			r.Rate = -1
			if k >= 0 {
				r.Series = f.rates[k].Kinds[j].Series
			}
			now := findLatency(nodes, n.Node, kind.name)
			if now == nil || len(f.kept) == 0 {
				continue
			}
			if old := findLatency(f.kept[0].nodes, n.Node, kind.name); old != nil {
				r.Latency = now.Since(old)
				r.Rate = float64(r.Count()) / at.Sub(f.kept[0].at).Seconds()
				p99, _ := r.Percentile(0.99)
				r.Series = appendBounded(r.Series, float64(p99.Microseconds()), latencySeries)
			}
		}
	}
	f.at, f.rates, f.kept = at, rates, append(f.kept, latencySample{at, nodes})
}

func findLatency(nodes []NodeLatencies, node int32, name string) *chronikapi.Latency {
	for i := range nodes {
		if nodes[i].Node == node {
			for j := range nodes[i].Latencies {
				if nodes[i].Latencies[j].Name == name {
					return &nodes[i].Latencies[j]
				}
			}
		}
	}
	return nil
}

// latencies samples the latencies of all nodes that answer.
func (l *live) latencies(ctx context.Context) {
	l.sample(ctx, l.interval, partLatencies, func(ctx context.Context) (*Gauges, error) {
		ctx, cancel := context.WithTimeout(ctx, partTimeout)
		defer cancel()
		var wg sync.WaitGroup
		var mu sync.Mutex // guards found
		found := []NodeLatencies{}
		for _, n := range l.newest.Load().Nodes {
			if n.State != health.Up {
				continue
			}
			wg.Go(func() {
				if stats, err := l.client.NodeStats(ctx, n.ID); err == nil && len(stats.Latencies) > 0 { // other brokers do not have the request
					mu.Lock()
					defer mu.Unlock()
					found = append(found, NodeLatencies{n.ID, stats.Latencies})
				}
			})
		}
		wg.Wait()
		slices.SortFunc(found, func(a, b NodeLatencies) int { return cmp.Compare(a.Node, b.Node) })
		return &Gauges{Latencies: found}, nil
	})
}

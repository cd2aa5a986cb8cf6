package metaclient

import (
	"cmp"
	"context"
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/health"
)

const (
	// RedialWithin is a little longer than the longest pause of a node between two dials of another one.
	RedialWithin = 1200 * time.Millisecond
	// verdictTime is the part of a timeout that optional steps leave unused.
	verdictTime = 200 * time.Millisecond
)

// asker sends a request that every broker can answer. request returns a new request for each call.
type asker func(ctx context.Context, request func() kmsg.Request) (kmsg.Response, error)

// beforeDeadline returns a context for steps without which there is still a verdict.
func beforeDeadline(ctx context.Context) (context.Context, context.CancelFunc) {
	if end, ok := ctx.Deadline(); ok {
		return context.WithDeadline(ctx, end.Add(-verdictTime))
	}
	return context.WithCancel(ctx)
}

// newestNode returns the node with the latest metadata if the nodes that have answered differ in their metadata or their controller, and
// otherwise nil.
func newestNode(f *health.Facts) *health.Node {
	var newest *health.Node
	differ := false
	leads := func(n *health.Node) bool { return n.Info.Leader == n.ID }
	for _, n := range f.Nodes {
		switch {
		case n.Info == nil:
		case newest == nil:
			newest = n
		default:
			differ = differ || n.ImageOffset != newest.ImageOffset || n.Info.Leader != newest.Info.Leader
			if order := cmp.Compare(n.ImageOffset, newest.ImageOffset); order > 0 || order == 0 && leads(n) {
				newest = n
			}
		}
	}
	if !differ {
		return nil
	}
	return newest
}

// readFromNewest reads nodes, partitions and voters again if the node that has reported them may have stale metadata. The facts stay as
// they are if that fails.
func (c *Client) readFromNewest(ctx context.Context, f *health.Facts) {
	newest := newestNode(f)
	if newest == nil {
		return
	}
	ask := func(ctx context.Context, request func() kmsg.Request) (kmsg.Response, error) {
		return c.broker(newest.ID).Request(ctx, request())
	}
	within, cancel := context.WithTimeout(ctx, NodeProbeTimeout/2)
	defer cancel()
	fresh := health.NewFacts()
	if err := c.readTopologyFrom(within, ask, fresh); err != nil || within.Err() != nil { // after a timeout, fenced nodes may be missing
		return
	}
	if quorum, ends := readQuorum(within, ask); quorum != nil {
		f.Quorum, f.VoterEnds = quorum, ends
	}
	f.Controller, f.Topics, f.Partitions = fresh.Controller, fresh.Topics, fresh.Partitions
	before := f.Nodes
	f.Nodes = maps.Clone(fresh.Nodes)
	for id, n := range f.Nodes {
		if old := before[id]; n.State == health.Up && old != nil && old.Address == n.Address && (old.State == health.Up || old.State == health.Unreachable) {
			f.Nodes[id] = old
			delete(fresh.Nodes, id)
		}
	}
	c.probeNodes(ctx, fresh) // those that were not known to be in service
}

// confirmLinks asks the nodes again if a link between two of them seems broken, after they have had time to reconnect.
func (c *Client) confirmLinks(ctx context.Context, f *health.Facts) {
	if !f.SuspectsLinks() || pause.For(ctx, RedialWithin) != nil {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout/2)
	defer cancel()
	var mu sync.Mutex // guards f.Later
	var wg sync.WaitGroup
	for _, w := range f.Witnesses {
		wg.Go(func() {
			if info, err := c.NodeInfo(ctx, w.NodeID, chronikapi.None); err == nil && info.ClusterID == f.ClusterID {
				mu.Lock()
				defer mu.Unlock()
				f.Later = append(f.Later, info)
			}
		})
	}
	wg.Wait()
}

package broker

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
)

const (
	// aliveWithin bounds how long a node may take to answer a liveness request. A node that takes longer is slow, not dead: its state is
	// unknown.
	aliveWithin = 150 * time.Millisecond
	// slowFor is how long a slow node is not asked again, so that clients do not wait for it each time.
	slowFor = time.Second
)

// questions sends liveness probes to other nodes. When a broker dies many clients request metadata at once; they share one answer. It
// is safe for concurrent use.
type questions struct {
	mu   sync.Mutex // protects the fields below
	open map[int32]*question
	slow map[int32]time.Time // node -> time until which it is not asked; at most one entry per node
}

type question struct {
	done chan struct{} // closed when the request has ended
	lost bool
}

// lost reports whether the connection to a node is closed, or closes during ask: its process has ended or is unreachable.
func (q *questions) lost(ctx context.Context, node int32, ask func(context.Context) error) bool {
	q.mu.Lock()
	if time.Now().Before(q.slow[node]) {
		q.mu.Unlock()
		return false
	}
	x := q.open[node]
	if x == nil {
		if q.open == nil {
			q.open, q.slow = map[int32]*question{}, map[int32]time.Time{}
		}
		x = &question{done: make(chan struct{})}
		q.open[node] = x
		go func() {
			ctx, cancel := context.WithTimeout(context.Background(), aliveWithin)
			defer cancel()
			err := ask(ctx)
			x.lost = ctx.Err() == nil && (errors.Is(err, peer.ErrUnreachable) || errors.Is(err, peer.ErrUnknown))
			q.mu.Lock()
			delete(q.open, node)
			if ctx.Err() != nil {
				q.slow[node] = time.Now().Add(slowFor)
			}
			q.mu.Unlock()
			close(x.done)
		}()
	}
	q.mu.Unlock()
	select {
	case <-x.done:
		return x.lost
	case <-ctx.Done():
		return false
	}
}

// Lost returns those of the given nodes that have certainly stopped or are unreachable. A client may notice the end of a broker's process before this node does, because the kernel closes
// the connections one after the other.
func (d *Detector) Lost(ctx context.Context, nodes []int32) []int32 {
	gone := make([]bool, len(nodes))
	var wg sync.WaitGroup
	for i, id := range nodes {
		if id != d.o.Self.NodeID {
			wg.Go(func() {
				gone[i] = d.asked.lost(ctx, id, func(ctx context.Context) error {
					_, err := d.o.Mesh.Call(ctx, id, peer.MethodAlive, nil)
					return err
				})
			})
		}
	}
	wg.Wait()
	var lost []int32
	for i, id := range nodes {
		if gone[i] {
			lost = append(lost, id)
		}
	}
	return lost
}

// handleAlive answers a liveness request.
func handleAlive(context.Context, *peer.Hello, []byte) ([]byte, error) { return nil, nil }

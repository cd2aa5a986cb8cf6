package state

import (
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
)

const (
	// maxCalls is how many calls of a lane are in flight.
	maxCalls = 4
	// callBytes is the size from which on a call takes no more parts.
	callBytes = 1 << 20
	// maxQueuedBytes bounds what waits in a lane. Further parts fail, and are retried.
	maxQueuedBytes = 64 << 20
	// callGrace is how long a call may take beyond the wait of the coordinator.
	callGrace = time.Second
)

// lane carries requests to one node. What arrives while maxCalls are in flight shares the next call.
type lane struct {
	mesh peer.Calls
	node int32
	wait time.Duration // how long the coordinator waits for results

	mu      sync.Mutex // guards the rest
	queue   []*part
	bytes   int // of queue
	callers int // goroutines that make calls; they end when the queue is empty
}

// part is the requests of one caller for one node.
type part struct {
	ctx     context.Context // the part is not sent once it has ended
	payload []byte
	n       int           // at most maxCallRequests
	results chan []Result // bound 1
}

func (p *part) fail(err error) {
	results := make([]Result, p.n)
	for i := range results {
		results[i].Err = err
	}
	p.results <- results
}

// send queues requests, and returns the channel that receives their results.
func (l *lane) send(ctx context.Context, requests []Request) <-chan []Result {
	p := &part{ctx: ctx, payload: appendRequests(nil, requests), n: len(requests), results: make(chan []Result, 1)}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.bytes >= maxQueuedBytes {
		p.fail(fmt.Errorf("%w: too many requests wait for node %d", statelog.ErrNotAvailable, l.node))
		return p.results
	}
	l.queue, l.bytes = append(l.queue, p), l.bytes+len(p.payload)
	if l.callers < maxCalls {
		l.callers++
		go func() {
			for parts := l.take(); len(parts) > 0; parts = l.take() {
				l.call(parts)
			}
		}()
	}
	return p.results
}

// take returns the parts of the next call. If there are none, the caller must end.
func (l *lane) take() (parts []*part) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for n, bytes := 0, 0; len(l.queue) > 0 && bytes < callBytes && n+l.queue[0].n <= maxCallRequests; {
		p := l.queue[0]
		l.queue[0], l.queue, l.bytes = nil, l.queue[1:], l.bytes-len(p.payload)
		if p.ctx.Err() == nil {
			parts, n, bytes = append(parts, p), n+p.n, bytes+len(p.payload)
		}
	}
	if len(parts) == 0 {
		l.callers--
	}
	return parts
}

func (l *lane) call(parts []*part) {
	payload, n := appendCallHeader(nil, l.wait), 0
	for _, p := range parts {
		payload, n = append(payload, p.payload...), n+p.n
	}
	ctx, cancel := context.WithTimeout(context.Background(), l.wait+callGrace)
	defer cancel()
	var results []Result
	response, err := l.mesh.Call(ctx, l.node, peer.MethodShareState, payload)
	if err == nil {
		results, err = decodeResults(response, n)
	}
	for _, p := range parts {
		if err != nil {
			p.fail(statelog.Unavailable(err))
			continue
		}
		p.results <- results[:p.n]
		results = results[p.n:]
	}
}

package state

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
)

const (
	// firstWait and retryWait are how long a coordinator waits for the results of a first attempt and of a retry.
	firstWait = 100 * time.Millisecond
	retryWait = time.Second

	retryMin       = 2 * time.Millisecond
	retryMax       = 50 * time.Millisecond
	defaultTimeout = 5 * time.Second
)

// Client sends requests to the coordinators of share partitions, on this node or others.
type Client struct {
	NodeID      int32
	Coordinator *Coordinator
	Image       func() *metadata.Image
	Mesh        peer.Calls
	// Timeout bounds a request with its retries. [5 s]
	Timeout time.Duration

	create   atomic.Pointer[func(context.Context) error]
	creating atomic.Bool
	lanes    sync.Map // *lane by laneKey
}

type laneKey struct {
	node int32
	wait time.Duration
}

// Serve answers the requests of other nodes.
func (c *Client) Serve() {
	c.Mesh.Handle(peer.MethodShareState, func(ctx context.Context, _ *peer.Hello, payload []byte) ([]byte, error) {
		wait, requests, err := decodeCall(payload)
		if err != nil {
			return nil, err
		}
		return appendResults(nil, c.Coordinator.do(ctx, wait, requests)), nil
	})
}

// CreateWith sets the function that creates TopicName on first use. Until then, requests wait for the topic.
func (c *Client) CreateWith(create func(context.Context) error) { c.create.Store(&create) }

// Read fences the earlier leaders of a share partition, and returns its state.
func (c *Client) Read(ctx context.Context, k Key, leaderEpoch int32) (State, error) {
	r := c.Do(ctx, []Request{{Op: OpRead, Key: k, LeaderEpoch: leaderEpoch}})[0]
	return r.State, r.Err
}

// Write stores a start offset and ranges, with the epochs that Read has returned. With NoOffset and no ranges it only checks them.
func (c *Client) Write(ctx context.Context, k Key, stateEpoch, leaderEpoch int32, start int64, ranges []queue.Range) error {
	return c.Do(ctx, []Request{{Op: OpWrite, Key: k, StateEpoch: stateEpoch, LeaderEpoch: leaderEpoch, Start: start, Ranges: ranges}})[0].Err
}

// Do returns the result of each request. They take effect in any order. It retries until ctx ends or Timeout has passed; the remaining results
// then have an error that is statelog.Retriable. It keeps no reference to the requests.
func (c *Client) Do(ctx context.Context, requests []Request) []Result {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(c.Timeout, defaultTimeout))
	defer cancel()
	results := make([]Result, len(requests))
	var open []int
	for i := range requests {
		if results[i].Err = requests[i].check(); results[i].Err == nil {
			open = append(open, i)
		}
	}
	for wait, delay := firstWait, retryMin; len(open) > 0; wait, delay = retryWait, min(2*delay, retryMax) {
		t, err := c.topic(ctx)
		for _, i := range open {
			results[i] = Result{Err: cmp.Or(err, statelog.ErrNotAvailable)}
		}
		if err == nil {
			c.attempt(ctx, t, wait, requests, open, results)
		}
		open = slices.DeleteFunc(open, func(i int) bool { return !c.again(&requests[i], &results[i]) })
		if len(open) > 0 && pause.For(ctx, delay) != nil {
			break
		}
	}
	return results
}

// again reports whether another attempt may give a request a better result.
func (c *Client) again(r *Request, result *Result) bool {
	if errors.Is(result.Err, ErrUnknownTopic) && c.Image().TopicByID(r.Topic) != nil {
		result.Err = fmt.Errorf("%w: its metadata does not have topic %s", statelog.ErrNotAvailable, r.Topic)
	}
	return statelog.Retriable(result.Err) && !errors.Is(result.Err, ErrForeignTopic)
}

// CheckTopic returns ErrForeignTopic unless the topic with the name TopicName is the cluster's own (D13).
func CheckTopic(t *metadata.Topic) error {
	if !t.Internal {
		return fmt.Errorf("%w: %w", statelog.ErrNotAvailable, ErrForeignTopic)
	}
	return nil
}

// topic returns TopicName. If it does not exist, one caller at a time creates it.
func (c *Client) topic(ctx context.Context) (*metadata.Topic, error) {
	if create := c.create.Load(); create != nil && c.Image().Topic(TopicName) == nil && c.creating.CompareAndSwap(false, true) {
		defer c.creating.Store(false)
		if err := (*create)(ctx); err != nil {
			_ = pause.For(ctx, time.Second) // each attempt asks the controller and is logged
			return nil, statelog.Unavailable(err)
		}
	}
	t := c.Image().Topic(TopicName)
	if t == nil {
		return nil, fmt.Errorf("%w: %s does not exist yet", statelog.ErrNotAvailable, TopicName)
	}
	return t, CheckTopic(t)
}

// attempt sends the requests with the indexes in open to their coordinators, and sets the results that arrive before ctx ends.
func (c *Client) attempt(ctx context.Context, t *metadata.Topic, wait time.Duration, requests []Request, open []int, results []Result) {
	byNode := map[int32][]int{}
	for _, i := range open {
		if leader := t.Partitions[statelog.PartitionOf(requests[i].Key.String(), int32(len(t.Partitions)))].Leader; leader != metadata.NoLeader {
			byNode[leader] = append(byNode[leader], i)
		}
	}
	type sent struct {
		indexes []int
		results <-chan []Result
	}
	var calls []sent
	for node, all := range byNode {
		if node != c.NodeID {
			for indexes := range slices.Chunk(all, maxCallRequests) {
				calls = append(calls, sent{indexes, c.lane(node, wait).send(ctx, gather(requests, indexes))})
			}
		}
	}
	if indexes := byNode[c.NodeID]; len(indexes) > 0 {
		scatter(results, indexes, c.Coordinator.do(ctx, wait, gather(requests, indexes)))
	}
	for _, call := range calls {
		select {
		case got := <-call.results:
			scatter(results, call.indexes, got)
		case <-ctx.Done():
			if len(call.results) > 0 {
				scatter(results, call.indexes, <-call.results)
			}
		}
	}
}

func (c *Client) lane(node int32, wait time.Duration) *lane {
	l, ok := c.lanes.Load(laneKey{node, wait})
	if !ok {
		l, _ = c.lanes.LoadOrStore(laneKey{node, wait}, &lane{mesh: c.Mesh, node: node, wait: wait})
	}
	return l.(*lane)
}

func gather(requests []Request, indexes []int) []Request {
	some := make([]Request, len(indexes))
	for k, i := range indexes {
		some[k] = requests[i]
	}
	return some
}

func scatter(results []Result, indexes []int, some []Result) {
	for k, i := range indexes {
		results[i] = some[k]
	}
}

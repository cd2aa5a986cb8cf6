package heads

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
)

const (
	sendTimeout = 10 * time.Second // of one attempt
	retryPause  = 100 * time.Millisecond
	showPause   = 2 * time.Millisecond
	// spreadTimeout is how long the changes that end tiering wait for followers, all together.
	spreadTimeout = 5 * time.Second
)

// SendFunc is Cluster.Send; controllerclient.Client.CommitHeads is one.
type SendFunc func(ctx context.Context, changes []metadata.HeadChange) ([]error, error)

// Client commits the heads of the partitions that this node leads.
type Client struct {
	node node

	life    context.Context // ends with Close
	cancel  context.CancelFunc
	mu      sync.Mutex // orders the start of goroutines and the end of life
	running sync.WaitGroup
}

// New returns a client. It must be closed.
func New(replicas *replica.Set, send SendFunc) *Client {
	c := &Client{node: node{replicas, send}}
	c.life, c.cancel = context.WithCancel(context.Background())
	return c
}

// Close ends the proposals that their callers have left behind.
func (c *Client) Close() {
	c.mu.Lock()
	c.cancel()
	c.mu.Unlock()
	c.running.Wait()
}

// Commit is Propose on this node. It raises the log start of a change that begins tiering to the local start. A change that begins or ends
// tiering may also fail with an error of package replica; it was then not sent.
func (c *Client) Commit(ctx context.Context, changes []metadata.HeadChange) []error {
	results := make([]error, len(changes))
	var at []int
	var some []metadata.HeadChange
	var thaws []func()
	spreading, cancel := context.WithTimeout(ctx, spreadTimeout)
	defer cancel()
	for i, change := range changes {
		thaw, err := c.prepare(spreading, &change)
		if results[i] = err; err == nil {
			at, some = append(at, i), append(some, change)
		}
		if thaw != nil {
			thaws = append(thaws, thaw)
		}
	}
	var outcomes []error
	if len(thaws) == 0 {
		outcomes = Propose(ctx, c.node, some)
	} else {
		outcomes = c.proposeFrozen(ctx, some, thaws)
	}
	for k, i := range at {
		results[i] = outcomes[k]
	}
	return results
}

// prepare is Prepare for this node's replica.
func (c *Client) prepare(ctx context.Context, change *metadata.HeadChange) (thaw func(), err error) {
	if r := c.node.replicas.Get(change.TopicID, change.Partition); r != nil {
		return Prepare(ctx, r, change)
	}
	return nil, nil
}

// proposeFrozen is Propose that continues after ctx has ended, because only the outcomes can end the freezes.
func (c *Client) proposeFrozen(ctx context.Context, changes []metadata.HeadChange, thaws []func()) []error {
	done := make(chan []error, 1)
	c.mu.Lock()
	if c.life.Err() == nil {
		c.running.Go(func() {
			outcomes := Propose(c.life, c.node, changes)
			for i := 0; i < len(thaws) && c.life.Err() == nil; i++ {
				thaws[i]()
			}
			done <- outcomes
		})
	}
	c.mu.Unlock()
	select {
	case outcomes := <-done:
		return outcomes
	case <-ctx.Done():
	case <-c.life.Done():
	}
	return slices.Repeat([]error{fmt.Errorf("%w: no answer from the controller", ErrUnknown)}, len(changes))
}

// node is the Cluster of a running node.
type node struct {
	replicas *replica.Set
	send     SendFunc
}

func (n node) Send(ctx context.Context, changes []metadata.HeadChange) ([]error, error) {
	ctx, cancel := context.WithTimeout(ctx, sendTimeout)
	defer cancel()
	return n.send(ctx, changes)
}

func (n node) Shown(c *metadata.HeadChange) (*metadata.Head, int32, bool) {
	r := n.replicas.Get(c.TopicID, c.Partition)
	if r == nil {
		return nil, 0, false
	}
	epoch := r.LeaderEpoch()
	return r.Head(), epoch, true
}

func (node) Pause(ctx context.Context, retry bool) error {
	if retry {
		return pause.For(ctx, retryPause)
	}
	return pause.For(ctx, showPause)
}

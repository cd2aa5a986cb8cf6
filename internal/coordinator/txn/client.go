package txn

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Client sends requests from a partition leader to the coordinator of a transactional id, on this node or another one.
type Client struct {
	NodeID      int32
	Coordinator *Coordinator
	Image       func() *metadata.Image
	Mesh        peer.Calls // nil if there are no other nodes
}

// question is a request to the coordinator on another node: AddRequest if Add is set, else the arguments of Verify.
type question struct {
	Add        bool
	ID         string
	Producer   Producer
	Partitions []Partition
	TopicID    uuid.UUID `json:",omitzero"` // as in AddRequest
}

// reply is its answer. Error is the index of the error in wireErrors plus one, or unknownError.
type reply struct {
	Started int64  `json:",omitempty"`
	Error   int    `json:",omitempty"`
	Text    string `json:",omitempty"`
}

// wireErrors are the errors that keep their identity between nodes. New ones are added at the end, because the other node may run another release.
var wireErrors = []error{ErrInvalidID, ErrFenced, ErrUnknownProducer, ErrConcurrent, ErrState, ErrNotAdded, statelog.ErrNotCoordinator, statelog.ErrLoading, statelog.ErrNotAvailable}

const unknownError = -1

// Serve answers the requests of other nodes.
func (c *Client) Serve() {
	c.searchCall().Serve()
	c.Mesh.Handle(peer.MethodTransaction, peer.Handler(func(ctx context.Context, _ *peer.Hello, q *question) (a reply, err error) {
		if a.Started, err = c.here(ctx, q); err != nil {
			a = reply{Error: unknownError, Text: err.Error()}
			for i, known := range wireErrors {
				if errors.Is(err, known) {
					a.Error = i + 1
					break
				}
			}
		}
		return a, nil
	}))
}

func (c *Client) here(ctx context.Context, q *question) (started int64, err error) {
	if q.Add {
		return c.Coordinator.Add(ctx, AddRequest{ID: q.ID, Producer: q.Producer, Partitions: q.Partitions, TopicID: q.TopicID, V2: true})
	}
	if len(q.Partitions) != 1 {
		return 0, ErrNotAdded
	}
	return c.Coordinator.verify(ctx, q.ID, q.Producer, q.Partitions[0], q.TopicID)
}

const (
	// concurrentWait is how long the first request of a transaction waits while the previous one is being completed (T4).
	concurrentWait = 100 * time.Millisecond
	concurrentLook = 2 * time.Millisecond
)

// Begin returns the start time of a producer's open transaction, which must include the partition (T14). With add, the
// partition is added, and the transaction begins if necessary. While the previous transaction is being completed, Begin
// waits briefly, then it returns ErrConcurrent.
func (c *Client) Begin(ctx context.Context, id string, p Producer, partition Partition, add bool) (started int64, err error) {
	return c.BeginIn(ctx, id, p, partition, uuid.UUID{}, add)
}

// BeginIn is Begin for a topic that can be deleted and restored. It also returns ErrConcurrent while a marker is owed to the partition (T22).
func (c *Client) BeginIn(ctx context.Context, id string, p Producer, partition Partition, topicID uuid.UUID, add bool) (started int64, err error) {
	q := question{Add: add, ID: id, Producer: p, Partitions: []Partition{partition}, TopicID: topicID}
	return whenFree(ctx, func() (int64, error) { return c.ask(ctx, &q) })
}

// whenFree repeats a call that returns ErrConcurrent, for up to concurrentWait.
func whenFree(ctx context.Context, call func() (started int64, err error)) (started int64, err error) {
	for deadline := time.Now().Add(concurrentWait); ; {
		started, err = call()
		if !errors.Is(err, ErrConcurrent) || time.Now().After(deadline) || pause.For(ctx, concurrentLook) != nil {
			return started, err
		}
	}
}

func (c *Client) ask(ctx context.Context, q *question) (started int64, err error) {
	t := c.Image().Topic(TopicName)
	n := c.Coordinator.PartitionOf(q.ID)
	if t == nil || t.Partition(n) == nil {
		return 0, ErrUnknownProducer // no transactional id was ever given out
	}
	leader := t.Partition(n).Leader
	if leader == c.NodeID {
		return c.here(ctx, q)
	}
	if leader == metadata.NoLeader || c.Mesh == nil {
		return 0, statelog.ErrNotAvailable
	}
	a, err := peer.Ask[reply](ctx, c.Mesh.Call, leader, peer.MethodTransaction, q)
	if err != nil {
		return 0, fmt.Errorf("%w: %w", statelog.ErrNotAvailable, err)
	}
	if a.Error > 0 && a.Error <= len(wireErrors) {
		return 0, fmt.Errorf("%w: %s", wireErrors[a.Error-1], a.Text)
	}
	if a.Error != 0 {
		return 0, fmt.Errorf("%w: node %d: %s", statelog.ErrNotAvailable, leader, a.Text)
	}
	return a.Started, nil
}

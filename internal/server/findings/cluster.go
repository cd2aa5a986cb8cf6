package findings

import (
	"context"
	"fmt"
	"sync/atomic"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/survey"
)

// maxAnswering bounds the answers to one subject that are being made, including those that wait for a disk that hangs.
const maxAnswering = 4

// Witness answers for this node. It may block beyond the end of ctx.
type Witness func(ctx context.Context, q survey.Question) (*survey.Answer, error)

// Cluster implements survey.Cluster, and answers the questions of the other nodes.
type Cluster struct {
	image     func() *metadata.Image
	rpc       peer.RPC[survey.Question, *survey.Answer]
	witness   Witness
	closed    atomic.Bool
	answering map[survey.Subject]chan struct{} // by subject, so that a slow one does not keep a node from reporting its state
}

// Serve answers the other nodes until Close.
func Serve(self int32, image func() *metadata.Image, mesh peer.Calls, witness Witness) *Cluster {
	c := &Cluster{image: image, witness: witness, answering: map[survey.Subject]chan struct{}{}}
	for _, subject := range []survey.Subject{survey.State, survey.Entry, survey.Operations, survey.Trash, survey.Mirrors, survey.Store} {
		c.answering[subject] = make(chan struct{}, maxAnswering)
	}
	c.rpc = peer.RPC[survey.Question, *survey.Answer]{Method: peer.MethodSurvey, Mesh: mesh, Self: self, Answer: c.answer}
	c.rpc.Serve()
	return c
}

// Close ends the service, also for this node's own questions: what the witness reads is about to be closed.
func (c *Cluster) Close() {
	c.closed.Store(true)
	c.rpc.Mesh.Handle(peer.MethodSurvey, nil)
}

// Image implements survey.Cluster.
func (c *Cluster) Image() *metadata.Image { return c.image() }

// Ask implements survey.Cluster.
func (c *Cluster) Ask(ctx context.Context, node int32, q survey.Question) (*survey.Answer, error) {
	return c.rpc.Ask(ctx, node, q)
}

// answer asks the witness, and returns when ctx ends even if the witness does not.
func (c *Cluster) answer(ctx context.Context, q survey.Question) (*survey.Answer, error) {
	if c.closed.Load() {
		return nil, peer.ErrNoHandler
	}
	slots, ok := c.answering[q.Subject]
	if !ok {
		return nil, fmt.Errorf("unknown subject %.40q", q.Subject)
	}
	select {
	case slots <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	var a *survey.Answer
	done := make(chan error, 1)
	go func() {
		defer func() { <-slots }()
		var err error
		a, err = c.witness(ctx, q)
		done <- err
	}()
	select {
	case err := <-done:
		return a, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

package findings

import (
	"context"
	"encoding/json"
	"fmt"
	"sync/atomic"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/survey"
)

// maxAnswering bounds the answers to one subject that are being made, including those that wait for a disk that hangs.
const maxAnswering = 4

// Mesh is the part of peer.Mesh that carries questions.
type Mesh interface {
	Call(ctx context.Context, node int32, method peer.Method, payload []byte) ([]byte, error)
	Handle(method peer.Method, fn peer.CallHandler)
}

// Witness answers for this node. It may block beyond the end of ctx.
type Witness func(ctx context.Context, q survey.Question) (*survey.Answer, error)

// Cluster implements survey.Cluster, and answers the questions of the other nodes.
type Cluster struct {
	self      int32
	image     func() *metadata.Image
	mesh      Mesh
	witness   Witness
	closed    atomic.Bool
	answering map[survey.Subject]chan struct{} // by subject, so that a slow one does not keep a node from reporting its state
}

// Serve answers the other nodes until Close.
func Serve(self int32, image func() *metadata.Image, mesh Mesh, witness Witness) *Cluster {
	c := &Cluster{self: self, image: image, mesh: mesh, witness: witness, answering: map[survey.Subject]chan struct{}{}}
	for _, subject := range []survey.Subject{survey.State, survey.Entry, survey.Operations, survey.Trash, survey.Mirrors, survey.Store} {
		c.answering[subject] = make(chan struct{}, maxAnswering)
	}
	mesh.Handle(peer.MethodSurvey, c.handle)
	return c
}

// Close ends the service, also for this node's own questions: what the witness reads is about to be closed.
func (c *Cluster) Close() {
	c.closed.Store(true)
	c.mesh.Handle(peer.MethodSurvey, nil)
}

// Image implements survey.Cluster.
func (c *Cluster) Image() *metadata.Image { return c.image() }

// Ask implements survey.Cluster.
func (c *Cluster) Ask(ctx context.Context, node int32, q survey.Question) (*survey.Answer, error) {
	if node == c.self {
		return c.answer(ctx, q)
	}
	question, err := json.Marshal(q)
	if err != nil {
		return nil, err
	}
	answer, err := c.mesh.Call(ctx, node, peer.MethodSurvey, question)
	if err != nil {
		return nil, err
	}
	a := &survey.Answer{}
	return a, json.Unmarshal(answer, a)
}

func (c *Cluster) handle(ctx context.Context, _ *peer.Hello, payload []byte) ([]byte, error) {
	var q survey.Question
	if err := json.Unmarshal(payload, &q); err != nil {
		return nil, err
	}
	a, err := c.answer(ctx, q)
	if err != nil {
		return nil, err
	}
	return json.Marshal(a)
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

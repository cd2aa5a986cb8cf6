package controllerclient

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/cluster/session"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	maxWait    = time.Minute           // for a context without a deadline
	retryEvery = 20 * time.Millisecond // between attempts to reach a controller
	leastTry   = 50 * time.Millisecond // the least time that is left for an attempt after the first
	pollEvery  = 25 * time.Millisecond // between checks that the called node still leads
)

var (
	// ErrNotSent is returned when a request did not reach the controller. Nothing was done.
	ErrNotSent = errors.New("request not sent to the controller")
	// ErrNotServed is returned when the controller does not know the request, because it runs another version. Nothing was done.
	ErrNotServed = errors.New("the controller does not serve this request: it runs another release; finish the upgrade of all nodes")
	// ErrNotRegistered is returned when this process is not the registered incarnation of the broker. Nothing was done.
	ErrNotRegistered = errors.New("this process is not the registered incarnation of the broker")
	// ErrSender is returned to a node that sends a request on behalf of another one.
	ErrSender = errors.New("request on behalf of another node")
)

// Log is the metadata log as this package uses it; *metalog.Log is one.
type Log interface {
	Status() metalog.Status
	Image() *metadata.Image
	End() int64
	WaitApplied(ctx context.Context, offset int64) error
}

// Mesh connects to the other nodes; *peer.Mesh is one.
type Mesh interface {
	peer.Calls
	Cast(node int32, class peer.Class, t peer.FrameType, payload []byte) bool
	HandleCast(t peer.FrameType, fn peer.CastHandler)
}

// Options configure a Client.
type Options struct {
	Log Log
	// Incarnation identifies this process in its broker's registration.
	Incarnation uuid.UUID
	// Mesh is nil if there are no other nodes.
	Mesh Mesh
	// Controller and Sessions execute requests while this node leads the metadata log.
	Controller *controller.Controller
	Sessions   *session.Sessions
	// Followed returns how long ago a majority of the voters followed this node, or 0 if that is unknown. It is used for heartbeats.
	Followed func(ctx context.Context) time.Duration
	Logger   *slog.Logger
}

// Client sends requests to the controller, and executes those of other nodes while this node is the controller.
type Client struct {
	o        Options
	former   atomic.Int32 // see Former
	pipeline pipeline
	gates    gates
}

// New returns a client. Serve makes it answer the requests of other nodes.
func New(o Options) *Client {
	if o.Logger == nil {
		o.Logger = slog.New(slog.DiscardHandler)
	}
	c := &Client{o: o, gates: gates{byNode: map[int32]*gate{}}}
	c.pipeline.c, c.pipeline.room = c, make(chan struct{}, maxOpenChanges)
	return c
}

// Serve starts to answer the requests of other nodes, except for admin requests: see ServeAdmin.
func (c *Client) Serve() {
	c.o.Mesh.Handle(peer.MethodRegister, peer.Handler(c.serveRegister))
	c.o.Mesh.Handle(peer.MethodHeartbeat, peer.Handler(c.serveHeartbeat))
	c.o.Mesh.HandleCast(peer.FrameHeartbeat, c.serveApplied)
	c.o.Mesh.Handle(peer.MethodISR, peer.Handler(c.serveISR))
	c.o.Mesh.Handle(peer.MethodResign, c.serveResign)
	c.o.Mesh.Handle(peer.MethodLogEnd, c.serveLogEnd)
	c.o.Mesh.Handle(peer.MethodMirrorEvent, peer.Handler(c.serveMirrors))
	c.o.Mesh.Handle(peer.MethodHeads, peer.Handler(c.serveHeads))
}

// NothingDone reports whether a request failed without any effect because there was no controller for it. It can be sent again.
func NothingDone(err error) bool {
	return !errors.Is(err, metalog.ErrUnknownOutcome) &&
		(errors.Is(err, metalog.ErrNotController) || errors.Is(err, metalog.ErrBusy) || errors.Is(err, ErrNotSent))
}

// request is one request to the controller.
type request struct {
	method peer.Method
	// here executes the request on this node.
	here func(ctx context.Context) error
	// encode returns the request for another node, and decode reads that node's response. An error of decode makes the outcome unknown,
	// unless it is NothingDone or ErrNotServed.
	encode func() ([]byte, error)
	decode func(ctx context.Context, response []byte) error
	// again reports whether the request is repeated after an error, until its context is done; nil for never.
	again func(err error) bool
}

// do executes a request on the controller. It is the only place that chooses between this node and another one.
func (c *Client) do(ctx context.Context, r *request) error {
	ctx, cancel := context.WithTimeout(ctx, maxWait)
	defer cancel()
	for {
		err := c.attempt(ctx, r)
		if err == nil || r.again == nil || !r.again(err) {
			return err
		}
		if deadline, _ := ctx.Deadline(); NothingDone(err) && tooLate(deadline) {
			<-ctx.Done()
			return err
		}
		if pause.For(ctx, retryEvery) != nil {
			return err
		}
	}
}

// tooLate reports whether the deadline could cut off another attempt. That would turn a certain refusal into an unknown outcome.
func tooLate(deadline time.Time) bool { return time.Until(deadline) < retryEvery+leastTry }

func (c *Client) attempt(ctx context.Context, r *request) error {
	leader, here, err := c.leader()
	switch {
	case err != nil:
		return err
	case here:
		return r.here(ctx)
	}
	payload, err := r.encode()
	if err != nil {
		return fmt.Errorf("encode request to the controller: %w", err)
	}
	response, err := c.call(ctx, leader, r.method, payload)
	if err != nil {
		return err
	}
	if err := r.decode(ctx, response); err != nil && !NothingDone(err) && !errors.Is(err, ErrNotServed) {
		return fmt.Errorf("%w: response of node %d: %w", metalog.ErrUnknownOutcome, leader.NodeID, err)
	} else if err != nil {
		return err
	}
	return nil
}

// leader returns the controller as far as this node knows, and whether it is this node. It returns metalog.ErrNotController if it is
// unknown.
func (c *Client) leader() (leader metalog.Member, here bool, err error) {
	to, err := c.target()
	return to.Member, to.here, err
}

// target is the controller of a term.
type target struct {
	metalog.Member
	term uint64
	here bool
}

// target is leader with the term.
func (c *Client) target() (target, error) {
	st := c.o.Log.Status()
	switch {
	case st.Role >= metalog.RoleOpening:
		return target{st.Self, st.Ballot.Term, true}, nil
	case st.Leader.DiskID.IsZero() || st.Leader.NodeID == st.Self.NodeID || c.o.Mesh == nil:
		return target{}, metalog.ErrNotController
	}
	return target{st.Leader, st.Ballot.Term, false}, nil
}

// call calls the node that leads the metadata log. It returns soon after another node takes over, because a stopped process answers
// nothing.
func (c *Client) call(ctx context.Context, leader metalog.Member, method peer.Method, payload []byte) ([]byte, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	c.former.Store(leader.NodeID)
	defer time.AfterFunc(pollEvery, func() { c.watch(ctx, leader, cancel) }).Stop()
	response, err := c.o.Mesh.Call(ctx, leader.NodeID, method, payload)
	switch {
	case errors.Is(err, peer.ErrUnreachable) || errors.Is(err, peer.ErrBusy) || errors.Is(err, peer.ErrNoHandler):
		return nil, fmt.Errorf("%w: %w", ErrNotSent, err)
	case err != nil:
		return nil, fmt.Errorf("%w: %w", metalog.ErrUnknownOutcome, err)
	}
	return response, nil
}

// Former returns the last controller on another node that a request was sent to, or 0.
func (c *Client) Former() int32 { return c.former.Load() }

// watch cancels a call when another node leads. While no leader is known, the called node may still answer.
func (c *Client) watch(ctx context.Context, called metalog.Member, cancel context.CancelFunc) {
	if now, _, err := c.leader(); err == nil && now != called {
		cancel()
	}
	if ctx.Err() == nil {
		time.AfterFunc(pollEvery, func() { c.watch(ctx, called, cancel) })
	}
}

// registered returns this broker, or ErrNotRegistered if another process is registered, or none.
func (c *Client) registered() (*metadata.Broker, error) {
	b := c.o.Log.Image().Broker(c.o.Log.Status().Self.NodeID)
	if b == nil || b.Incarnation != c.o.Incarnation {
		return nil, ErrNotRegistered
	}
	return b, nil
}

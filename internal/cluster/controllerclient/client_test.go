package controllerclient

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/cluster/session"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/uuid"
)

// cluster is a set of nodes whose calls arrive at once, except where a test interferes.
type cluster map[int32]*node

// node is a client with a metadata log that has a role and an image, but no entries.
type node struct {
	*Client
	nodes   cluster
	status  atomic.Pointer[metalog.Status]
	image   *metadata.Image
	handler map[peer.Method]peer.CallHandler
	served  int // admin requests executed for other nodes

	// before is called when a call arrives at this node, and lost when its response leaves. An error of lost replaces the response.
	before func()
	lost   func(ctx context.Context) error
}

func member(id int32) metalog.Member { return metalog.Member{NodeID: id, DiskID: uuid.UUID{byte(id)}} }

// newCluster returns three nodes that follow the first one.
func newCluster(t *testing.T) cluster {
	b := metadata.NewBatch(metadata.Empty())
	for id := int32(1); id <= 3; id++ {
		if err := b.Apply(int64(id), &metadata.BrokerRegistered{BrokerID: id, Incarnation: uuid.UUID{byte(id), 1}, DiskID: member(id).DiskID, BrokerEpoch: int64(id)}); err != nil {
			t.Fatal(err)
		}
	}
	im, _ := b.Done()
	nodes := cluster{}
	for id := int32(1); id <= 3; id++ {
		n := &node{nodes: nodes, image: im, handler: map[peer.Method]peer.CallHandler{}}
		c := controller.New(controller.Options{Log: n, NodeID: id})
		n.Client = New(Options{Log: n, Incarnation: uuid.UUID{byte(id), 1}, Mesh: n, Controller: c, Sessions: session.NewSessions(session.SessionsOptions{Controller: c})})
		n.Serve()
		n.ServeAdmin(func(context.Context, []byte) ([]byte, error) {
			n.served++
			return []byte("done"), nil
		})
		nodes[id] = n
	}
	nodes.lead(1)
	return nodes
}

// lead makes a node the leader that all others know; 0 for none.
func (c cluster) lead(id int32) {
	for _, n := range c {
		n.follow(id)
	}
}

// follow sets which node this one takes for the leader.
func (n *node) follow(id int32) {
	self := n.o.Incarnation[0]
	st := &metalog.Status{Self: member(int32(self)), Role: metalog.RoleFollower}
	if id != 0 {
		st.Leader = member(id)
	}
	if id == int32(self) {
		st.Role = metalog.RoleLeader
	}
	n.status.Store(st)
}

func (n *node) Status() metalog.Status                   { return *n.status.Load() }
func (n *node) Image() *metadata.Image                   { return n.image }
func (n *node) End() int64                               { return n.image.Offset() + 1 }
func (n *node) WaitApplied(context.Context, int64) error { return nil }

// Propose implements controller.Log. Nothing is ever committed here.
func (n *node) Propose(context.Context, metalog.Proposal) (int64, error) {
	return 0, metalog.ErrNotController
}

func (n *node) Handle(method peer.Method, fn peer.CallHandler)             { n.handler[method] = fn }
func (n *node) HandleCast(peer.FrameType, peer.CastHandler)                {}
func (n *node) Cast(int32, peer.Class, peer.FrameType, []byte) (sent bool) { return false }

func (n *node) Call(ctx context.Context, id int32, method peer.Method, payload []byte) ([]byte, error) {
	to := n.nodes[id]
	if to.before != nil {
		to.before()
	}
	response, err := to.handler[method](ctx, &peer.Hello{Member: n.Status().Self}, payload)
	if to.lost != nil {
		if err := to.lost(ctx); err != nil {
			return nil, err
		}
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", peer.ErrRemote, err)
	}
	return response, nil
}

// adminRequest returns a request that fails the test if it runs on the node that sends it.
func adminRequest(t *testing.T, response *string) *AdminRequest {
	return &AdminRequest{
		Here: func(context.Context) error {
			t.Error("the request runs on a node that is not the controller")
			return nil
		},
		Encode: func() []byte { return nil },
		Decode: func(b []byte) error {
			*response = string(b)
			return nil
		},
	}
}

// within returns a context that ends after d.
func within(t *testing.T, d time.Duration) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), d)
	t.Cleanup(cancel)
	return ctx
}

// If the connection is lost after the request was sent, the change may have been made. The request is not repeated, and no error says that
// nothing was done.
func TestConnectionLostAfterTheRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := newCluster(t)
		nodes[1].lost = func(context.Context) error { return peer.ErrUnknown }
		var response string
		err := nodes[2].Admin(within(t, 5*time.Second), adminRequest(t, &response))
		if !errors.Is(err, metalog.ErrUnknownOutcome) || NothingDone(err) {
			t.Errorf("the error is %v", err)
		}
		if nodes[1].served != 1 || response != "" {
			t.Errorf("served %d times, response %q", nodes[1].served, response)
		}
		// A request that changes nothing is sent again.
		nodes[1].lost = func(context.Context) error {
			nodes[1].lost = nil
			return peer.ErrUnknown
		}
		plan := adminRequest(t, &response)
		plan.ReadOnly = true
		if err := nodes[2].Admin(within(t, 5*time.Second), plan); err != nil || nodes[1].served != 3 {
			t.Errorf("a plan: %v, served %d times", err, nodes[1].served)
		}
		nodes[1].lost = func(context.Context) error { return peer.ErrUnknown }
		// ISR changes are not repeated either; the metadata shows their outcome.
		if _, err := nodes[2].ChangeISR(t.Context(), nil); !errors.Is(err, metalog.ErrUnknownOutcome) {
			t.Errorf("ISR change: %v", err)
		}
	})
}

// The node that was the leader when the request was sent leads no longer when it arrives. It refuses the request, which then goes to the
// next leader and runs once.
func TestLeaderChangesBetweenChoiceAndCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := newCluster(t)
		nodes[1].before = func() {
			nodes[1].before = nil
			nodes[1].follow(0) // node 2 learns about it later
			time.AfterFunc(time.Second, func() { nodes.lead(3) })
		}
		var response string
		if err := nodes[2].Admin(within(t, 5*time.Second), adminRequest(t, &response)); err != nil || response != "done" {
			t.Errorf("response %q, error %v", response, err)
		}
		if nodes[1].served != 0 || nodes[3].served != 1 {
			t.Errorf("the former leader served %d requests, the new one %d", nodes[1].served, nodes[3].served)
		}
	})
}

// The same, if the node that has received the request was the leader: it does not execute the request once it no longer leads.
func TestLeadershipLostBetweenChoiceAndCall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := newCluster(t)
		var response string
		r := adminRequest(t, &response)
		tried := 0
		r.Here = func(context.Context) error {
			tried++
			nodes.lead(3)
			return metalog.ErrNotController // from Propose
		}
		if err := nodes[1].Admin(within(t, 5*time.Second), r); err != nil || response != "done" || tried != 1 || nodes[3].served != 1 {
			t.Errorf("response %q, error %v, tried here %d times, served by the new leader %d times", response, err, tried, nodes[3].served)
		}
	})
}

func TestWithoutAController(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := newCluster(t)
		nodes.lead(0)
		var response string
		began := time.Now()
		err := nodes[2].Admin(within(t, 5*time.Second), adminRequest(t, &response))
		if !NothingDone(err) || time.Since(began) != 5*time.Second {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
		for _, c := range []struct {
			name string
			err  error
		}{
			{"register", nodes[2].Register(t.Context(), controller.Registration{})},
			{"heartbeat", second(nodes[2].Heartbeat(t.Context(), session.Heartbeat{}))},
			{"change ISR", second(nodes[2].ChangeISR(t.Context(), nil))},
			{"resign", nodes[2].Resign(within(t, time.Second), true)},
		} {
			if !NothingDone(c.err) {
				t.Errorf("%s: %v", c.name, c.err)
			}
		}
	})
}

func second[T any](_ T, err error) error { return err }

// A stopped process answers nothing. The call ends soon after another node leads, and a resignation is then repeated there.
func TestSilentControllerIsReplaced(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		nodes := newCluster(t)
		nodes[1].lost = func(ctx context.Context) error {
			<-ctx.Done()
			return fmt.Errorf("%w: %w", peer.ErrUnknown, ctx.Err())
		}
		time.AfterFunc(time.Second, func() { nodes.lead(3) })
		var response string
		began := time.Now()
		err := nodes[2].Admin(within(t, time.Minute), adminRequest(t, &response))
		if took := time.Since(began); !errors.Is(err, metalog.ErrUnknownOutcome) || took < time.Second || took > time.Second+2*pollEvery {
			t.Errorf("after %v: %v", took, err)
		}

		nodes.lead(1)
		time.AfterFunc(time.Second, func() { nodes.lead(3) })
		resigned := 0
		nodes[3].handler[peer.MethodResign] = func(context.Context, *peer.Hello, []byte) ([]byte, error) {
			resigned++
			return nil, nil
		}
		if err := nodes[2].Resign(within(t, time.Minute), false); err != nil || resigned != 1 {
			t.Errorf("resigned %d times, error %v", resigned, err)
		}
	})
}

// A node cannot act in the name of another one.
func TestSenderIsChecked(t *testing.T) {
	nodes := newCluster(t)
	if err := nodes[2].Register(t.Context(), controller.Registration{BrokerID: 3, DiskID: member(3).DiskID}); !errors.Is(err, ErrSender) {
		t.Errorf("registration: %v", err)
	}
}

func TestAdminResponseHeader(t *testing.T) {
	b := appendAdminResponse(adminDone, 7, []byte("body"))
	if offset, body, err := readAdminResponse(b); offset != 7 || string(body) != "body" || err != nil {
		t.Errorf("offset %d, body %q, error %v", offset, body, err)
	}
	for status, want := range map[adminStatus]error{adminNotController: metalog.ErrNotController, adminUnknown: metalog.ErrUnknownOutcome,
		adminNotServed: ErrNotServed, 0: peer.ErrMalformed, 9: peer.ErrMalformed} {
		if _, _, err := readAdminResponse(appendAdminResponse(status, 0, nil)); !errors.Is(err, want) {
			t.Errorf("status %d: %v", status, err)
		}
	}
	for n := range adminHeader {
		if _, _, err := readAdminResponse(b[:n]); !errors.Is(err, peer.ErrMalformed) {
			t.Errorf("%d bytes: %v", n, err)
		}
	}
}

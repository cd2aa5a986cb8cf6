package controllerclient

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// An admin request is encoded by the Kafka server. With MethodOrdered, a ticket precedes it. Its response begins with a header, in big endian:
//
//	version 1 | status 1 | metadata offset 8
const (
	adminVersion = 1
	adminHeader  = 10
)

type adminStatus uint8

const (
	adminDone          adminStatus = 1
	adminNotController adminStatus = 2 // nothing was done
	adminUnknown       adminStatus = 3 // it may have been done
	adminNotServed     adminStatus = 4 // nothing was done; repeating does not help
)

// appliedWait bounds the wait until this node has applied a change that the controller has committed.
const appliedWait = time.Second

// AdminRequest is a request of the Kafka server to the controller.
type AdminRequest struct {
	// Here executes the request on this node.
	Here func(ctx context.Context) error
	// Encode returns the request for the function that the controller's node has passed to ServeAdmin, and Decode reads its response, which
	// is valid only during the call.
	Encode func() []byte
	Decode func(response []byte) error
	// ReadOnly requests change nothing: they are sent again if a response is lost.
	ReadOnly bool
	// Ordered requests never take effect after a later Ordered request or Change of this node, even if their outcome is unknown. This holds
	// only if Client.Orders.
	Ordered bool
}

// Admin executes an admin request. While there is no controller it waits, until ctx is done. It returns when this node has applied the
// change, and the other brokers too unless they are slow.
func (c *Client) Admin(ctx context.Context, r *AdminRequest) error {
	method, ordered := peer.MethodForward, r.Ordered && c.Orders()
	if ordered {
		method = peer.MethodOrdered
	}
	err := c.do(ctx, &request{
		method: method,
		here: func(ctx context.Context) error {
			if ordered {
				ctx = c.gates.of(c.o.Log.Status().Self).guard(ctx, c.pipeline.ticket())
			}
			if err := r.Here(ctx); err != nil {
				return err
			}
			c.o.Sessions.AwaitApplied(ctx, c.o.Log.Image().Offset())
			return nil
		},
		encode: func() ([]byte, error) {
			if ordered {
				return append(appendTicket(nil, c.pipeline.ticket()), r.Encode()...), nil
			}
			return r.Encode(), nil
		},
		decode: func(ctx context.Context, b []byte) error {
			offset, body, err := readAdminResponse(b)
			if err != nil {
				return err
			}
			if err := r.Decode(body); err != nil {
				return err
			}
			c.awaitOwnImage(ctx, offset)
			return nil
		},
		again: func(err error) bool {
			return NothingDone(err) || r.ReadOnly && errors.Is(err, metalog.ErrUnknownOutcome)
		},
	})
	if ordered && errors.Is(err, metalog.ErrUnknownOutcome) && !errors.Is(ctx.Err(), context.Canceled) { // a client that has left sends no more
		c.pipeline.raise()
	}
	return err
}

// awaitOwnImage waits until this node has applied a metadata offset, for at most appliedWait.
func (c *Client) awaitOwnImage(ctx context.Context, offset int64) {
	ctx, cancel := context.WithTimeout(ctx, appliedWait)
	defer cancel()
	_ = c.o.Log.WaitApplied(ctx, offset) // a timeout is not an error: the change is committed
}

// AdminHandler receives the output of the sender's Encode and returns the input of its Decode. It returns ErrNotServed for a request that it
// does not know.
type AdminHandler func(ctx context.Context, payload []byte) ([]byte, error)

// ServeAdmin answers the admin requests of other nodes with fn. It runs only while this node leads the metadata log.
func (c *Client) ServeAdmin(fn AdminHandler) {
	c.o.Mesh.Handle(peer.MethodForward, func(ctx context.Context, from *peer.Hello, payload []byte) ([]byte, error) {
		return c.adminResponse(from, c.runAlone(ctx, payload, fn)), nil
	})
	c.o.Mesh.Handle(peer.MethodOrdered, func(ctx context.Context, from *peer.Hello, payload []byte) ([]byte, error) {
		t, payload, err := readTicket(from, payload)
		if err != nil {
			return nil, err
		}
		return c.adminResponse(from, c.runAlone(c.gates.of(from.Member).guard(ctx, t), payload, fn)), nil
	})
	c.o.Mesh.Handle(peer.MethodBatch, func(ctx context.Context, from *peer.Hello, payload []byte) ([]byte, error) {
		return c.serveBatch(ctx, from, payload, fn)
	})
}

// runAlone executes a request of another node that is not part of a batch.
func (c *Client) runAlone(ctx context.Context, payload []byte, fn AdminHandler) answer {
	if _, here, err := c.leader(); err != nil || !here {
		return answer{err: metalog.ErrNotController}
	}
	body, err := fn(ctx, payload)
	if err != nil {
		return answer{err: err}
	}
	offset := c.o.Log.Image().Offset()
	c.o.Sessions.AwaitApplied(ctx, offset)
	return answer{body: body, offset: offset}
}

// adminResponse encodes the answer to a request of another node.
func (c *Client) adminResponse(to *peer.Hello, a answer) []byte {
	switch {
	case a.err == nil:
		return appendAdminResponse(adminDone, a.offset, a.body)
	case NothingDone(a.err):
		return appendAdminResponse(adminNotController, 0, nil)
	case errors.Is(a.err, ErrNotServed):
		return appendAdminResponse(adminNotServed, 0, nil)
	}
	c.o.Logger.Warn("forwarded request failed", "from", to.Member.NodeID, "error", a.err)
	return appendAdminResponse(adminUnknown, 0, nil)
}

func appendAdminResponse(status adminStatus, offset int64, body []byte) []byte {
	b := append(make([]byte, 0, adminHeader+len(body)), adminVersion, byte(status))
	return append(binary.BigEndian.AppendUint64(b, uint64(offset)), body...)
}

// readAdminResponse returns the metadata offset and the body of a response, or the error that its status stands for.
func readAdminResponse(b []byte) (offset int64, body []byte, err error) {
	if len(b) < adminHeader || b[0] != adminVersion {
		return 0, nil, fmt.Errorf("read response header: %w", peer.ErrMalformed)
	}
	switch adminStatus(b[1]) {
	case adminDone:
		return int64(binary.BigEndian.Uint64(b[2:])), b[adminHeader:], nil
	case adminNotController:
		return 0, nil, metalog.ErrNotController
	case adminNotServed:
		return 0, nil, ErrNotServed
	case adminUnknown:
		return 0, nil, metalog.ErrUnknownOutcome
	}
	return 0, nil, fmt.Errorf("read response status %d: %w", b[1], peer.ErrMalformed)
}

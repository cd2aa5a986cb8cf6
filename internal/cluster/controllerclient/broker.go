package controllerclient

import (
	"context"
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/cluster/session"
)

// Register registers an incarnation of this node's broker. It returns when this node has applied the registration.
func (c *Client) Register(ctx context.Context, r controller.Registration) error {
	return c.do(ctx, &request{
		method: peer.MethodRegister,
		here: func(ctx context.Context) error {
			_, err := c.o.Sessions.Register(ctx, r)
			return err
		},
		encode: func() ([]byte, error) { return json.Marshal(r) },
		decode: func(ctx context.Context, response []byte) error { // the metadata offset of the registration
			offset, err := strconv.ParseInt(string(response), 10, 64)
			if err != nil {
				return err
			}
			return c.o.Log.WaitApplied(ctx, offset)
		},
	})
}

func (c *Client) serveRegister(ctx context.Context, from *peer.Hello, r controller.Registration) ([]byte, error) {
	if r.BrokerID != from.Member.NodeID || r.DiskID != from.Member.DiskID {
		return nil, fmt.Errorf("register broker %d: %w: sent by node %d", r.BrokerID, ErrSender, from.Member.NodeID)
	}
	if _, err := c.o.Sessions.Register(ctx, r); err != nil {
		return nil, err
	}
	return strconv.AppendInt(nil, c.o.Log.Image().Offset(), 10), nil
}

// HeartbeatResponse is the controller's response to a heartbeat.
type HeartbeatResponse struct {
	Fenced bool `json:"fenced"`
	// Unknown is set if another incarnation of the broker is registered, or none.
	Unknown bool `json:"unknown,omitempty"`
	// Offset is the metadata offset that the broker has to apply to see all decisions of the controller.
	Offset int64 `json:"offset,omitempty"`
	// ConfirmedAgo is the maximum time since a majority of the voters followed the controller. It is 0, which means that the broker's
	// leadership is not confirmed, if the controller has made a decision about the broker that Offset does not cover.
	ConfirmedAgo time.Duration `json:"confirmedAgo,omitempty"`
	// FencedIn, Probe and Verdict are those of session.BrokerState. Earlier builds do not send them.
	FencedIn int64           `json:"fencedIn,omitempty"`
	Probe    bool            `json:"probe,omitempty"`
	Verdict  session.Verdict `json:"verdict,omitzero"`
	// Limits and LimitsDigest are the results of controller.Capacity.Report. Earlier builds do not send them.
	Limits       map[int32]controller.MemoryLimits `json:"limits,omitempty"`
	LimitsDigest uint64                            `json:"limitsDigest,omitempty"`
}

// Heartbeat sends a heartbeat of this broker. It fills in the broker, its epoch, its memory limits and the metadata offset that this node has applied.
func (c *Client) Heartbeat(ctx context.Context, h session.Heartbeat) (response HeartbeatResponse, err error) {
	self, err := c.registered()
	if err != nil {
		return response, err
	}
	h.BrokerID, h.Epoch, h.Applied = self.ID, self.Epoch, c.o.Log.Image().Offset()
	h.Memory, h.LearnedLimits = c.o.Controller.Capacity.Own()
	err = c.do(ctx, &request{
		method: peer.MethodHeartbeat,
		here: func(ctx context.Context) (err error) {
			response, err = c.heartbeat(ctx, h)
			return err
		},
		encode: func() ([]byte, error) { return json.Marshal(h) },
		decode: func(_ context.Context, b []byte) error { return json.Unmarshal(b, &response) },
	})
	if err == nil {
		c.o.Controller.Capacity.Learn(c.o.Log.Image(), response.Limits, response.LimitsDigest)
	}
	return response, err
}

// heartbeat handles a heartbeat as the controller.
func (c *Client) heartbeat(ctx context.Context, h session.Heartbeat) (HeartbeatResponse, error) {
	state, err := c.o.Sessions.Heartbeat(ctx, h)
	switch {
	case errors.Is(err, session.ErrUnknownIncarnation):
		return HeartbeatResponse{Fenced: true, Unknown: true}, nil
	case err != nil:
		return HeartbeatResponse{}, err
	}
	response := HeartbeatResponse{Fenced: state.Fenced, Offset: c.o.Log.End() - 1, FencedIn: state.FencedIn, Probe: state.Probe, Verdict: state.Verdict}
	response.Limits, response.LimitsDigest = c.o.Controller.Capacity.Report(c.o.Log.Image(), h.BrokerID, h.Memory, h.LearnedLimits)
	if state.Settled {
		response.ConfirmedAgo = c.o.Followed(ctx)
	}
	return response, nil
}

func (c *Client) serveHeartbeat(ctx context.Context, from *peer.Hello, h session.Heartbeat) (HeartbeatResponse, error) {
	if h.BrokerID != from.Member.NodeID {
		return HeartbeatResponse{}, fmt.Errorf("heartbeat of broker %d: %w: sent by node %d", h.BrokerID, ErrSender, from.Member.NodeID)
	}
	return c.heartbeat(ctx, h)
}

// ReportApplied tells a controller on another node which metadata offset this node has applied. It does not block. If the report is lost,
// the next heartbeat contains the offset.
func (c *Client) ReportApplied() {
	leader, here, err := c.leader()
	if err != nil || here {
		return
	}
	offset := binary.BigEndian.AppendUint64(nil, uint64(c.o.Log.Image().Offset()))
	c.o.Mesh.Cast(leader.NodeID, peer.ClassControl, peer.FrameHeartbeat, offset)
}

// serveApplied records the metadata offset that another node has applied, if the sender is the registered process.
func (c *Client) serveApplied(from *peer.Hello, payload []byte) {
	if len(payload) != 8 {
		return
	}
	r := c.o.Log.Image().Broker(from.Member.NodeID)
	if r != nil && r.Nonce() == from.Nonce {
		c.o.Sessions.Applied(r.ID, int64(binary.BigEndian.Uint64(payload)))
	}
}

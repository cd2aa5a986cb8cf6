package controllerclient

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// resignStays is appended after the broker epoch in a resignation that moves no leaderships.
const resignStays = 1

// Resign notifies the controller that this node stops. If leave is set, the node's remaining leaderships move immediately. It repeats the
// request until ctx is done, even if an earlier attempt may have arrived: resigning twice changes nothing.
func (c *Client) Resign(ctx context.Context, leave bool) error {
	self, err := c.registered()
	if err != nil {
		return err
	}
	return c.do(ctx, &request{
		method: peer.MethodResign,
		here:   func(ctx context.Context) error { return c.o.Controller.ResignBroker(ctx, self.ID, self.Epoch, leave) },
		encode: func() ([]byte, error) {
			payload := binary.BigEndian.AppendUint64(nil, uint64(self.Epoch))
			if !leave {
				payload = append(payload, resignStays)
			}
			return payload, nil
		},
		decode: func(context.Context, []byte) error { return nil },
		again:  func(err error) bool { return NothingDone(err) || errors.Is(err, metalog.ErrUnknownOutcome) },
	})
}

func (c *Client) serveResign(ctx context.Context, from *peer.Hello, payload []byte) ([]byte, error) {
	leave := len(payload) == 8
	if !leave && (len(payload) != 9 || payload[8] != resignStays) {
		return nil, fmt.Errorf("read resignation: %w: %d bytes", peer.ErrMalformed, len(payload))
	}
	return nil, c.o.Controller.ResignBroker(ctx, from.Member.NodeID, int64(binary.BigEndian.Uint64(payload)), leave)
}

package controllerclient

import (
	"context"
	"encoding/binary"
	"fmt"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// CatchUp waits until this node has applied what the controller's log contains now. It asks once, and fails if the controller is unknown,
// does not answer, or runs a release without this request. A deposed controller may still answer, so safety must not depend on it.
func (c *Client) CatchUp(ctx context.Context) error {
	var end int64
	err := c.do(ctx, &request{
		method: peer.MethodLogEnd,
		here: func(context.Context) (err error) {
			end, err = c.logEnd()
			return err
		},
		encode: func() ([]byte, error) { return nil, nil },
		decode: func(_ context.Context, response []byte) error {
			if len(response) != 8 {
				return fmt.Errorf("read log end: %w: %d bytes", peer.ErrMalformed, len(response))
			}
			end = int64(binary.BigEndian.Uint64(response))
			return nil
		},
	})
	if err != nil {
		return err
	}
	return c.o.Log.WaitApplied(ctx, end-1)
}

func (c *Client) logEnd() (int64, error) {
	st := c.o.Log.Status()
	if st.Role != metalog.RoleLeader {
		return 0, metalog.ErrNotController
	}
	return st.End, nil
}

func (c *Client) serveLogEnd(context.Context, *peer.Hello, []byte) ([]byte, error) {
	end, err := c.logEnd()
	return binary.BigEndian.AppendUint64(nil, uint64(end)), err
}

package controllerclient

import (
	"context"
	"encoding/json"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// mirrorRequest holds what the leaders of mirror partitions on one node report together.
type mirrorRequest struct {
	Halts    []metadata.MirrorHaltReport `json:"halts"`
	CutOvers []metadata.CutOverReport    `json:"cutOvers"`
}

// ReportMirrors asks the controller to record halts (X8) and cut-over offsets (X14) of partitions that this node leads. It returns the first
// error, also if other reports were recorded. The metadata shows which; all can be repeated.
func (c *Client) ReportMirrors(ctx context.Context, halts []metadata.MirrorHaltReport, cutOvers []metadata.CutOverReport) error {
	self, err := c.registered()
	if err != nil {
		return err
	}
	req := mirrorRequest{halts, cutOvers}
	return c.do(ctx, &request{
		method: peer.MethodMirrorEvent,
		here:   func(ctx context.Context) error { return c.recordMirrors(ctx, self.ID, req) },
		encode: func() ([]byte, error) { return json.Marshal(req) },
		decode: func(context.Context, []byte) error { return nil },
		again:  NothingDone,
	})
}

func (c *Client) recordMirrors(ctx context.Context, leader int32, req mirrorRequest) error {
	var all []error
	if len(req.CutOvers) > 0 {
		results, err := c.o.Controller.Mirrors.CutOverPartitions(ctx, leader, req.CutOvers)
		all = append(append(all, err), results...)
	}
	if len(req.Halts) > 0 {
		results, err := c.o.Controller.Mirrors.HaltMirrorPartitions(ctx, leader, req.Halts)
		all = append(append(all, err), results...)
	}
	for _, err := range all {
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *Client) serveMirrors(ctx context.Context, from *peer.Hello, req mirrorRequest) ([]byte, error) {
	return nil, c.recordMirrors(ctx, from.Member.NodeID, req)
}

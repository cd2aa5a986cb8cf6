package controllerclient

import (
	"context"
	"encoding/json"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// mirrorRequest holds what the leaders of mirror partitions on one node report together.
type mirrorRequest struct {
	Halts    []metadata.MirrorHaltReport `json:"halts"`
	CutOvers []metadata.CutOverReport    `json:"cutOvers"`
	// Discard is ignored by earlier builds.
	Discard *metadata.MirrorDiscardReport `json:"discard,omitempty"`
}

// ReportMirrors asks the controller to record halts (X8) and cut-over offsets (X14) of partitions that this node leads. It returns the first
// error, also if other reports were recorded. The metadata shows which; all can be repeated.
func (c *Client) ReportMirrors(ctx context.Context, halts []metadata.MirrorHaltReport, cutOvers []metadata.CutOverReport) error {
	return c.reportMirrors(ctx, mirrorRequest{Halts: halts, CutOvers: cutOvers})
}

// ReportMirrorDiscard asks the controller to record a loss (X23). It can be repeated. Only the metadata shows
// whether it was recorded.
func (c *Client) ReportMirrorDiscard(ctx context.Context, report metadata.MirrorDiscardReport) error {
	return c.reportMirrors(ctx, mirrorRequest{Discard: &report})
}

func (c *Client) reportMirrors(ctx context.Context, req mirrorRequest) error {
	self, err := c.registered()
	if err != nil {
		return err
	}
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
	if d := req.Discard; d != nil {
		alarms := []controller.MirrorAlarm{{TopicID: d.TopicID, Partition: d.Partition, Loss: d.Loss}}
		results, err := c.o.Controller.Mirrors.RecordMirrorAlarms(ctx, alarms, false)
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

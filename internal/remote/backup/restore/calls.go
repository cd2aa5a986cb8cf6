package restore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/coordinator/group"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

const (
	callTimeout     = 30 * time.Second
	activityTimeout = time.Second
)

// Calls is both ends of peer.MethodRestore.
type Calls struct {
	NodeID     int32
	Mesh       peer.Calls
	Meta       *metalog.Log
	Controller *controller.Restores
	Groups     *group.Coordinator
	// CreateOffsetsTopic creates __consumer_offsets unless it exists.
	CreateOffsetsTopic func(context.Context) error
	Activity           func() Activity
}

// call asks a node for at most one thing, once it has applied the metadata up to Offset.
type call struct {
	Offset   int64
	Report   *metadata.FillReport `json:",omitempty"`
	Groups   [][]byte             `json:",omitempty"` // each a catalog.Group
	Activity bool                 `json:",omitempty"`
}

type reply struct {
	Offset   int64 // of the node's metadata afterwards
	Refused  []string
	Activity Activity
}

// Serve answers the calls of other nodes.
func (c *Calls) Serve() { c.rpc().Serve() }

func (c *Calls) rpc() peer.RPC[*call, reply] {
	return peer.RPC[*call, reply]{Method: peer.MethodRestore, Mesh: c.Mesh, Self: c.NodeID, Within: callTimeout, Answer: c.answer}
}

func (c *Calls) answer(ctx context.Context, req *call) (r reply, err error) {
	switch err = c.Meta.WaitApplied(ctx, req.Offset); {
	case err != nil:
	case req.Report != nil:
		err = c.Controller.ReportFill(ctx, *req.Report)
	case len(req.Groups) > 0:
		r.Refused, err = c.storeHere(ctx, req.Groups)
	case req.Activity:
		r.Activity = c.Activity()
	}
	r.Offset = c.Meta.Image().Offset()
	return r, err
}

// AwaitApplied implements steps.Nodes.
func (c *Calls) AwaitApplied(ctx context.Context, node int32, offset int64) error {
	ctx, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	_, err := c.rpc().Ask(ctx, node, &call{Offset: offset})
	return err
}

// Report sends a leader's report to the controller, and returns when this node's image has it.
func (c *Calls) Report(ctx context.Context, report metadata.FillReport) error {
	leader := c.Meta.Status().Leader
	if leader == (metalog.Member{}) {
		return errors.New("the cluster has no controller")
	}
	r, err := c.rpc().Ask(ctx, leader.NodeID, &call{Report: &report})
	if err != nil {
		return fmt.Errorf("report to the controller: %w", err)
	}
	return c.Meta.WaitApplied(ctx, r.Offset)
}

// activity sums up what the nodes that answer quickly are doing.
func (c *Calls) activity(ctx context.Context, im *metadata.Image) (sum Activity) {
	ctx, cancel := context.WithTimeout(ctx, activityTimeout)
	defer cancel()
	brokers := slices.DeleteFunc(slices.Collect(im.Brokers()), func(b *metadata.Broker) bool { return b.Fenced })
	replies := make([]reply, len(brokers))
	parallel(len(brokers), func(i int) {
		replies[i], _ = c.rpc().Ask(ctx, brokers[i].ID, &call{Activity: true}) // progress may be incomplete
	})
	for _, r := range replies {
		sum.Bytes, sum.Waiting = sum.Bytes+r.Activity.Bytes, cmp.Or(sum.Waiting, r.Activity.Waiting)
	}
	return sum
}

package backup

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/remote/backup/catalog"
	"github.com/chronik-io/chronik/internal/remote/backup/steps"
)

// Time limits of calls. A node that hangs must not use up the delay of DeleteRecords.
const (
	tellWithin = 2 * time.Second
	askWithin  = 8 * time.Second
)

// The kinds of call.
const (
	callHold    = "hold"
	callOffsets = "offsets"
	callUpload  = "upload"
	callEnd     = "end"
	callAgain   = "again"
)

var errMalformedCall = errors.New("malformed message about a backup")

// request and answer are the payloads of peer.MethodBackup, in JSON. Group ids are bytes, because they need not be UTF-8.
type request struct {
	Kind       string            `json:"kind"`
	Attempt    uint64            `json:"attempt,omitempty"`
	Partitions []steps.Partition `json:"partitions,omitempty"`
	Partition  int32             `json:"partition,omitempty"` // of __consumer_offsets
	From       []byte            `json:"from,omitempty"`
	Sequence   int64             `json:"sequence,omitempty"`
	Last       int64             `json:"last,omitempty"`
}

type answer struct {
	Error   string         `json:"error,omitempty"`
	Groups  [][]byte       `json:"groups,omitempty"`
	Next    []byte         `json:"next,omitempty"`
	Reports []steps.Report `json:"reports,omitempty"`
	OnDisk  int64          `json:"onDisk,omitempty"`
}

// Client carries the calls of a director to the members on this node and on others. It implements Nodes.
type Client struct {
	NodeID int32
	Member *Member
	Mesh   peer.Calls
}

// Serve answers the calls of other nodes.
func (c *Client) Serve() {
	c.Mesh.Handle(peer.MethodBackup, peer.Handler(func(ctx context.Context, _ *peer.Hello, req *request) (answer, error) {
		a, err := c.Member.answer(ctx, req)
		if err != nil {
			a = answer{Error: err.Error()}
		}
		return a, nil
	}))
}

func (m *Member) answer(ctx context.Context, req *request) (a answer, err error) {
	switch {
	case req.Kind == callHold:
		m.hold(req.Attempt)
	case req.Kind == callOffsets:
		var next string
		a.Groups, next, err = m.offsets(ctx, req.Partition, string(req.From))
		a.Next = []byte(next)
	case req.Kind == callUpload:
		a.Reports, err = m.upload(ctx, req.Attempt, req.Partitions)
	case req.Kind == callEnd:
		m.end(req.Attempt)
	case req.Kind == callAgain && len(req.Partitions) == 1:
		a.OnDisk, err = m.again(req.Partitions[0], req.Sequence, req.Last)
	default:
		err = errMalformedCall
	}
	return a, err
}

func (c *Client) call(ctx context.Context, node int32, limit time.Duration, req request) (answer, error) {
	rpc := peer.RPC[*request, answer]{Method: peer.MethodBackup, Mesh: c.Mesh, Self: c.NodeID, Within: limit, Answer: c.Member.answer}
	a, err := rpc.Ask(ctx, node, &req)
	if a.Error != "" {
		return answer{}, errors.New(a.Error)
	}
	return a, err
}

// Hold implements Nodes.
func (c *Client) Hold(ctx context.Context, node int32, attempt uint64) error {
	_, err := c.call(ctx, node, tellWithin, request{Kind: callHold, Attempt: attempt})
	return err
}

// Offsets implements Nodes.
func (c *Client) Offsets(ctx context.Context, node, partition int32, from string) ([]catalog.Group, string, error) {
	a, err := c.call(ctx, node, askWithin, request{Kind: callOffsets, Partition: partition, From: []byte(from)})
	if err != nil {
		return nil, "", err
	}
	groups := make([]catalog.Group, len(a.Groups))
	for i, data := range a.Groups {
		if groups[i], err = catalog.DecodeGroup(data); err != nil {
			return nil, "", fmt.Errorf("%w: %w", errMalformedCall, err)
		}
	}
	return groups, string(a.Next), nil
}

// Upload implements Nodes.
func (c *Client) Upload(ctx context.Context, node int32, attempt uint64, partitions []steps.Partition) ([]steps.Report, error) {
	a, err := c.call(ctx, node, askWithin, request{Kind: callUpload, Attempt: attempt, Partitions: partitions})
	return a.Reports, err
}

// End implements Nodes. It also tries after ctx has ended, so that an abandoned backup delays nothing.
func (c *Client) End(ctx context.Context, node int32, attempt uint64) error {
	_, err := c.call(context.WithoutCancel(ctx), node, tellWithin, request{Kind: callEnd, Attempt: attempt})
	return err
}

// Again implements Nodes.
func (c *Client) Again(ctx context.Context, node int32, p steps.Partition, sequence, last int64) (onDisk int64, err error) {
	a, err := c.call(ctx, node, askWithin, request{Kind: callAgain, Partitions: []steps.Partition{p}, Sequence: sequence, Last: last})
	return a.OnDisk, err
}

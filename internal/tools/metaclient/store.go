package metaclient

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// Store returns the state of the object store.
func (c *Client) Store(ctx context.Context, req chronikapi.DescribeStoreRequest) (*health.Store, error) {
	const what = "read the state of the store"
	answer, err := c.askAny(ctx, func() kmsg.Request { return new(req) })
	if Unsupported(err) {
		return nil, NotSupported(what)
	}
	if err != nil {
		return nil, Explain(what, err)
	}
	resp := answer.(*chronikapi.DescribeStoreResponse)
	if err := refusal(resp.ErrorCode, resp.ErrorMessage); err != nil {
		return nil, err
	}
	return &health.Store{StoreStatus: resp.Store}, nil
}

// readStore reads the state of the store, if a node has said that there is one. It asks the node with the newest metadata.
func (c *Client) readStore(ctx context.Context, f *health.Facts) error {
	var newest *health.Node
	for _, n := range f.Nodes {
		if n.State == health.Up && n.Info != nil && n.Info.Store && (newest == nil || n.ImageOffset > newest.ImageOffset) {
			newest = n
		}
	}
	if newest == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	answer, err := c.broker(newest.ID).Request(ctx, &chronikapi.DescribeStoreRequest{})
	if err != nil {
		return err
	}
	resp := answer.(*chronikapi.DescribeStoreResponse)
	if resp.ErrorCode == 0 {
		f.Store = &health.Store{StoreStatus: resp.Store}
	}
	return kerr.ErrorForCode(resp.ErrorCode)
}

// TieredTopics returns the sizes of the tiered topics by name. It returns none if the cluster does not report them in time, or not to this user.
func (c *Client) TieredTopics(ctx context.Context) map[string]chronikapi.StoreTopic {
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	found := map[string]chronikapi.StoreTopic{}
	if s, err := c.Store(ctx, chronikapi.DescribeStoreRequest{}); err == nil {
		for _, t := range s.Topics {
			found[t.Topic] = t
		}
	}
	return found
}

// TransactionalIDs returns the transactional ids of producers with an open transaction, as far as this user may see them.
func (c *Client) TransactionalIDs(ctx context.Context, producers []int64) map[int64]string {
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	listed, _ := c.Admin().ListTransactions(ctx, producers, unfinishedStates) // the other coordinators' answers count if one fails
	ids := map[int64]string{}
	for _, t := range listed {
		if slices.Contains(producers, t.ProducerID) {
			ids[t.ProducerID] = t.TxnID
		}
	}
	return ids
}

package controllerclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// headRefusals are the reasons for which a head is refused. Their positions are sent to other nodes: only append.
var headRefusals = []error{metadata.ErrHeadInvalid, metadata.ErrHeadUnknown, metadata.ErrHeadEpoch, metadata.ErrHeadSequence, metadata.ErrHeadPolicy}

// headRefusal is the outcome of a change that was not committed.
type headRefusal struct {
	Reason  int    `json:"reason"` // position in headRefusals
	Message string `json:"message"`
}

func (r *headRefusal) Error() string { return r.Message }

func (r *headRefusal) Unwrap() error {
	if r.Reason < 0 || r.Reason >= len(headRefusals) {
		return metadata.ErrHeadInvalid
	}
	return headRefusals[r.Reason]
}

// CommitHeads proposes heads and log starts of partitions that this node leads, once; see controller.Store.CommitHeads for the
// results. Package heads repeats it until the outcomes are known.
func (c *Client) CommitHeads(ctx context.Context, changes []metadata.HeadChange) (results []error, err error) {
	self, err := c.registered()
	if err != nil {
		return nil, err
	}
	err = c.do(ctx, &request{
		method: peer.MethodHeads,
		here: func(ctx context.Context) (err error) {
			results, err = c.o.Controller.Store.CommitHeads(ctx, self.ID, changes)
			return err
		},
		encode: func() ([]byte, error) { return json.Marshal(changes) },
		decode: func(_ context.Context, b []byte) (err error) {
			results, err = readHeadOutcomes(b, len(changes))
			return err
		},
	})
	if err != nil {
		return nil, err
	}
	return results, nil
}

func readHeadOutcomes(b []byte, n int) ([]error, error) {
	var refusals []*headRefusal
	if err := json.Unmarshal(b, &refusals); err != nil {
		return nil, err
	}
	if len(refusals) != n {
		return nil, fmt.Errorf("%d outcomes for %d heads", len(refusals), n)
	}
	results := make([]error, n)
	for i, r := range refusals {
		if r != nil {
			results[i] = r
		}
	}
	return results, nil
}

func (c *Client) serveHeads(ctx context.Context, from *peer.Hello, changes []metadata.HeadChange) ([]*headRefusal, error) {
	results, err := c.o.Controller.Store.CommitHeads(ctx, from.Member.NodeID, changes)
	if err != nil {
		return nil, err
	}
	refusals := make([]*headRefusal, len(results))
	for i, err := range results {
		if err != nil {
			refusals[i] = &headRefusal{slices.IndexFunc(headRefusals, func(reason error) bool { return errors.Is(err, reason) }), err.Error()}
		}
	}
	return refusals, nil
}

package metaclient

import (
	"context"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// DiscardDamage asks a partition's leader for the plan of a discard, or to execute the plan that was shown. It does not retry.
func (c *Client) DiscardDamage(ctx context.Context, leader int32, req *chronikapi.DiscardDamageRequest) (*chronikapi.DiscardDamageResponse, error) {
	resp, err := c.broker(leader).Request(ctx, req)
	switch {
	case Unsupported(err):
		return nil, fmt.Errorf("node %d cannot discard damage: all nodes must run a release of Chronik with metadata.version %d", leader, metadata.RepairVersion)
	case err != nil && req.ValidateOnly:
		return nil, Explain(fmt.Sprintf("ask node %d", leader), err)
	case err != nil:
		return nil, Explain(fmt.Sprintf("it is unknown whether node %d has discarded the damage", leader), err)
	}
	r := resp.(*chronikapi.DiscardDamageResponse)
	if r.ErrorCode == kerr.KafkaStorageError.Code { // retriable for Kafka's clients, but here the node has answered and failed
		return r, &cli.Error{Code: cli.ExitFailed, Err: &NodeError{r.ErrorMessage, kerr.KafkaStorageError}}
	}
	return r, refusal(r.ErrorCode, r.ErrorMessage)
}

package metaclient

import (
	"context"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// ClaimStore asks once for a claim of the store or its plan, and returns how far it has come.
func (c *Client) ClaimStore(ctx context.Context, req *chronikapi.ClaimStoreRequest) (*chronikapi.ClaimStoreResponse, error) {
	resp, err := c.control(ctx, "claim the store", req)
	if err != nil {
		return nil, err
	}
	r := resp.(*chronikapi.ClaimStoreResponse)
	return r, refusal(r.ErrorCode, r.ErrorMessage)
}

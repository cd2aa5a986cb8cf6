package metaclient

import (
	"context"
	"errors"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// SetReason sets the reason that the cluster records with rollbacks, operations and changes of nodes by this client.
func (c *Client) SetReason(reason string) { c.reason = reason }

// Rollback undoes changes to the metadata, or returns the plan if the request asks for that.
func (c *Client) Rollback(ctx context.Context, req *chronikapi.RollbackRequest) (*chronikapi.RollbackResponse, error) {
	resp, err := c.control(ctx, "roll back", req)
	r, _ := resp.(*chronikapi.RollbackResponse)
	if err == nil {
		err = refusal(r.ErrorCode, r.ErrorMessage)
	}
	if !req.ValidateOnly && Code(err) == cli.ExitUnreachable {
		err = &cli.Error{Code: cli.ExitUnreachable, What: "roll back", Err: errors.New("the controller did not answer; the rollback was applied either completely or not at all"),
			Next: "chronikctl metadata tail   (shows whether it was done)"}
	}
	return r, err
}

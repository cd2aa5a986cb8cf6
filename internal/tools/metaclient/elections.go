package metaclient

import (
	"context"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// ErrNoElectionPlans is returned if the controller runs an earlier release or is not Chronik's. Nothing was done.
var ErrNoElectionPlans = errors.New("the cluster cannot plan unclean elections")

// electionAttempts bounds the search for a node that knows the request, during an upgrade. Each attempt goes to another one.
const electionAttempts = 10

// ElectUnclean plans unclean elections, or executes the plans that were shown. It returns one plan for each partition of the request.
func (c *Client) ElectUnclean(ctx context.Context, req *chronikapi.ElectUncleanRequest) ([]chronikapi.ElectionPlan, error) {
	chronikapi.SetReason(req, c.reason)
	for range electionAttempts {
		resp, err := c.kafka.Request(ctx, req)
		if Unsupported(err) {
			continue
		}
		if err != nil {
			return nil, Explain("elect leaders", err)
		}
		r := resp.(*chronikapi.ElectUncleanResponse)
		switch {
		case r.ErrorCode == kerr.UnsupportedVersion.Code:
			return nil, ErrNoElectionPlans
		case r.ErrorCode == 0 && len(r.Plans) != len(req.Partitions):
			return nil, fmt.Errorf("elect leaders: the response has %d plans for %d partitions", len(r.Plans), len(req.Partitions))
		}
		return r.Plans, refusal(r.ErrorCode, r.ErrorMessage)
	}
	return nil, ErrNoElectionPlans
}

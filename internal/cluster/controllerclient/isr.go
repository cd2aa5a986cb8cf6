package controllerclient

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// isrRequest holds the ISR changes that the leaders on one node propose together.
type isrRequest struct {
	BrokerEpoch int64                `json:"brokerEpoch"`
	Changes     []metadata.ISRChange `json:"changes"`
}

// isrOutcome is the result of one ISR change.
type isrOutcome struct {
	// Definite is set if the change will never be made. Otherwise the metadata shows its outcome.
	Definite bool   `json:"definite,omitempty"`
	Error    string `json:"error,omitempty"` // "" on success
}

var errStaleISR = errors.New("ISR change not made")

// ChangeISR proposes ISR changes and hand-overs of partitions that this node leads; see controller.Controller.ChangeISR for the results.
func (c *Client) ChangeISR(ctx context.Context, changes []metadata.ISRChange) (results []error, err error) {
	self, err := c.registered()
	if err != nil {
		return nil, err
	}
	err = c.do(ctx, &request{
		method: peer.MethodISR,
		here: func(ctx context.Context) (err error) {
			results, err = c.o.Controller.ChangeISR(ctx, self.ID, self.Epoch, changes)
			return err
		},
		encode: func() ([]byte, error) { return json.Marshal(isrRequest{self.Epoch, changes}) },
		decode: func(_ context.Context, b []byte) (err error) {
			results, err = readOutcomes(b)
			return err
		},
	})
	if err != nil {
		return nil, err
	}
	return results, nil
}

func readOutcomes(b []byte) ([]error, error) {
	var outcomes []isrOutcome
	if err := json.Unmarshal(b, &outcomes); err != nil {
		return nil, err
	}
	results := make([]error, len(outcomes))
	for i, o := range outcomes {
		switch {
		case o.Definite:
			results[i] = fmt.Errorf("%w: %s", metadata.ErrISRChangeRefused, o.Error)
		case o.Error != "":
			results[i] = fmt.Errorf("%w: %s", errStaleISR, o.Error)
		}
	}
	return results, nil
}

func (c *Client) serveISR(ctx context.Context, from *peer.Hello, req isrRequest) ([]isrOutcome, error) {
	results, err := c.o.Controller.ChangeISR(ctx, from.Member.NodeID, req.BrokerEpoch, req.Changes)
	if err != nil {
		return nil, err
	}
	outcomes := make([]isrOutcome, len(results))
	for i, err := range results {
		if err != nil {
			outcomes[i] = isrOutcome{Error: err.Error(), Definite: errors.Is(err, metadata.ErrISRChangeRefused)}
		}
	}
	return outcomes, nil
}

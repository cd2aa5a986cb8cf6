package metaclient

import (
	"context"
	"errors"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// Apply makes the metadata match a description in one change, or returns the plan if the request asks for that. A refusal comes with
// the response, which locates the refused item.
func (c *Client) Apply(ctx context.Context, req *chronikapi.ApplyRequest) (*chronikapi.ApplyResponse, error) {
	if err := req.CheckSize(); err != nil {
		return nil, cli.Failf("%v", err)
	}
	tooLong := func(v chronikapi.ApplyValue) bool { return len(v.Value) > math.MaxInt16 } // encoding would cut it
	for _, r := range req.Settings {
		if i := slices.IndexFunc(r.Settings, tooLong); i >= 0 {
			return nil, cli.Failf("%s is longer than %d bytes", cli.Printable(r.Settings[i].Name), math.MaxInt16)
		}
	}
	for _, t := range req.Topics {
		if i := slices.IndexFunc(t.Settings, tooLong); i >= 0 {
			return nil, cli.Failf("%s of topic %s is longer than %d bytes", cli.Printable(t.Settings[i].Name), cli.Printable(t.Name), math.MaxInt16)
		}
	}
	opts := []kgo.Opt{kgo.RequestTimeoutOverhead(chronikapi.ApplyTime + 5*time.Second)}
	if !req.ValidateOnly { // the refusal of a second attempt would hide that the first one may have succeeded
		opts = append(opts, kgo.RequestRetries(0))
	}
	kc, err := c.With(opts...)
	if err != nil {
		return nil, err
	}
	patient := &Client{kafka: kc, reason: c.reason}
	defer patient.Close()
	resp, err := patient.control(ctx, "apply", req)
	r, _ := resp.(*chronikapi.ApplyResponse)
	if err == nil {
		err = refusal(r.ErrorCode, r.ErrorMessage)
	}
	if code := Code(err); !req.ValidateOnly && (code == cli.ExitUnreachable || code == cli.ExitInterrupted) &&
		(r == nil || r.ErrorCode == 0 || r.ErrorCode == kerr.RequestTimedOut.Code) {
		err = &cli.Error{Code: code, What: "apply", Err: errors.New("the outcome is unknown, because the controller did not answer; either all steps were taken or none"),
			Next: "run the command again with --dry-run: it shows no steps if they were taken"}
	}
	return r, err
}

package metaclient

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"

	"github.com/chronik-io/chronik/internal/security/clientlogin"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

const providerCA = clientlogin.ProviderCA

// explainToken returns the error of a failed request for a token or for AWS credentials.
func explainToken(f clientlogin.TokenFailure) error {
	e := &cli.Error{Code: Code(f.Err), What: f.What, Err: f.Cause}
	if text := cli.Printable(f.Cause.Error()); text != f.Cause.Error() {
		e.Err = errors.New(text)
	}
	if f.Untrusted {
		e.Next = "-X " + providerCA + "=FILE with that authority"
	}
	return e
}

// requestToken requests the first token or AWS credentials, if the login needs them. The client library would do so without the deadline of ctx.
func (c *Client) requestToken(ctx context.Context) error {
	all, _ := c.kafka.OptValue(kgo.SASL).([]sasl.Mechanism) // nil without SASL
	if len(all) != 1 || clientlogin.UsesPassword(all[0].Name()) {
		return nil
	}
	_, _, err := all[0].Authenticate(ctx, c.Target.Bootstrap[0])
	return err
}

package metaclient

import (
	"context"
	"errors"
	"fmt"
	"net"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/datadir"
	"github.com/chronik-io/chronik/internal/platform"
	"github.com/chronik-io/chronik/internal/security/clientlogin"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/version"
)

// maxDial is the timeout of the first connection to an address.
const maxDial = 3 * time.Second

// Client is a connection to a cluster.
type Client struct {
	Target Target
	kafka  *kgo.Client
	admin  *kadm.Client
	base   []kgo.Opt
	nodes  nodeClients
	// relays are for requests that nodes forward to the controller. A node answers the requests of a connection in order, so requests for
	// its own state would queue behind them while the controller is unresponsive.
	relays nodeClients
	reason string // see SetReason
}

// Open returns a client for the cluster that the flags select. It may ask for a password. It does not connect yet.
func Open(ctx context.Context, app *cli.App, opts ...kgo.Opt) (*Client, error) {
	target, err := ResolveTarget(app)
	if err != nil {
		return nil, err
	}
	if app.InTTY && target.lacksPassword() {
		if target.Settings["sasl.password"], err = app.Password(ctx, target.Settings["sasl.username"]); err != nil {
			return nil, err
		}
	}
	return OpenTarget(app.Name, keepMark(ctx, app, target), opts...)
}

// Connect is like Open, but also checks that a broker can be reached.
func Connect(ctx context.Context, app *cli.App, opts ...kgo.Opt) (*Client, error) {
	c, err := Open(ctx, app, opts...)
	if err != nil {
		return nil, err
	}
	app.Verbosef("connecting to %s (from %s)", strings.Join(c.Target.Bootstrap, ", "), c.Target.Source)
	ctx, cancel := app.WithTimeout(ctx)
	defer cancel()
	if err = c.Reach(ctx); err == nil {
		err = c.requestToken(ctx)
	}
	if err == nil {
		err = c.dropSilentSeeds(ctx)
	}
	if err != nil {
		c.Close()
		return nil, err
	}
	return c, nil
}

// OpenTarget returns a client for a target. tool is the name of the binary.
func OpenTarget(tool string, target Target, opts ...kgo.Opt) (*Client, error) {
	base, err := BaseOptions(tool, target)
	if err != nil {
		return nil, err
	}
	kc, err := kgo.NewClient(append(append([]kgo.Opt(nil), base...), opts...)...)
	if err != nil {
		return nil, cli.Usagef("client: %v", err)
	}
	return &Client{Target: target, kafka: kc, admin: kadm.NewClient(kc), base: base}, nil
}

// BaseOptions returns the options of every connection of a tool to the target.
func BaseOptions(tool string, target Target) ([]kgo.Opt, error) {
	opts, err := settingOptions(target.Settings)
	if err != nil {
		return nil, err
	}
	if !strings.HasPrefix(tool, "chronik") {
		tool = "chronik-" + tool
	}
	seeds := kgo.SeedBrokers(target.Bootstrap...)
	if slices.ContainsFunc(target.Bootstrap, func(a string) bool { return strings.HasPrefix(a, socketPrefix) }) {
		if len(target.Bootstrap) > 1 {
			return nil, cli.Usagef("%s: a socket cannot be combined with other addresses", target.Source)
		}
		seeds = kgo.SeedBrokers("admin.sock:9092") // the node names itself so, too
		opts = append(opts, kgo.Dialer(func(ctx context.Context, _, _ string) (net.Conn, error) { return target.dial(ctx, target.Bootstrap[0]) }))
	}
	if target.Dial != nil {
		opts = append(opts, kgo.Dialer(target.Dial))
	}
	base := []kgo.Opt{
		seeds,
		kgo.ClientID(tool),
		kgo.SoftwareNameAndVersion(tool, softwareVersion()),
		kgo.DialTimeout(maxDial),
		kgo.MetadataMinAge(250 * time.Millisecond),
		kgo.MaxVersions(knownVersions()),
	}
	return append(base, opts...), nil
}

// knownVersions returns the versions of the requests that the client library supports, and of Chronik's own, which it would refuse to send
// otherwise.
func knownVersions() *kversion.Versions {
	v := kversion.Stable()
	for k := chronikapi.FirstKey; k <= chronikapi.LastKey; k++ {
		v.SetMaxKeyVersion(k, chronikapi.RequestForKey(k).MaxVersion())
	}
	return v
}

var notInSoftwareVersion = regexp.MustCompile(`[^a-zA-Z0-9.\-]+`)

// softwareVersion returns the version of the build, limited to the characters that Kafka allows.
func softwareVersion() string {
	v := strings.Trim(notInSoftwareVersion.ReplaceAllString(version.Version, "-"), "-.")
	if v == "" {
		return "dev"
	}
	return v
}

// VersionsRequest returns an ApiVersions request that names the software. Brokers answer one without a name with INVALID_REQUEST.
func VersionsRequest() *kmsg.ApiVersionsRequest {
	req := kmsg.NewPtrApiVersionsRequest()
	req.ClientSoftwareName, req.ClientSoftwareVersion = chronikapi.ClientPrefix, softwareVersion()
	return req
}

// Kafka returns the raw client.
func (c *Client) Kafka() *kgo.Client { return c.kafka }

// Admin returns the admin client, which uses the same connections as Kafka.
func (c *Client) Admin() *kadm.Client { return c.admin }

// With returns another raw client for the same target, for example for a consumer or producer. The caller closes it.
func (c *Client) With(opts ...kgo.Opt) (*kgo.Client, error) {
	kc, err := kgo.NewClient(append(append([]kgo.Opt(nil), c.base...), opts...)...)
	if err != nil {
		return nil, cli.Usagef("client: %v", err)
	}
	return kc, nil
}

// Close closes all connections.
func (c *Client) Close() {
	CloseWithin(func() {
		c.nodes.close()
		c.relays.close()
		c.kafka.Close()
	})
}

// Reach returns as soon as one address accepts a connection. If none does, the error contains all addresses with their causes. The client
// library would retry until the timeout and then only report that.
func (c *Client) Reach(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, maxDial)
	defer cancel()
	type result struct {
		addr string
		err  error
	}
	results := make(chan result, len(c.Target.Bootstrap))
	encrypted, err := clientlogin.TLS(c.Target.Settings)
	if err != nil {
		return cli.Usagef("%v", err)
	}
	for _, a := range c.Target.Bootstrap {
		go func() {
			conn, err := c.Target.dial(ctx, a)
			if err == nil && encrypted != nil {
				err = handshake(ctx, conn, a, encrypted)
			}
			if conn != nil {
				conn.Close()
			}
			results <- result{a, err}
		}()
	}
	var causes []string
	for range c.Target.Bootstrap {
		r := <-results
		if r.err == nil || errors.Is(r.err, platform.ErrReset) { // reachable; the next request returns a better error
			return nil
		}
		if errors.Is(r.err, context.Canceled) {
			return r.err
		}
		causes = append(causes, fmt.Sprintf("%s: %s", r.addr, dialCause(r.err)))
	}
	if encrypted != nil && strings.Contains(strings.Join(causes, " "), "certificate") {
		return &cli.Error{Code: cli.ExitUnreachable, What: "cannot connect with TLS: " + strings.Join(causes, "; "), Next: "--ca FILE with the authority that signed the broker's certificate"}
	}
	return &cli.Error{Code: cli.ExitUnreachable,
		What: "cannot reach the cluster (address from " + c.Target.Source + "): " + strings.Join(causes, "; "),
		Next: "chronik-server start   (or -b HOST:PORT of a running broker)"}
}

// dial connects to an address of a target.
func (t Target) dial(ctx context.Context, address string) (net.Conn, error) {
	if t.Dial != nil {
		return t.Dial(ctx, "tcp", address)
	}
	var d net.Dialer
	if path, ok := strings.CutPrefix(address, socketPrefix); ok {
		var conn net.Conn
		err := datadir.WithSocketAddress(path, func(address string) (err error) {
			conn, err = d.DialContext(ctx, "unix", address)
			return err
		})
		return conn, err
	}
	return d.DialContext(ctx, "tcp", address)
}

// dialCause returns the relevant part of a dial error.
func dialCause(err error) string {
	var dns *net.DNSError
	if text := tlsCause(err); text != "" {
		return text
	}
	switch {
	case errors.As(err, &dns):
		return "no such host"
	case errors.Is(err, context.DeadlineExceeded):
		return "no answer"
	}
	var op *net.OpError
	if errors.As(err, &op) && op.Err != nil {
		return strings.TrimPrefix(op.Err.Error(), "connect: ")
	}
	return err.Error()
}

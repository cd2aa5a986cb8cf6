package source

import (
	"context"
	"crypto/tls"
	"net"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
)

const (
	// MaxResponseBytes is the size of the largest response. It is above the largest batch that Kafka takes by default, 100 MiB.
	MaxResponseBytes = 128 << 20
	// dialTimeout bounds connecting, with the TLS handshake.
	dialTimeout = 5 * time.Second
)

// oldest and newest are the versions of all requests that are ever sent. None of them writes. Kafka 3.0 has the oldest ones.
var oldest, newest = func() (*kversion.Versions, *kversion.Versions) {
	oldest, newest := new(kversion.Versions), new(kversion.Versions)
	for key, v := range map[kmsg.Key][2]int16{
		kmsg.ApiVersions: {0, 3}, kmsg.SASLHandshake: {0, 1}, kmsg.SASLAuthenticate: {0, 2},
		kmsg.Metadata:    {7, 12}, // those before 4 create topics
		kmsg.ListOffsets: {5, 7}, kmsg.Fetch: {11, 13}, kmsg.DescribeConfigs: {1, 4}, kmsg.DescribeACLs: {1, 3},
		kmsg.ListGroups: {4, 5}, kmsg.OffsetFetch: {8, 9}, kmsg.DescribeLogDirs: {1, 4}, kmsg.DescribeUserSCRAMCredentials: {0, 0},
		kmsg.DescribeShareGroupOffsets: {0, 0}, // only for a source that lists share groups
	} {
		oldest.SetMaxKeyVersion(key.Int16(), v[0])
		newest.SetMaxKeyVersion(key.Int16(), v[1])
	}
	return oldest, newest
}()

// conn is the connections to one address with one login. The client library opens them when they are needed, and again when they break.
type conn struct {
	client  *Client
	login   *login
	address string
	broker  *kgo.Broker
	close   func()

	users    atomic.Int32 // the owner and the requests in flight
	dials    atomic.Int64
	verified atomic.Int64 // dials when the cluster id was last checked
}

func newConn(c *Client, l *login, address string) (*conn, error) {
	cn := &conn{client: c, login: l, address: address}
	kafka, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.Dialer(cn.dial), kgo.SASL(l.mechanisms...),
		kgo.ClientID("chronik-mirror"), kgo.SoftwareNameAndVersion("chronik-mirror", "1"), kgo.DisableClientMetrics(),
		kgo.MinVersions(oldest), kgo.MaxVersions(newest), kgo.BrokerMaxReadBytes(MaxResponseBytes),
		kgo.RequestTimeoutOverhead(c.opts.Timeout), kgo.ConnIdleTimeout(2*time.Minute), kgo.MetadataMaxAge(time.Hour))
	if err != nil {
		return nil, errorf(Failed, "source broker %s: %v", address, err)
	}
	ctx, cancel := context.WithCancel(c.ctx)
	context.AfterFunc(ctx, kafka.Close)
	cn.broker, cn.close = kafka.SeedBrokers()[0], cancel
	cn.users.Store(1)
	return cn, nil
}

// release ends one use. The last one closes the connections.
func (cn *conn) release() {
	if cn.users.Add(-1) == 0 {
		cn.close()
	}
}

// dialedKey is the key of an *atomic.Bool in the context of a request. It is set if the request opens a connection.
type dialedKey struct{}

func (cn *conn) dial(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, min(dialTimeout, cn.client.opts.Timeout))
	defer cancel()
	socket, err := cn.client.opts.Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	cn.dials.Add(1)
	if dialed, ok := ctx.Value(dialedKey{}).(*atomic.Bool); ok {
		dialed.Store(true)
	}
	if cn.login.tls == nil {
		return socket, nil
	}
	config := cn.login.tls.Clone()
	config.ServerName, _, _ = net.SplitHostPort(address) // it was dialed
	secure := tls.Client(socket, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		_ = socket.Close() // the handshake's error says more
		return nil, err
	}
	return secure, nil
}

// request sends a request once. After a new connection it checks the cluster id before it returns the answer (X7).
func (cn *conn) request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	resp, err := cn.send(ctx, req)
	if err != nil {
		return nil, err
	}
	dials := cn.dials.Load()
	about, isMetadata := resp.(*kmsg.MetadataResponse)
	if !isMetadata {
		if dials == cn.verified.Load() {
			return resp, nil
		}
		var dialed atomic.Bool
		answer, err := cn.send(context.WithValue(ctx, dialedKey{}, &dialed), metadataRequest([]string{}))
		if err != nil {
			return nil, err
		}
		if about = answer.(*kmsg.MetadataResponse); dialed.Load() {
			dials++
		}
	}
	if err := cn.client.pin(cn.address, about.ClusterID); err != nil {
		return nil, err
	}
	cn.verified.Store(dials)
	return resp, nil
}

func (cn *conn) send(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	if cn.client.ctx.Err() != nil {
		return nil, errorf(Unreachable, "the connection to the source was closed on this side")
	}
	ctx, cancel := context.WithTimeout(ctx, cn.client.opts.Timeout)
	defer cancel()
	resp, err := cn.broker.Request(ctx, req)
	if err != nil && ctx.Err() == nil && cn.client.ctx.Err() != nil {
		err = kgo.ErrClientClosed // instead of a cancellation that the caller did not ask for
	}
	if err != nil {
		return nil, cn.login.explain(cn.address, kmsg.NameForKey(req.Key()), err)
	}
	return resp, nil
}

// pin compares the cluster id that an address names with the pinned one.
func (c *Client) pin(address string, id *string) error {
	if id == nil || *id == "" || len(*id) > 255 || Printable(*id) != *id {
		return errorf(Unsupported, "source broker %s names no valid cluster id", address)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.clusterID == "" {
		c.clusterID = *id
	}
	if *id != c.clusterID {
		return errorf(Differs, "%s belongs to cluster %s, but the source is cluster %s: check the address, or whether the source was set up again",
			address, *id, c.clusterID)
	}
	return nil
}

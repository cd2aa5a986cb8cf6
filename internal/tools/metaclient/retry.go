package metaclient

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// Pauses between attempts.
const (
	firstPause = 50 * time.Millisecond
	lastPause  = time.Second
)

// Retry calls fn until it succeeds, fails with an error that is not temporary, or ctx is done. It returns fn's last error. Use it for
// requests whose responses contain errors by topic or partition, which the client library does not retry.
func Retry(ctx context.Context, fn func() error) error {
	for delay := firstPause; ; delay = min(2*delay, lastPause) {
		err := fn()
		if err == nil || !Temporary(err) {
			return err
		}
		if pause.For(ctx, delay) != nil {
			return err
		}
	}
}

// retryRead calls read, and repeats it for up to NodeProbeTimeout after a temporary error or a
// failed connection. Each retry uses a new client, because the library keeps sending sharded
// requests to a cached coordinator or leader that refuses connections.
func (c *Client) retryRead(ctx context.Context, read func(*kadm.Client) error) error {
	err := read(c.admin)
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	for delay := firstPause; Code(err) == cli.ExitUnreachable; delay = min(2*delay, lastPause) {
		if pause.For(ctx, delay) != nil {
			return err
		}
		fresh, openErr := c.With()
		if openErr != nil {
			return openErr
		}
		err = read(kadm.NewClient(fresh))
		fresh.Close()
	}
	return err
}

// BrokerMetadata returns the cluster's id and its brokers. If the broker that it asks has just stopped, it asks another one.
func (c *Client) BrokerMetadata(ctx context.Context) (m kadm.Metadata, err error) {
	err = c.retryRead(ctx, func(admin *kadm.Client) (err error) {
		m, err = admin.BrokerMetadata(ctx)
		return err
	})
	return m, err
}

// Temporary reports whether Kafka calls an error retriable. An unknown topic does not count. Kafka's clients retry it, because a broker may
// not know a new topic yet, but a tool should report a typo immediately.
func Temporary(err error) bool { return kerr.IsRetriable(err) && !Missing(err) }

// Missing reports whether an error means that the topic or partition does not exist, or was replaced by another one with the same name.
func Missing(err error) bool {
	return errors.Is(err, kerr.UnknownTopicOrPartition) || errors.Is(err, kerr.UnknownTopicID) || errors.Is(err, kerr.InconsistentTopicID)
}

// ReadFailed reports whether a read ran out of time, got no answer or was denied. It is false if the
// cluster does not have what was requested.
func ReadFailed(err error) bool {
	code := Code(err)
	return !Unsupported(err) && (code == cli.ExitUnreachable || code == cli.ExitDenied)
}

package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/remote/objstore"
)

const (
	amazon       = "https://s3.amazonaws.com" // the library chooses the host of the region
	defaultStall = 20 * time.Second

	attempts     = 4
	firstBackoff = 100 * time.Millisecond // doubles; after most failures the library itself waits up to 200 ms
	busyBackoff  = time.Second            // at least, after status 429: some servers allow one write a second for each name
)

var errTooSlow = fmt.Errorf("%w: the server is too slow", context.DeadlineExceeded)

// Options configures NewClient.
type Options struct {
	Endpoint string // scheme://host[:port]; "" for Amazon S3
	Region   string
	CA       string // PEM file; "" for the authorities of the system
	KeysFile string
	AnyMode  bool // accepts a KeysFile that every user can read
	Instance bool // uses the role of the machine or pod instead of KeysFile
	Logger   *slog.Logger

	Encryption, KMSKey, StorageClass string // of every object that is written; "" for the bucket's default
	UploadRate                       int    // bytes per second of all calls of Put together; 0 for no limit

	InstanceEndpoint string        // for tests: replaces the service that provides the role
	Stall            time.Duration // for tests: after which a download without progress is given up
	Reload           time.Duration // for tests: after which the keys are read again
}

// Client reaches the buckets of one server.
type Client struct {
	o         Options
	api       minio.Core
	keys      *keys
	transport *http.Transport
	relay     objstore.Relay
	pacer     pacer
	// Whether the server has accepted If-Match with quotes, or only without them.
	takesQuoted, takesBare atomic.Bool
}

// NewClient reads the files of o. It sends no request.
func NewClient(o Options) (*Client, error) {
	o.Endpoint, o.Logger = cmp.Or(o.Endpoint, amazon), cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	endpoint, err := url.Parse(o.Endpoint)
	if err != nil || o.Region == "" {
		return nil, errors.New("store.endpoint or store.region is invalid")
	}
	c := &Client{o: o, relay: objstore.NewRelay(), pacer: pacer{rate: o.UploadRate}}
	if c.keys, err = newKeys(o); err != nil {
		return nil, fmt.Errorf("store.credentials: %w", err)
	}
	if c.transport, err = newTransport(o.CA); err != nil {
		return nil, fmt.Errorf("store.ca: %w", err)
	}
	c.api.Client, err = minio.New(endpoint.Host, &minio.Options{Creds: credentials.New(c.keys), Secure: endpoint.Scheme == "https", Region: o.Region,
		Transport: guard{regional{c.transport, o.Region, c.keys}, cmp.Or(o.Stall, defaultStall)}, MaxRetries: 1})
	if err != nil {
		return nil, fmt.Errorf("store.endpoint: %w", err)
	}
	return c, nil
}

// Close closes the connections that are not in use.
func (c *Client) Close() { c.transport.CloseIdleConnections() }

// Open returns the store below a prefix, which has no "/" at its ends. It sends no request.
func (c *Client) Open(bucket, prefix string) *Store {
	if prefix != "" {
		prefix += "/"
	}
	return &Store{c: c, bucket: bucket, prefix: prefix}
}

// call retries a request until it succeeds, fails for good, or its time for size bytes ends. While an object moves, that time
// begins again.
func (s *Store) call(ctx context.Context, op objstore.Op, name string, size int64, request func(context.Context) error) error {
	if err := op.Check(name); err != nil {
		return err
	}
	ctx, cancel := withLimit(ctx, objstore.TimeLimit(size), op == objstore.OpPut || op == objstore.OpRead || op == objstore.OpReadAt)
	defer cancel()
	if err := s.retry(ctx, op, request); err != nil {
		return fmt.Errorf("%s %s/%s: %w", op, s, name, err)
	}
	return nil
}

func (s *Store) retry(ctx context.Context, op objstore.Op, request func(context.Context) error) error {
	var last error
	for attempt := 0; ; attempt++ {
		err := s.c.keys.refresh(ctx)
		if err == nil {
			if err = request(ctx); err == nil {
				return nil
			}
		}
		if ended := context.Cause(ctx); ended != nil && last != nil {
			return fmt.Errorf("%w, after: %v", ended, last)
		} else if ended != nil {
			return fmt.Errorf("no answer from %s: %w", s.c.o.Endpoint, ended)
		}
		var again bool
		if again, last = s.explain(op, err); !again || attempt == attempts-1 {
			return s.c.blameHeaders(op, err, last)
		}
		backoff := rand.N(firstBackoff << attempt)
		if a, _ := errors.AsType[minio.ErrorResponse](err); a.StatusCode == http.StatusTooManyRequests {
			backoff += busyBackoff
		}
		_ = pause.For(ctx, backoff) // the next attempt reports the end of ctx
	}
}

package source

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// FetchRequest names all partitions to fetch from a broker. The Fetcher sends only what differs from the previous request.
type FetchRequest struct {
	// MaxWait is how long the broker waits for a first byte. It is capped at half of Options.Timeout.
	MaxWait time.Duration
	// MaxBytes bounds the records of the response, except that the first batch is always sent whole.
	MaxBytes   int32
	Partitions []FetchPartition // distinct
}

// FetchPartition is where to read a partition.
type FetchPartition struct {
	Ref
	LeaderEpoch int32 // the source's current one (X7)
	Offset      int64
	MaxBytes    int32
}

// FetchResponse is the answer to a FetchRequest.
type FetchResponse struct {
	// Reconnected says that the answer came over another connection than the previous answer, or is the first (X7).
	Reconnected bool
	// Throttle is how long the source's quota delays the next request. Fetch waits for it.
	Throttle time.Duration
	// Bytes is the sum of the lengths of all Records.
	Bytes int
	// Partitions are in the order of the request. Those that a fetch session leaves out as unchanged are filled in, without records.
	// A source that throttles may answer for none.
	Partitions []Fetched
}

// Fetched is the answer for one partition, read with read_uncommitted (X6).
type Fetched struct {
	Ref
	Offset int64 // of the request
	// Err is Moved, Missing, OutOfRange, Denied or Failed. The fields below are then unset, and the offsets -1.
	Err                                 error
	LogStart, HighWatermark, LastStable int64
	// Records are unchecked batches, of which the last may be cut off. The caller may keep and change them. All Records of a response
	// share one buffer, which stays in memory as long as any of them.
	Records []byte
}

// Fetcher fetches from one broker, with a connection and a fetch session of its own.
type Fetcher struct {
	client    *Client
	broker    int32
	conn      *conn
	session   session
	dialed    atomic.Bool // a connection was opened since the last answer
	notBefore time.Time   // the end of the throttling
}

// NewFetcher returns a Fetcher for a broker. It does not connect yet. It follows the broker's address as the client learns it from
// Cluster, Topics and AllTopics.
func (c *Client) NewFetcher(broker int32) *Fetcher { return &Fetcher{client: c, broker: broker} }

// Close closes the connection. It does not wait, and leaves the session to expire on the broker.
func (f *Fetcher) Close() {
	if f.conn != nil {
		f.conn.release()
		f.conn = nil
	}
}

// Fetch sends one fetch. Cancelling it closes the connection, so that the next answer is Reconnected. After an error the Fetcher can be
// used again; it does not wait between attempts.
func (f *Fetcher) Fetch(ctx context.Context, req FetchRequest) (FetchResponse, error) {
	if wait := time.Until(f.notBefore); wait > 0 {
		select {
		case <-time.After(wait):
		case <-f.client.ctx.Done():
		case <-ctx.Done():
			return FetchResponse{}, errorOfWait(ctx)
		}
	}
	if err := f.connect(ctx); err != nil {
		return FetchResponse{}, err
	}
	req.MaxWait = min(req.MaxWait, f.client.opts.Timeout/2)
	resp, err := f.exchange(ctx, req)
	if err == nil && lostSession(resp.ErrorCode) {
		f.session.reset()
		resp, err = f.exchange(ctx, req)
	}
	if err == nil {
		err = need{"Read", "the fetched topics", ""}.errorFor(resp.ErrorCode)
	}
	if err != nil {
		f.session.reset()
		return FetchResponse{}, err
	}
	out := f.session.answer(req.Partitions, resp)
	out.Reconnected = f.dialed.Swap(false)
	f.notBefore = time.Now().Add(out.Throttle)
	return out, nil
}

func errorOfWait(ctx context.Context) error {
	if ctx.Err() == context.Canceled {
		return ctx.Err()
	}
	return errorf(Failed, "the source's quota delays the mirror's requests")
}

// connect replaces the connection if the login or the broker's address has changed.
func (f *Fetcher) connect(ctx context.Context) error {
	l, address, err := f.client.locate(ctx, f.broker)
	if err != nil || f.conn != nil && f.conn.login == l && f.conn.address == address {
		return err
	}
	f.Close()
	f.session.reset()
	f.conn, err = newConn(f.client, l, address)
	return err
}

func (f *Fetcher) exchange(ctx context.Context, req FetchRequest) (*kmsg.FetchResponse, error) {
	resp, err := f.conn.request(context.WithValue(ctx, dialedKey{}, &f.dialed), f.session.request(req))
	if err != nil {
		return nil, err
	}
	return resp.(*kmsg.FetchResponse), nil
}

// FetchOnce fetches from a broker without a session, on a connection that all such calls share. Reconnected is not set.
func (c *Client) FetchOnce(ctx context.Context, broker int32, req FetchRequest) (FetchResponse, error) {
	s := session{epoch: noSession}
	req.MaxWait = min(req.MaxWait, c.opts.Timeout/2)
	answer, err := c.askBroker(ctx, broker, s.request(req))
	if err != nil {
		return FetchResponse{}, err
	}
	resp := answer.(*kmsg.FetchResponse)
	if err := (need{"Read", "the fetched topics", ""}).errorFor(resp.ErrorCode); err != nil {
		return FetchResponse{}, err
	}
	return s.answer(req.Partitions, resp), nil
}

package kafkaserver

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/share"
	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/security/quota"
	"github.com/chronik-io/chronik/internal/server/wire"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	add(&api{key: kmsg.ShareFetch, min: 1, max: 2, since: metadata.ShareGroupVersion, raw: (*Server).shareFetch})
}

const (
	// shareFetchMax bounds the records of a response, except for its first batch. It is built in one buffer, not streamed.
	shareFetchMax = 8 << 20
	// shareMemoryWait is how long a fetch waits for memory. Those behind it in the line of its partition wait as long.
	shareMemoryWait = time.Second

	acquireRecordLimit = 1
)

// shareFetcher is a ShareFetch request in progress.
type shareFetcher struct {
	s        *Server
	r        *request
	ask      share.FetchRequest
	result   share.FetchResult
	buffers  []*buffer // with the records of result
	sent     int       // their bytes
	reserved float64   // of the client's quota
}

// shareFetch serves a ShareFetch request.
func (s *Server) shareFetch(r *request, body []byte) error {
	began, c := time.Now(), r.conn
	f := &shareFetcher{s: s, r: r}
	defer f.release()
	refusal, err := f.decode(body)
	if err != nil {
		return err
	}
	c.serving.Store(true)
	if refusal == nil {
		f.result, refusal = s.deps.Shares.Fetch(r.ctx, &f.ask)
	}
	if errors.Is(refusal, share.ErrSessionLimit) { // as in Kafka: clients ask again at once
		_ = pause.For(r.ctx, f.ask.MaxWait)
		f.result.Waited = time.Since(began)
	}
	c.serving.Store(false)
	c.lastActive.Store(s.now.Load())
	if c.ctx.Err() != nil && s.ctx.Err() == nil {
		return errPeerGone
	}
	began = began.Add(f.result.Waited)
	buf := f.encode(f.throttle(began), refusal)
	f.release()
	c.respond(r.slot, buf)
	if f.sent > 0 {
		s.latencies.fetch.observe(time.Since(began))
	}
	return nil
}

// decode fills in f.ask. It returns the error for the response if the request is refused; err closes the connection.
func (f *shareFetcher) decode(body []byte) (refusal, err error) {
	r, a := f.r, apis[kmsg.ShareFetch]
	_, cost, err := wire.WalkRequest(a.schemas[r.version-a.serveMin], body)
	if err != nil {
		return nil, err
	}
	if !r.conn.reserve(int64(cost), true) {
		return nil, errNoMemory
	}
	defer r.detach()
	req := kmsg.ShareFetchRequest{Version: r.version}
	if err := wire.DecodeRequest(&req, body); err != nil {
		return nil, err
	}
	return f.convert(&req), nil
}

func (f *shareFetcher) convert(req *kmsg.ShareFetchRequest) error {
	caller, err := f.s.shareCaller(f.r, req.GroupID, req.MemberID, req.ShareSessionEpoch)
	switch {
	case err != nil:
		return err
	case req.IsRenewAck && (req.MaxWaitMillis != 0 || req.MinBytes != 0 || req.MaxBytes != 0 || req.MaxRecords != 0):
		return share.ErrInvalidRequest // a request that renews locks must not fetch records
	case req.ShareAcquireMode < 0 || req.ShareAcquireMode > acquireRecordLimit:
		return fmt.Errorf("%w: unknown acquire mode %d", share.ErrInvalidRequest, req.ShareAcquireMode)
	}
	maxBytes := min(int64(req.MaxBytes), f.s.fetchMax, shareFetchMax)
	if most, limited := f.r.quotas(f.s).Burst(quota.Fetch); limited {
		maxBytes = min(maxBytes, max(int64(most), 1))
	}
	f.ask = share.FetchRequest{
		AcknowledgeRequest: share.AcknowledgeRequest{Caller: caller, Renew: req.IsRenewAck},
		MaxWait:            time.Duration(req.MaxWaitMillis) * time.Millisecond,
		MinBytes:           int(min(int64(req.MinBytes), maxBytes)),
		MaxBytes:           int(maxBytes),
		MaxRecords:         int(req.MaxRecords),
		BatchSize:          int(req.BatchSize),
		RecordLimit:        req.ShareAcquireMode == acquireRecordLimit,
		Buffer:             f.buffer,
	}
	return f.convertPartitions(req)
}

func (f *shareFetcher) convertPartitions(req *kmsg.ShareFetchRequest) error {
	ask := &f.ask
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			a := share.Acknowledgement{TopicPartition: share.TopicPartition{Topic: t.TopicID, Partition: p.Partition}}
			for _, b := range p.AcknowledgementBatches {
				a.Batches = append(a.Batches, queue.Ack{First: b.FirstOffset, Last: b.LastOffset, Types: b.AcknowledgeTypes})
			}
			if len(a.Batches) > 0 {
				ask.Acks = append(ask.Acks, a)
			}
			ask.Partitions = append(ask.Partitions, a.TopicPartition)
		}
	}
	for _, t := range req.ForgottenTopicsData {
		for _, n := range t.Partitions {
			ask.Forgotten = append(ask.Forgotten, share.TopicPartition{Topic: t.TopicID, Partition: n})
		}
	}
	if n := max(len(ask.Partitions), len(ask.Forgotten)); n > share.MaxSessionPartitions {
		f.ask = share.FetchRequest{MaxWait: ask.MaxWait}
		return fmt.Errorf("%w: the request has %d partitions, and a session may have %d", share.ErrSessionLimit, n, share.MaxSessionPartitions)
	}
	ask.Acks = mergeAcks(ask.Acks)
	return nil
}

// buffer implements share.FetchRequest.Buffer. A client that is over a quota gets no records, as in reserveFetch.
func (f *shareFetcher) buffer(n int, first bool) ([]byte, func(int), bool) {
	if !f.reserveQuota(n) || !f.takeMemory(int64(n), first) {
		return nil, nil, false
	}
	buf := getBuffer(n)
	buf.taken, buf.cost = f.s.fetchBudget, int64(n)
	return buf.b, func(kept int) {
		if kept == 0 {
			buf.release()
			return
		}
		f.buffers = append(f.buffers, buf)
		f.sent += kept
	}, true
}

func (f *shareFetcher) reserveQuota(n int) bool {
	q := f.r.quotas(f.s)
	if q == nil {
		return true
	}
	now := time.Now()
	if q.Use(quota.Requests, 0, now) > 0 {
		return false
	}
	taken, wait := q.Reserve(quota.Fetch, float64(n), now)
	f.reserved += taken
	return wait == 0
}

func (f *shareFetcher) takeMemory(n int64, mayWait bool) bool {
	if taken := f.s.fetchBudget.try(n); taken || !mayWait {
		return taken
	}
	ctx, cancel := context.WithTimeout(f.r.ctx, shareMemoryWait)
	defer cancel()
	return f.s.takeFetchMemory(ctx, n)
}

// throttle charges the records and the time since began to the client's quotas, and returns the throttle time.
func (f *shareFetcher) throttle(began time.Time) int32 {
	q := f.r.quotas(f.s)
	if q == nil {
		return 0
	}
	return f.r.conn.throttle(max(q.Use(quota.Fetch, float64(f.sent)-f.reserved, time.Now()), useTime(q, began)))
}

func (f *shareFetcher) release() {
	for _, buf := range f.buffers {
		buf.release()
	}
	f.buffers = nil
}

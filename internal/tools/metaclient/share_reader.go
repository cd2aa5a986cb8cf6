package metaclient

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/uuid"
)

const (
	shareMaxRecords = 500      // of one fetch, as in Kafka's clients
	shareMaxBytes   = 50 << 20 // of one fetch
	// shareRound is how long an idle reader waits at all leaders together, and so the delay of a new record.
	shareRound = 300 * time.Millisecond
	// recordLimitMode asks the broker to split a batch instead of exceeding MaxRecords (KIP-1206).
	recordLimitMode = 1
)

// ShareReader reads topics as a member of a share group. It acquires records only in Fetch, from one leader at a time, and no more than
// the caller asks for. The client library cannot promise that: its limit is fixed, it may begin a fetch before it has returned the last,
// and a record that it releases has still used up one of its deliveries. A ShareReader is not safe for concurrent use.
type ShareReader struct {
	member   *shareMember
	stop     func() // ends the heartbeats
	names    map[[16]byte]string
	leaders  map[sharePartition]int32 // nil: to be looked up
	sessions map[int32]*shareSession  // by node
	turn     int                      // counts fetches, to take turns among leaders
	idle     int                      // fetches since the last record
	heldAt   int32                    // the node at which held was acquired
	held     []*acquisition
}

// shareSession is what a leader remembers of this member.
type shareSession struct {
	epoch      int32 // of the next request
	partitions []sharePartition
}

func (s *shareSession) advance() { s.epoch = s.epoch%math.MaxInt32 + 1 }

// NewShareReader joins a share group in the background. The caller closes the reader.
func (c *Client) NewShareReader(group string, topics []string, opts ...kgo.Opt) (*ShareReader, error) {
	kafka, err := c.With(opts...)
	if err != nil {
		return nil, err
	}
	m := &shareMember{kafka: kafka, group: group, id: uuid.New().String(), topics: topics}
	ctx, cancel := context.WithCancel(context.Background())
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		m.run(ctx)
	}()
	return &ShareReader{member: m, stop: func() { cancel(); <-ended }, sessions: map[int32]*shareSession{}}, nil
}

// Fetch asks the next leader for at most limit records, or for a batch of them if limit is 0, and waits a moment if it has none. It may
// return both records and errors. Kafka before 4.2 may exceed the limit. Acknowledge must be called before the next Fetch.
func (r *ShareReader) Fetch(ctx context.Context, limit int64) (records []*ShareRecord, errs []kgo.FetchError) {
	assigned, err := r.member.assignment()
	if err != nil {
		errs = append(errs, kgo.FetchError{Partition: -1, Err: err})
	}
	if r.leaders == nil || slices.ContainsFunc(assigned, func(p sharePartition) bool { _, known := r.leaders[p]; return !known }) {
		errs = append(errs, r.findLeaders(ctx)...)
	}
	wanted := map[int32][]sharePartition{}
	for node := range r.sessions {
		wanted[node] = nil
	}
	for _, p := range assigned {
		if node, known := r.leaders[p]; known {
			wanted[node] = append(wanted[node], p)
		}
	}
	if len(wanted) > 0 {
		nodes := slices.Sorted(maps.Keys(wanted))
		node, wait := nodes[r.turn%len(nodes)], time.Duration(0)
		if r.idle >= len(nodes) { // else another leader may have records
			wait = shareRound / time.Duration(len(nodes))
		}
		r.turn, r.idle = r.turn+1, r.idle+1
		errs = append(errs, r.fetchFrom(ctx, node, wanted[node], limit, wait)...)
	}
	for _, a := range r.held {
		records, r.idle = append(records, a.records...), 0
	}
	if len(r.held) == 0 && (len(wanted) == 0 || len(errs) > 0 && r.idle >= len(wanted)) {
		_ = pause.For(ctx, sharePause) // the caller sees that ctx is done
	}
	return records, errs
}

// findLeaders reads the ids of the topics and the leaders of their partitions. Partitions without a leader are left out.
func (r *ShareReader) findLeaders(ctx context.Context) (errs []kgo.FetchError) {
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	for _, t := range r.member.topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &t})
	}
	resp, err := req.RequestWith(ctx, r.member.kafka)
	if err != nil {
		return []kgo.FetchError{{Partition: -1, Err: err}}
	}
	r.names, r.leaders = map[[16]byte]string{}, map[sharePartition]int32{}
	for _, t := range resp.Topics {
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			errs = append(errs, kgo.FetchError{Topic: deref(t.Topic), Partition: -1, Err: err})
		}
		r.names[t.TopicID] = deref(t.Topic)
		for _, p := range t.Partitions {
			if p.Leader >= 0 {
				r.leaders[sharePartition{t.TopicID, p.Partition}] = p.Leader
			}
		}
	}
	return errs
}

// fetchFrom fetches from one leader and sets held. It closes a session that has no partitions left.
func (r *ShareReader) fetchFrom(ctx context.Context, node int32, wanted []sharePartition, limit int64, wait time.Duration) (errs []kgo.FetchError) {
	if len(wanted) == 0 {
		r.closeSession(ctx, node)
		return nil
	}
	s := cmp.Or(r.sessions[node], &shareSession{})
	req := r.fetchRequest(s, wanted, limit)
	req.MaxWaitMillis = int32(wait.Milliseconds())
	resp, err := req.RequestWith(ctx, r.leader(node))
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		delete(r.sessions, node)
		if r.leaders = nil; s.epoch > 0 && (errors.Is(err, kerr.ShareSessionNotFound) || errors.Is(err, kerr.InvalidShareSessionEpoch)) {
			return nil
		}
		return []kgo.FetchError{{Partition: -1, Err: err}}
	}
	s.advance()
	s.partitions, r.sessions[node], r.heldAt = wanted, s, node
	for _, t := range resp.Topics {
		for i := range t.Partitions {
			p := &t.Partitions[i]
			err := kerr.ErrorForCode(p.ErrorCode)
			if err != nil {
				r.leaders = nil
			} else if len(p.AcquiredRecords) > 0 {
				var a *acquisition
				if a, err = newAcquisition(r.names[t.TopicID], t.TopicID, p); err != nil {
					err = fmt.Errorf("%w: %w", ErrUnreadableBatch, err)
				}
				r.held = append(r.held, a)
			}
			if err != nil {
				errs = append(errs, kgo.FetchError{Topic: r.names[t.TopicID], Partition: p.Partition, Err: err})
			}
		}
	}
	return errs
}

// ErrUnreadableBatch is the error for acquired records that this client cannot decode. Fetching them again uses up their deliveries.
var ErrUnreadableBatch = errors.New("cannot decode a batch")

// fetchRequest returns a request that changes the partitions of a session to the wanted ones.
func (r *ShareReader) fetchRequest(s *shareSession, wanted []sharePartition, limit int64) *kmsg.ShareFetchRequest {
	req := kmsg.NewPtrShareFetchRequest()
	req.GroupID, req.MemberID, req.ShareSessionEpoch = &r.member.group, &r.member.id, s.epoch
	req.MinBytes, req.MaxBytes, req.ShareAcquireMode = 1, shareMaxBytes, recordLimitMode
	req.MaxRecords = int32(min(cmp.Or(limit, shareMaxRecords), shareMaxRecords))
	req.BatchSize = req.MaxRecords
	for id, partitions := range lacking(s.partitions, wanted) {
		t := kmsg.ShareFetchRequestTopic{TopicID: id}
		for _, p := range partitions {
			t.Partitions = append(t.Partitions, kmsg.ShareFetchRequestTopicPartition{Partition: p})
		}
		req.Topics = append(req.Topics, t)
	}
	for id, partitions := range lacking(wanted, s.partitions) {
		req.ForgottenTopicsData = append(req.ForgottenTopicsData, kmsg.ShareFetchRequestForgottenTopicsData{TopicID: id, Partitions: partitions})
	}
	return req
}

// lacking returns, by topic, the partitions of all that some lacks.
func lacking(some, all []sharePartition) map[[16]byte][]int32 {
	has, lacks := make(map[sharePartition]bool, len(some)), map[[16]byte][]int32{}
	for _, p := range some {
		has[p] = true
	}
	for _, p := range all {
		if !has[p] {
			lacks[p.topicID] = append(lacks[p.topicID], p.partition)
		}
	}
	return lacks
}

// Acknowledge sends the Outcome of the records of the last Fetch. After an error, some of them may be delivered again.
func (r *ShareReader) Acknowledge(ctx context.Context) error {
	if len(r.held) == 0 {
		return nil
	}
	s := r.sessions[r.heldAt]
	req := &kmsg.ShareAcknowledgeRequest{GroupID: &r.member.group, MemberID: &r.member.id, ShareSessionEpoch: s.epoch}
	for _, a := range r.held {
		if n := len(req.Topics); n == 0 || req.Topics[n-1].TopicID != a.topicID {
			req.Topics = append(req.Topics, kmsg.ShareAcknowledgeRequestTopic{TopicID: a.topicID})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, kmsg.ShareAcknowledgeRequestTopicPartition{Partition: a.partition, AcknowledgementBatches: a.acknowledgements()})
	}
	r.held = nil
	resp, err := req.RequestWith(ctx, r.leader(r.heldAt))
	if err == nil {
		err = kerr.ErrorForCode(resp.ErrorCode)
	}
	if err != nil {
		delete(r.sessions, r.heldAt)
		return err
	}
	s.advance()
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			err = cmp.Or(err, kerr.ErrorForCode(p.ErrorCode))
		}
	}
	return err
}

// closeSession ends the session at a node. If that fails, it ends with the connection.
func (r *ShareReader) closeSession(ctx context.Context, node int32) {
	delete(r.sessions, node)
	_, _ = r.leader(node).Request(ctx, &kmsg.ShareAcknowledgeRequest{GroupID: &r.member.group, MemberID: &r.member.id, ShareSessionEpoch: -1})
}

// Close leaves the group, which releases the records that were not acknowledged.
func (r *ShareReader) Close() {
	CloseWithin(func() {
		r.stop()
		ctx, cancel := context.WithTimeout(context.Background(), maxClose)
		defer cancel()
		r.member.leave(ctx)
		for node := range r.sessions {
			r.closeSession(ctx, node)
		}
		r.member.kafka.Close()
	})
}

func (r *ShareReader) leader(node int32) kmsg.Requestor {
	return patientBroker{r.member.kafka.Broker(int(node))}
}

// patientBroker lets a request finish for a moment after an interrupt, so that its records are neither acquired in vain nor left unacknowledged.
type patientBroker struct{ broker *kgo.Broker }

func (b patientBroker) Request(parent context.Context, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(parent), shareTimeout)
	defer cancel()
	defer context.AfterFunc(parent, func() { time.AfterFunc(maxClose, cancel) })()
	return b.broker.Request(ctx, req)
}

package kafkaserver

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/coordinator/share"
	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/chronik-io/chronik/internal/coordinator/share/state"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// shareStore stands in for the share coordinator. All groups but "nobody" have state.
type shareStore struct {
	share.State // nil: the other methods follow only unclean elections

	down     atomic.Bool
	readOnly atomic.Bool
	reads    atomic.Int64
	writes   atomic.Int64 // that change something

	mu     sync.Mutex
	epoch  int32
	states map[state.Key]*storedShare
}

type storedShare struct {
	start       int64
	leaderEpoch int32
	offsets     map[int64]queue.Range
}

func (s *shareStore) Read(_ context.Context, k state.Key, leaderEpoch int32) (state.State, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.down.Load():
		return state.State{}, statelog.ErrNotAvailable
	case k.Group == "nobody":
		return state.State{}, state.ErrNotInitialized
	case s.states[k] == nil:
		s.states[k] = &storedShare{start: state.NoOffset, offsets: map[int64]queue.Range{}}
	}
	stored := s.states[k]
	stored.leaderEpoch = leaderEpoch
	s.reads.Add(1)
	out := state.State{StateEpoch: s.epoch, Start: stored.start}
	for _, o := range slices.Sorted(maps.Keys(stored.offsets)) {
		if o >= stored.start {
			out.Ranges = append(out.Ranges, stored.offsets[o])
		}
	}
	return out, nil
}

func (s *shareStore) Write(_ context.Context, k state.Key, stateEpoch, leaderEpoch int32, start int64, ranges []queue.Range) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	stored := s.states[k]
	switch {
	case s.down.Load(), s.readOnly.Load():
		return statelog.ErrNotAvailable
	case stateEpoch != s.epoch:
		return state.ErrStateEpoch
	case leaderEpoch != stored.leaderEpoch:
		return state.ErrLeaderEpoch
	case start != state.NoOffset:
		s.writes.Add(1)
	}
	stored.start = max(stored.start, start)
	for _, r := range ranges {
		for o := r.First; o <= r.Last; o++ {
			stored.offsets[o] = queue.Range{First: o, Last: o, State: r.State, Deliveries: r.Deliveries}
		}
	}
	return nil
}

// reset gives all share partitions a start offset and a new state epoch.
func (s *shareStore) reset(start int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.epoch++
	for _, stored := range s.states {
		stored.start, stored.offsets = start, map[int64]queue.Range{}
	}
}

func (s *shareStore) start(k state.Key) int64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.states[k].start
}

// shareRig is a server with share partitions. Its groups begin at the earliest offset.
type shareRig struct {
	*stack
	t        *testing.T
	store    *shareStore
	settings atomic.Pointer[config.ShareGroup]
}

// newShareRig returns a single node with the topic "t".
func newShareRig(t *testing.T, partitions int32) *shareRig {
	return newShareRigWith(t, partitions, share.Options{})
}

func newShareRigWith(t *testing.T, partitions int32, o share.Options) *shareRig {
	s := newStack(t, Limits{})
	s.upgrade(t)
	s.topic(t, "t", partitions)
	return withShares(t, s, o)
}

func withShares(t *testing.T, s *stack, o share.Options) *shareRig {
	r := &shareRig{stack: s, t: t, store: &shareStore{states: map[state.Key]*storedShare{}}}
	if store, ok := o.State.(*shareStore); ok {
		r.store = store
	}
	g := config.GroupOf(config.Layers{}).Share
	g.Reset.Kind = config.ResetEarliest
	r.settings.Store(&g)
	o.Replicas, o.Image, o.State, o.Logger = s.deps.Replicas, s.image, r.store, cmp.Or(o.Logger, slog.New(slog.DiscardHandler))
	if o.Confirmed == nil {
		o.Confirmed = s.confirmed
	}
	o.Settings = func(*metadata.Image, string) config.ShareGroup { return *r.settings.Load() }
	queues := share.New(o)
	s.mu.Lock() // which a new connection takes before it reads deps
	s.deps.Shares = queues
	s.mu.Unlock()
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { _ = queues.Run(ctx) })
	t.Cleanup(func() { stop(); running.Wait() })
	return r
}

func (r *shareRig) configure(change func(*config.ShareGroup)) {
	g := *r.settings.Load()
	change(&g)
	r.settings.Store(&g)
}

// produce appends a batch of each size to a partition of "t".
func (r *shareRig) produce(partition int32, sizes ...int) {
	r.t.Helper()
	c := r.dial(r.t)
	for _, n := range sizes {
		resp := c.ask(9, produceRequest("t", -1, map[int32][]byte{partition: records(n, 10)})).(*kmsg.ProduceResponse)
		wantCode(r.t, "produce", resp.Topics[0].Partitions[0].ErrorCode, nil)
	}
}

// sharer is a share consumer of "t" with a connection of its own.
type sharer struct {
	*client
	group, id  string
	topic      uuid.UUID
	partitions []int32
	epoch      int32
	last       *kmsg.ShareFetchResponse
}

func (r *shareRig) member(id string, partitions ...int32) *sharer {
	if len(partitions) == 0 {
		partitions = []int32{0}
	}
	return &sharer{client: r.dial(r.t), group: "g", id: id, topic: r.image().Topic("t").ID, partitions: partitions}
}

type shareOption func(*kmsg.ShareFetchRequest)

func maxRecords(n int32) shareOption { return func(q *kmsg.ShareFetchRequest) { q.MaxRecords = n } }

func maxWait(d time.Duration) shareOption {
	return func(q *kmsg.ShareFetchRequest) { q.MaxWaitMillis = int32(d.Milliseconds()) }
}

// acking adds an acknowledgement for partition 0 to a fetch.
func (m *sharer) acking(first, last int64, types ...int8) shareOption {
	return func(q *kmsg.ShareFetchRequest) {
		q.Topics = append(q.Topics, kmsg.ShareFetchRequestTopic{TopicID: m.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{
			AcknowledgementBatches: []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}}}}})
	}
}

func (m *sharer) nextEpoch() int32 {
	m.epoch++
	return m.epoch - 1
}

// begin sends the next fetch of the session. The returned function reads and describes the response.
func (m *sharer) begin(options ...shareOption) func() string {
	req := &kmsg.ShareFetchRequest{GroupID: &m.group, MemberID: &m.id, ShareSessionEpoch: m.nextEpoch(), MaxWaitMillis: 500, MinBytes: 1,
		MaxBytes: 1 << 20, MaxRecords: 500, BatchSize: 500}
	for i := 0; req.ShareSessionEpoch == 0 && i < len(m.partitions); i++ {
		req.Topics = append(req.Topics, kmsg.ShareFetchRequestTopic{TopicID: m.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: m.partitions[i]}}})
	}
	for _, o := range options {
		o(req)
	}
	m.send(m.frame(2, req))
	return func() string {
		m.t.Helper()
		resp, _ := m.answer(2, req, m.corr)
		m.last = resp.(*kmsg.ShareFetchResponse)
		return describeShareFetch(m.t, m.last)
	}
}

// want fetches, and compares the response with a description such as "0:3-4x2": partition 0, offsets 3 to 4, second delivery.
func (m *sharer) want(want string, options ...shareOption) {
	m.t.Helper()
	m.gets(want, m.begin(options...))
}

func (m *sharer) gets(want string, response func() string) {
	m.t.Helper()
	if got := response(); got != want {
		m.t.Fatalf("%s got %q, want %q", m.id, got, want)
	}
}

// describeShareFetch also checks that the response has exactly the batches with acquired records.
func describeShareFetch(t testing.TB, resp *kmsg.ShareFetchResponse) string {
	t.Helper()
	var parts []string
	if resp.ErrorCode != 0 {
		parts = append(parts, errorName(resp.ErrorCode))
	}
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			if p.AcknowledgeErrorCode != 0 {
				parts = append(parts, fmt.Sprintf("%d:ack:%s", p.Partition, errorName(p.AcknowledgeErrorCode)))
			}
			if p.ErrorCode != 0 {
				parts = append(parts, fmt.Sprintf("%d:%s", p.Partition, errorName(p.ErrorCode)))
			}
			for _, a := range p.AcquiredRecords {
				parts = append(parts, fmt.Sprintf("%d:%d-%dx%d", p.Partition, a.FirstOffset, a.LastOffset, a.DeliveryCount))
			}
			checkShareBatches(t, &p)
		}
	}
	return strings.Join(parts, " ")
}

func checkShareBatches(t testing.TB, p *kmsg.ShareFetchResponseTopicPartition) {
	t.Helper()
	if p.Records == nil {
		t.Errorf("partition %d has null records", p.Partition)
	}
	var missing int64
	for _, a := range p.AcquiredRecords {
		missing += a.LastOffset - a.FirstOffset + 1
	}
	for b, err := range recordbatch.Batches(p.Records) {
		if err == nil {
			_, err = recordbatch.VerifyCRC(b.Bytes)
		}
		if err != nil {
			t.Fatal(err)
		}
		before := missing
		for _, a := range p.AcquiredRecords {
			missing -= max(min(a.LastOffset, b.LastOffset())-max(a.FirstOffset, b.BaseOffset)+1, 0)
		}
		if missing == before {
			t.Errorf("the batch at %d has no acquired record", b.BaseOffset)
		}
	}
	if missing != 0 {
		t.Errorf("%d acquired records are in no batch", missing)
	}
}

// acknowledge sends ShareAcknowledge for partition 0.
func (m *sharer) acknowledge(first, last int64, types ...int8) *kmsg.ShareAcknowledgeResponse {
	m.t.Helper()
	req := &kmsg.ShareAcknowledgeRequest{GroupID: &m.group, MemberID: &m.id, ShareSessionEpoch: m.nextEpoch(), IsRenewAck: slices.Contains(types, queue.Renew),
		Topics: []kmsg.ShareAcknowledgeRequestTopic{{TopicID: m.topic, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
			AcknowledgementBatches: []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{{FirstOffset: first, LastOffset: last, AcknowledgeTypes: types}}}}}}}
	return m.ask(2, req).(*kmsg.ShareAcknowledgeResponse)
}

// wantAck checks the error of an acknowledgement, of the request or else of the partition.
func (m *sharer) wantAck(want *kerr.Error, first, last int64, types ...int8) {
	m.t.Helper()
	resp := m.acknowledge(first, last, types...)
	got := resp.ErrorCode
	if got == 0 {
		got = resp.Topics[0].Partitions[0].ErrorCode
	}
	wantCode(m.t.(*testing.T), fmt.Sprintf("%s acknowledges %d to %d", m.id, first, last), got, want)
}

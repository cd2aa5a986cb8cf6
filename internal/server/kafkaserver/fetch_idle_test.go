package kafkaserver

import (
	"errors"
	"fmt"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"
	"unsafe"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// sessionClient is a consumer with a fetch session.
type sessionClient struct {
	*client
	session *fetchSession
	epoch   int32
}

// openSession starts a session with all partitions of some topics, each at its end.
func (s *stack) openSession(t *testing.T, topics ...string) *sessionClient {
	t.Helper()
	req := fetchRequest("", 0, nil)
	req.Topics, req.SessionEpoch = nil, fetchEpochFull
	for _, name := range topics {
		offsets := map[int32]int64{}
		for n := range int32(len(s.image().Topic(name).Partitions)) {
			offsets[n] = s.replica(name, n).HighWatermark()
		}
		req.Topics = append(req.Topics, fetchRequest(name, 0, offsets).Topics...)
	}
	c := &sessionClient{client: s.dial(t)}
	c.session = s.sessionByID(c.ask(12, req).(*kmsg.FetchResponse).SessionID)
	if c.session == nil {
		t.Fatal("no session")
	}
	return c
}

func (s *stack) sessionByID(id int32) *fetchSession {
	s.sessions.mu.Lock()
	defer s.sessions.mu.Unlock()
	session := s.sessions.byID[id]
	if session != nil && !slices.Contains(s.seenSessions, session) {
		s.seenSessions = append(s.seenSessions, session)
	}
	return session
}

// idlePartitions counts those of all sessions that the test has looked up, also of removed ones.
func (s *stack) idlePartitions() (n int64) {
	for _, session := range s.seenSessions {
		session.mu.Lock()
		n += int64(session.idle.count)
		session.mu.Unlock()
	}
	return n
}

// begin sends an incremental fetch that moves some partitions of topic t. It returns a function
// that reads the partitions of the response.
func (c *sessionClient) begin(waitMs int32, offsets map[int32]int64) func() []kmsg.FetchResponseTopicPartition {
	c.epoch++
	req := fetchRequest("t", waitMs, offsets)
	req.SessionID, req.SessionEpoch = c.session.id, c.epoch
	conn := c.client
	conn.send(conn.frame(12, req))
	corr := conn.corr
	return func() (parts []kmsg.FetchResponseTopicPartition) {
		conn.t.Helper()
		resp, _ := conn.answer(12, req, corr)
		if failed := resp.(*kmsg.FetchResponse).ErrorCode; failed != 0 {
			conn.t.Fatal(code(failed))
		}
		for _, topic := range resp.(*kmsg.FetchResponse).Topics {
			parts = append(parts, topic.Partitions...)
		}
		return parts
	}
}

// watches returns the watches of a session's idle partitions. A partition that a fetch has visited
// has none, or a new one.
func (c *sessionClient) watches() map[*replica.Watch]bool {
	c.session.mu.Lock()
	defer c.session.mu.Unlock()
	all := map[*replica.Watch]bool{}
	for _, p := range c.session.parts {
		if p.watch != nil {
			all[p.watch] = true
		}
	}
	return all
}

func (s *stack) wantIdle(t *testing.T, when string, want int64) {
	t.Helper()
	synctest.Wait()
	if got := s.idlePartitions(); got != want {
		t.Fatalf("%s: %d idle partitions, want %d", when, got, want)
	}
}

func (c *client) produceOne(topic string, n int32) {
	c.ask(9, produceRequest(topic, -1, map[int32][]byte{n: records(1, 100)}))
}

// wantRecordAtOnce reads a response that must have the records of one partition, without a wait.
func wantRecordAtOnce(t *testing.T, read func() []kmsg.FetchResponseTopicPartition, n int32) {
	t.Helper()
	var parts []kmsg.FetchResponseTopicPartition
	took := elapsed(func() { parts = read() })
	if len(parts) != 1 || parts[0].Partition != n || len(parts[0].RecordBatches) == 0 || took > time.Second {
		t.Fatalf("after %v: %+v, want the records of partition %d", took, parts, n)
	}
}

// The partitions that a record makes a fetch visit, and the bytes that it allocates, do not depend
// on the size of the session. Changes of other topics visit nothing.
func TestIncrementalFetchCostsWhatHasChanged(t *testing.T) {
	const rounds, busy = 40, 4
	var allocated []uint64
	for _, size := range []int32{200, 2000} {
		virtual(t, func(t *testing.T) {
			s := newStackWith(t, Limits{}, secured("User:admin"))
			for _, op := range []metadata.ACLOperation{metadata.OpRead, metadata.OpWrite} {
				s.allow(t, metadata.Anonymous, op, metadata.ACLTopic, metadata.Wildcard)
			}
			s.topic(t, "t", size)
			c, producer := s.openSession(t, "t"), s.dial(t)
			before := c.watches()
			var moved map[int32]int64
			var bytes []uint64
			for round := range int32(rounds) {
				other := fmt.Sprint("other-", round)
				s.topic(t, other, 1)
				producer.produceOne(other, 0)
				if _, err := s.replica(other, 0).AdvanceStart(1); err != nil {
					t.Fatal(err)
				}
				var from, to runtime.MemStats
				runtime.ReadMemStats(&from)
				read := c.begin(5000, moved)
				synctest.Wait()
				producer.produceOne("t", round%busy)
				wantRecordAtOnce(t, read, round%busy)
				runtime.ReadMemStats(&to)
				bytes = append(bytes, to.TotalAlloc-from.TotalAlloc)
				moved = map[int32]int64{round % busy: int64(round/busy + 1)}
			}
			slices.Sort(bytes) // the median leaves out the rounds in which a file of the WAL grows
			allocated = append(allocated, bytes[rounds/2])
			visited := int(size)
			for w := range c.watches() {
				if before[w] {
					visited--
				}
			}
			if visited != busy {
				t.Errorf("%d of %d partitions were visited, and %d got records", visited, size, busy)
			}
		})
	}
	t.Logf("bytes for each record: %v", allocated)
	if len(allocated) == 2 && allocated[1] > 2*allocated[0] {
		t.Errorf("bytes for each record, with N and 10 N partitions: %v", allocated)
	}
}

// limits.md states this size.
func TestSizeOfAWatch(t *testing.T) {
	if size := unsafe.Sizeof(replica.Watch{}); size > 160 {
		t.Errorf("a watch takes %d bytes", size)
	}
}

func TestSessionsReleaseTheirWatches(t *testing.T) { virtual(t, testSessionsReleaseTheirWatches) }

func testSessionsReleaseTheirWatches(t *testing.T) {
	const size = 2 * smallSession
	s := newStackWith(t, Limits{}, map[string]string{config.FetchSessionSlots: "4"})
	s.topic(t, "t", size)
	s.topic(t, "small", smallSession)
	s.openSession(t, "small")
	s.wantIdle(t, "a small session", 0)

	c := s.openSession(t, "t")
	s.wantIdle(t, "a large session", size)
	req := fetchRequest("t", 0, nil)
	req.SessionID, req.SessionEpoch = c.session.id, 1
	req.ForgottenTopics = []kmsg.FetchRequestForgottenTopic{{Topic: "t", Partitions: []int32{0, 1}}}
	c.ask(12, req)
	s.wantIdle(t, "two forgotten", size-2)
	req.SessionEpoch = fetchEpochFinal
	c.ask(12, req)
	s.wantIdle(t, "closed", 0)

	c = s.openSession(t, "t")
	_ = c.c.Close()
	s.wantIdle(t, "disconnected", 0)
	first := s.dial(t)
	c.client = first
	c.begin(0, nil)()
	c.client = s.dial(t)
	c.begin(0, nil)()
	_ = first.c.Close()
	s.wantIdle(t, "continued on another connection", size)

	time.Sleep(sessionEviction - time.Second)
	c.begin(0, nil)()
	time.Sleep(sessionEviction - time.Second)
	s.wantIdle(t, "in use", size)
	time.Sleep(2 * time.Second)
	s.wantIdle(t, "abandoned", 0)
}

// A fetch that waits still gets records after its session has lost its watches.
func TestEvictedSessionStillWakes(t *testing.T) { virtual(t, testEvictedSessionStillWakes) }

func testEvictedSessionStillWakes(t *testing.T) {
	const size = 2 * smallSession
	s := newStackWith(t, Limits{}, map[string]string{config.FetchSessionSlots: "1"})
	s.topic(t, "t", size)
	s.topic(t, "larger", size+1)
	c, producer := s.openSession(t, "t"), s.dial(t)
	read := c.begin(600_000, nil)
	time.Sleep(sessionEviction + time.Second)
	s.wantIdle(t, "after a long wait", 0)
	producer.produceOne("t", 3)
	wantRecordAtOnce(t, read, 3)

	read = c.begin(5000, map[int32]int64{3: 1})
	s.wantIdle(t, "used again", size-1)
	s.openSession(t, "larger")
	s.wantIdle(t, "evicted", size+1)
	producer.produceOne("t", 4)
	wantRecordAtOnce(t, read, 4)
	s.wantIdle(t, "after the last response", size+1)
}

// A request that is still waiting on another connection does not take the wake-up of the next one.
func TestOverlappingFetchesOfASession(t *testing.T) { virtual(t, testOverlappingFetchesOfASession) }

func testOverlappingFetchesOfASession(t *testing.T) {
	s := newStack(t, Limits{})
	s.topic(t, "t", 2*smallSession)
	c, producer := s.openSession(t, "t"), s.dial(t)
	producer.produceOne("t", 1)
	earlier := c.begin(2000, map[int32]int64{1: 1})
	synctest.Wait()
	c.client = s.dial(t)
	c.begin(0, nil)() // makes partition 1 idle

	read := c.begin(5000, nil)
	synctest.Wait()
	producer.produceOne("t", 2)
	wantRecordAtOnce(t, read, 2)

	read = c.begin(5000, map[int32]int64{2: 1})
	earlier() // makes partition 1 active
	producer.produceOne("t", 1)
	wantRecordAtOnce(t, read, 1)
}

// The log start of a tiered partition moves with its head alone, while nothing happens to its log.
func TestIdlePartitionFollowsItsHead(t *testing.T) { virtual(t, testIdlePartitionFollowsItsHead) }

func testIdlePartitionFollowsItsHead(t *testing.T) {
	s := newStack(t, Limits{})
	r := s.fiveRecords(t)
	s.offload(t, r)
	s.topic(t, "other", smallSession)
	c := s.openSession(t, "t", "other")
	s.wantIdle(t, "at the end", smallSession+1)
	change := metadata.HeadChange{TopicID: r.ID().Topic, LeaderEpoch: r.LeaderEpoch(), LogStart: 2, StartOnly: true}
	outcomes, err := s.deps.Controller.Store.CommitHeads(t.Context(), 1, []metadata.HeadChange{change})
	if err := errors.Join(append(outcomes, err)...); err != nil {
		t.Fatal(err)
	}
	if parts := c.begin(0, nil)(); len(parts) != 1 || parts[0].LogStartOffset != 2 {
		t.Errorf("after the start has moved: %+v", parts)
	}
	for _, offsets := range []map[int32]int64{{0: 2}, nil} { // each fetch asks the store again
		if parts := c.begin(0, offsets)(); len(parts) != 1 || parts[0].ErrorCode != kerr.KafkaStorageError.Code {
			t.Errorf("at an offset in the missing store: %+v", parts)
		}
	}
}

// The log keeps naming a consumer that an audit would deny, even if it gets no records.
func TestAuditedPartitionsStayActive(t *testing.T) { virtual(t, testAuditedPartitionsStayActive) }

func testAuditedPartitionsStayActive(t *testing.T) {
	settings := secured("User:admin")
	settings[config.AuthorizerAudit] = "true"
	s := newStackWith(t, Limits{}, settings)
	s.topic(t, "t", 2*smallSession)
	s.topic(t, "allowed", 3)
	s.allow(t, metadata.Anonymous, metadata.OpRead, metadata.ACLTopic, "allowed")
	s.openSession(t, "t", "allowed")
	s.wantIdle(t, "with one allowed topic", 3)
}

// A partition that changes between a fetch's last look and the start of its watch stays active.
func TestChangeBeforeTheWatchStarts(t *testing.T) { virtual(t, testChangeBeforeTheWatchStarts) }

func testChangeBeforeTheWatchStarts(t *testing.T) {
	s := newStack(t, Limits{})
	s.topic(t, "t", 2*smallSession)
	c, producer := s.openSession(t, "t"), s.dial(t)
	for n := range int32(2) {
		producer.produceOne("t", n)
	}
	// With the memory taken, the fetch stops between its look and its response.
	synctest.Wait()
	if !s.fetchBudget.try(s.limits.FetchBytes) {
		t.Fatal("the memory is in use")
	}
	read := c.begin(0, map[int32]int64{0: 1})
	synctest.Wait()
	r, done := s.replica("t", 0), make(chan error, 1)
	err := r.AppendInternal(records(1, 100), r.LeaderEpoch(), func(err error) { done <- err })
	if err != nil || <-done != nil {
		t.Fatal("cannot append: ", err)
	}
	s.fetchBudget.give(s.limits.FetchBytes)
	for _, p := range read() {
		if p.HighWatermark != 1 {
			t.Fatalf("the fetch has looked after the append: %+v", p)
		}
	}
	wantRecordAtOnce(t, c.begin(5000, map[int32]int64{1: 1}), 0)
}

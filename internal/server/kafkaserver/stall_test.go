package kafkaserver

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"net"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/server/transport"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// soon is how long a client may wait for memory that is held by clients without progress: much shorter than all time limits of a
// connection.
const soon = 6 * time.Second

// askSoon is like ask, but fails after soon in virtual time.
func (c *client) askSoon(version int16, req kmsg.Request) kmsg.Response {
	c.t.Helper()
	began := time.Now()
	resp := c.ask(version, req)
	if took := time.Since(began); took > timeLimit(c.t, soon) {
		c.t.Errorf("%s took %v", kmsg.NameForKey(req.Key()), took)
	}
	return resp
}

// stalledReader sends requests, as many of them as the server accepts, and does not read the responses. Its socket buffer is small.
func (s *stack) stalledReader(t *testing.T, version int16, reqs ...kmsg.Request) *client {
	t.Helper()
	c := s.dial(t)
	if socket, ok := c.c.(*net.TCPConn); ok {
		if err := socket.SetReadBuffer(64 << 10); err != nil {
			t.Fatal(err)
		}
	}
	_ = c.c.SetWriteDeadline(time.Now().Add(200 * time.Millisecond))
	for _, r := range reqs {
		_, _ = c.c.Write(c.frame(version, r)) // the server does not read while a large response is unsent
	}
	return c
}

// Producers that stop in the middle of a request hold memory only until another client needs it, whether they have sent a small part of a
// large request or most of a small one.
func TestStalledProducersYieldMemory(t *testing.T) {
	for _, size := range []int{40_000, 900_000, 3_000_000} {
		t.Run(fmt.Sprint(size), func(t *testing.T) {
			virtualAndSockets(t, func(t *testing.T) {
				s := newStack(t, Limits{ChunkBytes: 2 << 20, FrameBytes: 16 << 20, LargeFrameBytes: 16 << 20})
				s.topic(t, "t", 1)
				other := s.dial(t)
				other.ask(3, apiVersionsRequest())
				for range 40 {
					c := s.dial(t)
					frame := c.frame(9, produceRequest("t", -1, map[int32][]byte{0: records(1, size)}))
					_ = c.c.SetWriteDeadline(time.Now().Add(20 * time.Millisecond))
					_, _ = c.c.Write(frame[:len(frame)*9/10]) // the server may not accept all of it now
				}
				for range 5 {
					req := produceRequest("t", -1, map[int32][]byte{0: records(1, 900_000)})
					p := other.askSoon(9, req).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
					if p.ErrorCode != 0 {
						t.Fatal(kerr.ErrorForCode(p.ErrorCode))
					}
				}
			})
		})
	}
}

// Consumers that do not read hold no memory for their responses. Other clients are served, and the stalled ones get all data when they
// resume reading.
func TestStalledConsumersKeepNobodyWaiting(t *testing.T) {
	virtualAndSockets(t, testStalledConsumersKeepNobodyWaiting)
}

func testStalledConsumersKeepNobodyWaiting(t *testing.T) {
	s := newStack(t, Limits{FetchBytes: 3 * streamBuffer})
	s.topic(t, "t", 2)
	for range 10 {
		s.fill(t, "t", 0, 900_000, 300, 40_000)
	}
	s.fill(t, "t", 1, 2<<20, 2<<20, 100)
	req := fetchRequest("t", 0, map[int32]int64{0: 0, 1: 0})
	var stalled []*client
	for range 12 {
		stalled = append(stalled, s.stalledReader(t, 12, req))
	}
	other := s.dial(t)
	for range 5 {
		for _, p := range other.askSoon(12, fetchRequest("t", 0, map[int32]int64{0: 0})).(*kmsg.FetchResponse).Topics[0].Partitions {
			if len(p.RecordBatches) == 0 {
				t.Fatal("no records")
			}
		}
	}
	for _, c := range stalled {
		resp, _ := c.answer(12, req, c.corr)
		for _, p := range resp.(*kmsg.FetchResponse).Topics[0].Partitions {
			if !bytes.Equal(p.RecordBatches, s.log(t, "t", p.Partition)) {
				t.Fatalf("partition %d: %d bytes, not those of the log", p.Partition, len(p.RecordBatches))
			}
		}
	}
	s.noFetchMemory(t)
}

// The kernel accepts only a small part of a response for a client that does not read. Filling large socket buffers for hundreds of such
// clients would keep the server from its other clients for seconds.
func TestStalledConsumersFillNoSocketBuffers(t *testing.T) {
	if !transport.ReportsUnacked {
		t.Skip("the socket's buffer cannot be limited on this system")
	}
	s := newStack(t, Limits{})
	s.topic(t, "t", 1)
	for range 8 {
		s.fill(t, "t", 0, 900_000)
	}
	const stalled = 4
	for range stalled {
		s.stalledReader(t, 12, fetchRequest("t", 0, map[int32]int64{0: 0}))
	}
	blocked := func() (n int) {
		for _, c := range s.connections(nil) {
			if since := c.out.blocked.Load(); since != 0 && time.Now().UnixNano()-since > int64(300*time.Millisecond) {
				n++
			}
		}
		return n
	}
	poll.Until(t, hangGuard, "blocked responses", func() error {
		if blocked() < stalled {
			return fmt.Errorf("%d of %d responses wait for their clients", blocked(), stalled)
		}
		return nil
	})
	if n := s.Stats().BytesOut / stalled; n > 2*transport.UnsentBytes {
		t.Errorf("%d bytes written to a client that does not read", n)
	}
}

// Unread responses of all APIs are charged to a common budget. When it is exceeded, their connections are closed.
func TestUnreadAnswersAreBounded(t *testing.T) { virtual(t, testUnreadAnswersAreBounded) }

func testUnreadAnswersAreBounded(t *testing.T) {
	const budget = 8 << 20
	s := newStack(t, Limits{FetchBytes: budget})
	req := kmsg.NewPtrMetadataRequest()
	for i := range 6_000 {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: kmsg.StringPtr(fmt.Sprintf("%0150d", i))})
	}
	const stalled = 8
	for range stalled {
		s.stalledReader(t, 12, req, req, req, req, req, req, req)
	}
	other := s.dial(t)
	for range 5 {
		if n := len(other.askSoon(12, req).(*kmsg.MetadataResponse).Topics); n != len(req.Topics) {
			t.Fatalf("%d of %d topics", n, len(req.Topics))
		}
	}
	poll.Until(t, soon, "the budget", func() error {
		if s.Stats().FetchBytes > budget {
			return fmt.Errorf("%d bytes held, budget %d", s.Stats().FetchBytes, budget)
		}
		return nil
	})
	if n := s.Stats().Connections; n > stalled {
		t.Errorf("none of %d clients that do not read was cut off", stalled)
	}
}

// A response is sent however long it takes, as long as the client reads some of it from time to time.
func TestSlowReaderGetsItsResponse(t *testing.T) {
	s := newStack(t, Limits{IdleTimeout: 1500 * time.Millisecond})
	s.topic(t, "t", 1)
	for range 8 {
		s.fill(t, "t", 0, 900_000)
	}
	req := fetchRequest("t", 0, map[int32]int64{0: 0})
	c := s.stalledReader(t, 12, req)
	var got []byte
	chunk := make([]byte, 32<<10)
	for began := time.Now(); time.Since(began) < 5*time.Second; time.Sleep(250 * time.Millisecond) {
		n, err := c.c.Read(chunk)
		if err != nil {
			t.Fatalf("after %v and %d bytes: %v", time.Since(began), len(got), err)
		}
		got = append(got, chunk[:n]...)
	}
	_ = c.c.SetReadDeadline(time.Now().Add(hangGuard))
	size := 4 + int(got[0])<<24 + int(got[1])<<16 + int(got[2])<<8 + int(got[3])
	rest := make([]byte, size-len(got))
	if _, err := io.ReadFull(c.c, rest); err != nil {
		t.Fatal(err)
	}
	if log := s.log(t, "t", 0); !bytes.Contains(append(got, rest...), log) {
		t.Error("not the log's bytes")
	}
}

// Shutdown does not wait for a client that does not read, whether its response is streamed, built in memory, or queued behind another one.
func TestShutdownInterruptsWrites(t *testing.T) {
	s := newStack(t, Limits{})
	s.topic(t, "t", 2)
	for range 12 {
		s.fill(t, "t", 0, 900_000)
	}
	streamed := fetchRequest("t", 0, map[int32]int64{0: 0})
	small := fetchRequest("t", 0, map[int32]int64{0: 0})
	small.MaxBytes = 900_000
	s.stalledReader(t, 12, streamed, streamed)
	s.stalledReader(t, 12, small, small, small, small, small, small, small, small)
	open := s.disk.shut()
	defer open()
	behind := s.dial(t)
	behind.send(behind.frame(9, produceRequest("t", -1, map[int32][]byte{1: records(1, 1)})))
	behind.send(behind.frame(12, streamed))
	time.Sleep(300 * time.Millisecond)
	ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
	defer cancel()
	if err := s.Shutdown(ctx); err != nil {
		t.Error(err)
	}
}

// Requests of all APIs may be as large as socket.request.max.bytes, because some tools name all topics in one request.
func TestLargeRequestsOfAnyKind(t *testing.T) {
	s := newStack(t, Limits{})
	names := make([]string, 40_000)
	for i := range names {
		names[i] = fmt.Sprintf("%0150d", i)
	}
	metadata := kmsg.NewPtrMetadataRequest()
	configs := kmsg.NewPtrDescribeConfigsRequest()
	partitions := kmsg.NewPtrDescribeTopicPartitionsRequest()
	for _, n := range names {
		metadata.Topics = append(metadata.Topics, kmsg.MetadataRequestTopic{Topic: &n})
		configs.Resources = append(configs.Resources,
			kmsg.DescribeConfigsRequestResource{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: n})
		partitions.Topics = append(partitions.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: n})
	}
	partitions.ResponsePartitionLimit = 2000
	c := s.dial(t)
	if n := len(c.ask(12, metadata).(*kmsg.MetadataResponse).Topics); n != len(names) {
		t.Errorf("Metadata answers for %d of %d topics", n, len(names))
	}
	if n := len(c.ask(4, configs).(*kmsg.DescribeConfigsResponse).Resources); n != len(names) {
		t.Errorf("DescribeConfigs answers for %d of %d topics", n, len(names))
	}
	if n := len(c.ask(0, partitions).(*kmsg.DescribeTopicPartitionsResponse).Topics); n == 0 {
		t.Error("DescribeTopicPartitions answers for no topic")
	}
}

// Members that wait in JoinGroup hold no read buffers.
func TestWaitingMembersHoldNoFrames(t *testing.T) { virtual(t, testWaitingMembersHoldNoFrames) }

func testWaitingMembersHoldNoFrames(t *testing.T) {
	s := newStack(t, Limits{ChunkBytes: 4 * readChunkBytes})
	s.startGroups(t)
	join := joinOf("g", "")
	join.Protocols[0].Metadata = make([]byte, 20_000)
	if code := s.dial(t).ask(3, join).(*kmsg.JoinGroupResponse).ErrorCode; code != 0 {
		t.Fatal(kerr.ErrorForCode(code))
	}
	for range 12 { // the first member does not rejoin, so they wait for its rebalance timeout
		c := s.dial(t)
		c.send(c.frame(3, join))
	}
	time.Sleep(100 * time.Millisecond)
	s.dial(t).askSoon(3, apiVersionsRequest())
	// A buffer is released only after the response is written. The members wait much longer than soon.
	poll.Until(t, soon, "the release of frames", func() error {
		if s.Stats().FrameBytes != 0 {
			return fmt.Errorf("%d bytes of frames held by members that wait", s.Stats().FrameBytes)
		}
		return nil
	})
}

package kafkaserver

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// sendAside sends requests without waiting for the server to read them.
func (c *client) sendAside(requests ...*kmsg.ProduceRequest) {
	var frames []byte
	for _, req := range requests {
		frames = append(frames, c.frame(9, req)...)
	}
	go func() { _, _ = c.c.Write(frames) }() // it ends with the connection
}

func produceOf(topic string, acks int16, size int) *kmsg.ProduceRequest {
	return produceRequest(topic, acks, map[int32][]byte{0: records(1, size)})
}

func wantProduced(t *testing.T, what string, resp kmsg.Response, want ...*kerr.Error) {
	t.Helper()
	var codes []int16
	for _, topic := range resp.(*kmsg.ProduceResponse).Topics {
		for _, p := range topic.Partitions {
			codes = append(codes, p.ErrorCode)
		}
	}
	if len(codes) != len(want) {
		t.Fatalf("%s: %d partitions, want %d", what, len(codes), len(want))
	}
	for i, code := range codes {
		if got := kerr.TypedErrorForCode(code); got != want[i] {
			t.Errorf("%s: partition %d has %v, want %v", what, i, got, want[i])
		}
	}
}

// The disk completes nothing, so everything that is admitted is ahead of the light record.
func TestHeavyWritersQueueLittleAheadOfALightOne(t *testing.T) {
	for _, tt := range []struct {
		connections, requests, size int
		acks                        int16
	}{{1, 20, 200 << 10, -1}, {40, 4, 200 << 10, 1}, {40, 4, 200 << 10, 0}, {200, 1, 100 << 10, -1}} {
		t.Run(fmt.Sprintf("%+v", tt), func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				s := newStack(t, Limits{})
				s.topic(t, "bulk", 1)
				s.topic(t, "light", 1)
				light, req := s.dial(t), produceOf("light", -1, 100)
				light.ask(9, produceOf("light", -1, 1<<20-1000)) // so that the WAL has prepared its file
				synctest.Wait()
				open, bulk := s.disk.shut(), produceOf("bulk", tt.acks, tt.size)
				for range tt.connections {
					s.dial(t).sendAside(slices.Repeat([]*kmsg.ProduceRequest{bulk}, tt.requests)...)
					synctest.Wait()
				}
				light.send(light.frame(9, req))
				synctest.Wait()
				pending, appended := s.deps.Store.Usage().Pending, s.replica("light", 0).End()
				open()
				if appended != 2 || pending > 1<<20 {
					t.Errorf("the light topic has %d records, and %d KiB wait for the disk", appended, pending>>10)
				}
				resp, _ := light.answer(9, req, light.corr)
				wantProduced(t, "the light record", resp, nil)
				time.Sleep(time.Second)
				if end := s.replica("bulk", 0).End(); end != int64(tt.connections*tt.requests) {
					t.Errorf("the heavy writers have appended %d records", end)
				}
			})
		})
	}
}

// fillWindow stops the disk, and writes a batch that leaves no room for other heavy writers.
func (s *stack) fillWindow(t *testing.T) (open func()) {
	s.topic(t, "first", 1)
	synctest.Wait() // for the WAL's filler: an append that waited for it would hold its log's mutex
	open = s.disk.shut()
	s.dial(t).sendAside(produceOf("first", 1, 300<<10))
	synctest.Wait()
	return open
}

func TestWaitForATurnEndsWithTheRequest(t *testing.T) {
	virtual(t, func(t *testing.T) {
		s := newStack(t, Limits{IdleTimeout: 2 * time.Second})
		s.topic(t, "t", 3)
		defer s.fillWindow(t)()
		batch := records(1, 200<<10)
		req := produceRequest("t", -1, map[int32][]byte{0: batch, 1: batch, 2: batch})
		req.TimeoutMillis = 4000
		c := s.dial(t)
		var resp kmsg.Response
		if took := elapsed(func() { resp = c.ask(9, req) }); took != 4*time.Second {
			t.Errorf("the response takes %v", took)
		}
		wantProduced(t, "after the timeout", resp, kerr.RequestTimedOut, kerr.RequestTimedOut, kerr.RequestTimedOut)
		if end := s.replica("t", 0).End(); end != 0 {
			t.Errorf("%d records were appended", end)
		}
		if stats := s.deps.Replicas.Admission(); stats.Waited != 4*time.Second || stats.Waits != 3 || stats.Waiting != 0 {
			t.Errorf("%+v", stats)
		}
		c.introduce("chronik-test") // the wait did not count as idleness
		if all := c.listClients("").Clients; len(all) != 1 || all[0].WaitedMs != 4000 || all[0].ThrottledMs != 0 {
			t.Errorf("%+v", all)
		}
	})
}

// With acks=0, a client may hang up as soon as it has sent its records.
func TestWaitingRecordsOutliveTheirClient(t *testing.T) {
	virtual(t, func(t *testing.T) {
		s := newStack(t, Limits{})
		s.topic(t, "t", 1)
		open := s.fillWindow(t)
		c := s.dial(t)
		c.send(c.frame(9, produceOf("t", 0, 200<<10)))
		_ = c.c.Close()
		time.Sleep(time.Minute)
		open()
		time.Sleep(time.Second)
		if end := s.replica("t", 0).End(); end != 1 {
			t.Errorf("%d records were appended", end)
		}
	})
}

func TestWaitingWritersLeaveBuffersForSmallRequests(t *testing.T) {
	virtual(t, func(t *testing.T) {
		s := newStack(t, Limits{ChunkBytes: 4 * readChunkBytes})
		s.topic(t, "t", 1)
		defer s.fillWindow(t)()
		for range 40 {
			s.dial(t).sendAside(produceOf("t", 1, 50<<10))
			synctest.Wait()
		}
		if waiting := s.deps.Replicas.Admission().Waiting; waiting < 20 {
			t.Errorf("%d connections wait for their turn", waiting)
		}
		if took := elapsed(func() { s.dial(t).ask(3, apiVersionsRequest()) }); took > 0 {
			t.Errorf("a small request waits %v", took)
		}
	})
}

// The followers of a trio take no pushes, so nothing of the topic is committed.
func TestRequestWaitsOnceForPartitionsThatAreNotCommitted(t *testing.T) {
	for name, tt := range map[string]struct {
		isr  []int32
		wait time.Duration
	}{
		"a follower lags":     {[]int32{1, 2}, roomPatience},
		"a replica is absent": {[]int32{1}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			virtual(t, func(t *testing.T) {
				tr := newTrio(t)
				state := metadata.PartitionState{Replicas: []int32{1, 2}, ISR: tt.isr, Leader: 1}
				tr.propose(&metadata.TopicCreated{Name: "logs", TopicID: uuid.New(), TimestampMs: 1,
					Partitions: []metadata.PartitionState{state, state, state},
					Configs:    map[string]string{"min.insync.replicas": "2"}})
				tr.topicOn("audit", 1)
				c, batch := tr.dial(1), records(1, 680<<10)
				req := produceRequest("logs", 1, map[int32][]byte{0: batch, 1: batch, 2: batch})
				for range 2 { // up to the node's limit of 4 MiB
					wantProduced(t, "below the limit", c.ask(9, req), nil, nil, nil)
				}
				req.Topics = append(req.Topics, produceOf("audit", 1, 100).Topics...)
				var resp kmsg.Response
				if took := elapsed(func() { resp = c.ask(9, req) }); took != tt.wait {
					t.Errorf("the response takes %v, want %v", took, tt.wait)
				}
				wantProduced(t, "at the limit", resp, kerr.NotEnoughReplicas, kerr.NotEnoughReplicas, kerr.NotEnoughReplicas, nil)
			})
		})
	}
}

// The partition does not know the producer, so it would accept any sequence number.
func TestBatchDoesNotOvertakeOneThatTimedOut(t *testing.T) {
	virtual(t, func(t *testing.T) {
		s := newStack(t, Limits{})
		s.topic(t, "t", 1)
		open := s.fillWindow(t)
		var requests []*kmsg.ProduceRequest
		for sequence, size := range []int{200 << 10, 100} {
			batch := records(1, size)
			binary.BigEndian.PutUint64(batch[43:], 7) // producer ID
			binary.BigEndian.PutUint16(batch[51:], 0) // its epoch
			binary.BigEndian.PutUint32(batch[53:], uint32(sequence))
			binary.BigEndian.PutUint32(batch[17:], crc32.Checksum(batch[21:], crc32.MakeTable(crc32.Castagnoli)))
			req := produceRequest("t", -1, map[int32][]byte{0: batch})
			req.TimeoutMillis = 2000
			requests = append(requests, req)
		}
		c := s.dial(t)
		c.sendAside(requests...)
		resp, _ := c.answer(9, requests[0], 1)
		wantProduced(t, "the first batch", resp, kerr.RequestTimedOut)
		open()
		c.closed(time.Minute)
		if end := s.replica("t", 0).End(); end != 0 {
			t.Errorf("%d records were appended", end)
		}
	})
}

// Another batch may hold that memory while it waits for its turn.
func TestWaitForConversionHoldsNoTurn(t *testing.T) {
	virtual(t, func(t *testing.T) {
		s := newStack(t, Limits{})
		if err := s.deps.Controller.FinalizeVersion(t.Context(), metadata.EffectiveSettingsVersion, false); err != nil {
			t.Fatal(err)
		}
		s.topic(t, "plain", 1)
		converted := controller.NewTopic{Name: "converted", Partitions: 1, ReplicationFactor: 1,
			Configs: []controller.ConfigValue{{Name: "compression.type", Value: new("lz4")}}}
		if res, err := s.deps.Controller.CreateTopics(t.Context(), []controller.NewTopic{converted}, false); err != nil || res[0].Err != nil {
			t.Fatal(err, res)
		}
		results := s.recompressor.results
		results.force(results.limit)
		defer results.give(results.limit)
		s.dial(t).sendAside(produceOf("converted", 1, 500<<10))
		synctest.Wait()
		if !results.contended() {
			t.Fatal("the batch is not being converted")
		}
		wantProduced(t, "another heavy writer", s.dial(t).ask(9, produceOf("plain", 1, 500<<10)), nil)
	})
}

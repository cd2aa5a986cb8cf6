package kafkaserver

import (
	"encoding/binary"
	"hash/crc32"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A leader whose leadership is not confirmed returns no answers that would reset a client's offset, but serves records. Once it is
// confirmed, the delayed answers are sent.
func TestUnconfirmedLeader(t *testing.T) { virtual(t, testUnconfirmedLeader) }

func testUnconfirmedLeader(t *testing.T) {
	tr := newTrio(t)
	tr.topicOn("t", 1)
	l := tr.nodes[0]
	l.put("t", 0, 1)
	tr.setLeader("t", 1, 1) // epoch 1, from offset 5
	l.put("t", 1, 1)
	l.replica("t", 0).Log().SetHighWatermark(10)
	fetch := func(version int16, offset int64, lastEpoch, maxWait int32) kmsg.FetchResponseTopicPartition {
		req := l.fetchAt(version, "t", offset, func(p *kmsg.FetchRequestTopicPartition) { p.LastFetchedEpoch = lastEpoch })
		req.MaxWaitMillis = maxWait
		return l.dial(t).ask(version, req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
	}
	const diverged = 1000 // in place of an error code
	outOfOrder := records(1, 10)
	binary.BigEndian.PutUint64(outOfOrder[43:], 7) // producer ID
	binary.BigEndian.PutUint16(outOfOrder[51:], 0)
	binary.BigEndian.PutUint32(outOfOrder[53:], 0)
	sequence := func(n uint32) *kmsg.ProduceRequest {
		binary.BigEndian.PutUint32(outOfOrder[53:], n)
		binary.BigEndian.PutUint32(outOfOrder[17:], crc32.Checksum(outOfOrder[21:], crc32.MakeTable(crc32.Castagnoli)))
		return produceRequest("t", 1, map[int32][]byte{0: outOfOrder})
	}
	produce := func(n uint32) int16 {
		return l.dial(t).ask(9, sequence(n)).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode
	}
	if e := produce(0); e != 0 {
		t.Fatalf("first batch of an idempotent producer: %s", code(e))
	}
	questions := []struct {
		name string
		held bool // until a confirmation
		ask  func() int16
		want int16
	}{
		{"fetch beyond the end", true, func() int16 { return fetch(12, 99, -1, 30_000).ErrorCode }, kerr.OffsetOutOfRange.Code},
		{"fetch off the history", true, func() int16 {
			if p := fetch(12, 7, 0, 900); p.DivergingEpoch.EndOffset != 5 {
				return p.ErrorCode
			}
			return diverged
		}, diverged},
		{"latest offset", true, func() int16 { return l.listAt(7, latestOffset, -1).ErrorCode }, 0},
		{"earliest offset", true, func() int16 { return l.listAt(7, earliestOffset, -1).ErrorCode }, 0},
		{"offset by time", true, func() int16 { return l.listAt(7, 1, -1).ErrorCode }, 0},
		{"end of an epoch", true, func() int16 {
			req := kmsg.NewPtrOffsetForLeaderEpochRequest()
			p := kmsg.NewOffsetForLeaderEpochRequestTopicPartition()
			p.CurrentLeaderEpoch, p.LeaderEpoch = -1, 7
			req.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{p}}}
			return l.dial(t).ask(4, req).(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0].ErrorCode
		}, 0},
		{"producers", true, func() int16 {
			req := kmsg.NewPtrDescribeProducersRequest()
			req.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: "t", Partitions: []int32{0}}}
			return l.dial(t).ask(0, req).(*kmsg.DescribeProducersResponse).Topics[0].Partitions[0].ErrorCode
		}, 0},
		{"a batch out of order", false, func() int16 { return produce(9) }, kerr.OutOfOrderSequenceNumber.Code},
		{"delete beyond the high watermark", false, func() int16 {
			req := kmsg.NewPtrDeleteRecordsRequest()
			req.TimeoutMillis = 1000
			req.Topics = []kmsg.DeleteRecordsRequestTopic{{Topic: "t", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 99}}}}
			return l.dial(t).ask(2, req).(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0].ErrorCode
		}, kerr.OffsetOutOfRange.Code},
	}
	// all asks the questions concurrently. It calls meanwhile, if not nil, once those that are not held have their answers.
	all := func(when string, meanwhile func(), want func(i int) int16) (took []time.Duration) {
		took = make([]time.Duration, len(questions))
		var held, prompt sync.WaitGroup
		for i, q := range questions {
			wg := &prompt
			if q.held {
				wg = &held
			}
			wg.Go(func() {
				began := time.Now()
				if e := q.ask(); e != want(i) {
					t.Errorf("%s, %s: %s, want %s", q.name, when, code(e), code(want(i)))
				}
				took[i] = time.Since(began)
			})
		}
		prompt.Wait()
		if meanwhile != nil {
			meanwhile()
		}
		held.Wait()
		return took
	}
	all("confirmed", nil, func(i int) int16 { return questions[i].want })
	l.unconfirmed.Store(true)
	for i, took := range all("not confirmed", nil, func(int) int16 { return kerr.NotLeaderForPartition.Code }) {
		if questions[i].held && (took < confirmWait/2 || took > 10*confirmWait) {
			t.Errorf("%s, not confirmed: answered after %v; clients must neither ask in a tight loop nor wait for long", questions[i].name, took)
		}
	}
	confirm := func() {
		time.Sleep(50 * time.Millisecond)
		l.unconfirmed.Store(false)
	}
	all("confirmed a little later", confirm, func(i int) int16 {
		if !questions[i].held {
			return kerr.NotLeaderForPartition.Code
		}
		return questions[i].want
	})
	l.unconfirmed.Store(true)
	if p := fetch(12, 5, 0, 0); p.ErrorCode != 0 || p.HighWatermark != 11 || len(p.RecordBatches) == 0 {
		t.Errorf("fetch of a record: %s, high watermark %d, %d bytes", code(p.ErrorCode), p.HighWatermark, len(p.RecordBatches))
	}
	if p := fetch(12, 11, 1, 0); p.ErrorCode != 0 {
		t.Errorf("fetch at the end: %s", code(p.ErrorCode))
	}
	req := l.fetchAt(16, "t", 99, nil)
	if e, h := tr.hintOf(l.dial(t).ask(16, req)); e != kerr.NotLeaderForPartition.Code || h != noHint {
		t.Errorf("it names %+v as leader, with %s", h, code(e))
	}
}

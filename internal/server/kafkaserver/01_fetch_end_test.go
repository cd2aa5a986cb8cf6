package kafkaserver

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// unsureLeader returns the new leader of topic t, which has ten records and knows that five of them are committed.
func unsureLeader(t *testing.T) (*trio, *trioNode) {
	tr := newTrio(t)
	tr.topicOn("t", 1, 2)
	l := tr.nodes[1]
	l.put("t", 0, 2)
	l.replica("t", 0).Log().SetHighWatermark(5)
	tr.setLeader("t", 2, 1, 2)
	return tr, l
}

func TestFetchReportsNoEarlierEnd(t *testing.T) { virtual(t, testFetchReportsNoEarlierEnd) }

func testFetchReportsNoEarlierEnd(t *testing.T) {
	tr, l := unsureLeader(t)
	c := l.dial(t)
	for _, tt := range []struct {
		version int16
		offset  int64
		code    int16
	}{{12, 0, 0}, {10, 0, 0}, {11, 5, kerr.OffsetNotAvailable.Code}, {18, 10, kerr.OffsetNotAvailable.Code}, {10, 5, kerr.NotLeaderForPartition.Code}} {
		for isolation := range int8(2) {
			req := l.fetchAt(tt.version, "t", tt.offset, nil)
			req.MaxWaitMillis, req.IsolationLevel = 500, isolation
			began := time.Now()
			p := c.ask(tt.version, req).(*kmsg.FetchResponse).Topics[0].Partitions[0]
			failed, waited := tt.code != 0, time.Since(began) >= 500*time.Millisecond
			if p.ErrorCode != tt.code || waited != failed || (len(p.RecordBatches) == 0) != failed || (p.HighWatermark < 0) != failed {
				t.Errorf("%+v: %s after %s, %d bytes, high watermark %d", tt, code(p.ErrorCode), time.Since(began), len(p.RecordBatches), p.HighWatermark)
			}
		}
	}

	req := l.fetchAt(12, "t", 5, nil)
	req.MaxWaitMillis = 30_000
	c.send(c.frame(12, req))
	time.Sleep(50 * time.Millisecond)
	began := time.Now()
	tr.setLeader("t", 2, 2) // it commits alone
	resp, _ := c.answer(12, req, c.corr)
	if p := resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]; p.ErrorCode != 0 || p.HighWatermark != 10 || len(p.RecordBatches) == 0 || time.Since(began) > 10*time.Second {
		t.Errorf("when the end is known: %s after %s, high watermark %d", code(p.ErrorCode), time.Since(began), p.HighWatermark)
	}
}

// In a session, a partition whose end is not known neither delays the others nor fails with them.
func TestSessionWithAnUnknownEnd(t *testing.T) { virtual(t, testSessionWithAnUnknownEnd) }

func testSessionWithAnUnknownEnd(t *testing.T) {
	tr, l := unsureLeader(t)
	tr.topicOn("other", 2)
	c := l.dial(t)
	req := l.fetchAt(12, "t", 5, nil)
	req.Topics, req.SessionEpoch = append(req.Topics, l.fetchAt(12, "other", 0, nil).Topics...), 0
	first := c.ask(12, req).(*kmsg.FetchResponse)
	if len(first.Topics) != 2 || first.Topics[0].Partitions[0].ErrorCode != kerr.OffsetNotAvailable.Code {
		t.Fatalf("the full response: %+v", first)
	}
	epoch := int32(0)
	next := func(topic string) kmsg.FetchResponseTopicPartition {
		t.Helper()
		epoch++
		q := kmsg.NewPtrFetchRequest()
		q.SessionID, q.SessionEpoch, q.MinBytes, q.MaxBytes, q.MaxWaitMillis = first.SessionID, epoch, 1, 1<<20, 500
		if epoch == 3 {
			q.Topics = l.fetchAt(12, "other", 5, nil).Topics
		}
		resp := c.ask(12, q).(*kmsg.FetchResponse)
		if len(resp.Topics) != 1 || resp.Topics[0].Topic != topic {
			t.Fatalf("response %d is not only about %s: %+v", epoch, topic, resp)
		}
		return resp.Topics[0].Partitions[0]
	}
	if p := next("t"); p.ErrorCode != kerr.OffsetNotAvailable.Code {
		t.Errorf("after the wait: %s", code(p.ErrorCode))
	}
	c.ask(9, produceRequest("other", -1, map[int32][]byte{0: records(5, 100)}))
	if p := next("other"); len(p.RecordBatches) == 0 {
		t.Errorf("the other partition: %+v", p)
	}
	tr.setLeader("t", 2, 2)
	if p := next("t"); p.ErrorCode != 0 || p.HighWatermark != 10 {
		t.Errorf("when the end is known: %+v", p)
	}
}

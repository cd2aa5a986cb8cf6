package kafkaserver

import (
	"math"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	sourceEpoch = 4
	firstEpoch  = sourceEpoch + metadata.MirrorEpochGap
)

var mirrorTopicID = uuid.UUID{7}

// mirrorOn creates the mirror topic "m" with one partition. The first replica leads.
func (tr *trio) mirrorOn(replicas ...int32) {
	tr.t.Helper()
	origin := &metadata.MirrorOrigin{MirrorID: uuid.UUID{9}, MirrorName: "old", SourceName: "m"}
	tr.propose(&metadata.MirrorCreated{Mirror: metadata.Mirror{Name: "old", ID: origin.MirrorID, Bootstrap: []string{"old:9092"}}},
		&metadata.TopicCreated{Name: "m", TopicID: mirrorTopicID, TimestampMs: 1, Mirror: origin, Configs: map[string]string{"min.insync.replicas": "1"},
			Partitions: []metadata.PartitionState{{Replicas: replicas, ISR: replicas, Leader: replicas[0], FirstEpoch: firstEpoch}}})
}

// copyAt appends a batch of the source to "m", and waits until it is committed.
func (n *trioNode) copyAt(offset int64, batch []byte) {
	n.trio.t.Helper()
	r := n.replica("m", 0)
	recordbatch.PatchBaseOffset(batch, offset)
	err := r.AppendMirrored(r.LeaderEpoch(), batch)
	if err == nil {
		err = r.AwaitHighWatermark(n.trio.t.Context(), r.LeaderEpoch(), r.End())
	}
	if err != nil {
		n.trio.t.Fatal(err)
	}
}

func (tr *trio) closeMirror() {
	tr.propose(&metadata.MirrorTopicChanged{Name: "m", TopicID: mirrorTopicID, State: metadata.MirrorClosing, Kind: metadata.CutOverPromote, TimestampMs: 1})
}

func (tr *trio) cutOverAt(offset int64) {
	tr.propose(&metadata.PartitionCutOver{Name: "m", TopicID: mirrorTopicID, LeaderEpoch: firstEpoch + 1, Offset: offset, TimestampMs: 1})
}

// X3
func TestMirrorIsReadOnly(t *testing.T) { virtual(t, testMirrorIsReadOnly) }

func testMirrorIsReadOnly(t *testing.T) {
	tr := newTrio(t)
	tr.mirrorOn(1)
	tr.topicOn("t", 1)
	n := tr.nodes[0]
	b := recordbatch.NewBuilder()
	b.SetProducer(0, 0, 0)
	b.SetTransactional()
	b.Append(1, nil, []byte("v"))
	open, err := b.Build(recordbatch.None)
	if err != nil {
		t.Fatal(err)
	}
	n.copyAt(0, open)
	c := n.dial(t)
	produce := func(batch []byte) kmsg.ProduceResponseTopicPartition {
		req := produceRequest("m", -1, map[int32][]byte{0: batch})
		req.TransactionID = new("x")
		return c.ask(12, req).(*kmsg.ProduceResponse).Topics[0].Partitions[0]
	}
	deleteRecords := &kmsg.DeleteRecordsRequest{TimeoutMillis: 1000,
		Topics: []kmsg.DeleteRecordsRequestTopic{{Topic: "m", Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: 1}}}}}
	refused := func(want, inTransaction, others *kerr.Error) {
		t.Helper()
		wantCode(t, "produce", produce(records(1, 1)).ErrorCode, want)
		wantCode(t, "produce in a transaction", produce(open).ErrorCode, want)
		wantCode(t, "delete records", c.ask(2, deleteRecords).(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0].ErrorCode, want)
		add := c.ask(3, &kmsg.AddPartitionsToTxnRequest{TransactionalID: "x", Topics: []kmsg.AddPartitionsToTxnRequestTopic{
			{Topic: "m", Partitions: []int32{0}}, {Topic: "t", Partitions: []int32{0}}}}).(*kmsg.AddPartitionsToTxnResponse)
		wantCode(t, "add to a transaction", add.Topics[0].Partitions[0].ErrorCode, inTransaction)
		wantCode(t, "add another topic with it", add.Topics[1].Partitions[0].ErrorCode, others)
		marked := c.ask(1, &kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{
			{Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "m", Partitions: []int32{0}}}}}})
		wantCode(t, "write a marker", marked.(*kmsg.WriteTxnMarkersResponse).Markers[0].Topics[0].Partitions[0].ErrorCode, want)
		described := c.ask(0, &kmsg.DescribeProducersRequest{Topics: []kmsg.DescribeProducersRequestTopic{{Topic: "m", Partitions: []int32{0}}}})
		if p := described.(*kmsg.DescribeProducersResponse).Topics[0].Partitions[0]; p.ErrorCode != 0 || len(p.ActiveProducers) > 0 {
			t.Errorf("the source's producers are described: %+v", p)
		}
		if r := n.replica("m", 0); r.Start() != 0 || r.End() != 1 {
			t.Fatalf("the log is %d to %d", r.Start(), r.End())
		}
	}
	refused(kerr.PolicyViolation, kerr.PolicyViolation, kerr.OperationNotAttempted)
	if text := produce(records(1, 1)).ErrorMessage; text == nil || !strings.Contains(*text, "mirror old") || !strings.HasSuffix(*text, "mirror promote m") {
		t.Errorf("the message does not help: %v", text)
	}
	tr.closeMirror()
	refused(kerr.NotLeaderForPartition, kerr.ConcurrentTransactions, kerr.ConcurrentTransactions)
	if err := n.replica("m", 0).AppendAbort(firstEpoch+1, partition.Abort{Offset: 1}); err != nil {
		t.Fatal(err)
	}
	tr.cutOverAt(2)
	if p := produce(records(1, 1)); p.ErrorCode != 0 || p.BaseOffset != 2 {
		t.Errorf("after the cut-over: %+v", p)
	}
	wantCode(t, "delete records after the cut-over", c.ask(2, deleteRecords).(*kmsg.DeleteRecordsResponse).Topics[0].Partitions[0].ErrorCode, nil)
}

// X3, X9: a consumer that comes from the source, and is ahead of the copy.
func TestConsumerAheadOfMirror(t *testing.T) { virtual(t, testConsumerAheadOfMirror) }

func testConsumerAheadOfMirror(t *testing.T) {
	tr := newTrio(t)
	tr.mirrorOn(1)
	n := tr.nodes[0]
	n.copyAt(10, records(5, 10))
	c := n.dial(t)
	request := func(offset int64) *kmsg.FetchRequest {
		return n.fetchAt(12, "m", offset, func(p *kmsg.FetchRequestTopicPartition) { p.LastFetchedEpoch = sourceEpoch })
	}
	first := func(resp kmsg.Response) kmsg.FetchResponseTopicPartition {
		return resp.(*kmsg.FetchResponse).Topics[0].Partitions[0]
	}
	wantEnd := func(epoch int32, want int64) {
		t.Helper()
		q := kmsg.OffsetForLeaderEpochRequestTopicPartition{CurrentLeaderEpoch: -1, LeaderEpoch: epoch}
		req := &kmsg.OffsetForLeaderEpochRequest{ReplicaID: -1, Topics: []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "m", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{q}}}}
		if p := c.ask(4, req).(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0]; p.ErrorCode != 0 || p.LeaderEpoch != epoch || p.EndOffset != want {
			t.Errorf("epoch %d: %+v, want the end %d", epoch, p, want)
		}
	}
	wantEnd(0, math.MaxInt64)
	wantEnd(sourceEpoch, math.MaxInt64)
	wantEnd(firstEpoch, 15)
	if got := epochAt(n.replica("m", 0).Log(), 0); got != firstEpoch {
		t.Errorf("the log starts in epoch %d", got)
	}
	waiting := request(20)
	waiting.MaxWaitMillis = 5000
	c.send(c.frame(12, waiting))
	if _, err := c.read(time.Second); err == nil {
		t.Fatal("a fetch beyond the end did not wait")
	}
	n.copyAt(20, records(5, 10))
	if resp, _ := c.answer(12, waiting, c.corr); first(resp).ErrorCode != 0 || recordbatch.CountRecords(first(resp).RecordBatches) != 5 {
		t.Fatalf("when the records have arrived: %+v", first(resp))
	}
	tr.closeMirror()
	tr.cutOverAt(25)
	c.ask(9, produceRequest("m", -1, map[int32][]byte{0: records(10, 1)}))
	wantEnd(sourceEpoch, 25)
	if p := first(c.ask(12, request(25))); p.ErrorCode != 0 || recordbatch.CountRecords(p.RecordBatches) != 10 {
		t.Errorf("at the cut-over offset: %+v", p)
	}
	if p := first(c.ask(12, request(30))); p.DivergingEpoch.EndOffset != 25 || p.DivergingEpoch.Epoch != sourceEpoch || len(p.RecordBatches) > 0 {
		t.Errorf("after records that the copy lacks: %+v", p)
	}
	wantCode(t, "beyond the end after the cut-over", first(c.ask(12, n.fetchAt(12, "m", 99, nil))).ErrorCode, kerr.OffsetOutOfRange)
}

func TestConsumerAheadOfMirrorFollower(t *testing.T) { virtual(t, testConsumerAheadOfMirrorFollower) }

func testConsumerAheadOfMirrorFollower(t *testing.T) {
	tr := newTrio(t)
	tr.mirrorOn(1, 2)
	f := tr.nodes[1]
	req := f.fetchAt(12, "m", 20, func(p *kmsg.FetchRequestTopicPartition) { p.LastFetchedEpoch = sourceEpoch })
	req.MaxWaitMillis = 300
	var p kmsg.FetchResponseTopicPartition
	took := elapsed(func() { p = f.dial(t).ask(12, req).(*kmsg.FetchResponse).Topics[0].Partitions[0] })
	if p.ErrorCode != 0 || p.DivergingEpoch.EndOffset >= 0 || took < 300*time.Millisecond {
		t.Errorf("after %v: %+v", took, p)
	}
}

package node

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
)

// A partition has a hanging transaction and, behind it, one that is in use. WriteTxnMarkers ends only the first (T20).
func TestMarkersOfTools(t *testing.T) {
	n := startNode(t, Options{})
	defer stopNode(t, n)
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	k, err := kgo.NewClient(kgo.SeedBrokers(n.ports.kafka.Addr().String()), kgo.TransactionalID("pay"), kgo.TransactionTimeout(10*time.Minute),
		kgo.AllowAutoTopicCreation(), kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.MetadataMinAge(100*time.Millisecond))
	check(err)
	defer k.Close()
	check(k.BeginTransaction())
	live, err := k.ProduceSync(t.Context(), kgo.StringRecord("live")).First()
	check(err)

	const orphan = 4711 // no coordinator has given out this producer id
	b := recordbatch.NewBuilder()
	b.SetProducer(orphan, 0, 0)
	b.SetTransactional()
	b.Append(time.Now().UnixMilli(), nil, []byte("hanging"))
	batch, err := b.Build(recordbatch.None)
	check(err)
	r, committed := n.replicas.Get(n.meta.Image().Topic("t").ID, 0), make(chan error, 1)
	_, err = r.AppendTransactional(batch, r.LeaderEpoch(), 1, func(err error) { committed <- err })
	check(err)
	check(<-committed)

	mark := func(producer int64, epoch int16, commit bool) error {
		resp, err := (&kmsg.WriteTxnMarkersRequest{Markers: []kmsg.WriteTxnMarkersRequestMarker{{ProducerID: producer, ProducerEpoch: epoch, Committed: commit,
			Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "t", Partitions: []int32{0}}}}}}).RequestWith(t.Context(), k)
		check(err)
		return kerr.ErrorForCode(resp.Markers[0].Topics[0].Partitions[0].ErrorCode)
	}
	for _, commit := range []bool{false, true} {
		if err := mark(live.ProducerID, live.ProducerEpoch, commit); err != kerr.ConcurrentTransactions {
			t.Errorf("a marker for the transaction in use: %v", err)
		}
	}
	check(k.EndTransaction(t.Context(), kgo.TryCommit))
	eventually(t, "consumers wait only for the hanging transaction", time.Second, func() bool { return r.Log().StableOffset() == 1 })
	eventually(t, "all coordinators are loaded", time.Second, func() bool {
		err = mark(orphan, 0, false)
		return err != kerr.CoordinatorNotAvailable
	})
	check(err)
	end := r.Log().End()
	aborted, err := r.Log().Aborted(0, end)
	if stable := r.Log().StableOffset(); stable != end || len(aborted) != 1 || aborted[0].ProducerID != orphan {
		t.Errorf("stable up to %d of %d, aborted %+v: %v", stable, end, aborted, err)
	}
}

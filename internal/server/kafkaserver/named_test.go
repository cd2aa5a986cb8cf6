package kafkaserver

import (
	"fmt"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// produceApart returns a request with one batch per partition, each in its own topic entry.
func produceApart(topic string, partitions ...int32) *kmsg.ProduceRequest {
	req := produceRequest(topic, -1, nil)
	req.Topics = nil
	for _, n := range partitions {
		req.Topics = append(req.Topics, produceRequest(topic, -1, map[int32][]byte{n: records(1, 10)}).Topics...)
	}
	return req
}

// If a Produce request names a topic and a partition twice, the response contains them once, and one batch of each partition is appended.
// This applies to existing and unknown topics, and to few and many partitions.
func TestProduceMergesRepeatedPartitions(t *testing.T) {
	s := newStack(t, Limits{})
	s.topic(t, "t", 30)
	c := s.dial(t)
	var many []int32
	for n := range int32(30) {
		many = append(many, n, 29-n)
	}
	appended := map[int32]int64{}
	for _, tc := range []struct {
		topic      string
		partitions []int32
		want       *kerr.Error
	}{
		{"t", []int32{0, 1}, nil}, {"t", []int32{1, 0, 1}, nil}, {"t", many, nil}, {"never", []int32{0, 1, 0}, kerr.UnknownTopicOrPartition},
		{"never", many, kerr.UnknownTopicOrPartition},
	} {
		apart := produceApart(tc.topic, tc.partitions...)
		together := produceApart(tc.topic, tc.partitions[0])
		for _, other := range apart.Topics[1:] {
			together.Topics[0].Partitions = append(together.Topics[0].Partitions, other.Partitions...)
		}
		distinct := slices.Compact(slices.Sorted(slices.Values(tc.partitions)))
		for what, req := range map[string]*kmsg.ProduceRequest{"apart": apart, "together": together} {
			resp := c.ask(9, req).(*kmsg.ProduceResponse)
			if len(resp.Topics) != 1 || resp.Topics[0].Topic != tc.topic || len(resp.Topics[0].Partitions) != len(distinct) {
				t.Fatalf("%s %v %s: %+v", tc.topic, tc.partitions, what, resp.Topics)
			}
			for _, p := range resp.Topics[0].Partitions {
				wantCode(t, fmt.Sprint(tc.topic, p.Partition), p.ErrorCode, tc.want)
				if tc.want == nil && p.BaseOffset != appended[p.Partition] {
					t.Errorf("%v %s: partition %d at offset %d, want %d", tc.partitions, what, p.Partition, p.BaseOffset, appended[p.Partition])
				}
				appended[p.Partition]++
			}
		}
	}
}

// The response to a rejected request contains the names of its topics. A transactional batch is valid only with a transactional id.
func TestRefusedProduceNamesItsTopics(t *testing.T) {
	s := newStack(t, Limits{})
	s.topic(t, "t", 1)
	req := produceApart("t", 0, 0)
	b := recordbatch.NewBuilder()
	b.SetProducer(1, 0, 0)
	b.SetTransactional()
	b.Append(1, nil, []byte("v"))
	var err error
	if req.Topics[0].Partitions[0].Records, err = b.Build(recordbatch.None); err != nil {
		t.Fatal(err)
	}
	resp := s.dial(t).ask(9, req).(*kmsg.ProduceResponse)
	if len(resp.Topics) != 1 || resp.Topics[0].Topic != "t" || len(resp.Topics[0].Partitions) != 1 {
		t.Fatalf("%+v", resp.Topics)
	}
	wantCode(t, "transactional", resp.Topics[0].Partitions[0].ErrorCode, kerr.TransactionalIDAuthorizationFailed)
}

// The last offset that a fetch names for a partition is used.
func TestFetchMergesRepeatedPartitions(t *testing.T) {
	s := newStack(t, Limits{})
	s.topic(t, "t", 40)
	c := s.dial(t)
	c.ask(9, produceApart("t", 0))
	c.ask(9, produceApart("t", 0))
	for _, partitions := range []int32{2, 40, 40, 2} { // no state of the last request is left in the connection
		req := fetchRequest("t", 0, map[int32]int64{0: 0})
		for n := partitions - 1; n >= 0; n-- {
			at := map[int32]int64{n: 0}
			if n == 0 {
				at[n] = 1
			}
			req.Topics[0].Partitions = append(req.Topics[0].Partitions, fetchRequest("t", 0, at).Topics[0].Partitions...)
		}
		resp := c.ask(12, req).(*kmsg.FetchResponse)
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != int(partitions) {
			t.Fatalf("%+v", resp.Topics)
		}
		p := resp.Topics[0].Partitions[0]
		batch := kmsg.NewRecordBatch()
		if err := batch.ReadFrom(p.RecordBatches); err != nil || p.Partition != 0 || batch.FirstOffset != 1 {
			t.Errorf("partition %d from offset %d, %v", p.Partition, batch.FirstOffset, err)
		}
	}
}

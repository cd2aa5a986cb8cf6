package kafkaserver

import (
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Every duration is below the bound of its bucket, and not below that of the previous one.
func TestLatencyBuckets(t *testing.T) {
	for us := int64(0); us < 100_000_000; us += 1 + us/1000 {
		b := latencyBucket(us)
		if b > 0 && us < latencyBound(b-1) || b < latencyBuckets-1 && us >= latencyBound(b) {
			t.Fatalf("%d us is in bucket %d, which ends at %d", us, b, latencyBound(b))
		}
	}
	if got := latencyBound(latencyBuckets - 2); got < 50_000_000 {
		t.Errorf("the last but one bucket ends at %d us", got)
	}
}

// A fetch that waits for records does not count the time before they arrive, and one without records does not count at all.
func TestLatencies(t *testing.T) { virtual(t, testLatencies) }

func testLatencies(t *testing.T) {
	s := newStack(t, Limits{})
	s.topic(t, "t", 1)
	producer, consumer := s.dial(t), s.dial(t)
	fetch := func(offset int64, waitMs int32) *kmsg.FetchRequest {
		req := kmsg.NewPtrFetchRequest()
		req.MaxWaitMillis, req.MinBytes, req.MaxBytes, req.SessionEpoch = waitMs, 1, 1<<20, -1
		p := kmsg.NewFetchRequestTopicPartition()
		p.FetchOffset, p.PartitionMaxBytes = offset, 1<<20
		topic := kmsg.NewFetchRequestTopic()
		topic.Topic, topic.Partitions = "t", []kmsg.FetchRequestTopicPartition{p}
		req.Topics = append(req.Topics, topic)
		return req
	}
	consumer.ask(11, fetch(0, 1))
	const idle = 1500 * time.Millisecond
	produced := make(chan struct{})
	go func() {
		defer close(produced)
		time.Sleep(idle)
		producer.ask(9, produceApart("t", 0))
	}()
	if resp := consumer.ask(11, fetch(0, 20_000)).(*kmsg.FetchResponse); len(resp.Topics[0].Partitions[0].RecordBatches) == 0 {
		t.Fatal("no records")
	}
	<-produced
	want := map[string]int64{chronikapi.LatencyProduce: 1, chronikapi.LatencyFetch: 1, chronikapi.LatencyCommit: 0}
	for _, l := range s.Latencies() {
		for deadline := time.Now().Add(5 * time.Second); l.Count() < want[l.Name] && time.Now().Before(deadline); time.Sleep(time.Millisecond) {
			for _, again := range s.Latencies() { // a response is counted after it is sent
				if again.Name == l.Name {
					l = again
				}
			}
		}
		if l.Count() != want[l.Name] {
			t.Errorf("%s: %+v", l.Name, l.Buckets)
		}
		if longest, _ := l.Percentile(1); l.Name == chronikapi.LatencyFetch && longest > idle*3/4 {
			t.Errorf("the fetch counts the time without records: %s", longest)
		}
	}
}

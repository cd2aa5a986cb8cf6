package metaclient

import (
	"crypto/rand"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
)

// sampled returns a sampler of a new topic, and a function that writes a batch to one of its partitions.
func sampled(t *testing.T, partitions int32) (*Newest, func(partition int32, values ...[]byte)) {
	_, c := newCluster(t, kfake.SeedTopics(partitions, "sampled"))
	producer, err := c.With(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.ProducerBatchMaxBytes(64<<20))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(producer.Close)
	n, err := c.Newest("sampled")
	if err != nil {
		t.Fatal(err)
	}
	return n, func(partition int32, values ...[]byte) {
		var records []*kgo.Record
		for _, v := range values {
			records = append(records, &kgo.Record{Topic: "sampled", Partition: partition, Value: v})
		}
		if err := producer.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
}

func readNewest(t *testing.T, n *Newest) (all []*kgo.Record, s Sample) {
	t.Helper()
	s, err := n.Read(t.Context(), func(records []*kgo.Record, _ int64) { all = append(all, records...) })
	if err != nil {
		t.Fatal(err)
	}
	return all, s
}

func TestNewestSkipsAheadInAFastTopic(t *testing.T) {
	n, write := sampled(t, 1)
	write(0, make([][]byte, 1000)...)
	if got, s := readNewest(t, n); len(got) != newestDepth || got[len(got)-1].Offset != 999 || s.Skipped != 0 {
		t.Errorf("at first: %d records, %+v", len(got), s)
	}
	write(0, make([][]byte, 5000)...)
	if got, s := readNewest(t, n); len(got) != newestDepth || got[len(got)-1].Offset != 5999 || s.Skipped != 5000-newestDepth {
		t.Errorf("after more: %d records, %+v", len(got), s)
	}
	if got, s := readNewest(t, n); len(got) != 0 || s != (Sample{}) {
		t.Errorf("when idle: %d records, %+v", len(got), s)
	}
}

func TestNewestReachesTheEndOfLargeRecords(t *testing.T) {
	n, write := sampled(t, 1)
	value := make([]byte, 400<<10)
	rand.Read(value)
	for range 20 {
		write(0, value)
	}
	readNewest(t, n)
	if got, s := readNewest(t, n); len(got) == 0 || got[len(got)-1].Offset != 19 || s.Bytes > newestBytes {
		t.Errorf("%d records, %+v", len(got), s)
	}
}

func TestNewestGivesEachPartitionATurn(t *testing.T) {
	const partitions = newestPartitions + 10
	n, write := sampled(t, partitions)
	seen := map[int32]bool{}
	for range 2 {
		for p := range int32(partitions) {
			write(p, nil)
		}
		got, s := readNewest(t, n)
		for _, r := range got {
			seen[r.Partition] = true
		}
		if s.Waiting != 10 {
			t.Errorf("%+v", s)
		}
	}
	if len(seen) != partitions {
		t.Errorf("read %d partitions", len(seen))
	}
}

func TestNewestSkipsABatchThatUnpacksTooLarge(t *testing.T) {
	n, write := sampled(t, 1)
	write(0, make([]byte, newestUnpacked+1))
	if _, err := n.Read(t.Context(), func([]*kgo.Record, int64) { t.Error("it was unpacked") }); err == nil || !strings.Contains(err.Error(), "16 MiB") {
		t.Errorf("%v", err)
	}
	write(0, []byte("small"))
	if got, _ := readNewest(t, n); len(got) != 1 {
		t.Errorf("%d records after it", len(got))
	}
}

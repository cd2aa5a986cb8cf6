package store

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/chronik-io/chronik/internal/uuid"
)

// The special timestamps of ListOffsets.
const (
	earliest, largest, earliestLocal, latestTiered, earliestPending = -2, -3, -4, -5, -6
)

// startInRacks starts a cluster whose nodes are in rack1, rack2 and so on, and serve the consumers there.
func startInRacks(t *testing.T, nodes int) *rig {
	return start(t, setup{nodes: nodes, speedup: 100, kafka: `"replica.selector.class" = "org.apache.kafka.common.replica.RackAwareReplicaSelector"` + "\n",
		nodeConfig: func(node int) string { return fmt.Sprintf("\"broker.rack\" = \"rack%d\"\n", node+1) }})
}

// topic is a tiered topic, and the records that a read_committed consumer must get from it.
type topic struct {
	*rig
	name    string
	id      uuid.UUID
	written [][]*kgo.Record
}

func (r *rig) topic(name string, partitions int32) *topic {
	return &topic{rig: r, name: name, id: r.create(name, partitions, tiered...), written: make([][]*kgo.Record, partitions)}
}

// write produces n records of a size to each partition, with unordered timestamps in the past.
func (t *topic) write(client *kgo.Client, n, size int, visible bool) {
	var records []*kgo.Record
	for i := range n * len(t.written) {
		value := bytes.Repeat(fmt.Appendf(nil, "%016x", rand.Uint64()), size/16)
		records = append(records, &kgo.Record{Topic: t.name, Partition: int32(i % len(t.written)), Value: value,
			Timestamp: time.Now().Add(-time.Hour).Add(-rand.N(time.Minute)).Truncate(time.Millisecond)})
	}
	t.must(client.ProduceSync(t.ctx, records...).FirstErr())
	for _, r := range records {
		if visible {
			t.written[r.Partition] = append(t.written[r.Partition], r)
		}
	}
}

// offload waits until all records have left the leaders' disks.
func (t *topic) offload() {
	t.localStarts(t.name, func(starts []int64) bool {
		return slices.EqualFunc(starts, t.written, func(start int64, records []*kgo.Record) bool { return start > records[len(records)-1].Offset })
	})
}

// keepLocal makes the next records stay on disk.
func (t *topic) keepLocal() { t.must(t.alter(t.name, "local.retention.ms=86400000")) }

// consumer returns a read_committed consumer that begins at the log start, and fails instead of resetting its offset.
func (t *topic) consumer(o ...kgo.Opt) *kgo.Client {
	return t.connect(append(o, kgo.ConsumeTopics(t.name), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.ConsumeResetOffset(kgo.NoResetOffset()), kgo.ConsumeStartOffset(kgo.NewOffset().AtStart()))...)
}

// expect checks that a consumer gets exactly the written records.
func (t *topic) expect(consumer *kgo.Client) {
	t.Helper()
	next, left := make([]int, len(t.written)), 0
	for _, records := range t.written {
		left += len(records)
	}
	for left > 0 {
		fetches := consumer.PollFetches(t.ctx)
		if err := fetches.Err(); err != nil {
			t.Fatalf("%d records are left: %v", left, err)
		}
		for _, got := range fetches.Records() {
			want := t.written[got.Partition][next[got.Partition]]
			if got.Offset != want.Offset || !bytes.Equal(got.Value, want.Value) || !got.Timestamp.Equal(want.Timestamp) {
				t.Fatalf("partition %d: got offset %d, want %d, or another record", got.Partition, got.Offset, want.Offset)
			}
			next[got.Partition]++
			left--
		}
	}
}

func (t *topic) leader() (leader int32) {
	t.until("a leader", func() error {
		topics, err := t.admin.ListTopics(t.ctx, t.name)
		if leader = topics[t.name].Partitions[0].Leader; err == nil && leader <= 0 {
			err = kerr.LeaderNotAvailable
		}
		return err
	})
	return leader
}

// list sends ListOffsets for partition 0.
func (t *topic) list(timestamp int64) kmsg.ListOffsetsResponseTopicPartition {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: t.name, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: timestamp, CurrentLeaderEpoch: -1}}}}
	resp, err := req.RequestWith(t.ctx, t.client.Broker(int(t.leader())))
	t.must(err)
	return resp.Topics[0].Partitions[0]
}

// fetch sends one Fetch of a version for partition 0 of topics, from a rack that no leader has to be in.
func (t *topic) fetch(node int32, version int16, offset int64, wait time.Duration, more ...*topic) (parts []kmsg.FetchResponseTopicPartition) {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(int16(kmsg.Fetch), version)
	req := kmsg.NewPtrFetchRequest()
	req.MaxWaitMillis, req.MinBytes, req.SessionEpoch = int32(wait.Milliseconds()), 1, -1
	for _, t := range append([]*topic{t}, more...) {
		p := kmsg.NewFetchRequestTopicPartition()
		p.FetchOffset, p.PartitionMaxBytes = offset, 1<<20
		req.Topics = append(req.Topics, kmsg.FetchRequestTopic{Topic: t.name, TopicID: t.id, Partitions: []kmsg.FetchRequestTopicPartition{p}})
	}
	client := t.connect(kgo.MaxVersions(versions))
	defer client.Close()
	resp, err := req.RequestWith(t.ctx, client.Broker(int(node)))
	t.must(err)
	for _, topic := range resp.Topics {
		parts = append(parts, topic.Partitions[0])
	}
	return parts
}

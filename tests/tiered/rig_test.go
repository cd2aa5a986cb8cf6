package tiered

import (
	"bytes"
	"context"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
	"github.com/chronik-io/chronik/internal/uuid"
)

func TestMain(m *testing.M) {
	code := m.Run()
	testcluster.Cleanup()
	os.Exit(code)
}

// The special timestamps of ListOffsets.
const (
	earliest, largest, earliestLocal, latestTiered, earliestPending = -2, -3, -4, -5, -6
)

const config = `[kafka]
"log.retention.check.interval.ms" = "200"
"replica.selector.class" = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
`

type rig struct {
	*testing.T
	ctx     context.Context
	cluster *testcluster.Cluster
	store   string // its directory
	client  *kgo.Client
	admin   *kadm.Client
}

func newRig(t *testing.T, nodes int) *rig {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	dir, env := teststore.Dir(t)
	r := &rig{T: t, ctx: ctx, store: dir.String()}
	r.cluster = testcluster.StartCluster(t, nodes, testcluster.Options{Config: config, Env: append(env, teststore.Intervals(0, time.Hour, 100)...),
		NodeConfig: func(node int) string { return fmt.Sprintf("\"broker.rack\" = \"rack%d\"\n", node+1) }})
	r.client = r.connect()
	r.admin = kadm.NewClient(r.client)
	return r
}

// in returns the rig for a subtest.
func (r *rig) in(t *testing.T) *rig {
	sub := *r
	sub.T = t
	return &sub
}

func (r *rig) connect(o ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(r.cluster.Addresses()...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(50 * time.Millisecond), kgo.FetchMaxWait(200 * time.Millisecond), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.RetryBackoffFn(func(int) time.Duration { return 20 * time.Millisecond })}, o...)...)
	r.must(err)
	r.Cleanup(client.Close)
	return client
}

func (r *rig) must(err error) {
	if r.Helper(); err != nil {
		r.Fatal(err)
	}
}

// until repeats an attempt until it succeeds.
func (r *rig) until(what string, attempt func() error) {
	r.Helper()
	for err := attempt(); err != nil; err = attempt() {
		if r.ctx.Err() != nil {
			r.Fatalf("%s: %v\n%s", what, err, r.cluster.Nodes[0].Log())
		}
		time.Sleep(20 * time.Millisecond)
	}
}

// topic is a tiered topic, and the records that a read_committed consumer must get from it.
type topic struct {
	*rig
	name    string
	id      uuid.UUID
	written [][]*kgo.Record
}

func (r *rig) topic(name string, partitions int32) *topic {
	t := &topic{rig: r, name: name, written: make([][]*kgo.Record, partitions)}
	settings := map[string]*string{"remote.storage.enable": new("true"), "local.retention.ms": new("1"), "retention.ms": new("-1")}
	r.until("create "+name, func() error { // refused until the cluster has created its folder in the store
		created, err := r.admin.CreateTopic(r.ctx, partitions, -1, settings, name)
		t.id = uuid.UUID(created.ID)
		return err
	})
	return t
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
	t.until("offload "+t.name, func() error {
		starts, err := t.admin.ListLocalLogStartOffsets(t.ctx, t.name)
		for p, records := range t.written {
			if at, _ := starts.Lookup(t.name, int32(p)); err == nil && at.Offset <= records[len(records)-1].Offset {
				err = fmt.Errorf("partition %d begins on disk at %+v", p, at)
			}
		}
		return err
	})
}

// keepLocal makes the next records stay on disk.
func (t *topic) keepLocal() {
	resp, err := t.admin.AlterTopicConfigs(t.ctx, []kadm.AlterConfig{{Name: "local.retention.ms", Value: new("86400000")}}, t.name)
	t.must(err)
	t.must(resp[0].Err)
}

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
	t.until("find the leader", func() error {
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

// files returns the files below a directory whose paths contain a text, in order, and their size.
func (r *rig) files(dir, text string) (paths []string, size int64) {
	r.must(filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.Contains(path, text) {
			return nil // files come and go
		}
		if info, err := d.Info(); err == nil {
			paths, size = append(paths, path), size+info.Size()
		}
		return nil
	}))
	return paths, size
}

func (t *topic) firstChunk() string {
	paths, _ := t.files(t.store, t.id.String())
	for _, path := range paths {
		if strings.HasSuffix(path, ".chunk") {
			return path
		}
	}
	t.Fatalf("no chunk among %v", paths)
	return ""
}

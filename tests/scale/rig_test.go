package scale

import (
	"context"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
)

func TestMain(m *testing.M) { testcluster.Main(m) }

const (
	topic     = "wide"
	patience  = 15 * time.Minute // for one run of a subject
	fetchWait = 500 * time.Millisecond
	config    = `[kafka]
"log.retention.check.interval.ms" = 5000
"offsets.topic.num.partitions" = 1
"share.coordinator.state.topic.num.partitions" = 1
`
)

// rig is one run of a subject. Its methods end the test if they fail.
type rig struct {
	*testing.T
	ctx        context.Context
	partitions int32
	nodes      []*testcluster.Server // whose requests are counted
	node       *testcluster.Server   // whose bytes and processor time are counted: the one that started last
	polls      int                   // requests with which the test has waited
	storeCalls atomic.Int64
	steps      []step
}

func newRig(t *testing.T, partitions int32) *rig {
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	t.Cleanup(cancel)
	return &rig{T: t, ctx: ctx, partitions: partitions}
}

func (r *rig) must(err error) {
	r.Helper()
	if err != nil {
		r.Fatal(err)
	}
}

// cluster is a cluster of one node, with a client.
type cluster struct {
	*rig
	*testcluster.Cluster
	client *kgo.Client
}

func (r *rig) start(env ...string) *cluster {
	env = append(env, "GODEBUG=memprofilerate=131072")
	c := &cluster{rig: r, Cluster: testcluster.StartCluster(r.T, 1, testcluster.Options{Config: config, Env: env})}
	c.client = c.connect()
	r.node = c.Nodes[0]
	r.nodes = append(r.nodes, r.node)
	return c
}

// startWithStore starts a cluster whose store counts its calls. It takes backups only on request.
// A speedup shortens its intervals, but also the time that a backup may take.
func (r *rig) startWithStore(speedup int) *cluster {
	server := teststore.Serve(r.T, objstore.NewMem())
	server.Intercept(func(w http.ResponseWriter, req *http.Request, next http.HandlerFunc) {
		r.storeCalls.Add(1)
		next(w, req)
	})
	c := r.start(append(server.Env("scale"), teststore.Intervals(0, 24*time.Hour, speedup)...)...)
	c.Nodes[0].AwaitMetrics(time.Minute, "chronik_store_usable 1")
	return c
}

// connect returns a client that does not refresh its metadata by itself, which costs all partitions.
func (c *cluster) connect(options ...kgo.Opt) *kgo.Client {
	options = append(options, kgo.SeedBrokers(c.Addresses()...), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerLinger(0), kgo.MetadataMaxAge(time.Hour), kgo.RequestTimeoutOverhead(time.Minute), kgo.DisableClientMetrics())
	client, err := kgo.NewClient(options...)
	c.must(err)
	c.Cleanup(client.Close)
	return client
}

// ctl runs chronikctl, which must succeed.
func (c *cluster) ctl(line string) {
	c.Helper()
	_, err := c.Expect(c.ctx, 0, line+" --timeout 10m")
	c.must(err)
}

// createTopic creates the topic with settings of the form name=value, and waits for its leaders.
func (c *cluster) createTopic(settings ...string) {
	configs := map[string]*string{}
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		configs[name] = &value
	}
	admin := kadm.NewClient(c.client)
	admin.SetTimeoutMillis(int32(time.Minute.Milliseconds()))
	_, err := admin.CreateTopic(c.ctx, c.partitions, 1, configs, topic)
	c.must(err)
	c.awaitOffset(topic, c.partitions, endOffset, 0)
}

// produce writes one record to each of the first n partitions.
func (c *cluster) produce(n int32) {
	var records []*kgo.Record
	for p := range n {
		records = append(records, &kgo.Record{Topic: topic, Partition: p, Value: make([]byte, 100)})
	}
	c.must(c.client.ProduceSync(c.ctx, records...).FirstErr())
}

// consume reads until it has a record of n partitions.
func (c *cluster) consume(consumer *kgo.Client, n int32) {
	for seen := map[int32]bool{}; len(seen) < int(n); {
		fetches := consumer.PollFetches(c.ctx)
		if err := fetches.Err(); err != nil {
			c.Fatalf("after records of %d partitions: %v", len(seen), err)
		}
		fetches.EachRecord(func(record *kgo.Record) { seen[record.Partition] = true })
	}
}

// The special timestamps of ListOffsets.
const (
	endOffset  = -1
	localStart = -4
)

// awaitOffset waits until the first n partitions of a topic have reached an offset. It asks for a
// few partitions at a time, so that a long wait does not cost the node all partitions many times.
func (c *cluster) awaitOffset(name string, n int32, timestamp, want int64) {
	const atOnce = 50
	for first := int32(0); first < n; first += atOnce {
		asked := kmsg.ListOffsetsRequestTopic{Topic: name}
		for p := first; p < min(n, first+atOnce); p++ {
			partition := kmsg.NewListOffsetsRequestTopicPartition()
			partition.Partition = p
			partition.Timestamp = timestamp
			asked.Partitions = append(asked.Partitions, partition)
		}
		c.must(poll.Retry(c.ctx, func() error {
			err := c.checkOffsets(asked, want)
			if err != nil {
				_ = pause.For(c.ctx, 200*time.Millisecond) // Retry sees that ctx is done
			}
			return err
		}))
	}
}

func (c *cluster) checkOffsets(asked kmsg.ListOffsetsRequestTopic, want int64) error {
	req := kmsg.NewPtrListOffsetsRequest()
	req.Topics = append(req.Topics, asked)
	c.polls++
	resp, err := req.RequestWith(c.ctx, c.client.SeedBrokers()[0])
	if err != nil {
		return err
	}
	for _, p := range resp.Topics[0].Partitions {
		if err := kerr.ErrorForCode(p.ErrorCode); err != nil {
			return fmt.Errorf("partition %d: %w", p.Partition, err)
		}
		if p.Offset < want {
			return fmt.Errorf("partition %d is at offset %d, want %d", p.Partition, p.Offset, want)
		}
	}
	return nil
}

package failover

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

const (
	manyCount      = 20_000
	manyPatience   = 5 * time.Minute
	profileSeconds = 7
)

// BenchmarkManyPartitions kills the controller of three nodes with 20,000 partitions, each with three replicas and a record. It reports
// when clients learn the last new leader, when each partition has taken a record with acks=all, and what the two
// survivors have used together by then. CHRONIK_PROFILES names a directory for their logs and CPU profiles.
func BenchmarkManyPartitions(b *testing.B) {
	for _, topics := range []int{200, 2} {
		b.Run(fmt.Sprintf("topics=%d", topics), func(b *testing.B) {
			c := &manyPartitions{b: b, rig: &rig{Cluster: testcluster.StartCluster(b, nodes, testcluster.Options{})}}
			c.create(topics)
			sums := map[string]float64{}
			for b.Loop() {
				for unit, v := range c.failOver() {
					sums[unit] += v
				}
			}
			b.ReportMetric(0, "ns/op")
			for unit, v := range sums {
				b.ReportMetric(v/float64(b.N), unit)
			}
		})
	}
}

type manyPartitions struct {
	*rig
	b      *testing.B
	killed *testcluster.Server
}

type topicPartition struct {
	topic     string
	partition int32
}

func (c *manyPartitions) create(topics int) {
	k := c.connect()
	defer k.Close()
	admin := kadm.NewClient(k)
	admin.SetTimeoutMillis(int32(mostPatience.Milliseconds()))
	var names []string
	for i := range topics {
		names = append(names, fmt.Sprintf("many-%d", i))
	}
	for some := range slices.Chunk(names, max(1, topics/10)) {
		created, err := admin.CreateTopics(c.b.Context(), int32(manyCount/topics), nodes, nil, some...)
		if err = errors.Join(err, created.Error()); err != nil {
			c.b.Fatal(err)
		}
	}
}

// failOver kills the controller of the whole cluster, and returns the measurements by unit.
func (c *manyPartitions) failOver() map[string]float64 {
	ctx, cancel := context.WithTimeout(c.b.Context(), manyPatience)
	defer cancel()
	if c.killed != nil {
		c.killed.Restart()
	}
	k := c.connect(kgo.MaxVersions(kversion.V3_9_0())) // Produce names its topics
	defer k.Close()
	c.write(ctx, k, c.inSync(ctx, k))
	c.inSync(ctx, k) // a busy node may have left some ISRs meanwhile
	victim := slices.IndexFunc(c.Nodes, func(s *testcluster.Server) bool { return c.metric(s, "chronik_controller") == 1 })
	if victim < 0 {
		c.b.Fatal("no controller")
	}
	c.killed = c.Nodes[victim]
	survivors := slices.Delete(slices.Clone(c.Nodes), victim, victim+1)
	defer c.profile(survivors)()
	used := c.used(survivors)
	logEnd := c.metric(survivors[0], "chronik_metadata_end_offset")

	began := time.Now()
	c.killed.Kill()
	after := c.leaders(ctx, k, (victim+1)%nodes, func(p *kmsg.MetadataResponseTopicPartition) bool { return int(p.Leader) != victim+1 })
	led := time.Since(began)
	c.write(ctx, k, after)
	writable := time.Since(began)

	result := c.used(survivors)
	for unit, v := range used {
		result[unit] -= v
	}
	result["leaders-ms"], result["writable-ms"] = float64(led.Milliseconds()), float64(writable.Milliseconds())
	result["events"] = c.metric(survivors[0], "chronik_metadata_end_offset") - logEnd
	c.b.Logf("node %d killed at %s: writable after %d ms", victim+1, began.Format("15:04:05.000"), writable.Milliseconds())
	return result
}

// inSync waits until every node reports that all replicas are in sync, and returns the leaders.
func (c *manyPartitions) inSync(ctx context.Context, k *kgo.Client) (leaders map[topicPartition]int32) {
	for node := range nodes {
		leaders = c.leaders(ctx, k, node, func(p *kmsg.MetadataResponseTopicPartition) bool { return len(p.ISR) == nodes })
	}
	return leaders
}

// leaders asks the node at an index until every partition has a leader and is as wanted.
func (c *manyPartitions) leaders(ctx context.Context, k *kgo.Client, node int, wanted func(*kmsg.MetadataResponseTopicPartition) bool) map[topicPartition]int32 {
	for ; ctx.Err() == nil; time.Sleep(100 * time.Millisecond) {
		resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, k.SeedBrokers()[node])
		if err != nil {
			continue
		}
		found := make(map[topicPartition]int32, manyCount)
		for _, t := range resp.Topics {
			for i := range t.Partitions {
				if p := &t.Partitions[i]; !t.IsInternal && p.Leader > 0 && wanted(p) {
					found[topicPartition{*t.Topic, p.Partition}] = p.Leader
				}
			}
		}
		if len(found) == manyCount {
			return found
		}
	}
	c.b.Fatal("some partitions have no leader, or lack replicas")
	return nil
}

// write writes a record to each partition, with one request to each leader, and repeats those that fail.
func (c *manyPartitions) write(ctx context.Context, k *kgo.Client, leaders map[topicPartition]int32) {
	builder := recordbatch.NewBuilder()
	builder.Append(time.Now().UnixMilli(), nil, []byte("value"))
	batch, err := builder.Build(recordbatch.None)
	if err != nil {
		c.b.Fatal(err)
	}
	left := make([]map[string][]int32, nodes)
	for p, leader := range leaders {
		if left[leader-1] == nil {
			left[leader-1] = map[string][]int32{}
		}
		left[leader-1][p.topic] = append(left[leader-1][p.topic], p.partition)
	}
	var writers sync.WaitGroup
	for node, todo := range left {
		writers.Go(func() {
			for len(todo) > 0 && ctx.Err() == nil {
				if todo = produce(ctx, k.SeedBrokers()[node], todo, batch); len(todo) > 0 {
					time.Sleep(50 * time.Millisecond)
				}
			}
		})
	}
	if writers.Wait(); ctx.Err() != nil {
		c.b.Fatal("some partitions take no records")
	}
}

// produce sends a batch to some partitions of one leader and returns those that have not acknowledged it.
func produce(ctx context.Context, leader *kgo.Broker, todo map[string][]int32, batch []byte) map[string][]int32 {
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, 10_000
	for topic, partitions := range todo {
		t := kmsg.ProduceRequestTopic{Topic: topic}
		for _, p := range partitions {
			t.Partitions = append(t.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batch})
		}
		req.Topics = append(req.Topics, t)
	}
	resp, err := req.RequestWith(ctx, leader)
	if err != nil {
		return todo
	}
	failed := map[string][]int32{}
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			if p.ErrorCode != 0 {
				failed[t.Topic] = append(failed[t.Topic], p.Partition)
			}
		}
	}
	return failed
}

// used returns what some nodes have used together since they started, by unit.
func (c *manyPartitions) used(servers []*testcluster.Server) map[string]float64 {
	used := map[string]float64{}
	for _, s := range servers {
		used["cpu-ms"] += 1000 * c.metric(s, "process_cpu_seconds_total")
		used["allocated-MiB"] += c.metric(s, "go_memstats_alloc_bytes_total") / (1 << 20)
		used["wal-commits"] += c.metric(s, "chronik_wal_commits_total")
	}
	return used
}

func (c *manyPartitions) metric(s *testcluster.Server, name string) float64 {
	_, body, err := s.Get("/metrics")
	_, rest, _ := strings.Cut(body, "\n"+name+" ")
	text, _, _ := strings.Cut(rest, "\n")
	v, unreadable := strconv.ParseFloat(text, 64)
	if err = cmp.Or(err, unreadable); err != nil {
		c.b.Fatalf("read %s: %v", name, err)
	}
	return v
}

// profile starts CPU profiles if they are wanted. wait returns when they and the logs are written.
func (c *manyPartitions) profile(servers []*testcluster.Server) (wait func()) {
	dir := os.Getenv("CHRONIK_PROFILES")
	if dir == "" {
		return func() {}
	}
	save := func(s *testcluster.Server, extension, content string, err error) {
		if err = errors.Join(err, os.WriteFile(filepath.Join(dir, filepath.Base(s.Dir)+"."+extension), []byte(content), 0o600)); err != nil {
			c.b.Error(err)
		}
	}
	var running sync.WaitGroup
	for _, s := range servers {
		running.Go(func() {
			_, profile, err := s.Get(fmt.Sprintf("/debug/pprof/profile?seconds=%d", profileSeconds))
			save(s, "profile", profile, err)
		})
	}
	return func() {
		running.Wait()
		for _, s := range servers {
			save(s, "log", s.Log(), nil)
		}
	}
}

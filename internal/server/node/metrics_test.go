package node

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/cluster/peer"
)

func get(t *testing.T, n *Node, path string) (status int, body string) {
	t.Helper()
	resp, err := http.Get("http://" + n.ports.http.Addr().String() + path)
	if err != nil {
		t.Fatal(err)
	}
	defer resp.Body.Close()
	b, err := io.ReadAll(resp.Body)
	if err != nil {
		t.Fatal(err)
	}
	return resp.StatusCode, string(b)
}

// sums returns the sum of each series over the nodes, without the prefix of the metrics.
func sums(t *testing.T, nodes ...*Node) map[string]float64 {
	t.Helper()
	all := map[string]float64{}
	for _, n := range nodes {
		status, body := get(t, n, "/metrics")
		if status != http.StatusOK {
			t.Fatalf("status %d: %s", status, body)
		}
		for line := range strings.Lines(body) {
			if line, ok := strings.CutPrefix(strings.TrimSpace(line), "chronik_"); ok {
				at := strings.LastIndexByte(line, ' ')
				v, err := strconv.ParseFloat(line[at+1:], 64)
				if err != nil {
					t.Fatal(err)
				}
				all[line[:at]] += v
			}
		}
	}
	return all
}

// awaitSums waits until series have the given sums. -1 stands for an absent one.
func awaitSums(t *testing.T, nodes []*Node, want map[string]float64) {
	t.Helper()
	var wrong []string
	defer func() {
		if len(wrong) > 0 {
			t.Log(wrong)
		}
	}()
	eventually(t, "the metrics are right", 10*time.Second, func() bool {
		got := sums(t, nodes...)
		wrong = nil
		for series, v := range want {
			if sum, ok := got[series]; ok != (v >= 0) || ok && sum != v {
				wrong = append(wrong, fmt.Sprintf("%s is %v (present: %v), want %v", series, sum, ok, v))
			}
		}
		return wrong == nil
	})
}

// writeAndCommit writes ten records to each partition of a topic, and commits offset 4 of each for the groups.
func writeAndCommit(t *testing.T, n *Node, topic string, partitions int32, groups ...string) *kgo.Client {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(n.ports.kafka.Addr().String()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	var records []*kgo.Record
	offsets := kmsg.OffsetCommitRequestTopic{Topic: topic, TopicID: n.meta.Image().Topic(topic).ID}
	for p := range partitions {
		for range 10 {
			records = append(records, &kgo.Record{Topic: topic, Partition: p, Value: []byte("v")})
		}
		offsets.Partitions = append(offsets.Partitions, kmsg.OffsetCommitRequestTopicPartition{Partition: p, Offset: 4, LeaderEpoch: -1})
	}
	if err := c.ProduceSync(t.Context(), records...).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for _, g := range groups {
		req := kmsg.NewPtrOffsetCommitRequest()
		req.Group, req.Topics = g, []kmsg.OffsetCommitRequestTopic{offsets}
		eventually(t, "the offsets are committed", 10*time.Second, func() bool {
			resp, err := req.RequestWith(t.Context(), c)
			return err == nil && resp.Topics[0].Partitions[0].ErrorCode == 0
		})
	}
	return c
}

func TestMetricsOfACluster(t *testing.T) {
	configs := threeConfigs(t)
	for _, c := range configs {
		c.HTTP, c.Kafka["offsets.topic.num.partitions"] = "127.0.0.1:0", "1"
	}
	nodes := startAll(t, configs...)
	defer func() {
		for _, n := range nodes {
			stopNode(t, n)
		}
	}()
	create(t, nodes[0], "t", 3)
	client := writeAndCommit(t, nodes[0], "t", 3, "g", "\xff")
	const lag, unknown, in = `group_lag_records{group="g",topic="t"}`, `group_lag_unknown_partitions{group="g"}`, `topic_records_in_total{topic="t"}`
	awaitSums(t, nodes, map[string]float64{lag: 18, `group_lag_records{group="\"\\xff\"",topic="t"}`: 18, unknown: 0, "group_lag_complete": 3, in: 30,
		"partitions_led": 4, "partitions_under_replicated": 0, "partitions_offline": 0, `logins_failed_total{method="sasl"}`: 0})

	im := nodes[0].meta.Image()
	silent := slices.IndexFunc(nodes, func(n *Node) bool { return n.id.NodeID != im.Topic("__consumer_offsets").Partitions[0].Leader })
	nodes[silent].mesh.Handle(peer.MethodOffsets, func(ctx context.Context, _ *peer.Hello, _ []byte) ([]byte, error) {
		<-ctx.Done()
		return nil, ctx.Err()
	})
	awaitSums(t, nodes, map[string]float64{lag: -1, unknown: 1})

	stopNode(t, nodes[silent])
	nodes = slices.Delete(nodes, silent, silent+1)
	awaitSums(t, nodes, map[string]float64{lag: 18, "partitions_led": 4, "partitions_under_replicated": 4, "partitions_under_min_isr": 0})

	req := kmsg.NewPtrDeleteTopicsRequest()
	req.TopicNames, req.Topics = []string{"t"}, []kmsg.DeleteTopicsRequestTopic{{Topic: kmsg.StringPtr("t")}}
	if _, err := req.RequestWith(t.Context(), client); err != nil {
		t.Fatal(err)
	}
	awaitSums(t, nodes, map[string]float64{lag: -1, unknown: -1, in: -1, "partitions_led": 1})
}

func TestHTTPPortWithoutNamesAndProfiles(t *testing.T) {
	t.Setenv("CHRONIK_HTTP_PROFILES", "false")
	t.Setenv("CHRONIK_METRICS_MAX_TOPICS", "0")
	t.Setenv("CHRONIK_METRICS_MAX_GROUPS", "0")
	n := startNode(t, Options{})
	defer stopNode(t, n)
	create(t, n, "secret-topic", 1)
	writeAndCommit(t, n, "secret-topic", 1, "secret-group")
	awaitSums(t, []*Node{n}, map[string]float64{`group_lag_records{group="(other)",topic="(other)"}`: 6, `topic_records_in_total{topic="(other)"}`: 10})
	if _, body := get(t, n, "/metrics"); strings.Contains(body, "secret") {
		t.Errorf("the metrics show a name:\n%s", body)
	}
	for _, path := range []string{"/debug/pprof/", "/debug/pprof/heap", "/debug/pprof/cmdline"} {
		if status, _ := get(t, n, path); status != http.StatusNotFound {
			t.Errorf("%s: status %d", path, status)
		}
	}
}

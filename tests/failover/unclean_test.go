package failover

import (
	"context"
	"errors"
	"os/exec"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// TestUncleanElections leaves node 2 with 10 of the 15 records of two topics, and with none of a third one, while node 3 has all and is down.
func TestUncleanElections(t *testing.T) {
	if testing.Short() {
		t.Skip("the controller waits for 30 s")
	}
	c := &rig{Cluster: testcluster.StartCluster(t, nodes, testcluster.Options{Config: "[kafka]\n\"unclean.leader.election.enable\" = true\n"})}
	c.admin = kadm.NewClient(c.client(t))
	c.topicOn(t, "manual", []int32{3, 2}, "unclean.leader.election.enable", "false")
	c.topicOn(t, "automatic", []int32{3, 2})
	c.topicOn(t, "empty", []int32{3, 2})
	c.writeBatches(t, 10, 10, "manual", "automatic")
	c.kill(2)
	c.writeBatches(t, 5, 10, "manual", "automatic", "empty")
	c.kill(3)
	c.restart(t, 2)
	until(t, "the partitions have no leader", func(ctx context.Context) bool { return c.partitions(ctx, "empty")[0].Leader < 0 })

	ctl := func(args ...string) string {
		out, _ := exec.CommandContext(t.Context(), testcluster.Tool(t, "chronikctl"), append(args, "-b", c.Nodes[0].Kafka)...).CombinedOutput()
		return string(out) // it says what has failed
	}
	until(t, "the plan is shown", func(context.Context) bool {
		return strings.Contains(ctl("partition", "elect", "manual", "--unclean", "--dry-run"), "manual-0: node 2 leads, which has offsets 0 to 9")
	})
	results, err := c.admin.ElectLeaders(t.Context(), kadm.ElectLiveReplica, kadm.TopicsSet{"empty": {0: {}}})
	if err != nil || !errors.Is(results["empty"][0].Err, kerr.EligibleLeadersNotAvailable) {
		t.Errorf("Kafka's request for the empty replica: %+v, %v", results, err)
	}
	if leader := c.leader(t, "automatic", 0); leader != 2 || c.partitions(t.Context(), "manual")[0].Leader >= 0 {
		t.Errorf("the setting has elected node %d, or has elected for a topic that overrides it", leader)
	}
	if log := c.Nodes[0].Log() + c.Nodes[1].Log(); !strings.Contains(log, "unclean leader elected: records that it lacks are lost") {
		t.Errorf("the election is not in the log:\n%s", log)
	}
	if out := ctl("metadata", "tail"); !strings.Contains(out, "after an unclean election") {
		t.Errorf("the election is not in the metadata log:\n%s", out)
	}
	cluster, err := c.admin.BrokerMetadata(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if out := ctl("partition", "elect", "manual", "--unclean", "--accept-data-loss="+cluster.Cluster); !strings.Contains(out, "elected") {
		t.Error(out)
	}

	c.restart(t, 3)
	for topic, want := range map[string]int64{"manual": 10, "automatic": 10, "empty": 5} {
		var end kadm.ListedOffset
		until(t, topic+" is in sync", func(ctx context.Context) bool {
			ends, err := c.admin.ListEndOffsets(ctx, topic)
			end = ends[topic][0]
			return err == nil && end.Err == nil && len(c.partitions(ctx, topic)[0].ISR) == 2
		})
		if end.Offset != want {
			t.Errorf("%s ends at %d, want %d", topic, end.Offset, want)
		}
	}
}

// topicOn creates a topic with one partition and a min.insync.replicas of 1. settings are pairs of name and value.
func (c *rig) topicOn(t *testing.T, name string, replicas []int32, settings ...string) {
	t.Helper()
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1,
		ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}}}
	for pair := range slices.Chunk(append(settings, "min.insync.replicas", "1"), 2) {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: pair[0], Value: &pair[1]})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, topic)
	if resp, err := req.RequestWith(t.Context(), c.client(t)); err != nil || resp.Topics[0].ErrorCode != 0 {
		t.Fatalf("create %s: %+v, %v", name, resp, err)
	}
}

// writeBatches writes records of a size in bytes to each topic, one in each batch.
func (c *rig) writeBatches(t *testing.T, records, size int, topics ...string) {
	t.Helper()
	k := c.connect(kgo.UnknownTopicRetries(-1), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.ProducerLinger(0))
	defer k.Close()
	ctx, cancel := context.WithTimeout(t.Context(), mostPatience)
	defer cancel()
	for _, topic := range topics {
		for range records {
			if err := k.ProduceSync(ctx, &kgo.Record{Topic: topic, Value: make([]byte, size)}).FirstErr(); err != nil {
				t.Fatal(err)
			}
		}
	}
}

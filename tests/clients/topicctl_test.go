//go:build !old

package clients

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/segmentio/kafka-go"
)

// TestTopicctlRequests sends the requests of topicctl apply and rebalance with the library that topicctl uses. It creates a topic, changes a
// setting, adds a partition on a chosen broker, moves a partition under throttles, and elects its preferred leader. Like topicctl, it
// follows the progress in Metadata responses, and finds the throttles by the source of each setting.
func TestTopicctlRequests(t *testing.T) {
	transport := &kafka.Transport{MetadataTTL: 50 * time.Millisecond}
	defer transport.CloseIdleConnections()
	c := topicctl{t, within(t, time.Minute), &kafka.Client{Addr: kafka.TCP(bootstrap(t)...), Transport: transport}, topicName(t)}

	versions, err := c.ApiVersions(c.ctx, &kafka.ApiVersionsRequest{})
	c.must(err)
	for _, name := range []string{"DescribeConfigs", "ListPartitionReassignments", "AlterClientQuotas"} { // topicctl derives its features from these
		if !slices.ContainsFunc(versions.ApiKeys, func(k kafka.ApiVersionsResponseApiKey) bool { return k.ApiName == name }) {
			t.Fatalf("%s is not listed", name)
		}
	}
	cluster, err := c.Metadata(c.ctx, &kafka.MetadataRequest{})
	c.must(err)
	brokers := brokerIDs(cluster.Brokers)
	factor := min(2, len(brokers))

	created, err := c.CreateTopics(c.ctx, &kafka.CreateTopicsRequest{Topics: []kafka.TopicConfig{{Topic: c.topic, NumPartitions: 1, ReplicationFactor: factor,
		ConfigEntries: []kafka.ConfigEntry{{ConfigName: "retention.ms", ConfigValue: "3600000"}}}}})
	c.must(err)
	c.must(created.Errors[c.topic])
	defer c.DeleteTopics(c.ctx, &kafka.DeleteTopicsRequest{Topics: []string{c.topic}}) // two replicas are too few for the tests that kill nodes
	c.await(0, "the topic", func(kafka.Partition) bool { return true })
	retention := map[string]string{"retention.ms": "7200000"}
	c.alter(kafka.ResourceTypeTopic, c.topic, kafka.ConfigOperationSet, retention)
	c.awaitSettings(kafka.ResourceTypeTopic, c.topic, retention)

	from, to := brokers[:factor], slices.Clone(brokers[len(brokers)-factor:])
	slices.Reverse(to)
	var added kafka.TopicPartitionAssignment
	for _, id := range from {
		added.BrokerIDs = append(added.BrokerIDs, int32(id))
	}
	extended, err := c.CreatePartitions(c.ctx, &kafka.CreatePartitionsRequest{Topics: []kafka.TopicPartitionsConfig{
		{Name: c.topic, Count: 2, TopicPartitionAssignments: []kafka.TopicPartitionAssignment{added}}}})
	c.must(err)
	c.must(extended.Errors[c.topic])
	c.awaitReplicas(1, from)

	replicas := map[string]string{"leader.replication.throttled.replicas": fmt.Sprintf("1:%d", from[0]), "follower.replication.throttled.replicas": fmt.Sprintf("1:%d", to[0])}
	rates := map[string]string{"leader.replication.throttled.rate": "120000000", "follower.replication.throttled.rate": "120000000"}
	c.alter(kafka.ResourceTypeTopic, c.topic, kafka.ConfigOperationSet, replicas)
	for _, id := range brokers {
		c.alter(kafka.ResourceTypeBroker, strconv.Itoa(id), kafka.ConfigOperationSet, rates)
		c.awaitSettings(kafka.ResourceTypeBroker, strconv.Itoa(id), rates)
	}
	moved, err := c.AlterPartitionReassignments(c.ctx, &kafka.AlterPartitionReassignmentsRequest{Topic: c.topic, Timeout: 5 * time.Second,
		Assignments: []kafka.AlterPartitionReassignmentsRequestAssignment{{PartitionID: 1, BrokerIDs: to}}})
	c.must(err)
	c.must(moved.Error)
	c.must(moved.PartitionResults[0].Error)
	c.awaitReplicas(1, to)
	c.alter(kafka.ResourceTypeTopic, c.topic, kafka.ConfigOperationDelete, replicas)
	c.awaitSettings(kafka.ResourceTypeTopic, c.topic, retention)
	for _, id := range brokers {
		c.alter(kafka.ResourceTypeBroker, strconv.Itoa(id), kafka.ConfigOperationDelete, rates)
		c.awaitSettings(kafka.ResourceTypeBroker, strconv.Itoa(id), nil)
	}

	// Another order of the same replicas leaves the leader where it is, until the election.
	c.elect(1, to[0])
	slices.Reverse(to)
	moved, err = c.AlterPartitionReassignments(c.ctx, &kafka.AlterPartitionReassignmentsRequest{Topic: c.topic, Timeout: 5 * time.Second,
		Assignments: []kafka.AlterPartitionReassignmentsRequestAssignment{{PartitionID: 1, BrokerIDs: to}}})
	c.must(err)
	c.must(errors.Join(moved.Error, moved.PartitionResults[0].Error))
	c.awaitReplicas(1, to)
	c.elect(1, to[0])
}

// topicctl administers one topic.
type topicctl struct {
	t   *testing.T
	ctx context.Context
	*kafka.Client
	topic string
}

func (c topicctl) must(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}

func brokerIDs(brokers []kafka.Broker) (ids []int) {
	for _, b := range brokers {
		ids = append(ids, b.ID)
	}
	return ids
}

// await polls the metadata until a partition exists and is as wanted.
func (c topicctl) await(partition int, what string, ok func(kafka.Partition) bool) {
	c.t.Helper()
	for ; c.ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		m, err := c.Metadata(c.ctx, &kafka.MetadataRequest{Topics: []string{c.topic}})
		c.must(err)
		if all := m.Topics[0].Partitions; partition < len(all) && ok(all[partition]) {
			return
		}
	}
	c.t.Fatalf("timed out waiting for %s", what)
}

// awaitReplicas waits until a partition has these replicas in this order, all of them in sync.
func (c topicctl) awaitReplicas(partition int, want []int) {
	c.t.Helper()
	c.await(partition, fmt.Sprint("replicas ", want), func(p kafka.Partition) bool {
		return slices.Equal(brokerIDs(p.Replicas), want) && len(p.Isr) == len(want)
	})
}

// elect requests the election of the preferred leader, and waits for it. Like topicctl, it ignores the results of single partitions.
func (c topicctl) elect(partition, leader int) {
	c.t.Helper()
	resp, err := c.ElectLeaders(c.ctx, &kafka.ElectLeadersRequest{Topic: c.topic, Partitions: []int{partition}, Timeout: 5 * time.Second})
	c.must(err)
	c.must(resp.Error)
	c.await(partition, fmt.Sprint("leader ", leader), func(p kafka.Partition) bool { return p.Leader.ID == leader })
}

// alter sets settings, or deletes them with an empty value.
func (c topicctl) alter(kind kafka.ResourceType, name string, op kafka.ConfigOperation, settings map[string]string) {
	c.t.Helper()
	resource := kafka.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for key, value := range settings {
		if op == kafka.ConfigOperationDelete {
			value = ""
		}
		resource.Configs = append(resource.Configs, kafka.IncrementalAlterConfigsRequestConfig{Name: key, Value: value, ConfigOperation: op})
	}
	resp, err := c.IncrementalAlterConfigs(c.ctx, &kafka.IncrementalAlterConfigsRequest{Resources: []kafka.IncrementalAlterConfigsRequestResource{resource}})
	c.must(err)
	c.must(resp.Resources[0].Error)
}

// awaitSettings waits until exactly these settings of a resource are its own.
func (c topicctl) awaitSettings(kind kafka.ResourceType, name string, want map[string]string) {
	c.t.Helper()
	const sourceCluster, sourceStatic, sourceDefault = 3, 4, 5
	got := map[string]string{}
	for end := time.Now().Add(30 * time.Second); time.Now().Before(end); time.Sleep(20 * time.Millisecond) {
		resp, err := c.DescribeConfigs(c.ctx, &kafka.DescribeConfigsRequest{Resources: []kafka.DescribeConfigRequestResource{{ResourceType: kind, ResourceName: name}}})
		c.must(err)
		c.must(resp.Resources[0].Error)
		clear(got)
		for _, e := range resp.Resources[0].ConfigEntries {
			if e.ConfigSource != sourceCluster && e.ConfigSource != sourceStatic && e.ConfigSource != sourceDefault {
				got[e.ConfigName] = e.ConfigValue
			}
		}
		if maps.Equal(got, want) {
			return
		}
	}
	c.t.Fatalf("%s has the settings %v, want %v", name, got, want)
}

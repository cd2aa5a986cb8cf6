package kafkatools

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/uuid"
)

func topics(ctx context.Context, c *call) error {
	action, topic := c.action("list", "create", "describe", "alter", "delete"), c.value("topic")
	partitions, replicas, configs := int32(c.number("partitions", 32)), int16(c.number("replication-factor", 16)), c.properties("config")
	for flag, actions := range map[string]string{"partitions": "create alter", "replication-factor": "create", "config": "create",
		"if-not-exists": "create", "if-exists": "describe alter delete", "under-replicated-partitions": "describe", "unavailable-partitions": "describe"} {
		c.require(!c.has(flag) || strings.Contains(actions, action), "--%s cannot be combined with --%s", flag, action)
	}
	c.require(topic != "" || action == "list" || action == "describe", "--topic is required")
	c.require(action != "alter" || partitions > 0, "--partitions is required")
	err := c.withCluster(ctx, func(ctx context.Context, client *metaclient.Client) error {
		if action == "create" {
			return createTopic(ctx, c, client, topic, partitions, replicas, configs)
		}
		names, err := matchTopics(ctx, c, client, topic)
		switch {
		case err != nil:
			return err
		case action == "list":
			for _, name := range names {
				fmt.Fprintln(c.Out, name)
			}
		case len(names) == 0 && topic != "" && !c.has("if-exists"):
			return cli.Failf("Topic '%s' does not exist as expected", topic)
		case len(names) == 0:
		case action == "describe":
			return describeTopics(ctx, c, client, names)
		case action == "alter":
			resp, err := client.Admin().UpdatePartitions(ctx, int(partitions), names...)
			for _, r := range resp.Sorted() {
				err = errors.Join(err, brokerError(r.Err, r.ErrMessage))
			}
			return err
		default:
			resp, err := client.Admin().DeleteTopics(ctx, names...)
			for _, r := range resp.Sorted() {
				err = errors.Join(err, brokerError(r.Err, r.ErrMessage))
			}
			return err
		}
		return nil
	})
	if err != nil && c.bad == nil { // scripts look for the cause on either stream
		fmt.Fprintf(c.Out, "Error while executing topic command : %s\n", cli.Printable(err.Error()))
	}
	return err
}

// brokerError prefers the broker's message to the description of its error code.
func brokerError(err error, message string) error {
	if err == nil || message == "" {
		return err
	}
	return errors.New(message)
}

func createTopic(ctx context.Context, c *call, client *metaclient.Client, topic string, partitions int32, replicas int16, configs map[string]string) error {
	values := map[string]*string{}
	for key, value := range configs {
		values[strings.TrimSpace(key)] = kadm.StringPtr(strings.TrimSpace(value))
	}
	r, err := client.Admin().CreateTopic(ctx, partitions, replicas, values, topic)
	switch exists := errors.Is(err, kerr.TopicAlreadyExists); {
	case exists && c.has("if-not-exists"):
		return nil
	case exists:
		c.Hintf("org.apache.kafka.common.errors.TopicExistsException") // scripts look for it
		return cli.Failf("Topic '%s' already exists.", topic)
	case err != nil:
		return brokerError(err, r.ErrMessage)
	case r.ErrMessage != "":
		c.Hintf("%s", r.ErrMessage) // a warning
	}
	fmt.Fprintf(c.Out, "Created topic %s.\n", topic)
	return nil
}

// topicPattern translates Kafka's filter of topics: a regular expression for the whole name, in which a comma means "or".
func topicPattern(filter string) string {
	return "^(?:" + strings.Trim(strings.NewReplacer(",", "|", " ", "").Replace(filter), `"'`) + ")$"
}

// matchTopics returns the sorted topics that a filter matches. An empty filter matches all.
func matchTopics(ctx context.Context, c *call, client *metaclient.Client, filter string) ([]string, error) {
	pattern, err := regexp.Compile(topicPattern(filter))
	if err != nil {
		return nil, cli.Usagef("%s is an invalid regex.", filter)
	}
	all, err := client.Admin().ListTopicsWithInternal(ctx)
	if c.has("exclude-internal") {
		all.FilterInternal()
	}
	return slices.DeleteFunc(all.Names(), func(name string) bool { return filter != "" && !pattern.MatchString(name) }), metaclient.Explain("list topics", err)
}

func describeTopics(ctx context.Context, c *call, client *metaclient.Client, names []string) error {
	configs, err := client.Admin().DescribeTopicConfigs(ctx, names...)
	if err != nil {
		return metaclient.Explain("read the settings of topics", err)
	}
	configOf := map[string]kadm.ResourceConfig{}
	for _, config := range configs {
		configOf[config.Name] = config
	}
	described := map[string]kmsg.DescribeTopicPartitionsResponseTopic{}
	for some := range slices.Chunk(names, describedAtOnce) {
		if err := describePartitions(ctx, client, some, described); err != nil {
			return metaclient.Explain("describe topics", err)
		}
	}
	under, unavailable := c.has("under-replicated-partitions"), c.has("unavailable-partitions")
	for _, name := range names {
		config, found := configOf[name]
		if !found {
			config.Err = kerr.UnknownTopicOrPartition
		}
		if config.Err != nil {
			return metaclient.Explain("read the settings of topic "+name, config.Err)
		}
		t, found := described[name]
		if !found {
			t.ErrorCode = kerr.UnknownTopicOrPartition.Code
		}
		if err := kerr.ErrorForCode(t.ErrorCode); err != nil {
			return metaclient.Explain("describe topic "+name, err)
		}
		var set []string
		for _, e := range config.Configs {
			if e.Source != kmsg.ConfigSourceDefaultConfig {
				set = append(set, e.Key+"="+e.MaybeValue())
			}
		}
		slices.Sort(set)
		if !under && !unavailable && len(t.Partitions) > 0 {
			fmt.Fprintf(c.Out, "Topic: %s\tTopicId: %s\tPartitionCount: %d\tReplicationFactor: %d\tConfigs: %s\n", name, uuid.UUID(t.TopicID),
				len(t.Partitions), replicationFactor(ctx, client, name, &t.Partitions[0]), cli.Printable(strings.Join(set, ",")))
		}
		for _, p := range t.Partitions {
			if !under && !unavailable || under && len(p.ISR) < len(p.Replicas) || unavailable && p.LeaderID < 0 {
				fmt.Fprintf(c.Out, "\tTopic: %s\tPartition: %d\tLeader: %s\tReplicas: %s\tIsr: %s\tElr: %s\tLastKnownElr: %s\n", name, p.Partition,
					known(int64(p.LeaderID), "none"), ids(p.Replicas), ids(p.ISR), ids(p.EligibleLeaderReplicas), ids(p.LastKnownELR))
			}
		}
	}
	return nil
}

// describedAtOnce is the number of topics in one DescribeTopicPartitions request.
const describedAtOnce = 500

// describePartitions reads all pages of the description of topics, and adds them to described.
func describePartitions(ctx context.Context, client *metaclient.Client, names []string,
	described map[string]kmsg.DescribeTopicPartitionsResponseTopic) error {
	req := kmsg.NewPtrDescribeTopicPartitionsRequest()
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.DescribeTopicPartitionsRequestTopic{Topic: name})
	}
	for {
		resp, err := req.RequestWith(ctx, client.Kafka())
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			if t.Topic != nil {
				t.Partitions = append(described[*t.Topic].Partitions, t.Partitions...)
				described[*t.Topic] = t
			}
		}
		if resp.NextCursor == nil {
			return nil
		}
		req.Cursor = &kmsg.DescribeTopicPartitionsRequestCursor{Topic: resp.NextCursor.Topic, Partition: resp.NextCursor.Partition}
	}
}

// replicationFactor returns that of a partition. While it moves, it lists its old and new replicas.
func replicationFactor(ctx context.Context, client *metaclient.Client, topic string, p *kmsg.DescribeTopicPartitionsResponseTopicPartition) int32 {
	partitions := kadm.PartitionDetails{p.Partition: {Replicas: p.Replicas, ISR: p.ISR}}
	// Kafka's tool also counts the listed replicas if it cannot read the moves.
	factors, _ := client.ReplicationFactors(ctx, kadm.TopicDetails{topic: {Partitions: partitions}})
	return factors[topic].Fewest
}

func ids(nodes []int32) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(nodes), "[]"), " ", ",")
}

// known formats a number, which is unknown if it is negative.
func known(n int64, otherwise string) string {
	if n < 0 {
		return otherwise
	}
	return fmt.Sprint(n)
}

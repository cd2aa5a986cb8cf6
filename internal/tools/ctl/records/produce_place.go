package records

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// placer chooses the topic of a record from JSON lines, and checks its partition, so that the run stops at the first line that has no place.
type placer struct {
	app        *cli.App
	o          *produceOptions
	cluster    *metaclient.Client
	topic      string         // replaces the topic of each line, unless it is empty
	partitions map[string]int // of existing topics
}

func (p *placer) place(ctx context.Context, r *kgo.Record) error {
	if p.topic != "" {
		r.Topic = p.topic
	}
	if p.o.partition >= 0 {
		r.Partition = p.o.partition
	}
	if r.Topic == "" {
		return errors.New("it has no topic, and the command names none")
	}
	if n, known := p.partitions[r.Topic]; known && int(r.Partition) < n {
		return nil
	}
	n, err := p.count(ctx, r.Topic)
	if err != nil {
		return err
	}
	if p.partitions[r.Topic] = n; int(r.Partition) >= n {
		return cli.Failf("topic %s has no partition %d, only 0 to %d", r.Topic, r.Partition, n-1).
			WithNext("%s   (N as in the source; or begin again in an empty topic with --ignore partition)", cli.Ctl("topic alter", r.Topic).With("-p", "N"))
	}
	return nil
}

// count returns the number of partitions of a topic. With --create, it lets the cluster create the topic.
func (p *placer) count(ctx context.Context, topic string) (n int, err error) {
	ctx, cancel := p.app.WithTimeout(ctx)
	defer cancel()
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation, req.Topics = p.o.create, []kmsg.MetadataRequestTopic{{Topic: &topic}}
	err = metaclient.Retry(ctx, func() error {
		resp, err := req.RequestWith(ctx, p.cluster.Kafka())
		if err != nil {
			return err
		}
		for _, t := range resp.Topics {
			n, err = len(t.Partitions), kerr.ErrorForCode(t.ErrorCode)
		}
		if p.o.create && metaclient.Missing(err) { // Kafka's answer while it creates the topic
			return errors.Join(errNotCreated, kerr.LeaderNotAvailable)
		}
		return err
	})
	switch {
	case errors.Is(err, errNotCreated):
		return 0, cli.Failf("topic %s: %v", topic, errNotCreated)
	case metaclient.Missing(err):
		return 0, cli.Failf("topic %s: %s", topic, recordCause(err))
	}
	return n, metaclient.Explain("look up topic "+cli.Printable(topic), err)
}

var errNotCreated = errors.New("it does not exist, and the cluster has not created it")

// keepPartition leaves records in the partition that they have, and spreads those with partition -1 with byKey.
type keepPartition struct {
	kgo.TopicBackupPartitioner
	byKey kgo.Partitioner
}

func (k keepPartition) ForTopic(topic string) kgo.TopicPartitioner {
	return keepPartition{TopicBackupPartitioner: k.byKey.ForTopic(topic).(kgo.TopicBackupPartitioner)}
}

func (k keepPartition) RequiresConsistency(r *kgo.Record) bool {
	return r.Partition >= 0 || k.TopicBackupPartitioner.RequiresConsistency(r)
}

func (k keepPartition) PartitionByBackup(r *kgo.Record, n int, backup kgo.TopicBackupIter) int {
	if r.Partition >= 0 {
		return int(r.Partition)
	}
	return k.TopicBackupPartitioner.PartitionByBackup(r, n, backup)
}

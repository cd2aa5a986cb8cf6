package records

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
)

// storagePatience is how long a storage error is tolerated if there are other replicas, one of which should become the leader.
const storagePatience = 10 * time.Second

// stays reports whether a leader's storage error is permanent, because there is no other replica or none has become the leader for a while.
func (r *consuming) stays(ctx context.Context, topic string, partition int32) bool {
	id := command.PartitionID{Topic: topic, Partition: partition}
	since, known := r.unreadable[id]
	if known {
		return time.Since(since) > storagePatience
	}
	r.unreadable[id] = time.Now()
	ctx, cancel := r.app.WithTimeout(ctx)
	defer cancel()
	topics, err := r.cluster.Admin().ListTopicsWithInternal(ctx, topic)
	return err == nil && len(topics[topic].Partitions[partition].Replicas) == 1
}

func (r *consuming) storageError(fe kgo.FetchError) error {
	what := fmt.Sprintf("read %s-%d", fe.Topic, fe.Partition)
	if at, ok := r.next[command.PartitionID{Topic: fe.Topic, Partition: fe.Partition}]; ok {
		what += fmt.Sprintf(" from offset %d on", at)
	}
	return &cli.Error{Code: cli.ExitFailed, What: what, Err: fmt.Errorf("%s: the leader cannot read its log, and no other replica has taken over", kerr.KafkaStorageError.Message),
		Next: cli.Ctl("partition verify", fe.Topic).String() + "   (shows where; to read past it, see docs/operations.md, Damage)"}
}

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

// damageStep is the next step after a read has failed on a leader's disk.
const damageStep = "chronikctl status   (names damaged offsets and the remedy)"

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

// mayBeStored reports whether the next record of a partition may be one that only the store has. It is false if the leader does not say.
func (r *consuming) mayBeStored(ctx context.Context, id command.PartitionID) bool {
	ctx, cancel := r.app.WithTimeout(ctx)
	defer cancel()
	at, known := r.next[id]
	if !known {
		starts, _ := r.cluster.Admin().ListStartOffsets(ctx, id.Topic) // an error leaves the partition out, or is its Err
		start, ok := starts.Lookup(id.Topic, id.Partition)
		if !ok || start.Err != nil {
			return false
		}
		at = start.Offset
	}
	locals, _ := r.cluster.Admin().ListLocalLogStartOffsets(ctx, id.Topic) // likewise
	local, ok := locals.Lookup(id.Topic, id.Partition)
	return ok && local.Err == nil && at < local.Offset
}

func (r *consuming) storageError(ctx context.Context, fe kgo.FetchError) error {
	id := command.PartitionID{Topic: fe.Topic, Partition: fe.Partition}
	what := fmt.Sprintf("read %s-%d", fe.Topic, fe.Partition)
	if at, ok := r.next[id]; ok {
		what += fmt.Sprintf(" from offset %d on", at)
	}
	if r.mayBeStored(ctx, id) {
		return &cli.Error{Code: cli.ExitFailed, What: what, Err: fmt.Errorf("%s: the leader cannot read these records; older ones of this topic are only in the store", kerr.KafkaStorageError.Message),
			Next: cli.Ctl("store status", fe.Topic).String() + "   (shows why the store fails)\n" + damageStep}
	}
	return &cli.Error{Code: cli.ExitFailed, What: what, Err: fmt.Errorf("%s: the leader cannot read its log, and no other replica has taken over", kerr.KafkaStorageError.Message),
		Next: damageStep}
}

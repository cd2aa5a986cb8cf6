package bench

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
	"github.com/chronik-io/chronik/internal/uuid"
)

// prepareTopic creates the topic if necessary, and records its number of partitions and their end offsets.
func (r *run) prepareTopic(ctx context.Context) error {
	ctx, cancel := r.app.WithTimeout(ctx)
	defer cancel()
	r.topic = r.o.Topic
	if r.topic == "" {
		r.topic = r.ownName()
		r.ownTopic = true
	}
	if r.ownTopic || r.o.CreateTopic {
		if err := r.createTopic(ctx); err != nil {
			return err
		}
	}
	topics, err := r.meta.RequireTopics(ctx, r.topic)
	if err != nil {
		var e *cli.Error
		if errors.As(err, &e) && e.Code == cli.ExitFailed && e.Next == "" {
			return e.WithNext("add --create-topic")
		}
		return err
	}
	r.topicID = uuid.UUID(topics[r.topic].ID)
	r.partitions = len(topics[r.topic].Partitions)
	factors, _ := r.meta.ReplicationFactors(ctx, topics) // without the moves, it counts the replicas that are listed
	r.replicas = int(factors[r.topic].Most)
	r.startOffsets, err = r.endOffsets(ctx)
	return err
}

func (r *run) createTopic(ctx context.Context) error {
	configs := map[string]*string{}
	for _, kv := range r.o.TopicConfig {
		k, v, ok := strings.Cut(kv, "=")
		if !ok {
			return cli.Usagef("--topic-config %s: must be key=value", kv)
		}
		configs[k] = &v
	}
	resp, err := r.meta.Admin().CreateTopic(ctx, r.o.Partitions, r.o.Replication, configs, r.topic)
	if err == nil {
		err = resp.Err
	}
	if r.createdEarlier(r.topic, err) {
		return r.awaitLeaders(ctx)
	}
	if errors.Is(err, kerr.TopicAlreadyExists) && !r.ownTopic {
		r.app.Hintf("topic %s exists; using it with its current settings", r.topic)
		if r.topicExisted {
			return nil
		}
		return r.awaitLeaders(ctx) // it has just been created, perhaps by this request
	}
	if err != nil {
		if resp.ErrMessage != "" { // it contains more details than the error code
			return &cli.Error{Code: metaclient.Code(err), What: "create topic " + r.topic, Err: fmt.Errorf("%s (%s)", metaclient.Cause(err), resp.ErrMessage)}
		}
		return metaclient.Explain("create topic "+r.topic, err)
	}
	return r.awaitLeaders(ctx)
}

// awaitLeaders waits until every broker returns the new topic with leaders, because Kafka responds to a creation before that.
func (r *run) awaitLeaders(ctx context.Context) error {
	for {
		topics, err := r.meta.Admin().ListTopics(ctx, r.topic)
		ready := err == nil && topics[r.topic].Err == nil && len(topics[r.topic].Partitions) > 0
		for _, p := range topics[r.topic].Partitions {
			ready = ready && p.Leader >= 0
		}
		if ready {
			if ends, err := r.meta.Admin().ListEndOffsets(ctx, r.topic); err == nil && ends.Error() == nil {
				return nil
			}
		}
		if pause.For(ctx, 20*time.Millisecond) != nil {
			return metaclient.Explain("wait for the leaders of "+r.topic, ctx.Err())
		}
	}
}

func (r *run) endOffsets(ctx context.Context) ([]int64, error) {
	ends, err := metaclient.ListOffsets(ctx, "read end offsets of "+r.topic, r.meta.Admin().ListEndOffsets, r.topic)
	if err != nil {
		return nil, err
	}
	out := make([]int64, r.partitions)
	ends.Each(func(l kadm.ListedOffset) {
		if int(l.Partition) < len(out) {
			out[l.Partition] = l.Offset
		}
	})
	return out, nil
}

// removeTopic deletes the run's own topic, even after Ctrl-C.
func (r *run) removeTopic() {
	if !r.ownTopic || r.o.KeepTopic {
		return
	}
	bound := r.app.Timeout
	if r.gaveUp.Load() || r.ended() != nil {
		bound = min(bound, giveUp)
	}
	ctx, cancel := context.WithTimeout(context.Background(), bound)
	defer cancel()
	_, err := r.meta.Admin().DeleteTopic(ctx, r.topic)
	// A repeated request does not find the topic, which the first one has moved to the trash.
	if err == nil || errors.Is(err, kerr.UnknownTopicOrPartition) {
		err = r.meta.PurgeDeleted(ctx, func(_ string, id uuid.UUID) bool { return id == r.topicID })
	}
	if err != nil {
		r.app.Hintf("could not remove %s: %s\nnext: %s", r.topic, metaclient.Cause(err), cli.Ctl("topic delete", r.topic).With("--now"))
	}
}

package bench

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// ownName returns the name of the run's own topic. The names of its other topics begin with it.
func (r *run) ownName() string { return fmt.Sprintf("chronik-bench-%08x", uint32(r.id)) }

// createsTopics reports whether the run may create a topic.
func (o *Options) createsTopics() bool {
	return o.Topic == "" || o.CreateTopic || o.Mode == modeMetadata
}

// reserveNames draws other ids until no existing topic's name begins with ownName. The name is
// random and not yet known to anyone else, so every such topic that appears later is the run's.
func (r *run) reserveNames(ctx context.Context, draw func() uint64) error {
	var names []string
	err := metaclient.Retry(ctx, func() (err error) {
		names, err = r.meta.TopicNames(ctx)
		return err
	})
	if err != nil {
		return metaclient.Explain("list topics", err)
	}
	r.topicExisted = slices.Contains(names, r.o.Topic)
	// Kafka has no trash, and a user who cannot read it cannot purge it either.
	if trash, err := r.meta.Trash(ctx); err == nil {
		for _, t := range trash.Topics {
			names = append(names, t.Name)
		}
	}
	for slices.ContainsFunc(names, r.ownsName) {
		r.id = draw()
	}
	return nil
}

// ownsName reports whether a topic's name is among those of reserveNames.
func (r *run) ownsName(topic string) bool { return strings.HasPrefix(topic, r.ownName()) }

// createdEarlier reports whether err is the answer to a repetition of the run's first request to
// create a topic. The client repeats a request whose response is lost, and so does a broker of Kafka
// that forwards it to the controller.
func (r *run) createdEarlier(topic string, err error) bool {
	return errors.Is(err, kerr.TopicAlreadyExists) && r.ownsName(topic)
}

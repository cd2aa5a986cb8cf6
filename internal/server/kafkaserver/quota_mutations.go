package kafkaserver

import (
	"cmp"
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/controllerclient"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/security/quota"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Changes to topics are limited where they are made, on the controller.

// createsOrDeletes reports whether a request creates or deletes partitions. The responses of these APIs begin with the throttle time.
func createsOrDeletes(k kmsg.Key) bool {
	return k == kmsg.CreateTopics || k == kmsg.CreatePartitions || k == kmsg.DeleteTopics
}

// mutated holds the results of a request that creates or deletes partitions.
type mutated[R any] struct {
	results    []R
	throttleMs int32
}

// overQuota is the error for a change by a client that has created or deleted too many partitions.
type overQuota struct{ wait time.Duration }

func (e *overQuota) Error() string {
	return "The client has created and deleted more partitions than its quota " + metadata.QuotaMutations + " allows. It can continue in " +
		max(e.wait.Round(time.Millisecond), time.Millisecond).String() + "."
}

func (e *overQuota) Unwrap() error { return kerr.ThrottlingQuotaExceeded }

// quotaMutation is a request that creates or deletes partitions, with items of type I and their results of type R.
type quotaMutation[I, R any] struct {
	items []I
	// refusable is false if the request's version predates the error for a client that is over its quota.
	refusable bool
	// estimate returns the topic of an item, and how many partitions it changes if it succeeds.
	estimate func(*I) (topic any, partitions int)
	refuse   func(*I, error) R
	do       func([]I) ([]R, error)
	// count returns how many partitions an item has changed.
	count func(*R) int
}

// run executes the request and counts its partitions. As in Kafka, it admits item after item until the client is over its quota, and refuses
// the rest.
func (m quotaMutation[I, R]) run(ctx context.Context, im *metadata.Image, limiter *quota.Limiter) (mutated[R], error) {
	var q *quota.Client
	if by := metalog.AuthorOf(ctx); !by.IsCluster() {
		q = quotasOf(limiter, im, by.Principal, by.ClientID)
	}
	if q == nil {
		results, err := m.do(m.items)
		return mutated[R]{results: results}, err
	}
	admitted, refused, reserved := m.admit(q)
	var results []R
	var err error
	if len(admitted) > 0 {
		results, err = m.do(admitted)
	}
	if err != nil && !controllerclient.NothingDone(err) {
		return mutated[R]{}, err // the changes may still be made, so they count
	}
	n := 0
	for i := range results {
		n += m.count(&results[i])
	}
	return mutated[R]{append(results, refused...), milliseconds(q.Use(quota.Mutations, float64(n)-reserved, time.Now()))}, err
}

// admit divides the items. Those for the same topic stay together, so that the controller sees the duplicates and there is one result.
func (m quotaMutation[I, R]) admit(q *quota.Client) (admitted []I, refused []R, reserved float64) {
	allowed, now := make(map[any]bool, len(m.items)), time.Now()
	for i := range m.items {
		item := &m.items[i]
		topic, n := m.estimate(item)
		ok, decided := allowed[topic]
		if !decided && n > 0 {
			taken, wait := q.Reserve(quota.Mutations, float64(n), now)
			reserved += taken
			if ok = wait == 0 || !m.refusable; !ok {
				refused = append(refused, m.refuse(item, &overQuota{wait}))
			}
		} else if !decided {
			ok = true // the controller has a better error
		}
		if allowed[topic] = ok; ok {
			admitted = append(admitted, *item)
		}
	}
	return admitted, refused, reserved
}

// createdPartitions estimates the partitions of a new topic, for which a request has given a number or controller.Default.
func (v *clusterView) createdPartitions(name string, given int) int {
	switch im := v.image(); {
	case im.ClientTopic(name) != nil:
		return 0
	case given == controller.Default:
		return int(config.BrokerInt(config.NumPartitions, v.brokerLayers(im)))
	}
	return given
}

// autoCreateHere creates missing topics on this node, which is the controller. The cluster's own topics are free.
func (tc *topicCreator) autoCreateHere(ctx context.Context, names []string) ([]controller.TopicResult, error) {
	created, err := quotaMutation[string, controller.TopicResult]{items: names, refusable: true,
		estimate: func(name *string) (any, int) {
			if reservedName(*name) {
				return *name, 0
			}
			return *name, tc.createdPartitions(*name, controller.Default)
		},
		refuse: func(name *string, err error) controller.TopicResult {
			return controller.TopicResult{Name: *name, Err: err}
		},
		do: func(names []string) ([]controller.TopicResult, error) {
			return tc.controller.AutoCreateTopics(ctx, names)
		},
		count: func(t *controller.TopicResult) int {
			if t.Err != nil || t.ReplicationFactor == 0 || reservedName(t.Name) { // a topic that existed has no replication factor here
				return 0
			}
			return int(t.Partitions)
		},
	}.run(ctx, tc.image(), tc.limiter)
	return created.results, err
}

// deletion returns the mutation that deletes topics with do. Those in the trash have been counted already.
func deletion(before *metadata.Image, refs []controller.TopicRef, refusable bool, do func([]controller.TopicRef) ([]controller.DeletedTopic, error)) quotaMutation[controller.TopicRef, controller.DeletedTopic] {
	partitions := func(t *metadata.Topic) int {
		if t == nil {
			return 0
		}
		return len(t.Partitions)
	}
	return quotaMutation[controller.TopicRef, controller.DeletedTopic]{items: refs, refusable: refusable, do: do,
		estimate: func(r *controller.TopicRef) (any, int) {
			return *r, partitions(cmp.Or(before.ClientTopic(r.Name), before.ClientTopicByID(r.ID)))
		},
		refuse: func(r *controller.TopicRef, err error) controller.DeletedTopic {
			refused := controller.DeletedTopic{Name: r.Name, ID: r.ID, Err: err}
			if t := before.ClientTopicByID(r.ID); t != nil {
				refused.Name = t.Name
			}
			return refused
		},
		count: func(t *controller.DeletedTopic) int {
			if t.Err != nil {
				return 0
			}
			return partitions(before.ClientTopicByID(t.ID))
		},
	}
}

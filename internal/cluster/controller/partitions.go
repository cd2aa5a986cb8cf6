package controller

import (
	"context"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// NewPartitions is a request to add partitions to a topic. Count is the new total. Assignments are the
// replicas of the new partitions; nil for automatic assignment.
type NewPartitions struct {
	Topic       string
	Count       int32
	Assignments [][]int32
}

// ItemResult is the outcome for one item of a request; Name is the item's name.
type ItemResult struct {
	Name string
	Err  error
}

// CreatePartitions adds partitions to topics in one proposal. It returns one result for each distinct topic,
// in the order of the request.
func (c *Controller) CreatePartitions(ctx context.Context, topics []NewPartitions, validateOnly bool) ([]ItemResult, error) {
	var results []ItemResult
	err := c.propose(ctx, "create partitions", func(d *draft) error {
		results = make([]ItemResult, 0, len(topics))
		times := make(map[string]int, len(topics))
		for i := range topics {
			times[topics[i].Topic]++
		}
		for i := range topics {
			t := &topics[i]
			if times[t.Topic] == 0 {
				continue
			}
			r := ItemResult{Name: t.Topic}
			if times[t.Topic] > 1 {
				r.Err = refuse(ErrInvalidRequest, "Duplicate topic in request.")
			} else {
				r.Err = c.topics.addPartitions(d, t)
			}
			times[t.Topic] = 0
			results = append(results, r)
		}
		if validateOnly {
			d.events = nil
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return results, nil
}

func (tr *topicRules) addPartitions(d *draft, n *NewPartitions) error {
	t := d.image().ClientTopic(n.Topic)
	if t != nil && t.Internal || n.Topic == metadata.MetadataTopic {
		return refuse(ErrInvalidRequest, "Partitions cannot be added to internal topic %s.", n.Topic)
	}
	if t == nil {
		return ErrUnknownTopic
	}
	if t.ReadOnly() {
		return refuseReadOnly(d.image(), t, "the number of partitions")
	}
	ev, err := tr.planPartitions(d.image(), t, n)
	if err != nil {
		return err
	}
	return d.add(ev)
}

// planPartitions validates and places the new partitions of a topic, and returns their event.
func (tr *topicRules) planPartitions(im *metadata.Image, t *metadata.Topic, n *NewPartitions) (*metadata.PartitionsAdded, error) {
	have := len(t.Partitions)
	switch {
	case int(n.Count) == have:
		return nil, refuse(ErrInvalidPartitions, "Topic already has %d partition(s).", have)
	case int(n.Count) < have:
		return nil, refuse(ErrInvalidPartitions, "The topic %s currently has %d partition(s); %d would not be an increase.", t.Name, have, n.Count)
	}
	more := int(n.Count) - have
	if total := clientPartitions(im) + more; int(n.Count) > tr.limits.PartitionsPerTopic || total > tr.limits.Partitions {
		return nil, tr.refuseTooMany(int(n.Count), total)
	}
	replicas := len(t.Partitions[0].TargetReplicas())
	var parts []metadata.PartitionState
	var err error
	if n.Assignments == nil {
		parts, err = tr.place(im, more, replicas, im.Config(metadata.ResourceTopic, t.Name))
	} else {
		parts, err = assignedPartitions(im, n.Assignments, int32(have), more, replicas)
	}
	if err != nil {
		return nil, err
	}
	if err := tr.capacity.check(im, metadata.Footprint{}, growthOfPartitions(t.Name, parts)); err != nil {
		return nil, err
	}
	return &metadata.PartitionsAdded{Name: t.Name, TopicID: t.ID, First: int32(have), Partitions: parts}, nil
}

func assignedPartitions(im *metadata.Image, lists [][]int32, first int32, more, replicas int) ([]metadata.PartitionState, error) {
	if len(lists) != more {
		return nil, refuse(ErrInvalidReplicaAssignment, "Attempted to add %d additional partition(s), but only %d assignment(s) were specified.", more, len(lists))
	}
	parts := make([]metadata.PartitionState, len(lists))
	for i, l := range lists {
		p, err := manualPartition(im, first+int32(i), l, replicas)
		if err != nil {
			return nil, err
		}
		parts[i] = p
	}
	return parts, nil
}

// checkReplicas refuses a list of replicas that is empty, contains a duplicate, or names an unregistered broker.
func checkReplicas(im *metadata.Image, replicas []int32) error {
	if len(replicas) == 0 {
		return refuse(ErrInvalidReplicaAssignment, "The manual partition assignment includes an empty replica list.")
	}
	for i, id := range replicas {
		if id < 0 || im.Broker(id) == nil {
			return refuse(ErrInvalidReplicaAssignment, "The manual partition assignment includes broker %d, but no such broker is registered.", id)
		}
		if slices.Contains(replicas[:i], id) {
			return refuse(ErrInvalidReplicaAssignment, "The manual partition assignment includes the broker %d more than once.", id)
		}
	}
	return nil
}

// manualPartition validates a manual assignment of one partition. want is the replication factor of the
// topic.
func manualPartition(im *metadata.Image, n int32, replicas []int32, want int) (metadata.PartitionState, error) {
	if err := checkReplicas(im, replicas); err != nil {
		return metadata.PartitionState{}, err
	}
	if len(replicas) != want {
		return metadata.PartitionState{}, refuse(ErrInvalidReplicaAssignment, "The manual partition assignment includes a partition with %d replica(s), "+
			"but this is not consistent with previous partitions, which have %d replica(s).", len(replicas), want)
	}
	p := newPartition(im, slices.Clone(replicas))
	if p.Leader == metadata.NoLeader {
		return metadata.PartitionState{}, refuse(ErrInvalidReplicaAssignment,
			"All brokers specified in the manual partition assignment for partition %d are fenced or in controlled shutdown.", n)
	}
	return p, nil
}

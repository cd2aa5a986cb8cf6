package source

import (
	"cmp"
	"context"
	"maps"
	"net"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/uuid"
)

// maxBrokers is the largest number of brokers of a source.
const maxBrokers = 1000

// Cluster is what a source says about itself.
type Cluster struct {
	ID      string
	Brokers []Broker // those in service, sorted by id
	Topics  []Topic  // sorted by name
}

// Broker is a broker of the source.
type Broker struct {
	ID      int32
	Address string
}

// Topic is a topic of the source. Do not change its partitions.
type Topic struct {
	Name       string
	ID         uuid.UUID // zero if the source has no topic ids
	Internal   bool
	Partitions []Partition // by index
	// Err is Missing or Denied for a topic that was asked for by name, or another error. Only Name is set then.
	Err error
}

// Partition is a partition of the source.
type Partition struct {
	Leader      int32 // -1: none
	LeaderEpoch int32
}

// Ref names a partition of the source.
type Ref struct {
	Topic     string
	TopicID   uuid.UUID // the pinned id (X7), or zero
	Partition int32
}

// Topic returns the topic with a name, if the answer has it.
func (c Cluster) Topic(name string) (Topic, bool) {
	i, ok := slices.BinarySearchFunc(c.Topics, name, func(t Topic, name string) int { return cmp.Compare(t.Name, name) })
	if !ok {
		return Topic{}, false
	}
	return c.Topics[i], true
}

// Cluster returns the id and the brokers, without topics.
func (c *Client) Cluster(ctx context.Context) (Cluster, error) { return c.Topics(ctx, nil) }

// AllTopics returns the cluster with the topics that the login may describe. The source leaves out the others without an error, so
// ask Topics about one that is absent.
func (c *Client) AllTopics(ctx context.Context) (Cluster, error) { return c.metadata(ctx, nil) }

// Topics returns the cluster with one Topic for each distinct name.
func (c *Client) Topics(ctx context.Context, names []string) (Cluster, error) {
	names = append([]string{}, names...)
	slices.Sort(names)
	return c.metadata(ctx, slices.Compact(names))
}

// Lacking returns those of the names that every broker in service denies to have. One broker alone may merely lag (X8).
// A source without any topic proves nothing: after a restart with ZooKeeper, brokers learn of each other before they learn of topics.
func (c *Client) Lacking(ctx context.Context, names []string) (map[string]bool, error) {
	cluster, err := c.Topics(ctx, names)
	lacking := map[string]bool{}
	for _, t := range cluster.Topics {
		if KindOf(t.Err) == Missing {
			lacking[t.Name] = true
		}
	}
	if len(lacking) > 0 && len(lacking) == len(cluster.Topics) {
		if all, err := c.AllTopics(ctx); err != nil || len(all.Topics) == 0 {
			return nil, err
		}
	}
	for _, b := range cluster.Brokers {
		if len(lacking) == 0 {
			break
		}
		answer, err := c.askBroker(ctx, b.ID, metadataRequest(slices.Collect(maps.Keys(lacking))))
		if err != nil {
			return nil, err
		}
		resp, still := answer.(*kmsg.MetadataResponse), map[string]bool{}
		for _, t := range resp.Topics {
			if t.Topic != nil && len(resp.Brokers) > 0 && lacking[*t.Topic] && KindOf(topicOf(t).Err) == Missing {
				still[*t.Topic] = true
			}
		}
		lacking = still
	}
	return lacking, err
}

// metadataRequest asks for all topics if names is nil.
func metadataRequest(names []string) *kmsg.MetadataRequest {
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation = false
	if names != nil {
		req.Topics = make([]kmsg.MetadataRequestTopic, len(names))
	}
	for i := range names {
		req.Topics[i].Topic = &names[i]
	}
	return req
}

func (c *Client) metadata(ctx context.Context, names []string) (Cluster, error) {
	l, err := c.usableLogin()
	if err != nil {
		return Cluster{}, err
	}
	answer, err := c.askAnyWith(ctx, l, func() kmsg.Request { return metadataRequest(names) })
	if err != nil {
		return Cluster{}, err
	}
	resp := answer.(*kmsg.MetadataResponse)
	if len(resp.Brokers) == 0 || len(resp.Brokers) > maxBrokers { // a broker that has just started knows no brokers and no topics
		return Cluster{}, errorf(Failed, "the source names %d brokers in service, not 1 to %d: check its health", len(resp.Brokers), maxBrokers)
	}
	cluster := Cluster{ID: *resp.ClusterID}
	for _, b := range resp.Brokers {
		cluster.Brokers = append(cluster.Brokers, Broker{b.NodeID, Printable(net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))})
	}
	slices.SortFunc(cluster.Brokers, func(a, b Broker) int { return cmp.Compare(a.ID, b.ID) })
	for _, t := range resp.Topics {
		if t.Topic != nil {
			cluster.Topics = append(cluster.Topics, topicOf(t))
		}
	}
	slices.SortFunc(cluster.Topics, func(a, b Topic) int { return cmp.Compare(a.Name, b.Name) })
	cluster.Topics = slices.CompactFunc(cluster.Topics, func(a, b Topic) bool { return a.Name == b.Name })
	if names != nil {
		cluster.Topics = cluster.only(names)
	}
	c.remember(l, cluster, names == nil)
	return cluster, nil
}

// only returns one topic for each name.
func (c Cluster) only(names []string) []Topic {
	topics := make([]Topic, len(names))
	for i, name := range names {
		var ok bool
		if topics[i], ok = c.Topic(name); !ok {
			topics[i] = Topic{Name: name, Err: unanswered(need{"Describe", "topic", name})}
		}
	}
	return topics
}

func topicOf(t kmsg.MetadataResponseTopic) Topic {
	name := *t.Topic
	if err := (need{"Describe", "topic", name}).errorFor(t.ErrorCode); err != nil {
		return Topic{Name: name, Err: err}
	}
	slices.SortFunc(t.Partitions, func(a, b kmsg.MetadataResponseTopicPartition) int { return cmp.Compare(a.Partition, b.Partition) })
	partitions := make([]Partition, len(t.Partitions))
	complete := len(partitions) > 0
	for i, p := range t.Partitions {
		partitions[i], complete = Partition{max(p.Leader, -1), p.LeaderEpoch}, complete && int(p.Partition) == i
	}
	if !complete {
		return Topic{Name: name, Err: unanswered(need{resource: "partitions of topic", name: name})}
	}
	return Topic{Name: name, ID: t.TopicID, Internal: t.IsInternal, Partitions: partitions}
}

// remember keeps an answer for routing, and closes the connections to brokers that are gone.
func (c *Client) remember(l *login, cluster Cluster, allTopics bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if allTopics {
		clear(c.topics)
	}
	for _, t := range cluster.Topics {
		if c.topics[t.Name] = t; t.Err != nil {
			delete(c.topics, t.Name)
		}
	}
	c.brokers, c.namedBy = slices.Clone(cluster.Brokers), l.bootstrap
	for address, cn := range c.conns {
		if !slices.Contains(l.bootstrap, address) && !slices.ContainsFunc(c.brokers, func(b Broker) bool { return b.Address == address }) {
			cn.release()
			delete(c.conns, address)
		}
	}
}

// Locate returns a partition, with an error unless it exists with the id of ref and has a leader.
func (c Cluster) Locate(ref Ref) (Partition, error) {
	t, ok := c.Topic(ref.Topic)
	switch {
	case t.Err != nil:
		return Partition{}, t.Err
	case ok && !ref.TopicID.IsZero() && !t.ID.IsZero() && t.ID != ref.TopicID:
		return Partition{}, errorf(Recreated, "topic %s was deleted and created again on the source", ref.Topic)
	case ref.Partition < 0 || int(ref.Partition) >= len(t.Partitions):
		return Partition{}, errorf(Missing, "the source does not know partition %d of topic %s", ref.Partition, ref.Topic)
	case t.Partitions[ref.Partition].Leader < 0:
		return t.Partitions[ref.Partition], errorf(Moved, "partition %d of topic %s has no leader on the source", ref.Partition, ref.Topic)
	}
	return t.Partitions[ref.Partition], nil
}

package controller

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-io/chronik/internal/cluster/placement"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Default selects the cluster's default number of partitions or replicas.
const Default = -1

// Assignment is a manual assignment of one partition's replicas. The first is the preferred leader.
type Assignment struct {
	Partition int32
	Replicas  []int32
}

// ConfigValue is a setting in a request; Value is nil for null.
type ConfigValue struct {
	Name  string
	Value *string
}

// NewTopic is a topic to create. With an Assignment, both counts must be Default.
type NewTopic struct {
	Name              string
	Partitions        int32
	ReplicationFactor int32
	Assignment        []Assignment
	Configs           []ConfigValue
}

// TopicResult is the outcome for one topic of a request.
type TopicResult struct {
	Name string
	// ID, Partitions, ReplicationFactor and Configs (the topic's own) are set if Err is nil. With
	// validateOnly they are what would have been created. ID is also set if the topic already exists.
	ID                uuid.UUID
	Partitions        int32
	ReplicationFactor int32
	Configs           map[string]string
	Err               error
	// Warning names a broker that gets replicas although it cannot serve them (F10), or is cordoned.
	Warning string
}

// topicRules decides how topics are created, extended, deleted and restored from the trash, whether for a client, a mirror, a restore or a
// rollback. Its methods read an image or add to a draft, and never wait.
type topicRules struct {
	settings *settingRules
	limits   Limits
	nowMs    func() int64
	newID    func() uuid.UUID
	fitness  func() Fitness
	capacity *Capacity

	nearlyFull nearlyFull
}

// CreateTopics creates topics in one proposal. The results are in the order of the request, one for each
// distinct name. The error is the log's: the outcome of all topics is then unknown, unless the error says
// otherwise.
func (c *Controller) CreateTopics(ctx context.Context, topics []NewTopic, validateOnly bool) ([]TopicResult, error) {
	return c.createTopics(ctx, topics, validateOnly, false)
}

// AutoCreateTopics creates missing topics that a client has named, with default settings, including the
// cluster's own topics. It succeeds for topics that exist by now. The caller checks whether automatic
// creation is allowed. Names that are left to a mirror come last in the results.
func (c *Controller) AutoCreateTopics(ctx context.Context, names []string) ([]TopicResult, error) {
	im := c.log.Image()
	topics := make([]NewTopic, 0, len(names))
	var refused []TopicResult
	onSources := c.Mirrors.namesOnSources(ctx, im, names)
	for _, n := range names {
		if err := cmp.Or(checkAutoCreation(im, n), onSources[n]); err != nil {
			refused = append(refused, TopicResult{Name: n, Err: err})
		} else {
			topics = append(topics, c.topics.autoTopic(im, n))
		}
	}
	if len(topics) == 0 && len(refused) > 0 {
		return refused, nil // without a proposal, because clients ask again and again
	}
	results, err := c.createTopics(ctx, topics, false, true)
	if err != nil {
		return nil, err
	}
	for i := range results {
		if errors.Is(results[i].Err, ErrTopicExists) {
			results[i].Err = nil
		}
	}
	return append(results, refused...), nil
}

// coordinatorTopics are the topics in which coordinators keep their state, with the settings that describe them.
var coordinatorTopics = map[string]struct{ partitions, replicas, segmentBytes, minISR string }{
	metadata.OffsetsTopic:      {config.OffsetsTopicPartitions, config.OffsetsTopicReplicationFactor, config.OffsetsTopicSegmentBytes, ""},
	metadata.TransactionsTopic: {config.TransactionTopicPartitions, config.TransactionTopicReplication, config.TransactionTopicSegmentBytes, config.TransactionTopicMinISR},
	metadata.ShareStateTopic:   {config.ShareTopicPartitions, config.ShareTopicReplication, config.ShareTopicSegmentBytes, config.ShareTopicMinISR},
}

// isCoordinatorTopic reports whether a name belongs to a coordinator. Before share groups, users may create a topic with the name of theirs.
func isCoordinatorTopic(im *metadata.Image, name string) bool {
	_, own := coordinatorTopics[name]
	return own && (name != metadata.ShareStateTopic || im.Cluster().MetadataVersion >= metadata.ShareGroupVersion)
}

// autoTopic returns the definition of an automatically created topic.
func (tr *topicRules) autoTopic(im *metadata.Image, name string) NewTopic {
	t := NewTopic{Name: name, Partitions: Default, ReplicationFactor: Default}
	if s, ok := coordinatorTopics[name]; ok {
		t.Partitions = int32(tr.settings.brokerInt(im, s.partitions))
		t.ReplicationFactor = int32(tr.settings.brokerInt(im, s.replicas))
		segment := strconv.FormatInt(tr.settings.brokerInt(im, s.segmentBytes), 10)
		for _, s := range [][2]string{{"cleanup.policy", "compact"}, {"compression.type", "producer"}, {"segment.bytes", segment}} {
			t.Configs = append(t.Configs, ConfigValue{s[0], &s[1]})
		}
		if v, set := tr.settings.static[s.minISR]; set {
			t.Configs = append(t.Configs, ConfigValue{config.MinInsyncReplicas, &v})
		}
	}
	return t
}

func (c *Controller) createTopics(ctx context.Context, topics []NewTopic, validateOnly, internal bool) ([]TopicResult, error) {
	var results []TopicResult
	var events []metadata.Event
	err := c.propose(ctx, "create topics", func(d *draft) error {
		results = make([]TopicResult, 0, len(topics))
		times := make(map[string]int, len(topics))
		for i := range topics {
			times[topics[i].Name]++
		}
		for i := range topics {
			t := &topics[i]
			if times[t.Name] == 0 {
				continue // a duplicate that already has a result
			}
			r := TopicResult{Name: t.Name}
			if times[t.Name] > 1 {
				r.Err = refuse(ErrInvalidRequest, "Duplicate topic name.")
			} else if !internal && (t.Name == metadata.OffsetsTopic || t.Name == metadata.TransactionsTopic) {
				r.Err = c.topics.createForCoordinator(d, *t, &r)
			} else {
				r.Err = c.topics.createTopic(d, t, internal, &r)
			}
			times[t.Name] = 0
			results = append(results, r)
		}
		if validateOnly {
			d.events = nil
		}
		events = d.events
		return nil
	})
	if err != nil {
		return nil, err
	}
	c.warnOfSettings(events)
	return results, nil
}

// createTopic drafts the event of a topic that no mirror copies.
func (tr *topicRules) createTopic(d *draft, t *NewTopic, internal bool, r *TopicResult) error {
	if err := checkUnreserved(d.image(), t.Name, uuid.UUID{}); err != nil {
		return err
	}
	ev, err := tr.planTopic(d.image(), t, internal, r)
	if err != nil {
		return err
	}
	return d.add(ev)
}

// createForCoordinator drafts a coordinator's topic for a client, which chooses only partitions and replicas. Other settings, or fewer
// replicas than the cluster would choose, could lose the state of all clients.
func (tr *topicRules) createForCoordinator(d *draft, t NewTopic, r *TopicResult) error {
	own, given := tr.autoTopic(d.image(), t.Name), t.Configs
	t.Configs = own.Configs
	if len(t.Assignment) == 0 && t.Partitions == Default {
		t.Partitions = own.Partitions
	}
	if len(t.Assignment) == 0 && t.ReplicationFactor == Default {
		t.ReplicationFactor = own.ReplicationFactor
	}
	ev, err := tr.planTopic(d.image(), &t, true, r)
	if err != nil {
		return err
	}
	if r.Partitions > own.Partitions { // only the cluster's own choice is exempt
		if err := tr.checkMemory(d.image(), t.Name, ev.Partitions, ev.Configs); err != nil {
			return err
		}
	}
	if r.ReplicationFactor < own.ReplicationFactor {
		return refuse(ErrInvalidReplicationFactor, "Internal topic %s needs at least %d replicas (%s).", t.Name, own.ReplicationFactor, coordinatorTopics[t.Name].replicas)
	}
	if slices.ContainsFunc(given, func(c ConfigValue) bool { return c.Value == nil || *c.Value != r.Configs[c.Name] }) {
		r.Warning = strings.TrimSuffix("the given settings are ignored, because the cluster chooses those of internal topics; "+r.Warning, "; ")
	}
	return d.add(ev)
}

// planTopic validates one topic, in the same order as Kafka, and returns its event.
func (tr *topicRules) planTopic(im *metadata.Image, t *NewTopic, internal bool, r *TopicResult) (*metadata.TopicCreated, error) {
	if err := checkNewName(im, t.Name, internal); err != nil {
		return nil, err
	}
	if old := im.ClientTopic(t.Name); old != nil {
		r.ID, r.Partitions = old.ID, int32(len(old.Partitions))
		return nil, refuse(ErrTopicExists, "Topic '%s' already exists.", t.Name)
	}
	isInternal := isCoordinatorTopic(im, t.Name)
	if internal && !isInternal && t.Name == metadata.ShareStateTopic {
		return nil, refuse(ErrInvalidRequest, "Share groups need metadata.version %d.", metadata.ShareGroupVersion)
	}
	configs, err := newTopicConfigs(t.Configs)
	if err != nil {
		return nil, err
	}
	if !isInternal {
		if err := checkCompaction(im, configs); err != nil {
			return nil, err
		}
	}
	if err := checkFinalized(im, metadata.Resource{Type: metadata.ResourceTopic, Name: t.Name}, configs); err != nil {
		return nil, err
	}
	if err := tr.settings.checkTiering(im, nil, configs); err != nil {
		return nil, err
	}
	var parts []metadata.PartitionState
	if len(t.Assignment) > 0 {
		parts, err = manualPartitions(im, t)
	} else {
		parts, err = tr.placedPartitions(im, t, configs)
	}
	if err != nil {
		return nil, err
	}
	if total := clientPartitions(im) + len(parts); len(parts) > tr.limits.PartitionsPerTopic || total > tr.limits.Partitions {
		return nil, tr.refuseTooMany(len(parts), total)
	}
	if !isInternal { // groups and transactions must work in a full cluster
		if err := tr.checkMemory(im, t.Name, parts, configs); err != nil {
			return nil, err
		}
	}
	r.ID, r.Partitions, r.ReplicationFactor, r.Configs = tr.newID(), int32(len(parts)), int32(len(parts[0].Replicas)), configs
	r.Warning = tr.fitness().with(configs).warning(parts)
	if r.Warning == "" && len(t.Assignment) == 0 {
		r.Warning = cordonWarning(im, parts)
	}
	return &metadata.TopicCreated{Name: t.Name, TopicID: r.ID, Internal: isInternal, TimestampMs: tr.nowMs(),
		Partitions: parts, Configs: configs}, nil
}

// checkMemory refuses a new topic that some node could not hold.
func (tr *topicRules) checkMemory(im *metadata.Image, name string, parts []metadata.PartitionState, configs map[string]string) error {
	g := growthOfPartitions(name, parts)
	g.metadata.Topics += metadata.TopicBytes(name)
	g.metadata = g.metadata.Plus(metadata.SettingsFootprint(metadata.Resource{Type: metadata.ResourceTopic, Name: name}, configs))
	return tr.capacity.check(im, metadata.Footprint{}, g)
}

func (tr *topicRules) refuseTooMany(topic, total int) error {
	return refuse(ErrInvalidPartitions, "Too many partitions: the topic would have %d (at most %d), the cluster %d (at most %d).",
		topic, tr.limits.PartitionsPerTopic, total, tr.limits.Partitions)
}

// checkNewName returns an error if a new topic cannot have this name. internal allows the names of the
// cluster's own topics.
func checkNewName(im *metadata.Image, name string, internal bool) error {
	if err := metadata.CheckTopicName(name); err != nil {
		return refuse(ErrInvalidTopic, "%s", err)
	}
	if own := isCoordinatorTopic(im, name); name == metadata.MetadataTopic || name == "__cluster_metadata" || own && !internal {
		return refuse(ErrInvalidRequest, "Creation of internal topic %s is prohibited.", name)
	}
	if other := im.CollidingTopic(name); other != "" && other != name {
		return refuse(ErrInvalidTopic, "Topic '%s' collides with existing topic: %s", name, other)
	}
	return nil
}

// newTopicConfigs validates the settings of a new topic. If a name is given twice, the last value applies, as
// in Kafka.
func newTopicConfigs(given []ConfigValue) (map[string]string, error) {
	if len(given) == 0 {
		return nil, nil
	}
	configs := make(map[string]string, len(given))
	for _, s := range given {
		if s.Value == nil {
			return nil, refuse(ErrInvalidConfig, "Null value not supported for topic configs: %s", s.Name)
		}
		v, err := config.NormalizeTopic(s.Name, *s.Value)
		if err != nil {
			return nil, complain(err)
		}
		configs[s.Name] = v
	}
	return configs, checkTopicConfigs(configs)
}

// checkTopicConfigs validates the combination of a topic's settings.
func checkTopicConfigs(configs map[string]string) error {
	if err := config.CheckTopic(configs); err != nil {
		return complain(err)
	}
	return nil
}

func (tr *topicRules) placedPartitions(im *metadata.Image, t *NewTopic, configs map[string]string) ([]metadata.PartitionState, error) {
	if t.ReplicationFactor < Default || t.ReplicationFactor == 0 {
		return nil, refuse(ErrInvalidReplicationFactor, "Replication factor must be larger than 0, or -1 to use the default value.")
	}
	if t.Partitions < Default || t.Partitions == 0 {
		return nil, refuse(ErrInvalidPartitions, "Number of partitions was set to an invalid non-positive value.")
	}
	partitions, replicas := int64(t.Partitions), int64(t.ReplicationFactor)
	if partitions == Default {
		partitions = tr.settings.brokerInt(im, config.NumPartitions)
	}
	if replicas == Default {
		replicas = tr.settings.brokerInt(im, config.DefaultReplicationFactor)
	}
	if partitions > int64(tr.limits.PartitionsPerTopic) {
		return nil, tr.refuseTooMany(int(partitions), clientPartitions(im)+int(partitions))
	}
	return tr.place(im, int(partitions), int(replicas), configs)
}

// place assigns the replicas of a topic with the given settings automatically. New partitions start with their live replicas in the ISR.
func (tr *topicRules) place(im *metadata.Image, partitions, replicas int, configs map[string]string) ([]metadata.PartitionState, error) {
	brokers, fit := brokersFor(im), tr.fitness().with(configs)
	for i := range brokers {
		b := &brokers[i]
		b.Rank, b.NearlyFull = int(fit[b.ID]&unfit), tr.nearlyFull.has(b.ID)
	}
	minISR, err := strconv.Atoi(configs[config.MinInsyncReplicas])
	if err != nil { // the topic has none of its own
		minISR = im.MinISR("", replicas)
	}
	lists, err := placement.Assign(brokers, partitions, replicas, im.PartitionCount(), minISR)
	switch {
	case errors.Is(err, placement.ErrTooFewBrokers):
		return nil, refuse(ErrInvalidReplicationFactor, "Unable to replicate the partition %d time(s): The target replication factor of %d cannot be "+
			"reached because only %d broker(s) are registered.", replicas, replicas, len(brokers))
	case errors.Is(err, placement.ErrNoLiveBroker):
		return nil, refuse(ErrInvalidReplicationFactor, "Unable to replicate the partition %d time(s): All brokers are currently fenced.", replicas)
	case err != nil:
		return nil, fmt.Errorf("place partitions: %w", err)
	}
	parts := make([]metadata.PartitionState, partitions)
	for i, l := range lists {
		parts[i] = newPartition(im, l)
	}
	return parts, nil
}

// brokersFor returns the brokers that may get replicas of a new partition: all that are not leaving.
func brokersFor(im *metadata.Image) []placement.Broker {
	brokers := make([]placement.Broker, 0, im.BrokerCount())
	for b := range im.Brokers() {
		if n := im.Node(b.ID); n == nil || !n.Leaving {
			brokers = append(brokers, placement.Broker{ID: b.ID, Rack: b.Rack, Live: im.InService(b.ID), Cordoned: n != nil && n.Cordoned})
		}
	}
	return brokers
}

// cordonWarning names a cordoned node with a replica of new partitions, or returns "".
func cordonWarning(im *metadata.Image, parts []metadata.PartitionState) string {
	for n := range im.Nodes() {
		if n.Cordoned && slices.ContainsFunc(parts, func(p metadata.PartitionState) bool { return slices.Contains(p.Replicas, n.ID) }) {
			return fmt.Sprintf("node %d gets replicas although it is cordoned: the other nodes are too few, or in too few racks", n.ID)
		}
	}
	return ""
}

// newPartition returns a partition whose leader is the first live replica.
func newPartition(im *metadata.Image, replicas []int32) metadata.PartitionState {
	p := metadata.PartitionState{Replicas: replicas, Leader: metadata.NoLeader}
	for _, id := range replicas {
		if im.InService(id) {
			p.ISR = append(p.ISR, id)
		}
	}
	if len(p.ISR) > 0 {
		p.Leader = p.ISR[0]
	}
	return p
}

func manualPartitions(im *metadata.Image, t *NewTopic) ([]metadata.PartitionState, error) {
	if t.ReplicationFactor != Default {
		return nil, refuse(ErrInvalidRequest, "A manual partition assignment was specified, but replication factor was not set to -1.")
	}
	if t.Partitions != Default {
		return nil, refuse(ErrInvalidRequest, "A manual partition assignment was specified, but numPartitions was not set to -1.")
	}
	sorted := slices.SortedFunc(slices.Values(t.Assignment), func(a, b Assignment) int { return int(a.Partition) - int(b.Partition) })
	parts := make([]metadata.PartitionState, 0, len(sorted))
	for i, a := range sorted {
		if i > 0 && sorted[i-1].Partition == a.Partition {
			return nil, refuse(ErrInvalidReplicaAssignment, "Found multiple manual partition assignments for partition %d", a.Partition)
		}
		if a.Partition != int32(i) {
			return nil, refuse(ErrInvalidReplicaAssignment, "partitions should be a consecutive 0-based integer sequence")
		}
		p, err := manualPartition(im, a.Partition, a.Replicas, len(sorted[0].Replicas))
		if err != nil {
			return nil, err
		}
		parts = append(parts, p)
	}
	return parts, nil
}

package metadata

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/uuid"
)

// PartitionChange is a partition that differs between two images. Old is nil for a new partition.
type PartitionChange struct {
	Topic     *Topic
	Partition int32
	Old, New  *Partition
}

// Delta lists the differences between the images before and after a batch. Process deletions first: a topic that was deleted and
// recreated under the same name is in both lists, with different ids.
type Delta struct {
	// TopicsDeleted are the topics in their last state, including those that the same batch created.
	TopicsDeleted []*Topic
	// TopicsCreated are the topics in their current state.
	TopicsCreated []*Topic
	// TopicsRenamed are the topics that were put in the trash or restored, in their current state, by name. All their partitions are in
	// Partitions, because their records contain the name.
	TopicsRenamed []*Topic
	// Partitions are the changed and added partitions of all other topics, by topic name and number.
	Partitions []PartitionChange
	// Configs are the resources whose settings changed, including those of created and deleted topics, by key.
	Configs []Resource
	// Brokers are the ids of added, removed and changed brokers, ascending.
	Brokers []int32
	// Nodes are the ids of added, removed and changed nodes, ascending. Founders are not listed at the founding.
	Nodes                        []int32
	Cluster, Voters, ProducerIDs bool
	Operations, ACLs             bool
	// ACLChanges are the events that changed ACLs, in their order. They are read-only. The delta of
	// an installed image has none.
	ACLChanges []*ACLsChanged
	// Mirrors is set if a mirror or one of its marks changed. If Topic.Mirror changes, all partitions of the topic are in Partitions.
	Mirrors bool
	// Users are the names of added, removed and changed users, ascending.
	Users []string
	// Heads are the changed heads of topics that still exist, by topic name and number. Their partitions are not in Partitions for that.
	Heads []HeadDelta
	// Store is set if the state of the store or the last sweep changed.
	Store, Backups bool
}

// Empty reports whether the delta contains no change.
func (d *Delta) Empty() bool {
	return len(d.TopicsDeleted)+len(d.TopicsCreated)+len(d.Partitions)+len(d.Configs)+len(d.Brokers)+len(d.Nodes)+len(d.Users) == 0 &&
		!d.Cluster && !d.Voters && !d.ProducerIDs && !d.Operations && !d.ACLs && !d.Mirrors &&
		len(d.Heads) == 0 && !d.Store && !d.Backups
}

// Apply returns the image after one entry, and leaves im unchanged. It copies the list of partitions of each topic that the entry
// changes; Batch and Replayer avoid that for many entries. The error wraps ErrInvalid if the event is refused.
func Apply(im *Image, e Entry) (*Image, *Delta, error) {
	b := NewBatch(im)
	if err := b.Apply(e.Offset, e.Event); err != nil {
		return nil, nil, err
	}
	next, d := b.Done()
	return next, d, nil
}

// Batch applies many events to an image in one step, which avoids intermediate copies. A refused event leaves the batch unchanged; the
// events before it remain in the batch.
type Batch struct {
	next Image
	tables
	owned       map[uuid.UUID]*Topic // topics that this batch has copied and may modify
	private     map[uuid.UUID]*Topic // topics that a Replayer has copied; nil for other batches
	created     map[uuid.UUID]bool
	renamed     map[uuid.UUID]bool
	deleted     []*Topic
	oldParts    map[partitionID]*Partition
	configKeys  map[Resource]bool
	brokerIDs   map[int32]bool
	nodeIDs     map[int32]bool
	userNames   map[string]bool
	cluster     bool
	voters      bool
	producerIDs bool
	operations  bool
	aclChanges  []*ACLsChanged
	mirrors     bool
	offset      int64 // of the event being applied

	oldHeads                     map[partitionID]*Head
	storeChanged, backupsChanged bool
}

type partitionID struct {
	topic     uuid.UUID
	partition int32
}

// NewBatch starts a batch on an image.
func NewBatch(im *Image) *Batch {
	return &Batch{next: *im, tables: tablesOf(im)}
}

// Apply applies the event at the given offset, which must be greater than all before.
func (b *Batch) Apply(offset int64, ev Event) error {
	if offset <= b.next.offset {
		return fmt.Errorf("apply %s at offset %d: %w: the image is at %d", ev.Type(), offset, ErrInvalid, b.next.offset)
	}
	b.offset = offset
	err := b.checkSince(ev)
	if err == nil {
		err = ev.apply(b)
	}
	if err != nil {
		return fmt.Errorf("apply %s %s at offset %d: %w: %w", ev.Type(), ev.Key(), offset, ErrInvalid, err)
	}
	b.next.offset = offset
	return nil
}

// Advance advances the offset past a log entry that is not an event.
func (b *Batch) Advance(offset int64) { b.next.offset = max(b.next.offset, offset) }

// Done returns the new image and what changed. The batch must not be used afterwards.
func (b *Batch) Done() (*Image, *Delta) {
	im := b.next
	b.commitTo(&im)
	d := &Delta{TopicsDeleted: b.deleted, Cluster: b.cluster, Voters: b.voters, ProducerIDs: b.producerIDs, Operations: b.operations,
		ACLs: len(b.aclChanges) > 0, ACLChanges: b.aclChanges, Mirrors: b.mirrors}
	for id := range b.created {
		if t, ok := im.topicIDs.Get(idIndex(id)); ok {
			d.TopicsCreated = append(d.TopicsCreated, t)
		}
	}
	byName := func(x, y *Topic) int {
		return cmp.Or(strings.Compare(x.Name, y.Name), cmp.Compare(x.CreatedMs, y.CreatedMs))
	}
	for id := range b.renamed {
		if t, ok := im.topicIDs.Get(idIndex(id)); ok && !b.created[id] {
			d.TopicsRenamed = append(d.TopicsRenamed, t)
		}
	}
	slices.SortStableFunc(d.TopicsDeleted, byName)
	slices.SortFunc(d.TopicsCreated, byName)
	slices.SortFunc(d.TopicsRenamed, byName)
	for id, old := range b.oldParts {
		if t, ok := im.topicIDs.Get(idIndex(id.topic)); ok && !b.created[id.topic] {
			d.Partitions = append(d.Partitions, PartitionChange{Topic: t, Partition: id.partition, Old: old, New: t.Partition(id.partition)})
		}
	}
	slices.SortFunc(d.Partitions, func(x, y PartitionChange) int {
		return cmp.Or(strings.Compare(x.Topic.Name, y.Topic.Name), cmp.Compare(x.Partition, y.Partition))
	})
	for r := range b.configKeys {
		d.Configs = append(d.Configs, r)
	}
	slices.SortFunc(d.Configs, func(x, y Resource) int { return strings.Compare(x.Key(), y.Key()) })
	for id := range b.brokerIDs {
		d.Brokers = append(d.Brokers, id)
	}
	slices.Sort(d.Brokers)
	for id := range b.nodeIDs {
		d.Nodes = append(d.Nodes, id)
	}
	slices.Sort(d.Nodes)
	d.Users = sortedKeys(b.userNames)
	b.storeDelta(&im, d)
	return &im, d
}

// exchange replaces an entity's hash in the image hash.
func (b *Batch) exchange(old, cur Hash) { b.next.hash = b.next.hash.minus(old).plus(cur) }

func (b *Batch) topicByID(id uuid.UUID) *Topic {
	if t := b.owned[id]; t != nil {
		return t
	}
	t, _ := b.topicIDs.get(idIndex(id))
	return t
}

func (b *Batch) broker(id int32) *Broker {
	v, _ := b.brokers.get(brokerIndex(id))
	return v
}

// own returns the batch's writable copy of the topic. A new copy has capacity for more partitions.
func (b *Batch) own(t *Topic, more int) *Topic {
	if o := b.owned[t.ID]; o != nil {
		return o
	}
	if b.private[t.ID] == t {
		return t
	}
	c := *t
	c.Partitions = append(make([]*Partition, 0, len(t.Partitions)+more), t.Partitions...)
	b.putTopic(&c)
	if b.private != nil {
		b.private[t.ID] = &c
	}
	return &c
}

func (b *Batch) putTopic(t *Topic) {
	if b.owned == nil {
		b.owned = make(map[uuid.UUID]*Topic)
	}
	b.owned[t.ID] = t
	b.topics.put([]byte(t.Name), t)
	b.topicIDs.put(idIndex(t.ID), t)
}

// setPartition replaces or appends a partition of a topic, and updates hash, count and delta.
func (b *Batch) setPartition(t *Topic, n int32, p *Partition) {
	t = b.own(t, 0)
	old := t.Partition(n)
	b.tally.replacePartition(old, p)
	p.hash = p.entity(t.Name, n).hash()
	if old == nil {
		t.Partitions = append(t.Partitions, p)
		b.next.partitionCount++
		b.exchange(Hash{}, p.hash)
	} else {
		t.Partitions[n] = p
		b.exchange(old.hash, p.hash)
	}
	b.notePartition(t, n, old)
}

// notePartition lists a partition in the delta. old is its state before the event.
func (b *Batch) notePartition(t *Topic, n int32, old *Partition) {
	if b.created[t.ID] {
		return
	}
	if b.oldParts == nil {
		b.oldParts = make(map[partitionID]*Partition)
	}
	id := partitionID{t.ID, n}
	if _, ok := b.oldParts[id]; !ok {
		b.oldParts[id] = old
	}
}

func (b *Batch) setBroker(id int32, v *Broker) {
	old := b.broker(id)
	if old != nil {
		b.exchange(old.hash, Hash{})
	}
	if v == nil {
		b.brokers.remove(brokerIndex(id))
	} else {
		v.hash = v.entity().hash()
		b.exchange(Hash{}, v.hash)
		b.brokers.put(brokerIndex(id), v)
	}
	if b.brokerIDs == nil {
		b.brokerIDs = make(map[int32]bool)
	}
	b.brokerIDs[id] = true
}

// node returns a member of the cluster, or nil; see Image.Node.
func (b *Batch) node(id int32) *Node {
	n, ok := b.nodes.get(brokerIndex(id))
	if !ok {
		return b.next.cluster.founder(id)
	}
	if n.DiskID.IsZero() {
		return nil
	}
	return n
}

func (b *Batch) setNode(n *Node) {
	key := brokerIndex(n.ID)
	if old, ok := b.nodes.get(key); ok {
		b.exchange(old.hash, Hash{})
	}
	n.hash = n.entity().hash()
	b.exchange(Hash{}, n.hash)
	b.nodes.put(key, n)
	if b.nodeIDs == nil {
		b.nodeIDs = make(map[int32]bool)
	}
	b.nodeIDs[n.ID] = true
}

// config returns the settings of a resource. The map is read-only.
func (b *Batch) config(r Resource) map[string]string {
	c, ok := b.configs.get([]byte(r.Key()))
	if !ok {
		return nil
	}
	return c.values
}

// setConfig replaces the settings of a resource. Empty settings remove the entity.
func (b *Batch) setConfig(r Resource, values map[string]string) {
	key := []byte(r.Key())
	old, had := b.configs.get(key)
	if had {
		b.exchange(old.hash, Hash{})
		b.next.countConfigs(r.Type, -1)
		b.tally.countSettings(r, old.values, -1)
	}
	switch {
	case len(values) > 0:
		b.next.countConfigs(r.Type, 1)
		b.tally.countSettings(r, values, 1)
		c := &configResource{Resource: r, values: values}
		c.hash = c.entity().hash()
		b.exchange(Hash{}, c.hash)
		b.configs.put(key, c)
	case had:
		b.configs.remove(key)
	default:
		return
	}
	if b.configKeys == nil {
		b.configKeys = make(map[Resource]bool)
	}
	b.configKeys[r] = true
}

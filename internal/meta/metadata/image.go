package metadata

import (
	"cmp"
	"encoding/binary"
	"iter"
	"slices"

	"github.com/chronik-io/chronik/internal/uuid"
)

// Image is the state of the cluster after the event at Offset. It is immutable; see the package comment.
type Image struct {
	offset      int64
	hash        Hash
	cluster     *Cluster
	voters      *voterSet
	producerIDs *producerIDs
	operations  []*Operation // ascending ids
	mirrors     []*Mirror    // by name
	backups     []*Backup    // ascending numbers
	store       *Store
	sweep       *sweepEntity

	topics     tree[*Topic]          // by name
	topicIDs   tree[*Topic]          // by topic id
	collisions tree[string]          // names with '.' or '_', by the name with each '.' replaced by '_'
	tombstones tree[*Tombstone]      // by topic id
	brokers    tree[*Broker]         // by big-endian broker id
	nodes      tree[*Node]           // by big-endian node id; founders only if an event has changed them
	configs    tree[*configResource] // by entity key
	acls       tree[*ACLSet]         // by entity key
	principals tree[ACLPattern]      // the patterns of acls, by principal; see indexPrincipals
	users      tree[*User]           // by name
	marks      tree[*MirrorMark]     // by entity key
	heads      tree[*headEntity]     // by topic id and partition

	partitionCount int
	quotaCount     int // entities with quotas
	groupCount     int // groups with settings
	trash          TrashSize
	renamedMs      int64 // see TrashUsedMs
	tally          tally
}

var emptyImage = &Image{
	offset:      -1,
	cluster:     &Cluster{},
	voters:      &voterSet{},
	producerIDs: &producerIDs{},
	topics:      newTree[*Topic](),
	topicIDs:    newTree[*Topic](),
	collisions:  newTree[string](),
	tombstones:  newTree[*Tombstone](),
	brokers:     newTree[*Broker](),
	nodes:       newTree[*Node](),
	configs:     newTree[*configResource](),
	acls:        newTree[*ACLSet](),
	principals:  newTree[ACLPattern](),
	users:       newTree[*User](),
	marks:       newTree[*MirrorMark](),
	heads:       newTree[*headEntity](),
}

// Empty returns the image before the first event: no cluster, offset -1.
func Empty() *Image { return emptyImage }

// Offset returns the log offset of the last entry in this image, -1 for none.
func (im *Image) Offset() int64 { return im.offset }

// WithOffset returns the same image at a later offset, for log entries that are not events.
func (im *Image) WithOffset(offset int64) *Image {
	next := *im
	next.offset = offset
	return &next
}

// Hash returns the hash of the image's content. It does not include the offset.
func (im *Image) Hash() Hash { return im.hash }

// Cluster returns the cluster-wide state. Its ID is empty until the cluster is founded.
func (im *Image) Cluster() *Cluster { return im.cluster }

// Voters returns the voters in ascending order of node ids.
func (im *Image) Voters() []Voter { return im.voters.Voters }

// NextProducerID returns the first producer id that was never allocated.
func (im *Image) NextProducerID() int64 { return im.producerIDs.Next }

// Topic returns the topic with the given name, or nil. Topics in the trash have hidden names; see ClientTopic.
func (im *Image) Topic(name string) *Topic {
	t, _ := im.topics.Get([]byte(name))
	return t
}

// CollidingTopic returns the name of the existing topic that collides with the given name, or "". Names that differ only in '.' and '_'
// collide, because metric systems treat them as equal. A topic collides with itself.
func (im *Image) CollidingTopic(name string) string {
	if !canCollide(name) {
		return ""
	}
	other, _ := im.collisions.Get([]byte(unify(name)))
	return other
}

// TopicByID returns the topic with the given id, or nil.
func (im *Image) TopicByID(id uuid.UUID) *Topic {
	t, _ := im.topicIDs.Get(idIndex(id))
	return t
}

// Partition returns a partition and its topic; each is nil if it does not exist.
func (im *Image) Partition(id uuid.UUID, n int32) (*Topic, *Partition) {
	t := im.TopicByID(id)
	if t == nil {
		return nil, nil
	}
	return t, t.Partition(n)
}

// Topics returns all topics sorted by name, including those in the trash: they have replicas like all others. See ClientTopics.
func (im *Image) Topics() iter.Seq[*Topic] { return walk(im.topics) }

// topicsFrom returns the topics whose name is at or after from, sorted by name.
func (im *Image) topicsFrom(from string) iter.Seq[*Topic] {
	return walkFrom[*Topic](im.topics.radix.Root(), []byte(from))
}

// TopicCount returns the number of topics.
func (im *Image) TopicCount() int { return im.topics.Len() }

// PartitionCount returns the number of partitions of all topics.
func (im *Image) PartitionCount() int { return im.partitionCount }

// Tombstone returns the tombstone of a deleted topic, or nil.
func (im *Image) Tombstone(id uuid.UUID) *Tombstone {
	t, _ := im.tombstones.Get(idIndex(id))
	return t
}

// Tombstones returns all tombstones sorted by id.
func (im *Image) Tombstones() iter.Seq[*Tombstone] { return walk(im.tombstones) }

// TombstoneCount returns the number of tombstones.
func (im *Image) TombstoneCount() int { return im.tombstones.Len() }

// Broker returns the registered broker, or nil.
func (im *Image) Broker(id int32) *Broker {
	b, _ := im.brokers.Get(brokerIndex(id))
	return b
}

// Brokers returns the registered brokers sorted by id.
func (im *Image) Brokers() iter.Seq[*Broker] { return walk(im.brokers) }

// BrokerCount returns the number of registered brokers, including fenced ones.
func (im *Image) BrokerCount() int { return im.brokers.Len() }

// Config returns the settings of the resource itself, without defaults; nil if it has none. The map is read-only.
func (im *Image) Config(t ResourceType, name string) map[string]string {
	var scratch [64]byte // avoids an allocation: this is called for every setting of a topic
	c, ok := im.configs.Get(Resource{t, name}.appendKey(scratch[:0]))
	if !ok {
		return nil
	}
	return c.values
}

// Configs returns all resources that have settings, sorted by key. The maps are read-only.
func (im *Image) Configs() iter.Seq2[Resource, map[string]string] {
	return func(yield func(Resource, map[string]string) bool) {
		for c := range walk(im.configs) {
			if !yield(c.Resource, c.values) {
				return
			}
		}
	}
}

// SharesACLs reports whether two images have the same ACLs because no event between them has
// changed one. It takes constant time, and may return false for ACLs that are equal.
func (im *Image) SharesACLs(other *Image) bool { return im.acls.radix == other.acls.radix }

// brokerIndex returns a key that sorts brokers by id. Ids are not negative.
func brokerIndex(id int32) []byte { return binary.BigEndian.AppendUint32(nil, uint32(id)) }

// idIndex returns the id as 32 half bytes. Inserting a random key copies the tree nodes on its path, and nodes with up to 16 edges are
// smaller than nodes with up to 256.
func idIndex(id uuid.UUID) []byte {
	k := make([]byte, 0, 2*len(id))
	for _, b := range id {
		k = append(k, b>>4, b&15)
	}
	return k
}

func sortVoters(v []Voter) []Voter {
	return slices.SortedFunc(slices.Values(v), func(a, b Voter) int { return cmp.Compare(a.NodeID, b.NodeID) })
}

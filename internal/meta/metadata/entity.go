package metadata

import (
	"encoding/binary"
	"net"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-io/chronik/internal/uuid"
)

// NoLeader is the leader of a partition that has none.
const NoLeader int32 = -1

// Internal topics. Clients can read them, but not write, alter or delete them.
const (
	OffsetsTopic      = "__consumer_offsets"
	TransactionsTopic = "__transaction_state"
	ShareStateTopic   = "__share_group_state"
	MetadataTopic     = "__chronik_metadata"
)

// MetadataTopicID is the fixed id of the topic through which clients read the metadata log. No image contains this topic.
var MetadataTopicID = uuid.UUID{15: 1}

// Listener names of a broker's endpoints. Client listeners take their names from Kafka's settings.
const (
	ListenerKafka = "PLAINTEXT" // unless the configuration names others
	ListenerWAL   = "wal"
	ListenerRaft  = "raft"
)

// Endpoint is the address of one of a broker's listeners.
type Endpoint struct {
	Listener string `json:"listener"`
	Host     string `json:"host"`
	Port     int32  `json:"port"`
}

// SameAddress reports whether two endpoints have the same host and port, whatever their listeners. It resolves no names, except that
// localhost equals any loopback address.
func (e Endpoint) SameAddress(o Endpoint) bool {
	local := func(name, ip string) bool {
		return strings.EqualFold(name, "localhost") && net.ParseIP(ip).IsLoopback()
	}
	return e.Port == o.Port && (strings.EqualFold(e.Host, o.Host) || local(e.Host, o.Host) || local(o.Host, e.Host))
}

// Broker is a registered node.
type Broker struct {
	ID int32 `json:"id"`
	// Epoch is the broker epoch. It increases with each registration and identifies one incarnation.
	Epoch int64 `json:"epoch"`
	// Incarnation is the random id that the registered process chose at its start.
	Incarnation uuid.UUID  `json:"incarnation"`
	DiskID      uuid.UUID  `json:"diskId"`
	Endpoints   []Endpoint `json:"endpoints"`
	// Rack is empty if none is set.
	Rack string `json:"rack,omitempty"`
	// Fenced brokers lead no partition and count as down.
	Fenced bool `json:"fenced,omitempty"`
	// Stopping is set while the process shuts down: the broker is not elected and joins no ISR. The next registration clears it.
	Stopping bool `json:"stopping,omitempty"`

	hash Hash
}

// Endpoint returns the broker's endpoint for a listener name.
func (b *Broker) Endpoint(listener string) (Endpoint, bool) {
	for _, e := range b.Endpoints {
		if e.Listener == listener {
			return e, true
		}
	}
	return Endpoint{}, false
}

// ClientEndpoints returns the endpoints for Kafka clients: all that are not used between nodes.
func (b *Broker) ClientEndpoints() []Endpoint {
	return slices.DeleteFunc(slices.Clone(b.Endpoints), func(e Endpoint) bool { return e.Listener == ListenerWAL || e.Listener == ListenerRaft })
}

// Nonce returns the boot nonce of the registered process, which its incarnation id contains.
func (b *Broker) Nonce() uint64 { return binary.BigEndian.Uint64(b.Incarnation[8:]) }

// Partition is the state of one partition.
type Partition struct {
	Replicas []int32 `json:"replicas"`
	ISR      []int32 `json:"isr"`
	ELR      []int32 `json:"elr,omitempty"`
	// Adding and Removing are the replicas that a reassignment in progress adds and removes. All of them are in Replicas.
	Adding   []int32 `json:"adding,omitempty"`
	Removing []int32 `json:"removing,omitempty"`
	// Leader is a broker id, or NoLeader.
	Leader         int32 `json:"leader"`
	LeaderEpoch    int32 `json:"leaderEpoch"`
	PartitionEpoch int32 `json:"partitionEpoch"`
	// UncleanEpoch is the leader epoch of the last unclean election, 0 for none. A replica may truncate below its own high watermark only to
	// reach this epoch, for which an operator accepted the data loss.
	UncleanEpoch int32 `json:"unclean,omitempty"`
	// Original are the replicas before the reassignment in progress, in their order; see OriginalReplicas.
	Original []int32 `json:"original,omitempty"`
	// Added are the partition epochs in which the replicas were added, in the order of Replicas; see AddedIn. It is empty while all replicas
	// are those that the partition was created with.
	Added []int32 `json:"added,omitempty"`
	// Planned is set if the reassignment in progress was started by an operation rather than by a user.
	Planned bool `json:"planned,omitempty"`
	// Mirror is nil unless a mirror created the partition.
	Mirror *PartitionMirror `json:"mirror,omitempty"`
	// Restore is nil unless the restore of a backup created the partition.
	Restore *PartitionRestore `json:"restore,omitempty"`

	hash Hash
}

// InISR reports whether the broker is an in-sync replica.
func (p *Partition) InISR(broker int32) bool { return slices.Contains(p.ISR, broker) }

// InELR reports whether the broker is an eligible leader replica.
func (p *Partition) InELR(broker int32) bool { return slices.Contains(p.ELR, broker) }

// HasReplica reports whether the broker holds a replica.
func (p *Partition) HasReplica(broker int32) bool { return slices.Contains(p.Replicas, broker) }

// Reassigning reports whether a reassignment of the replicas is in progress.
func (p *Partition) Reassigning() bool { return len(p.Adding)+len(p.Removing) > 0 }

// OriginalReplicas returns the replicas before the reassignment in progress, or else the replicas. The slice is read-only.
func (p *Partition) OriginalReplicas() []int32 {
	switch {
	case len(p.Original) > 0:
		return p.Original
	case len(p.Adding) > 0:
		return without(p.Replicas, p.Adding)
	}
	return p.Replicas
}

// TargetReplicas returns the replicas after the reassignment in progress, or else the replicas. The slice is read-only.
func (p *Partition) TargetReplicas() []int32 {
	if len(p.Removing) == 0 {
		return p.Replicas
	}
	return without(p.Replicas, p.Removing)
}

func without(ids, out []int32) []int32 {
	return slices.DeleteFunc(slices.Clone(ids), func(id int32) bool { return slices.Contains(out, id) })
}

// AddedIn returns the partition epoch in which the broker's replica was added, 0 for replicas that the partition was created with. Data that
// the broker has from an earlier partition epoch belongs to a replica that was removed since (G3).
func (p *Partition) AddedIn(broker int32) int32 {
	if i := slices.Index(p.Replicas, broker); i >= 0 && i < len(p.Added) {
		return p.Added[i]
	}
	return 0
}

// Topic is a topic with all its partitions. Its settings are under Image.Config(ResourceTopic, Name).
type Topic struct {
	Name string
	ID   uuid.UUID
	// Internal topics belong to the cluster. Clients cannot write them.
	Internal bool
	// CreatedMs is the creation time in Unix milliseconds.
	CreatedMs int64
	// Partitions is indexed by partition number.
	Partitions []*Partition

	// FormerName is the name that clients knew, TrashedMs the time of the deletion in Unix milliseconds, and TrashedOffset the offset of
	// the deletion in the metadata log. They are set only while the topic is in the trash.
	FormerName    string
	TrashedMs     int64
	TrashedOffset int64
	// RestoredMs is when the topic was last restored from the trash, in Unix milliseconds; 0 for never. PausedMs is the time that it has
	// spent there in total, which does not count for the retention of records from before RestoredMs (B9).
	RestoredMs int64
	PausedMs   int64
	// EarlierNames are the names under which the topic was deleted and then restored, at most maxEarlierNames. Those of restorations up to
	// ForgottenMs may be missing. Both are empty before LossVersion.
	EarlierNames []string
	ForgottenMs  int64

	// Mirror is nil unless a mirror created the topic.
	Mirror *TopicMirror

	hash Hash
}

// Partition returns partition n, or nil.
func (t *Topic) Partition(n int32) *Partition {
	if n < 0 || int(n) >= len(t.Partitions) {
		return nil
	}
	return t.Partitions[n]
}

// Tombstone records a deleted topic, so that leftover data of it can be deleted anywhere and its id is never reused.
type Tombstone struct {
	ID        uuid.UUID `json:"id"`
	Name      string    `json:"name"`
	DeletedMs int64     `json:"deletedMs"`
	// Stored is set while the store may have objects of the topic. The sweep needs the tombstone to delete them (S10).
	Stored bool `json:"stored,omitempty"`
	// StoredBytes is the size of the chunks that its last heads had, while Stored is set.
	StoredBytes int64 `json:"storedBytes,omitempty"`

	hash Hash
}

// ResourceType is the type of resource that settings belong to, as written in the log.
type ResourceType string

// The resource types that have settings. The broker resource with the empty name holds the defaults for all brokers.
const (
	ResourceTopic         ResourceType = "topic"
	ResourceBroker        ResourceType = "broker"
	ResourceGroup         ResourceType = "group"
	ResourceClientMetrics ResourceType = "client-metrics"
)

// Resource identifies a resource that has settings.
type Resource struct {
	Type ResourceType
	Name string
}

// configResource is the entity of a resource's settings.
type configResource struct {
	Resource
	values map[string]string
	hash   Hash
}

// Cluster holds the cluster-wide state.
type Cluster struct {
	// ID is empty until the cluster is founded.
	ID        string `json:"id"`
	FoundedMs int64  `json:"foundedMs"`
	// MetadataVersion is the finalized metadata.version: the log contains nothing that builds of this version cannot read.
	MetadataVersion int32 `json:"metadataVersion"`
	// Features are the finalized feature levels.
	Features map[string]int16 `json:"features,omitempty"`
	// Founders are the initial members of the cluster.
	Founders []Voter `json:"founders"`
	// HiddenBefore is the offset of DigestsReplaced, or 0. The digests and hashes of earlier entries and images are not for clients.
	HiddenBefore int64 `json:"hiddenBefore,omitempty"`
	// Restore is the last restore of a backup, or nil.
	Restore *Restore `json:"restore,omitempty"`

	hash Hash
}

// Voter is a member of the quorum that commits the metadata log.
type Voter struct {
	NodeID int32     `json:"nodeId"`
	DiskID uuid.UUID `json:"diskId"`
}

// voterSet is the entity of the current voters.
type voterSet struct {
	Voters []Voter `json:"voters"`
	hash   Hash
}

// producerIDs is the entity of the next unallocated producer id.
type producerIDs struct {
	Next int64 `json:"next"`
	hash Hash
}

// Entity keys. They are the record keys in the metadata topic and define the order of a snapshot.
const (
	keyCluster     = "cluster"
	keyVoters      = "voters"
	keyProducerIDs = "producer-ids"
)

// defaultBrokerName replaces, in keys, the empty name of the resource that holds the defaults for all brokers.
const defaultBrokerName = "<default>"

func topicKey(name string) string           { return "topic/" + name }
func operationKey(id int64) string          { return "operation/" + strconv.FormatInt(id, 10) }
func brokerKey(id int32) string             { return "broker/" + strconv.Itoa(int(id)) }
func tombstoneKey(id uuid.UUID) string      { return "tombstone/" + id.String() }
func partitionKey(t string, n int32) string { return "partition/" + t + "/" + strconv.Itoa(int(n)) }

// Key returns the entity key of the resource's settings, such as config/topic/orders.
func (r Resource) Key() string { return string(r.appendKey(make([]byte, 0, 64))) }

func (r Resource) appendKey(b []byte) []byte {
	name := r.Name
	if name == "" {
		name = defaultBrokerName
	}
	b = append(b, "config/"...)
	b = append(b, r.Type...)
	b = append(b, '/')
	return append(b, name...)
}

// clone returns a copy. Its slices are shared: they may be replaced, but not written to.
func (p *Partition) clone() *Partition { c := *p; return &c }

package metadata

import (
	"maps"
	"slices"

	"github.com/chronik-io/chronik/internal/uuid"
)

// Event is one change to the cluster's metadata. The types below are its only implementations.
type Event interface {
	// Type returns the name of the event in the log.
	Type() string
	// Version returns the version of the event's fields that this build writes.
	Version() int
	// Key returns the key of the entity that the event changes, such as topic/orders. It is the record key in the metadata topic.
	Key() string

	appendFields(w *jsonWriter)
	apply(b *Batch) error
}

// Entry is an event with its offset in the log.
type Entry struct {
	Offset int64
	Event  Event
}

// ClusterFounded is the first event of a cluster.
type ClusterFounded struct {
	ClusterID       string           `json:"clusterId"`
	MetadataVersion int32            `json:"metadataVersion"`
	Features        map[string]int16 `json:"features"`
	Founders        []Voter          `json:"founders"`
	TimestampMs     int64            `json:"timestampMs"`
}

// VotersChanged replaces the set of voters. At most one voter is added or removed at a time.
type VotersChanged struct {
	Voters []Voter `json:"voters"`
}

// BrokerRegistered registers a new incarnation of a broker, fenced or not. The broker keeps leading its partitions, each under a new
// leader epoch, because an incarnation never continues the leader epoch of the previous one. With the same disk the broker stays in
// the ISR and ELR; with another disk, earlier events must have removed it from both.
type BrokerRegistered struct {
	BrokerID int32 `json:"brokerId"`
	// BrokerEpoch is greater than every earlier epoch of this broker. The controller uses the event's offset.
	BrokerEpoch int64      `json:"brokerEpoch"`
	Incarnation uuid.UUID  `json:"incarnation"`
	DiskID      uuid.UUID  `json:"diskId"`
	Endpoints   []Endpoint `json:"endpoints"`
	Rack        string     `json:"rack"`
	Fenced      bool       `json:"fenced"`
}

// BrokerFenced takes a broker out of service. SetLeader events in the same commit move its leaderships.
type BrokerFenced struct {
	BrokerID    int32 `json:"brokerId"`
	BrokerEpoch int64 `json:"brokerEpoch"`
}

// BrokerUnfenced puts a broker back in service.
type BrokerUnfenced struct {
	BrokerID    int32 `json:"brokerId"`
	BrokerEpoch int64 `json:"brokerEpoch"`
}

// BrokerStopping marks a broker whose process is shutting down. SetLeader events in the same commit move its leaderships, and it is not
// elected until it registers again.
type BrokerStopping struct {
	BrokerID    int32 `json:"brokerId"`
	BrokerEpoch int64 `json:"brokerEpoch"`
}

// BrokerUnregistered removes a broker that holds no replica.
type BrokerUnregistered struct {
	BrokerID    int32 `json:"brokerId"`
	BrokerEpoch int64 `json:"brokerEpoch"`
}

// PartitionState is the initial state of a partition. Both epochs start at 0, unless FirstEpoch is set.
type PartitionState struct {
	Replicas []int32 `json:"replicas"`
	ISR      []int32 `json:"isr"`
	Leader   int32   `json:"leader"`
	// FirstEpoch is the first leader epoch of a partition that a mirror copies (X9), and 0 for all others.
	FirstEpoch int32 `json:"firstEpoch,omitempty"`
}

// TopicCreated creates a topic with all its partitions and settings.
type TopicCreated struct {
	Name        string            `json:"name"`
	TopicID     uuid.UUID         `json:"topicId"`
	Internal    bool              `json:"internal"`
	TimestampMs int64             `json:"timestampMs"`
	Partitions  []PartitionState  `json:"partitions"`
	Configs     map[string]string `json:"configs"`
	// Mirror is set if a mirror creates the topic, which then starts as MirrorCopying.
	Mirror *MirrorOrigin `json:"mirror,omitempty"`
}

// TopicDeleted removes a topic with its settings and leaves a tombstone.
type TopicDeleted struct {
	Name        string    `json:"name"`
	TopicID     uuid.UUID `json:"topicId"`
	TimestampMs int64     `json:"timestampMs"`
}

// TombstonesPurged removes the tombstones of deleted topics whose data is gone on every broker.
type TombstonesPurged struct {
	TopicIDs []uuid.UUID `json:"topicIds"`
}

// PartitionsAdded appends partitions to a topic. First is the number of the first new one.
type PartitionsAdded struct {
	Name       string           `json:"name"`
	TopicID    uuid.UUID        `json:"topicId"`
	First      int32            `json:"first"`
	Partitions []PartitionState `json:"partitions"`
}

// AssignPartition replaces a partition's replicas, and lists those that a reassignment is adding or removing. Members of the ISR and ELR
// cannot be removed: a reassignment ends with a SetLeader or UpdateIsr that removes them, followed by this event.
type AssignPartition struct {
	Name      string    `json:"name"`
	TopicID   uuid.UUID `json:"topicId"`
	Partition int32     `json:"partition"`
	Replicas  []int32   `json:"replicas"`
	Adding    []int32   `json:"adding"`
	Removing  []int32   `json:"removing"`
	// PartitionEpoch is the partition's current epoch plus one.
	PartitionEpoch int32 `json:"partitionEpoch"`
	// Planned is set if an operation rather than a user reassigns the partition; from version 2 on.
	Planned bool `json:"planned,omitempty"`
}

// SetLeader starts a leader epoch with the given ISR and ELR. The leader is in service, and comes from the ISR, or from the ELR if no
// member of the ISR is left. No other broker joins the ISR, and only members of the previous ISR or ELR may be in the ELR.
type SetLeader struct {
	Name      string    `json:"name"`
	TopicID   uuid.UUID `json:"topicId"`
	Partition int32     `json:"partition"`
	Leader    int32     `json:"leader"`
	ISR       []int32   `json:"isr"`
	ELR       []int32   `json:"elr"`
	// LeaderEpoch is greater than the partition's current one; PartitionEpoch is the current one plus one.
	LeaderEpoch    int32 `json:"leaderEpoch"`
	PartitionEpoch int32 `json:"partitionEpoch"`
	// Unclean marks the election of a leader from outside the ISR and ELR, which may lose records. The ISR is then the leader alone.
	Unclean bool `json:"unclean"`
}

// UpdateISR replaces the ISR and ELR in a leader epoch. New ISR members are in service; new ELR members were in the ISR.
type UpdateISR struct {
	Name      string    `json:"name"`
	TopicID   uuid.UUID `json:"topicId"`
	Partition int32     `json:"partition"`
	ISR       []int32   `json:"isr"`
	ELR       []int32   `json:"elr"`
	// BrokerEpochs are the broker epochs under which the ISR's members were measured, in the order of ISR.
	BrokerEpochs []int64 `json:"brokerEpochs"`
	// LeaderEpoch is the partition's current one; PartitionEpoch is the current one plus one.
	LeaderEpoch    int32 `json:"leaderEpoch"`
	PartitionEpoch int32 `json:"partitionEpoch"`
}

// ConfigChanged sets and removes settings of one resource. A change of min.insync.replicas clears the ELR of the partitions it applies
// to, and is refused while one of them has an empty ISR. Otherwise a replica that missed records could become leader.
type ConfigChanged struct {
	Resource ResourceType      `json:"resource"`
	Name     string            `json:"name"`
	Set      map[string]string `json:"set"`
	Remove   []string          `json:"remove"`
}

// ProducerIDsAllocated allocates the producer ids [First, Next) to a broker.
type ProducerIDsAllocated struct {
	BrokerID    int32 `json:"brokerId"`
	BrokerEpoch int64 `json:"brokerEpoch"`
	First       int64 `json:"first"`
	Next        int64 `json:"next"`
}

// eventTypes maps the event names in the log to their decoder and its version.
var eventTypes = map[string]eventType{}

// EventTypes returns the names of all events in the log, sorted.
func EventTypes() []string { return slices.Sorted(maps.Keys(eventTypes)) }

type eventType struct {
	version int
	decode  func(fields []byte) (Event, error)
}

func init() {
	register[ClusterFounded]()
	register[VotersChanged]()
	register[BrokerRegistered]()
	register[BrokerFenced]()
	register[BrokerUnfenced]()
	register[BrokerStopping]()
	register[BrokerUnregistered]()
	register[TopicCreated]()
	register[TopicDeleted]()
	register[TombstonesPurged]()
	register[PartitionsAdded]()
	register[AssignPartition]()
	register[SetLeader]()
	register[UpdateISR]()
	register[ConfigChanged]()
	register[ProducerIDsAllocated]()
	register[VersionFinalized]()
	register[OperationEnded]()
	register[OperationStarted]()
	register[NodeAdded]()
	register[NodeChanged]()
	register[DiskReplaced]()
	register[NodeRemoved]()
	register[TopicTrashed]()
	register[TopicRestored]()
	register[ACLsChanged]()
	register[UserChanged]()
	register[DigestsReplaced]()
}

func register[T any, P interface {
	*T
	Event
}]() {
	var zero P = new(T)
	eventTypes[zero.Type()] = eventType{
		version: zero.Version(),
		decode: func(fields []byte) (Event, error) {
			var ev P = new(T)
			return ev, strictUnmarshal(fields, ev)
		},
	}
}

func (*ClusterFounded) Type() string       { return "ClusterFounded" }
func (*VotersChanged) Type() string        { return "VotersChanged" }
func (*BrokerRegistered) Type() string     { return "BrokerRegistered" }
func (*BrokerFenced) Type() string         { return "BrokerFenced" }
func (*BrokerUnfenced) Type() string       { return "BrokerUnfenced" }
func (*BrokerStopping) Type() string       { return "BrokerStopping" }
func (*BrokerUnregistered) Type() string   { return "BrokerUnregistered" }
func (*TopicCreated) Type() string         { return "TopicCreated" }
func (*TopicDeleted) Type() string         { return "TopicDeleted" }
func (*TombstonesPurged) Type() string     { return "TombstonesPurged" }
func (*PartitionsAdded) Type() string      { return "PartitionsAdded" }
func (*AssignPartition) Type() string      { return "AssignPartition" }
func (*SetLeader) Type() string            { return "SetLeader" }
func (*UpdateISR) Type() string            { return "UpdateIsr" }
func (*ConfigChanged) Type() string        { return "ConfigChanged" }
func (*ProducerIDsAllocated) Type() string { return "ProducerIDsAllocated" }
func (*VersionFinalized) Type() string     { return "VersionFinalized" }
func (*OperationStarted) Type() string     { return "OperationStarted" }
func (*OperationEnded) Type() string       { return "OperationEnded" }
func (*NodeAdded) Type() string            { return "NodeAdded" }
func (*NodeChanged) Type() string          { return "NodeChanged" }
func (*DiskReplaced) Type() string         { return "DiskReplaced" }
func (*NodeRemoved) Type() string          { return "NodeRemoved" }

func (*ClusterFounded) Version() int       { return 1 }
func (*VotersChanged) Version() int        { return 1 }
func (*BrokerRegistered) Version() int     { return 1 }
func (*BrokerFenced) Version() int         { return 1 }
func (*BrokerUnfenced) Version() int       { return 1 }
func (*BrokerStopping) Version() int       { return 1 }
func (*BrokerUnregistered) Version() int   { return 1 }
func (*TopicCreated) Version() int         { return 1 }
func (*TopicDeleted) Version() int         { return 1 }
func (*TombstonesPurged) Version() int     { return 1 }
func (*PartitionsAdded) Version() int      { return 1 }
func (*AssignPartition) Version() int      { return 1 }
func (*SetLeader) Version() int            { return 1 }
func (*UpdateISR) Version() int            { return 1 }
func (*ConfigChanged) Version() int        { return 1 }
func (*ProducerIDsAllocated) Version() int { return 1 }
func (*VersionFinalized) Version() int     { return 1 }
func (*OperationStarted) Version() int     { return 1 }
func (*OperationEnded) Version() int       { return 1 }
func (*NodeAdded) Version() int            { return 1 }
func (*NodeChanged) Version() int          { return 1 }
func (*DiskReplaced) Version() int         { return 1 }
func (*NodeRemoved) Version() int          { return 1 }

func (*ClusterFounded) Key() string         { return keyCluster }
func (*VotersChanged) Key() string          { return keyVoters }
func (e *BrokerRegistered) Key() string     { return brokerKey(e.BrokerID) }
func (e *BrokerFenced) Key() string         { return brokerKey(e.BrokerID) }
func (e *BrokerUnfenced) Key() string       { return brokerKey(e.BrokerID) }
func (e *BrokerStopping) Key() string       { return brokerKey(e.BrokerID) }
func (e *BrokerUnregistered) Key() string   { return brokerKey(e.BrokerID) }
func (e *TopicCreated) Key() string         { return topicKey(e.Name) }
func (e *TopicDeleted) Key() string         { return topicKey(e.Name) }
func (*TombstonesPurged) Key() string       { return "tombstones" }
func (e *PartitionsAdded) Key() string      { return topicKey(e.Name) }
func (e *AssignPartition) Key() string      { return partitionKey(e.Name, e.Partition) }
func (e *SetLeader) Key() string            { return partitionKey(e.Name, e.Partition) }
func (e *UpdateISR) Key() string            { return partitionKey(e.Name, e.Partition) }
func (e *ConfigChanged) Key() string        { return Resource{e.Resource, e.Name}.Key() }
func (e *ProducerIDsAllocated) Key() string { return keyProducerIDs }
func (*VersionFinalized) Key() string       { return keyCluster }
func (e *OperationStarted) Key() string     { return operationKey(e.ID) }
func (e *OperationEnded) Key() string       { return operationKey(e.ID) }
func (e *NodeAdded) Key() string            { return nodeKey(e.NodeID) }
func (e *NodeChanged) Key() string          { return nodeKey(e.NodeID) }
func (e *DiskReplaced) Key() string         { return nodeKey(e.NodeID) }
func (e *NodeRemoved) Key() string          { return nodeKey(e.NodeID) }

package metadata

import "github.com/chronik-io/chronik/internal/uuid"

// The fields of each event, in the order and with the names of the struct tags.

func (e *ClusterFounded) appendFields(w *jsonWriter) {
	w.str("clusterId", e.ClusterID)
	w.int("metadataVersion", int64(e.MetadataVersion))
	w.levelMap("features", e.Features)
	objects(w, "founders", e.Founders, appendVoter)
	w.int("timestampMs", e.TimestampMs)
}

func (e *VotersChanged) appendFields(w *jsonWriter) { objects(w, "voters", e.Voters, appendVoter) }

func (e *BrokerRegistered) appendFields(w *jsonWriter) {
	appendBrokerEpoch(w, e.BrokerID, e.BrokerEpoch)
	w.uuid("incarnation", e.Incarnation)
	w.uuid("diskId", e.DiskID)
	objects(w, "endpoints", e.Endpoints, appendEndpoint)
	w.str("rack", e.Rack)
	w.bool("fenced", e.Fenced)
}

func (e *BrokerFenced) appendFields(w *jsonWriter)   { appendBrokerEpoch(w, e.BrokerID, e.BrokerEpoch) }
func (e *BrokerUnfenced) appendFields(w *jsonWriter) { appendBrokerEpoch(w, e.BrokerID, e.BrokerEpoch) }
func (e *BrokerStopping) appendFields(w *jsonWriter) { appendBrokerEpoch(w, e.BrokerID, e.BrokerEpoch) }
func (e *BrokerUnregistered) appendFields(w *jsonWriter) {
	appendBrokerEpoch(w, e.BrokerID, e.BrokerEpoch)
}

func (e *TopicCreated) appendFields(w *jsonWriter) {
	w.str("name", e.Name)
	w.uuid("topicId", e.TopicID)
	w.bool("internal", e.Internal)
	w.int("timestampMs", e.TimestampMs)
	objects(w, "partitions", e.Partitions, appendPartitionState)
	w.stringMap("configs", e.Configs)
	if e.Mirror != nil {
		w.object("mirror", e.Mirror.appendFields)
	}
}

func (e *TopicDeleted) appendFields(w *jsonWriter) {
	w.str("name", e.Name)
	w.uuid("topicId", e.TopicID)
	w.int("timestampMs", e.TimestampMs)
}

func (e *TombstonesPurged) appendFields(w *jsonWriter) { w.uuids("topicIds", e.TopicIDs) }

func (e *PartitionsAdded) appendFields(w *jsonWriter) {
	w.str("name", e.Name)
	w.uuid("topicId", e.TopicID)
	w.int("first", int64(e.First))
	objects(w, "partitions", e.Partitions, appendPartitionState)
}

func (e *AssignPartition) appendFields(w *jsonWriter) {
	appendPartitionName(w, e.Name, e.TopicID, e.Partition)
	w.ints("replicas", e.Replicas)
	w.ints("adding", e.Adding)
	w.ints("removing", e.Removing)
	w.int("partitionEpoch", int64(e.PartitionEpoch))
	if e.Planned {
		w.bool("planned", true)
	}
}

func (e *SetLeader) appendFields(w *jsonWriter) {
	appendPartitionName(w, e.Name, e.TopicID, e.Partition)
	w.int("leader", int64(e.Leader))
	w.ints("isr", e.ISR)
	w.ints("elr", e.ELR)
	w.int("leaderEpoch", int64(e.LeaderEpoch))
	w.int("partitionEpoch", int64(e.PartitionEpoch))
	w.bool("unclean", e.Unclean)
}

func (e *UpdateISR) appendFields(w *jsonWriter) {
	appendPartitionName(w, e.Name, e.TopicID, e.Partition)
	w.ints("isr", e.ISR)
	w.ints("elr", e.ELR)
	w.longs("brokerEpochs", e.BrokerEpochs)
	w.int("leaderEpoch", int64(e.LeaderEpoch))
	w.int("partitionEpoch", int64(e.PartitionEpoch))
}

func (e *ConfigChanged) appendFields(w *jsonWriter) {
	w.str("resource", string(e.Resource))
	w.str("name", e.Name)
	w.stringMap("set", e.Set)
	w.strings("remove", e.Remove)
}

func (e *ProducerIDsAllocated) appendFields(w *jsonWriter) {
	appendBrokerEpoch(w, e.BrokerID, e.BrokerEpoch)
	w.int("first", e.First)
	w.int("next", e.Next)
}

func (e *VersionFinalized) appendFields(w *jsonWriter) {
	w.int("metadataVersion", int64(e.MetadataVersion))
}

func (e *OperationStarted) appendFields(w *jsonWriter) {
	w.int("id", e.ID)
	w.str("kind", string(e.Kind))
	w.int("node", int64(e.Node))
	w.str("author", e.Author)
	w.str("reason", e.Reason)
	w.int("plannedBytes", e.PlannedBytes)
	w.int("timestampMs", e.TimestampMs)
}

func (e *OperationEnded) appendFields(w *jsonWriter) {
	w.int("id", e.ID)
	w.str("state", string(e.State))
	w.str("detail", e.Detail)
	w.int("timestampMs", e.TimestampMs)
}

func (e *NodeAdded) appendFields(w *jsonWriter) {
	appendAdmission(w, e.NodeID, e.DiskID, e.Endpoints, e.TimestampMs)
}

func (e *NodeChanged) appendFields(w *jsonWriter) {
	w.int("nodeId", int64(e.NodeID))
	w.bool("cordoned", e.Cordoned)
	w.bool("draining", e.Draining)
	w.bool("leaving", e.Leaving)
}

func (e *DiskReplaced) appendFields(w *jsonWriter) {
	appendAdmission(w, e.NodeID, e.DiskID, e.Endpoints, e.TimestampMs)
}

func (e *NodeRemoved) appendFields(w *jsonWriter) {
	w.int("nodeId", int64(e.NodeID))
	w.uuid("diskId", e.DiskID)
}

func appendAdmission(w *jsonWriter, id int32, disk uuid.UUID, endpoints []Endpoint, atMs int64) {
	w.int("nodeId", int64(id))
	w.uuid("diskId", disk)
	objects(w, "endpoints", endpoints, appendEndpoint)
	w.int("timestampMs", atMs)
}

func appendVoter(w *jsonWriter, v *Voter) {
	w.int("nodeId", int64(v.NodeID))
	w.uuid("diskId", v.DiskID)
}

func appendEndpoint(w *jsonWriter, e *Endpoint) {
	w.str("listener", e.Listener)
	w.str("host", e.Host)
	w.int("port", int64(e.Port))
}

func appendPartitionState(w *jsonWriter, p *PartitionState) {
	w.ints("replicas", p.Replicas)
	w.ints("isr", p.ISR)
	w.int("leader", int64(p.Leader))
	if p.FirstEpoch != 0 {
		w.int("firstEpoch", int64(p.FirstEpoch))
	}
}

func appendBrokerEpoch(w *jsonWriter, id int32, epoch int64) {
	w.int("brokerId", int64(id))
	w.int("brokerEpoch", epoch)
}

func appendPartitionName(w *jsonWriter, topic string, id uuid.UUID, n int32) {
	w.str("name", topic)
	w.uuid("topicId", id)
	w.int("partition", int64(n))
}

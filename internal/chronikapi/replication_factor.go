package chronikapi

import "github.com/twmb/franz-go/pkg/kmsg"

// replicationFactorTag is the tagged field of Kafka's Metadata that asks for the ReplicationFactor
// of each topic, and returns it. Brokers that do not know it ignore it.
const replicationFactorTag = 20003

// ReplicationFactor is how many replicas the partitions of a topic have once their moves have ended.
// Metadata lists both the old and the new replicas, and ListPartitionReassignments needs a
// permission on the cluster.
type ReplicationFactor struct{ Fewest, Most int32 }

func (f *ReplicationFactor) fields(w *wire) {
	w.i32(&f.Fewest)
	w.i32(&f.Most)
}

// Include counts a partition.
func (f *ReplicationFactor) Include(replicas int) {
	if f.Fewest == 0 || int32(replicas) < f.Fewest {
		f.Fewest = int32(replicas)
	}
	f.Most = max(f.Most, int32(replicas))
}

// AskForReplicationFactors asks for the ReplicationFactor of the topics in the response.
func AskForReplicationFactors(req *kmsg.MetadataRequest) {
	req.UnknownTags.Set(replicationFactorTag, []byte{})
}

// AsksForReplicationFactors reports whether AskForReplicationFactors was called for a request.
func AsksForReplicationFactors(req *kmsg.MetadataRequest) (asks bool) {
	req.UnknownTags.Each(func(tag uint32, _ []byte) { asks = asks || tag == replicationFactorTag })
	return asks
}

// SetReplicationFactor adds a ReplicationFactor to a topic.
func SetReplicationFactor(t *kmsg.MetadataResponseTopic, f ReplicationFactor) {
	t.UnknownTags.Set(replicationFactorTag, appendMessage(nil, 0, &f))
}

// ReplicationFactorOf returns the ReplicationFactor of a topic, and false if it has none.
func ReplicationFactorOf(t *kmsg.MetadataResponseTopic) (f ReplicationFactor, ok bool) {
	t.UnknownTags.Each(func(tag uint32, value []byte) {
		if tag == replicationFactorTag {
			ok = readMessage("ReplicationFactor", value, 0, &f) == nil
		}
	})
	return f, ok
}

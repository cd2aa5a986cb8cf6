package kafkaserver

import (
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.AlterReplicaLogDirs, min: 1, max: 2}, (*nodeAPIs).handleAlterReplicaLogDirs)
}

// handleAlterReplicaLogDirs confirms that replicas are in the data directory. Nothing moves, because there is no other one.
// kafka-reassign-partitions.sh sends the request for plans that name directories, such as those that it prints for a rollback.
func (h *nodeAPIs) handleAlterReplicaLogDirs(_ *request, req *kmsg.AlterReplicaLogDirsRequest) kmsg.Response {
	im := h.image()
	resp := kmsg.NewPtrAlterReplicaLogDirsResponse()
	resp.Topics = logDirResults(req, func(dir, topic string, partition int32) int16 {
		switch t := im.ClientTopic(topic); {
		case dir != h.config.DataDir:
			return kerr.LogDirNotFound.Code
		case t == nil || partition < 0 || int(partition) >= len(t.Partitions):
			return kerr.UnknownTopicOrPartition.Code
		case h.replicas.Get(t.ID, partition) == nil: // the tool retries until the reassignment has reached this broker
			return kerr.ReplicaNotAvailable.Code
		}
		return 0
	})
	return resp
}

// checkAlterReplicaLogDirs requires the permission to alter the cluster.
func checkAlterReplicaLogDirs(x *access, req *kmsg.AlterReplicaLogDirsRequest) verdict {
	err := x.refuse(metadata.OpAlter, metadata.ACLCluster, metadata.ClusterResource)
	if err == nil {
		return verdict{}
	}
	return verdict{none: true, amend: func(r kmsg.Response) {
		r.(*kmsg.AlterReplicaLogDirsResponse).Topics = logDirResults(req, func(string, string, int32) int16 { return errorCode(err) })
	}}
}

// logDirResults returns a result for each partition of the request.
func logDirResults(req *kmsg.AlterReplicaLogDirsRequest, code func(dir, topic string, partition int32) int16) []kmsg.AlterReplicaLogDirsResponseTopic {
	var topics []kmsg.AlterReplicaLogDirsResponseTopic
	for _, d := range req.Dirs {
		for _, t := range d.Topics {
			result := kmsg.AlterReplicaLogDirsResponseTopic{Topic: t.Topic}
			for _, n := range t.Partitions {
				result.Partitions = append(result.Partitions, kmsg.AlterReplicaLogDirsResponseTopicPartition{Partition: n, ErrorCode: code(d.Dir, t.Topic, n)})
			}
			topics = append(topics, result)
		}
	}
	return topics
}

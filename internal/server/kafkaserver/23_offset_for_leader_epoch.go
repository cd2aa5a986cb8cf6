package kafkaserver

import (
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.OffsetForLeaderEpoch, min: 2, max: 4}, (*Server).handleOffsetForLeaderEpoch)
}

// handleOffsetForLeaderEpoch returns the end offsets of leader epochs, with which clients detect log truncation (KIP-320).
func (s *Server) handleOffsetForLeaderEpoch(r *request, req *kmsg.OffsetForLeaderEpochRequest) kmsg.Response {
	resp := kmsg.NewPtrOffsetForLeaderEpochResponse()
	deadline := time.Now().Add(confirmWait) // for all partitions together
	for i := range req.Topics {
		t := &req.Topics[i]
		rt := kmsg.NewOffsetForLeaderEpochResponseTopic()
		rt.Topic = t.Topic
		for k := range t.Partitions {
			q := &t.Partitions[k]
			rp := kmsg.NewOffsetForLeaderEpochResponseTopicPartition()
			rp.Partition, rp.LeaderEpoch, rp.EndOffset = q.Partition, -1, -1
			err := s.asLeader(r.ctx, deadline, t.Topic, q.Partition, q.CurrentLeaderEpoch, func(rep *replica.Replica) error {
				rp.LeaderEpoch, rp.EndOffset = epochEnd(rep, q.LeaderEpoch)
				return nil
			})
			if err != nil {
				rp.LeaderEpoch, rp.EndOffset = -1, -1
				rp.ErrorCode = s.partitionError(err, "find epoch end", t.Topic, q.Partition)
			}
			rt.Partitions = append(rt.Partitions, rp)
		}
		resp.Topics = append(resp.Topics, rt)
	}
	return resp
}

// epochEnd returns the largest epoch up to the requested one and its end offset, or -1, -1 if the epoch is above all known ones.
func epochEnd(rep *replica.Replica, epoch int32) (int32, int64) {
	if epoch < 0 {
		return -1, -1
	}
	if end, foreign := rep.ForeignEnd(epoch); foreign {
		return epoch, end
	}
	if epoch == rep.LeaderEpoch() {
		return epoch, rep.End() // even if the epoch has no records yet
	}
	return rep.Log().EpochEnd(epoch)
}

package kafkaserver

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.ListOffsets, min: 1, max: 11}, (*Server).handleListOffsets)
}

// Special timestamps, and the first version of ListOffsets that supports each.
const (
	latestOffset          = -1
	earliestOffset        = -2
	maxTimestampOffset    = -3 // v7
	earliestLocalOffset   = -4 // v8
	latestTieredOffset    = -5 // v9
	earliestPendingOffset = -6 // v11: the first offset not yet in tiered storage
)

// anyReplica is the replica ID of a tool that accepts an answer from any replica, not only from the leader. The log of a follower ends at
// its last record, committed or not, so that the tool can measure the follower's lag.
const anyReplica = -2

var specialTimesSince = map[int64]int16{latestOffset: 0, earliestOffset: 0, maxTimestampOffset: 7, earliestLocalOffset: 8,
	latestTieredOffset: 9, earliestPendingOffset: 11}

// handleListOffsets finds offsets by timestamp. A partition that is named more than once gets INVALID_REQUEST, because it is ambiguous.
func (s *Server) handleListOffsets(r *request, req *kmsg.ListOffsetsRequest) kmsg.Response {
	resp := kmsg.NewPtrListOffsetsResponse()
	topics := groupByTopic(req.Topics,
		func(t *kmsg.ListOffsetsRequestTopic) (string, []kmsg.ListOffsetsRequestTopicPartition) {
			return t.Topic, t.Partitions
		},
		func(p *kmsg.ListOffsetsRequestTopicPartition) int32 { return p.Partition })
	deadline := time.Now().Add(confirmWait) // for all partitions together
	var searches []func(context.Context) bool
	for i := range topics {
		t := &topics[i]
		rt := kmsg.NewListOffsetsResponseTopic()
		rt.Topic, rt.Partitions = t.name, make([]kmsg.ListOffsetsResponseTopicPartition, len(t.partitions))
		for k := range t.partitions {
			q, rp := &t.partitions[k].item, &rt.Partitions[k]
			rp.Default()
			rp.Partition, rp.Timestamp, rp.Offset, rp.LeaderEpoch = q.Partition, -1, -1, -1
			switch {
			case t.partitions[k].times > 1:
				rp.ErrorCode = kerr.InvalidRequest.Code
			case s.searchesStore(t.name, q):
				searches = append(searches, func(ctx context.Context) bool {
					s.listOffset(ctx, deadline, t.name, q, req, rp)
					return rp.ErrorCode == kerr.KafkaStorageError.Code
				})
			default:
				s.listOffset(r.ctx, deadline, t.name, q, req, rp)
			}
		}
		resp.Topics = append(resp.Topics, rt)
	}
	if len(searches) > 0 {
		runSearches(r.ctx, searchTimeout(req), searches)
	}
	return resp
}

// listOffset sets the answer for one partition.
func (s *Server) listOffset(ctx context.Context, deadline time.Time, topic string, q *kmsg.ListOffsetsRequestTopicPartition,
	req *kmsg.ListOffsetsRequest, rp *kmsg.ListOffsetsResponseTopicPartition) {
	if found, err := s.offsetFor(ctx, deadline, topic, q, req); err != nil {
		rp.ErrorCode = s.partitionError(err, "list offsets", topic, q.Partition)
	} else {
		rp.Offset, rp.Timestamp, rp.LeaderEpoch = found.Offset, found.TimestampMs, found.LeaderEpoch
	}
}

// offsetFor finds the offset for one partition. All replica IDs except anyReplica are treated as consumers: brokers do not use this request
// for replication, and some clients (kafka-python 3.0) send 0.
func (s *Server) offsetFor(ctx context.Context, deadline time.Time, topic string, q *kmsg.ListOffsetsRequestTopicPartition, req *kmsg.ListOffsetsRequest,
) (found partition.TimeOffset, err error) {
	if topic == metadata.MetadataTopic && q.Partition == 0 {
		return s.metadataOffsetFor(req.Version, q.Timestamp)
	}
	committed := req.IsolationLevel == isolationCommited
	if req.ReplicaID == anyReplica {
		rep, err := s.leaderOf(topic, q.Partition, q.CurrentLeaderEpoch)
		if rep != nil && rep.Log() != nil && errors.Is(err, replica.ErrNotLeader) {
			if q.Timestamp == latestOffset {
				return partition.TimeOffset{Offset: rep.End(), TimestampMs: -1, LeaderEpoch: rep.LeaderEpoch()}, nil
			}
			return s.offsetIn(ctx, rep, req.Version, q, committed)
		}
	}
	err = s.asLeader(ctx, deadline, topic, q.Partition, q.CurrentLeaderEpoch, func(rep *replica.Replica) error {
		if req.ReplicaID != anyReplica && errors.Is(rep.CheckWritable(), replica.ErrRestoring) { // S17: a client would take a part for the whole
			return offsetNotAvailable(replica.ErrHighWatermarkUnknown, req.Version)
		}
		found, err = s.offsetIn(ctx, rep, req.Version, q, committed)
		return err
	})
	return found, err
}

// offsetIn finds the offset in one replica's log. With committed, records above the last stable offset do not count.
func (s *Server) offsetIn(ctx context.Context, rep *replica.Replica, version int16, q *kmsg.ListOffsetsRequestTopicPartition, committed bool,
) (partition.TimeOffset, error) {
	none := partition.TimeOffset{Offset: -1, TimestampMs: -1, LeaderEpoch: -1}
	if q.Timestamp < 0 {
		if since, ok := specialTimesSince[q.Timestamp]; !ok || version < since {
			return none, kerr.UnsupportedVersion
		}
	}
	end := rep.HighWatermark
	if committed {
		end = rep.LastStableOffset
	}
	switch q.Timestamp {
	case latestOffset:
		if err := checkHighWatermark(rep, version); err != nil {
			return none, err
		}
		none.Offset, none.LeaderEpoch = end(), rep.LeaderEpoch()
		return none, nil
	case earliestOffset, earliestLocalOffset, latestTieredOffset, earliestPendingOffset:
		return tierBound(rep, q.Timestamp), nil
	}
	found, err := s.search(ctx, rep, q.Timestamp)
	switch {
	case err != nil:
		return none, err
	case found.Offset >= 0 && found.Offset < end():
		return found, nil
	}
	return none, checkHighWatermark(rep, version)
}

// listOffsetsNotAvailable is the first version whose clients support OFFSET_NOT_AVAILABLE.
const listOffsetsNotAvailable = 5

// checkHighWatermark returns nil if the high watermark is up to date. A new leader does not know it at first (R17); the error makes the
// client retry.
func checkHighWatermark(rep *replica.Replica, version int16) error {
	return offsetNotAvailable(rep.CheckHighWatermark(), version)
}

// offsetNotAvailable returns an error of CheckHighWatermark, which may be nil, as the clients of a version understand it.
func offsetNotAvailable(err error, version int16) error {
	if err != nil && version < listOffsetsNotAvailable {
		return fmt.Errorf("%w: %w", kerr.LeaderNotAvailable, err)
	}
	return err
}

// epochAt returns the leader epoch of the record at an offset, or the current leader epoch if the offset is the log end.
func epochAt(log *partition.Log, offset int64) int32 {
	if epoch, ok := log.EpochAt(offset); ok {
		return epoch
	}
	return log.LeaderEpoch()
}

// metadataOffsetFor finds an offset in the metadata log.
func (s *Server) metadataOffsetFor(version int16, timestamp int64) (partition.TimeOffset, error) {
	none := partition.TimeOffset{Offset: -1, TimestampMs: -1, LeaderEpoch: metadataTopicEpoch}
	if since, ok := specialTimesSince[timestamp]; timestamp < 0 && (!ok || version < since) {
		return none, kerr.UnsupportedVersion
	}
	switch timestamp {
	case latestOffset:
		none.Offset = s.deps.Meta.Commit()
	case earliestOffset, earliestLocalOffset:
		none.Offset = s.deps.Meta.StartOffset()
	}
	if timestamp < 0 {
		return none, nil
	}
	var err error
	none.Offset, none.TimestampMs, err = s.deps.Meta.OffsetForTime(timestamp)
	return none, err
}

// leaderOf returns the replica, and an error if this node does not lead it or if the client's leader epoch does not match.
func (s *Server) leaderOf(topic string, index, currentEpoch int32) (*replica.Replica, error) {
	t := s.image().ClientTopic(topic)
	if t == nil || t.Partition(index) == nil {
		return nil, kerr.UnknownTopicOrPartition
	}
	rep := s.deps.Replicas.Get(t.ID, index)
	if rep == nil {
		return nil, replica.ErrNotLeader
	}
	return rep, rep.CheckLeader(currentEpoch)
}

// partitionError returns the error code for one partition of a request, and logs unexpected errors.
func (s *Server) partitionError(err error, what, topic string, index int32) int16 {
	if !errorKnown(err) {
		s.log.Warn(what+" failed", "topic", printable(topic), "partition", index, "error", err)
	}
	return errorCode(err)
}

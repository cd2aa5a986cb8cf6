package kafkaserver

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/share/state"
	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// shareKeysSince is the first version of FindCoordinator with keys of share partitions.
const shareKeysSince = 6

// findsShareCoordinators reports whether a version of FindCoordinator has valid keys of share partitions in this cluster.
func findsShareCoordinators(im *metadata.Image, version int16) bool {
	return version >= shareKeysSince && im.Cluster().MetadataVersion >= metadata.ShareGroupVersion
}

// shareCoordinator returns the leader of the partition of __share_group_state that holds a share partition.
func (h *coordinatorFinder) shareCoordinator(ctx context.Context, key state.Key, deadline time.Time) (node int32, err error) {
	t, err := h.creator.internalTopic(ctx, state.TopicName)
	if err == nil {
		err = state.CheckTopic(t)
	}
	if err != nil {
		return -1, err
	}
	return h.settledLeader(ctx, t, statelog.PartitionOf(key.String(), int32(len(t.Partitions))), deadline)
}

// CreateShareStateTopic creates __share_group_state unless it exists.
func (s *Server) CreateShareStateTopic(ctx context.Context) error {
	_, err := s.creator.internalTopic(ctx, state.TopicName)
	return err
}

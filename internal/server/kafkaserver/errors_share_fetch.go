package kafkaserver

import (
	"github.com/chronik-io/chronik/internal/coordinator/share"
	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/twmb/franz-go/pkg/kerr"
)

// The Java client and librdkafka hand an error of a fetched partition to the application unless Fetch can return it too. So the errors of the
// share coordinator have no code here: fetches wait for it instead.
func init() {
	mapErrors(
		errorMapping{share.ErrSessionNotFound, kerr.ShareSessionNotFound},
		errorMapping{share.ErrSessionEpoch, kerr.InvalidShareSessionEpoch},
		errorMapping{share.ErrSessionLimit, kerr.ShareSessionLimitReached},
		errorMapping{share.ErrInvalidRequest, kerr.InvalidRequest},
		errorMapping{share.ErrUnknownTopic, kerr.UnknownTopicID},
		errorMapping{share.ErrUnknownPartition, kerr.UnknownTopicOrPartition},
		errorMapping{share.ErrPartitionLimit, kerr.ReplicaNotAvailable},
		errorMapping{share.ErrLoad, kerr.UnknownServerError},
		errorMapping{share.ErrStore, kerr.KafkaStorageError},
		errorMapping{share.ErrTimeout, kerr.RequestTimedOut},

		errorMapping{queue.ErrInvalidAck, kerr.InvalidRequest},
		errorMapping{queue.ErrRecordState, kerr.InvalidRecordState},
		errorMapping{queue.ErrFenced, kerr.NotLeaderForPartition},
		errorMapping{queue.ErrStored, kerr.UnknownServerError},
	)
}

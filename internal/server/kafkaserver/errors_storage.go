package kafkaserver

import (
	"github.com/chronik-io/chronik/internal/storage/partition"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/wal"
	"github.com/twmb/franz-go/pkg/kerr"
)

func init() {
	mapErrors(
		// Corruption errors come first: they wrap errors of the batch, which by themselves would blame the client.
		errorMapping{partition.ErrCorrupt, kerr.KafkaStorageError},
		errorMapping{wal.ErrCorrupt, kerr.KafkaStorageError},

		errorMapping{recordbatch.ErrNoBatch, kerr.InvalidRecord},
		errorMapping{recordbatch.ErrManyBatches, kerr.InvalidRecord},
		errorMapping{recordbatch.ErrOldMagic, kerr.InvalidRecord},
		errorMapping{recordbatch.ErrTooShort, kerr.CorruptMessage},
		errorMapping{recordbatch.ErrMagic, kerr.CorruptMessage},
		errorMapping{recordbatch.ErrCRC, kerr.CorruptMessage},
		errorMapping{recordbatch.ErrTooLarge, kerr.MessageTooLarge},
		errorMapping{recordbatch.ErrBaseOffset, kerr.InvalidRecord},
		errorMapping{recordbatch.ErrCount, kerr.InvalidRecord},
		errorMapping{recordbatch.ErrControl, kerr.InvalidRecord},
		errorMapping{recordbatch.ErrSequence, kerr.InvalidRecord},
		errorMapping{recordbatch.ErrRecords, kerr.InvalidRecord},
		errorMapping{recordbatch.ErrNullKey, kerr.InvalidRecord},
		errorMapping{recordbatch.ErrTimestamp, kerr.InvalidTimestamp},
		errorMapping{recordbatch.ErrCodec, kerr.UnknownServerError},      // as in Kafka
		errorMapping{recordbatch.ErrDecompress, kerr.UnknownServerError}, // as in Kafka
		errorMapping{recordbatch.ErrDecompressedSize, kerr.MessageTooLarge},

		errorMapping{partition.ErrOutOfRange, kerr.OffsetOutOfRange},
		errorMapping{partition.ErrOutOfOrderSequence, kerr.OutOfOrderSequenceNumber},
		errorMapping{partition.ErrInvalidProducerEpoch, kerr.InvalidProducerEpoch},
		errorMapping{partition.ErrStaleLeaderEpoch, kerr.NotLeaderForPartition},
		errorMapping{partition.ErrHeld, kerr.NotLeaderForPartition},   // produce waits, so only disconnected clients get this
		errorMapping{partition.ErrTiered, kerr.NotLeaderForPartition}, // DeleteRecords commits the start instead
		errorMapping{partition.ErrReadOnly, kerr.PolicyViolation},
		errorMapping{partition.ErrTooLarge, kerr.MessageTooLarge},
		errorMapping{partition.ErrNoSpace, kerr.KafkaStorageError},
		errorMapping{partition.ErrWALFull, kerr.KafkaStorageError},
		errorMapping{partition.ErrDropped, kerr.NotLeaderForPartition},
		errorMapping{partition.ErrExists, kerr.UnknownServerError},
		errorMapping{partition.ErrTruncateBelowHighWatermark, kerr.UnknownServerError},
		errorMapping{partition.ErrTruncateBelowSegments, kerr.UnknownServerError}, // on followers; clients never get this
		errorMapping{partition.ErrBadBatch, kerr.CorruptMessage},
		errorMapping{partition.ErrUncommitted, kerr.NotEnoughReplicas}, // also for acks=1

		errorMapping{wal.ErrNoSpace, kerr.KafkaStorageError},
		errorMapping{wal.ErrFull, kerr.KafkaStorageError},
		errorMapping{wal.ErrTooLarge, kerr.MessageTooLarge},
		errorMapping{wal.ErrNotFound, kerr.KafkaStorageError},
		errorMapping{wal.ErrClosed, kerr.NotLeaderForPartition},
		errorMapping{wal.ErrFailed, kerr.KafkaStorageError},
		errorMapping{wal.ErrOptions, kerr.UnknownServerError}, // only at startup
		errorMapping{wal.ErrVersion, kerr.UnknownServerError}, // only at startup
	)
}

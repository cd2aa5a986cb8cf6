package txn

import "errors"

// Errors of the coordinator. internal/server/kafkaserver maps each of them to Kafka's error code.
var (
	// ErrInvalidID is returned for an empty transactional id, or one that is too long to be stored.
	ErrInvalidID = errors.New("invalid transactional id")
	// ErrInvalidTimeout is returned for a transaction timeout that is not positive or above transaction.max.timeout.ms.
	ErrInvalidTimeout = errors.New("invalid transaction timeout")
	// ErrFenced is returned when another producer has taken over the transactional id, or the transaction has timed out.
	ErrFenced = errors.New("producer is fenced")
	// ErrUnknownProducer is returned when the transactional id does not exist or belongs to another producer id.
	ErrUnknownProducer = errors.New("producer id does not belong to the transactional id")
	// ErrConcurrent is returned while another change of the same transactional id is in progress. The client retries.
	ErrConcurrent = errors.New("another change of the transactional id is in progress")
	// ErrState is returned for a request that does not fit the state of the transaction.
	ErrState = errors.New("request is invalid in the current transaction state")
	// ErrNotAdded is returned for a partition that is not part of the transaction. The client has to abort.
	ErrNotAdded = errors.New("partition is not part of the transaction")
	// ErrNotFound is returned when the transactional id does not exist.
	ErrNotFound = errors.New("transactional id not found")
	// ErrStaleConnection is returned for the end of a transaction that arrives on an older connection than the transaction's last request (T9).
	// It must not be answered.
	ErrStaleConnection = errors.New("request on an older connection of the producer")
)

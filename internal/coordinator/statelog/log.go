package statelog

import "context"

// Log gives a coordinator access to the partitions of its topic that this node leads. Each method takes the leader epoch at
// which the coordinator loaded the partition, so that an append is rejected if the node has lost and regained the partition meanwhile. The
// methods return, and done receives, ErrNotCoordinator if the node does not lead the partition at that epoch.
type Log interface {
	// Append appends one record batch (magic 2, base offset 0) to the partition. The batch was just built, so its CRC need not be
	// verified. The caller may reuse it once Append has returned. If Append returns an error, nothing was appended and done is never
	// called. Otherwise done is called exactly once, in append order per partition: with nil when the high watermark has passed the batch,
	// or with an error if this node cannot learn the outcome (leadership lost). done must not block. It may be called from inside Append.
	Append(partition, leaderEpoch int32, batch []byte, done func(error)) error
	// AppendTransactional is Append for a batch of a transaction that began at started, or for its marker. repeated is set if the log has a marker
	// of the transaction, or of a later one: nothing was then appended, and done receives the outcome of that marker.
	AppendTransactional(partition, leaderEpoch int32, batch []byte, started int64, done func(error)) (repeated bool, err error)
	// StableOffset returns the last stable offset: no transaction whose marker is not committed begins below it.
	StableOffset(partition, leaderEpoch int32) (int64, error)
	// Bounds returns the log start offset and the log end offset of the partition.
	Bounds(partition, leaderEpoch int32) (start, end int64, err error)
	// AwaitHighWatermark returns nil when the high watermark has reached offset. It has no timeout, even with too few replicas in sync: it
	// fails only when ctx or the leadership ends.
	AwaitHighWatermark(ctx context.Context, partition, leaderEpoch int32, offset int64) error
	// Read appends whole batches below the high watermark to dst, starting with the batch that contains offset from or, if there is none,
	// the next one. It reads about maxBytes, but at least one batch. If it appends nothing, from is the high watermark.
	Read(partition, leaderEpoch int32, dst []byte, from int64, maxBytes int) ([]byte, error)
	// AdvanceStart moves the log start to offset: records below it are no longer needed. It returns when the new log start is durable.
	AdvanceStart(partition, leaderEpoch int32, offset int64) error
	// Confirm returns nil if no other node can lead the partition yet, which means that the coordinator's in-memory state is current. If
	// that is not confirmed after a short wait, it returns ErrNotCoordinator.
	Confirm(ctx context.Context, partition, leaderEpoch int32) error
}

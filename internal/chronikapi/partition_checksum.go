package chronikapi

// PartitionChecksumRequest asks a node for the offsets of its own replica of a partition, whether it is the leader or not, and for a
// checksum of the batches in it.
type PartitionChecksumRequest struct {
	versioned
	TopicID   [16]byte
	Partition int32
	// From and To select the batches that lie completely in [From, To). If From is None, no checksum is computed.
	From int64
	To   int64
	// CRC is the checksum to continue, initially 0. A node may process only part of a large range per request.
	CRC int32
	// Digest requests a digest of the records with a value in [From, To) instead of a checksum of the batches. Below their clean point,
	// replicas of a compacted topic have equal records, but not always equal batches.
	Digest bool
}

// MaxVersion returns 1. Version 1 added Digest, Clean and Verbatim.
func (*PartitionChecksumRequest) MaxVersion() int16 { return 1 }

// MaxVersion returns 1. Version 1 added Digest, Clean and Verbatim.
func (*PartitionChecksumResponse) MaxVersion() int16 { return 1 }

// NewPartitionChecksumRequest returns a request for the offsets only.
func NewPartitionChecksumRequest() *PartitionChecksumRequest {
	return &PartitionChecksumRequest{From: None, To: None}
}

func (r *PartitionChecksumRequest) setDefaults() { *r = *NewPartitionChecksumRequest() }

func (r *PartitionChecksumRequest) fields(w *wire) {
	w.id(&r.TopicID)
	w.i32(&r.Partition)
	w.i64(&r.From)
	w.i64(&r.To)
	w.i32(&r.CRC)
	if w.version >= 1 {
		w.bool(&r.Digest)
	}
}

// PartitionChecksumResponse describes a node's own replica. The offsets were read when the request arrived, before the checksum.
type PartitionChecksumResponse struct {
	versioned
	ErrorCode    int16
	ErrorMessage string

	NodeID int32
	Leads  bool // whether this node leads the partition
	// LeaderEpoch is the latest one that the node knows of.
	LeaderEpoch   int32
	Start         int64 // log start offset
	HighWatermark int64 // as known to the replica; a follower's value lags behind the leader's
	Durable       int64 // records below are on the node's disk
	End           int64 // log end offset

	// CRC is a CRC-32C over {batch CRC 4 bytes, base offset 8, leader epoch 4}, big endian, of all Batches, each of which was read and
	// verified. It covers [From, Next) of the request; request the rest separately. Next is None if no checksum was requested. For a digest,
	// Batches is the number of records.
	CRC     int32
	Batches int64
	Next    int64

	// Clean and Verbatim are the points of compaction that the replica has reached, at least the log start offset: below Clean only the latest
	// record of each key is left, and from Verbatim on every batch is as it was written.
	Clean    int64
	Verbatim int64
}

func (r *PartitionChecksumResponse) setDefaults() { r.Next = None }

func (r *PartitionChecksumResponse) fields(w *wire) {
	w.i16(&r.ErrorCode)
	w.string(&r.ErrorMessage)
	w.i32(&r.NodeID)
	w.bool(&r.Leads)
	w.i32(&r.LeaderEpoch)
	w.i64(&r.Start)
	w.i64(&r.HighWatermark)
	w.i64(&r.Durable)
	w.i64(&r.End)
	w.i32(&r.CRC)
	w.i64(&r.Batches)
	w.i64(&r.Next)
	if w.version >= 1 {
		w.i64(&r.Clean)
		w.i64(&r.Verbatim)
	}
}

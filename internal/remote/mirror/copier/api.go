package copier

import (
	"errors"
	"math"

	"github.com/chronik-io/chronik/internal/uuid"
)

// ErrDamaged is returned for a response whose checksums or framing are wrong. The copier asks again, and halts if that does not help.
var ErrDamaged = errors.New("the source sent a damaged batch")

const (
	// None is an offset or a time that is not known.
	None = -1
	// ReservedProducerID is the producer of the ABORT markers that end no transaction (X4). No cluster counts its producers that far.
	ReservedProducerID = math.MaxInt64
	// MissingMs is how long the source may lack the partition before the copier halts (X8).
	MissingMs = 60_000
)

// Log is the local log, for its leader in one epoch. Its methods fail when that leadership has ended.
type Log interface {
	Start() int64
	End() int64
	HighWatermark() int64
	// Open returns the transactions that have no marker below End, in the order of their first offsets.
	Open() []Transaction
	// Read returns the first batch that is not a gap and ends at or after from, committed or not, or nothing if there is none. More
	// batches may follow it. from is at least Start and below End.
	Read(from int64) ([]byte, error)
	// Append appends consecutive batches that begin at End, and gives them the local leader epoch (X2). Their checksums are verified. An empty
	// one is a gap, for which the verbatim point is raised (X4). It may change the bytes but not keep them, and may fail after some batches.
	Append(batches []byte) error
	// AdvanceStart moves the log start to an offset that is at most the high watermark.
	AdvanceStart(offset int64) error
}

// Transaction is an open transaction.
type Transaction struct {
	ProducerID    int64
	ProducerEpoch int16
	FirstOffset   int64
}

// Config is what a copier needs of the metadata. Times are Unix milliseconds.
type Config struct {
	ClusterID string    // of the source; empty if it has none
	TopicID   uuid.UUID // on the source; zero if it has none
	// StartAtMs makes the first copy begin at the first record of that time or later; 0 for the source's start. "Latest" is the time at which
	// the mirror was created: asking for the source's end would lose records whenever an empty partition changes its leader.
	StartAtMs int64
	// FirstCopy is set if no leader before this one can have caught up. If in doubt it is false, so that rounds wait (X10).
	FirstCopy bool
	// SinceMs is the time from which X8 counts: the hourly record, or else any time before the first fetch, such as the topic's creation.
	SinceMs int64
	// ForcedMs is the time of the last accepted resume --force; 0 for none. It lasts until the partition has caught up.
	ForcedMs int64
	// MaxBatchBytes is the size of the largest batch that the log takes.
	MaxBatchBytes int

	Compacted         bool  // cleanup.policy has compact
	DeleteRetentionMs int64 // delete.retention.ms
}

// Kind is the kind of a request.
type Kind uint8

// The kinds of request.
const (
	Wait     Kind = iota // nothing to ask now
	Describe             // Metadata for the topic; answered by Described
	Fetch                // Fetch with read_uncommitted (X6); answered by Fetched
	List                 // ListOffsets with read_uncommitted; answered by Listed
)

// Values of Request.Timestamp that are not times, as in ListOffsets.
const (
	Latest   = -1
	Earliest = -2
)

// Request is what a copier wants to know from the source's leader. An answer is ignored unless Next would still return its request.
type Request struct {
	Kind        Kind
	LeaderEpoch int32 // the source's, which the request names (X7)
	Offset      int64 // for Fetch
	Timestamp   int64 // for List
	// MinBytes is the size of the batch at Offset if only a part of it has arrived; otherwise 0.
	MinBytes int

	generation uint64 // changes whenever earlier answers become worthless
}

// Source is what the source's metadata says about the partition.
type Source struct {
	ClusterID   string
	Missing     bool // the source denies that the topic or the partition exists; the rest is then not set
	TopicID     uuid.UUID
	LeaderEpoch int32
}

// Response is the source's answer to a Fetch, without an error or with OFFSET_OUT_OF_RANGE.
type Response struct {
	// Connection identifies the connection that carried the response. Another value than in the last one is a reconnect (X7).
	Connection uint64
	// SentMs is when the request was sent.
	SentMs        int64
	OutOfRange    bool // the rest is then not set
	LogStart      int64
	HighWatermark int64
	Batches       []byte // may end with a part of a batch; Log.Append may change them
}

// Reason is why a copier has halted (X8).
type Reason uint8

// The reasons for a halt.
const (
	Differs      Reason = iota + 1 // the source has other records
	Shorter                        // the source's log ends below the local one
	OtherCluster                   // the source's addresses lead to another cluster
	Recreated                      // the source's topic has another id
	Missing                        // the source has lacked the partition for MissingMs
	OldFormat                      // message format 0 or 1
	TooLarge                       // a batch is larger than Config.MaxBatchBytes
	Damaged                        // the source keeps sending a damaged batch
	Cleaned                        // a tombstone or a marker may have been missed
)

// Halt says why and where a copier has halted.
type Halt struct {
	Reason Reason
	Offset int64
	Text   string // a clause without the partition's name; it contains nothing that the source has sent except numbers
}

// Status is what a copier knows beyond its log. Times are Unix milliseconds; what is unknown is None.
type Status struct {
	SourceStart int64
	SourceEnd   int64 // its high watermark
	SourceMs    int64 // when the request that returned them was sent
	// CaughtUpMs is the time of the newest end of the source that is committed here. Its age is "behind".
	CaughtUpMs int64
	// SinceMs is the time from which X8 counts, for the hourly record.
	SinceMs    int64
	FirstCopy  bool
	Unverified bool // the last comparison found no record that both sides have (X7)
	// Blocked is set while the source starts above the local end, and too few offsets are missing for the markers (X5).
	Blocked bool

	Skipped int64 // offsets that the source had deleted before they were copied (X5)
	Bytes   int64 // copied
	Records int64 // copied, without markers
}

package copier

import (
	"errors"
	"strings"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/uuid"
)

// ErrDamaged is returned for a response whose checksums or framing are wrong. The copier asks again, and halts if that does not help.
var ErrDamaged = errors.New("the source sent a damaged batch")

const (
	// None is an offset or a time that is not known.
	None = -1
	// ReservedProducerID is the producer of the ABORT markers that end no transaction (X4). No cluster counts its producers that far.
	ReservedProducerID = recordbatch.FillerProducerID
	// OwnCoordinatorEpoch tells the markers that a mirror writes itself from those of coordinators.
	OwnCoordinatorEpoch = recordbatch.MirrorCoordinatorEpoch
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
	// FirstOffset returns where the first batch that is not a gap begins, or End if there is none.
	FirstOffset() (int64, error)
	// BatchBefore returns the last batch that is not a gap and ends below offset, committed or not; nil if there is none.
	BatchBefore(offset int64) ([]byte, error)
	// Append appends consecutive batches that begin at End, and gives them the local leader epoch (X2). It may change the bytes but not keep
	// them, and may fail after some batches.
	Append(batches []byte) error
	// AppendGap makes the offsets from End to an offset above it a gap (X4).
	AppendGap(to int64) error
	// AppendAbort appends an ABORT marker whose coordinator epoch is OwnCoordinatorEpoch.
	AppendAbort(producerID int64, producerEpoch int16, timestampMs int64) error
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
	// Forced is set if resume --force has accepted that deleted keys may remain (X8).
	Forced bool
	// Lost and LostEnd continue those of an earlier Status. CountsLosses is false for topics whose records are meant to be deleted early.
	Lost, LostEnd int64
	CountsLosses  bool
	// MaxBatchBytes is the size of the largest batch that the log takes.
	MaxBatchBytes int

	Compacted         bool  // cleanup.policy has compact
	DeleteRetentionMs int64 // delete.retention.ms
}

// ConfigOf returns the configuration for partition n of a topic that a mirror is copying. The caller adds what the log knows: MaxBatchBytes,
// Compacted and DeleteRetentionMs.
func ConfigOf(im *metadata.Image, t *metadata.Topic, n int32) Config {
	m, p := im.MirrorOf(t), t.Partition(n)
	sinceMs := im.MirrorCaughtUpMs(t)
	if p.UncleanEpoch != 0 { // the log may have lost what the hourly record counted (X8)
		sinceMs = t.CreatedMs
	}
	return Config{ClusterID: m.SourceClusterID, TopicID: t.Mirror.SourceID, StartAtMs: m.StartMs, FirstCopy: p.LeaderEpoch == p.Mirror.FirstEpoch,
		SinceMs: sinceMs, Forced: p.Mirror.Forced, Lost: p.Mirror.Loss.Offsets, LostEnd: p.Mirror.Loss.End,
		CountsLosses: !strings.HasSuffix(t.Name, "-repartition")} // Kafka Streams deletes what it has processed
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

// Halt says why and where a copier has halted.
type Halt struct {
	Code   metadata.HaltCode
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

	// Lost counts the offsets that are losses, also those of earlier leaders (X23). No further offset below LostEnd is one.
	Lost, LostEnd int64

	Skipped int64 // offsets that the source had deleted before they were copied (X5)
	Bytes   int64 // copied
	Records int64 // copied, without markers
}

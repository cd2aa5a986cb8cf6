package partition

import (
	"errors"
	"fmt"
	"log/slog"
	"math"
	"time"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/segment"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/storage/wal"
	"github.com/chronik-io/chronik/internal/uuid"
)

// Errors of this package; match with errors.Is.
var (
	// ErrOutOfRange is returned for an offset below the log start or above the log end.
	ErrOutOfRange = errors.New("offset out of range")
	// ErrCorrupt is returned when bytes that were durable are damaged or missing. Nothing is truncated; the replica
	// must be repaired or removed.
	ErrCorrupt = segment.ErrCorrupt
	// ErrOutOfOrderSequence is returned for an idempotent batch that neither follows the last one nor repeats one of
	// the last five.
	ErrOutOfOrderSequence = errors.New("out of order sequence number")
	// ErrInvalidProducerEpoch is returned for a producer epoch below the current one.
	ErrInvalidProducerEpoch = errors.New("invalid producer epoch")
	// ErrStaleLeaderEpoch is returned for an append or an epoch below the log's current leader epoch.
	ErrStaleLeaderEpoch = errors.New("stale leader epoch")
	// ErrHeld is returned for client appends during a planned change of leader. See Log.Hold.
	ErrHeld = errors.New("appends are held back")
	// ErrReadOnly is returned for clients' changes to a log that a mirror fills. See Log.SetReadOnly.
	ErrReadOnly = errors.New("partition is read-only")
	// ErrTiered is returned for a move of the log start while the head decides it, or may be about to (S8). See Log.SetTiered.
	ErrTiered = errors.New("the log start of a tiered partition is in the metadata")
	// ErrTooLarge is returned for a batch that does not fit into a segment or a WAL slot.
	ErrTooLarge = errors.New("batch larger than a segment")
	// ErrNoSpace is returned while the disk's free space is below the low-water mark.
	ErrNoSpace = errors.New("no space left for appends")
	// ErrWALFull is returned while the node's WAL is filled beyond the share for client appends, until data has moved
	// to segments.
	ErrWALFull = errors.New("write-ahead log is full")
	// ErrDropped is returned when the log was dropped or the store is closed.
	ErrDropped = errors.New("partition is gone")
	// ErrExists is returned by Create if the partition already exists.
	ErrExists = errors.New("partition exists")
	// ErrTruncateBelowHighWatermark is returned for a truncation that would remove acknowledged records.
	ErrTruncateBelowHighWatermark = errors.New("truncation below the high watermark")
	// ErrTruncateBelowSegments is returned for any truncation that would remove records from segments. Reset the log
	// instead.
	ErrTruncateBelowSegments = errors.New("truncation below the segment end")
	// ErrBadBatch is returned when replicated bytes are not a sequence of complete, valid batches. Nothing was
	// appended.
	ErrBadBatch = errors.New("replicated batches are damaged")
	// ErrUncommitted is returned while too many bytes of the partition, or of all partitions of the node, are above the
	// high watermark, until replicas have caught up.
	ErrUncommitted = errors.New("too many bytes above the high watermark")
)

// ID identifies a partition. It contains the topic id, so a recreated topic has different partitions.
type ID struct {
	Topic     uuid.UUID
	Partition int32
}

func (id ID) String() string { return fmt.Sprintf("%s-%d", id.Topic, id.Partition) }

// LogConfig contains the topic settings that a partition needs. Durations are in ms, sizes in bytes. A retention of -1
// is unlimited.
type LogConfig struct {
	SegmentBytes         int64 // segment.bytes
	SegmentMs            int64 // segment.ms
	RetentionBytes       int64 // retention.bytes
	RetentionMs          int64 // retention.ms
	IndexIntervalBytes   int64 // index.interval.bytes
	MaxMessageBytes      int32 // max.message.bytes; the caller passes it to recordbatch.Validate
	Compact              bool  // cleanup.policy has compact
	Delete               bool  // cleanup.policy has delete
	LogAppendTime        bool  // message.timestamp.type
	TimestampBeforeMaxMs int64 // message.timestamp.before.max.ms, for recordbatch.Validate
	TimestampAfterMaxMs  int64 // message.timestamp.after.max.ms
	ProducerExpirationMs int64 // producer.id.expiration.ms of the broker
	// PausedMs is how long the topic was in the trash. Retention and min.compaction.lag.ms do not count it toward the age of
	// records from before ResumedMs (B9).
	PausedMs, ResumedMs int64

	// Tiered is remote.storage.enable. The local retention is the effective one, and counts only if Tiered is set.
	Tiered                                bool
	LocalRetentionMs, LocalRetentionBytes int64

	Compression recordbatch.Compression // compression.type and its level; the caller applies it before Append

	MinCleanableRatio  float64 // min.cleanable.dirty.ratio
	MinCompactionLagMs int64   // min.compaction.lag.ms
	MaxCompactionLagMs int64   // max.compaction.lag.ms
	DeleteRetentionMs  int64   // delete.retention.ms; for the leader, which chooses the purge point
}

// DefaultLogConfig returns Kafka's defaults.
func DefaultLogConfig() LogConfig {
	const hourMs = 3_600_000
	return LogConfig{SegmentBytes: 1 << 30, SegmentMs: 168 * hourMs, RetentionBytes: -1, RetentionMs: 168 * hourMs, IndexIntervalBytes: 4096,
		MaxMessageBytes: 1048588, Delete: true, TimestampBeforeMaxMs: math.MaxInt64, TimestampAfterMaxMs: hourMs,
		ProducerExpirationMs: 24 * hourMs, MinCleanableRatio: 0.5, MaxCompactionLagMs: math.MaxInt64, DeleteRetentionMs: 24 * hourMs}
}

// Limits returns the limits that recordbatch.Validate must check for a client's batch at nowMs.
func (c *LogConfig) Limits(nowMs int64) recordbatch.Limits {
	return recordbatch.Limits{MaxBytes: int(c.MaxMessageBytes), Deep: true, DeepCompressed: true, RequireKey: c.Compact,
		CheckTimestamps: !c.LogAppendTime, NowMs: nowMs, BeforeMaxMs: c.TimestampBeforeMaxMs, AfterMaxMs: c.TimestampAfterMaxMs}
}

// StoreOptions configure a store. Zero fields take the defaults in brackets.
type StoreOptions struct {
	FS  vfs.FS      // [vfs.OS]
	Dir string      // the node's data directory; the WAL is in wal/, segments are in topics/
	WAL wal.Options // FS, Dir and Logger default to those of the store

	MaxIndexBytes     int64          // memory for the index over the WAL, for all partitions together [128 MiB]
	MinFreeBytes      uint64         // client appends fail when the disk has less free space [2 x WAL.SlotBytes + 64 MiB]
	CopyOnWrite       bool           // the file system needs free space to overwrite the WAL
	CarryBytes        int64          // a tail up to this size is stored in its State instead of a segment [64 KiB]
	RetentionInterval time.Duration  // interval of retention [5 min]
	MaxOpenSegments   int            // limit for open segments [512]
	MaxProducers      int            // limit for the producers of each partition [16384]
	ProducerBudget    *budget.Budget // memory for the producers of all partitions [128 MiB]

	MaxUncommittedBytes     int64 // of one partition above its high watermark, see AdmitUncommitted [64 MiB, at most the next]
	MaxNodeUncommittedBytes int64 // of all partitions above their high watermarks [WAL.MaxBytes / 4]

	CleanerDedupeBytes    int64 // memory for the keys that one run of the cleaner compares [128 MiB]
	CleanerBytesPerSecond int64 // limit for what the cleaner reads and writes [0: none]

	Place PlaceOptions // when batches are written straight to segments, after SetPlacing

	DefaultConfig LogConfig // for partitions found at startup, until SetConfig [DefaultLogConfig()]

	Now func() time.Time // the time to store with new data [time.Now]
	// ExpiryMs returns the time by which data expires in Unix milliseconds, or 0 while expiry waits (F13, F14, R14) [Now].
	ExpiryMs func() int64
	Logger   *slog.Logger // [slog.Default()]
}

// AppendOptions are the options of one Append.
type AppendOptions struct {
	Info        recordbatch.Info // result of Validate for the batch
	LeaderEpoch int32
	NowMs       int64 // the append time of topics with log append time, and the clock for producer expiration
	// Transaction is the start time of the transaction that the coordinator has verified for the batch; 0 for none. See ErrUnverified.
	Transaction int64
	// Replicated keeps the offsets, epoch and times that the leader assigned to the batch.
	Replicated bool
	// Internal marks a batch of the cluster itself, which Hold does not affect.
	Internal bool

	spanning bool // a marker of AppendMarkers, which PauseTransactions does not affect
}

// AppendResult describes where a batch was appended.
type AppendResult struct {
	BaseOffset   int64
	LastOffset   int64
	LogStart     int64
	AppendTimeMs int64 // -1 without log append time; for a duplicate the original's max timestamp
	// Duplicate is set if the log already contains the batch. The offsets are the original's. The caller waits until
	// the high watermark covers LastOffset.
	Duplicate bool
}

// ProducerState is the state of an idempotent producer, as DescribeProducers returns it.
type ProducerState struct {
	ProducerID       int64
	ProducerEpoch    int16
	LastSequence     int32
	LastTimestampMs  int64
	CoordinatorEpoch int32 // -1: none
	TxnStartOffset   int64 // first offset of the open transaction; -1: none
}

// EpochStart is an entry of the leader epoch lineage: records from Start up to the next entry were appended in leader
// epoch Epoch.
type EpochStart struct {
	Epoch int32
	Start int64
}

// SegmentInfo describes a part of a log: a segment file, or the records that are only in the WAL.
type SegmentInfo struct {
	BaseOffset int64
	EndOffset  int64 // exclusive
	Bytes      int64
	InWAL      bool
}

// TimeOffset is a record found by its timestamp. Offset is -1 if there is none.
type TimeOffset struct {
	Offset      int64
	TimestampMs int64
	LeaderEpoch int32
}

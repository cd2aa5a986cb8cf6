package config

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
)

// Names of the topic settings that the code uses.
const (
	CleanupPolicy             = "cleanup.policy"
	CompressionGzipLevel      = "compression.gzip.level"
	CompressionLz4Level       = "compression.lz4.level"
	CompressionZstdLevel      = "compression.zstd.level"
	CompressionType           = "compression.type"
	FileDeleteDelayMs         = "file.delete.delay.ms"
	FollowerThrottledReplicas = "follower.replication.throttled.replicas"
	IndexIntervalBytes        = "index.interval.bytes"
	LeaderThrottledReplicas   = "leader.replication.throttled.replicas"
	MaxMessageBytes           = "max.message.bytes"
	MessageTimestampAfterMax  = "message.timestamp.after.max.ms"
	MessageTimestampBeforeMax = "message.timestamp.before.max.ms"
	MessageTimestampType      = "message.timestamp.type"
	MinInsyncReplicas         = "min.insync.replicas"
	RetentionBytes            = "retention.bytes"
	RetentionMs               = "retention.ms"
	SegmentBytes              = "segment.bytes"
	SegmentIndexBytes         = "segment.index.bytes"
	SegmentJitterMs           = "segment.jitter.ms"
	SegmentMs                 = "segment.ms"
	UncleanLeaderElection     = "unclean.leader.election.enable"
)

// LargestBatch bounds a batch in bytes, whatever max.message.bytes allows, because a batch must fit into one 64 MiB file of the node WAL.
const LargestBatch = 64<<20 - 12396

var (
	codecs         = []string{"uncompressed", "zstd", "lz4", "snappy", "gzip", "producer"}
	timestampTypes = []string{"CreateTime", "LogAppendTime"}
	policies       = []string{"compact", "delete"}
)

// Why several settings have no effect.
const (
	alwaysSynced = "every record is on disk before it is acknowledged"
	noJitter     = "segment.ms applies exactly"
)

// What several deferred settings do.
const (
	setsLevel = "leaders use this level where they compress with this codec"
	throttles = "replicas that catch up are throttled, so they take longer to get back in sync"
)

// topicSettings are all topic settings, sorted by name.
var topicSettings = []Setting{
	boolean(BackupEnable, true, "Whether backups contain the topic, if the cluster has a store. Kafka does not have this setting.").newlyDynamic(),
	list(CleanupPolicy, "delete", policies, "What happens to old records: delete removes old segments, compact keeps the latest record of each key; both may be set. An empty list keeps all records.").
		synonym("log.cleanup.policy"),
	number(CompressionGzipLevel, TypeInt, -1, -1, "The level at which the leader compresses with gzip; -1 for the codec's default.").
		atMost(9).deferred(setsLevel).checked(notZero).synonym("compression.gzip.level"),
	number(CompressionLz4Level, TypeInt, 9, 1, "The level at which the leader compresses with lz4.").
		atMost(17).deferred(setsLevel).synonym("compression.lz4.level"),
	word(CompressionType, "producer", codecs, "The codec in which the leader stores batches; producer keeps the producer's.").
		deferred("leaders convert new batches to this codec, which costs CPU time and changes their size").synonym("compression.type"),
	number(CompressionZstdLevel, TypeInt, 3, -131072, "The level at which the leader compresses with zstd.").
		atMost(22).deferred(setsLevel).synonym("compression.zstd.level"),
	number("delete.retention.ms", TypeLong, 86400000, 0, "How long compaction keeps tombstones.").synonym("log.cleaner.delete.retention.ms"),
	number(FileDeleteDelayMs, TypeLong, 60000, 0, "expired segments are deleted at once").noEffect().synonym("log.segment.delete.delay.ms"),
	number("flush.messages", TypeLong, math.MaxInt64, 1, alwaysSynced).noEffect().synonym("log.flush.interval.messages"),
	number("flush.ms", TypeLong, math.MaxInt64, 0, alwaysSynced).noEffect().synonym("log.flush.interval.ms"),
	list(FollowerThrottledReplicas, "", nil, "The followers whose catching up follower.replication.throttled.rate limits: pairs of partition:broker, or * for all.").
		checked(throttled).deferred(throttles),
	number(IndexIntervalBytes, TypeInt, 4096, 0, "Bytes between two entries of the offset index.").synonym("log.index.interval.bytes"),
	list(LeaderThrottledReplicas, "", nil, "The leaders whose sending to replicas that catch up leader.replication.throttled.rate limits: pairs of partition:broker, or * for all.").
		checked(throttled).deferred(throttles),
	number(LocalRetentionBytes, TypeLong, -2, -2, "The size of a tiered partition on disk above which stored segments leave the disks; -1 for no limit, -2 for retention.bytes.").
		synonym("log.local.retention.bytes"),
	number(LocalRetentionMs, TypeLong, -2, -2, "The age above which stored segments of a tiered topic leave the disks; -1 for no limit, -2 for retention.ms.").
		synonym("log.local.retention.ms"),
	number("max.compaction.lag.ms", TypeLong, math.MaxInt64, 1, "The maximum time a record stays uncompacted.").
		synonym("log.cleaner.max.compaction.lag.ms"),
	number(MaxMessageBytes, TypeInt, 1048588, 0, "The largest record batch, as the producer sent it and as it is stored.").synonym("message.max.bytes"),
	number(MessageTimestampAfterMax, TypeLong, 3600000, 0, "How far a record's timestamp may be ahead of the broker's clock.").
		synonym("log.message.timestamp.after.max.ms"),
	number(MessageTimestampBeforeMax, TypeLong, math.MaxInt64, 0, "How far a record's timestamp may be behind the broker's clock.").
		synonym("log.message.timestamp.before.max.ms"),
	word(MessageTimestampType, "CreateTime", timestampTypes, "Whether records keep the producer's timestamp or get the broker's.").
		synonym("log.message.timestamp.type"),
	{Name: "min.cleanable.dirty.ratio", Type: TypeDouble, Default: text("0.5"), max: 1, Doc: "The uncompacted share of a log at which it is compacted.",
		Synonyms: []Synonym{{"log.cleaner.min.cleanable.ratio", 1}}},
	number("min.compaction.lag.ms", TypeLong, 0, 0, "The minimum time a record stays uncompacted.").synonym("log.cleaner.min.compaction.lag.ms"),
	number(MinInsyncReplicas, TypeInt, 1, 1, "In-sync replicas that must have a record before it is acknowledged to a producer with acks=all.").
		synonym("min.insync.replicas"),
	boolean("preallocate", false, "the write-ahead log is always preallocated, and segments never are").noEffect().synonym("log.preallocate"),
	boolean(RemoteCopyDisable, false, "Whether uploads to the store stop. What is stored stays readable, and backups get no newer records.").
		deferred("the topic's records are not uploaded to the store, so backups lack them"),
	boolean(RemoteDeleteOnDisable, false, "Whether tiering may be turned off, which deletes the records that only the store has."),
	boolean(RemoteStorageEnable, false, "Whether the topic is tiered: the disks keep only what local.retention.ms and local.retention.bytes allow, and the store has the rest."),
	number(RetentionBytes, TypeLong, -1, -1, "The size of a partition above which old segments are deleted; -1 for no limit.").orNegative().synonym("log.retention.bytes"),
	number(RetentionMs, TypeLong, 604800000, -1, "The age above which segments are deleted; -1 for no limit.").
		synonyms(Synonym{"log.retention.ms", 1}, Synonym{"log.retention.minutes", 60_000}, Synonym{"log.retention.hours", 3_600_000}),
	number(SegmentBytes, TypeInt, 1073741824, 1<<20, "The size at which a new segment is started.").synonym("log.segment.bytes"),
	number(SegmentIndexBytes, TypeInt, 10485760, 4, "an index grows with its segment").noEffect().synonym("log.index.size.max.bytes"),
	number(SegmentJitterMs, TypeLong, 0, 0, noJitter).noEffect().
		synonyms(Synonym{"log.roll.jitter.ms", 1}, Synonym{"log.roll.jitter.hours", 3_600_000}),
	number(SegmentMs, TypeLong, 604800000, 1, "The age at which a new segment is started.").
		synonyms(Synonym{"log.roll.ms", 1}, Synonym{"log.roll.hours", 3_600_000}),
	boolean(UncleanLeaderElection, false, "Whether a replica that may lack records becomes leader when no complete one is available. The records that it lacks are lost.").
		deferred("a replica that lacks acknowledged records can become leader, and those records are lost").synonym("unclean.leader.election.enable"),
}

// TopicSettings returns all topic settings, sorted by name. The slice is read-only.
func TopicSettings() []Setting { return topicSettings }

// TopicSetting returns the description of a topic setting, or nil.
func TopicSetting(name string) *Setting { return find(topicSettings, name) }

func find(table []Setting, name string) *Setting {
	i, ok := slices.BinarySearchFunc(table, name, func(s Setting, n string) int { return strings.Compare(s.Name, n) })
	if !ok {
		return nil
	}
	return &table[i]
}

// NormalizeTopic validates a topic setting and returns it as Kafka would print it.
func NormalizeTopic(name, value string) (string, error) {
	s := TopicSetting(name)
	if s == nil {
		return "", fmt.Errorf("%w: Unknown topic config name: %s", ErrUnknownSetting, name)
	}
	return s.Normalize(value)
}

// CheckTopic validates the combination of a topic's settings, whose values are normalized.
func CheckTopic(values map[string]string) error {
	least, most := values["min.compaction.lag.ms"], values["max.compaction.lag.ms"]
	if least != "" && most != "" {
		l, err1 := strconv.ParseInt(least, 10, 64)
		m, err2 := strconv.ParseInt(most, 10, 64)
		if err1 != nil || err2 != nil || l > m {
			return fmt.Errorf("%w: conflict topic config setting min.compaction.lag.ms (%s) > max.compaction.lag.ms (%s)", ErrInvalidValue, least, most)
		}
	}
	return nil
}

func notZero(v string) error {
	if v == "0" {
		return errors.New("value must be -1 or at least 1")
	}
	return nil
}

func notEmpty(v string) error {
	if v == "" {
		return errors.New("value must not be empty")
	}
	return nil
}

// throttled accepts "*", or a list of partition:broker pairs.
func throttled(v string) error {
	for _, e := range SplitList(v) {
		partition, broker, ok := strings.Cut(e, ":")
		_, err1 := strconv.ParseUint(partition, 10, 31)
		_, err2 := strconv.ParseUint(broker, 10, 31)
		if v != "*" && (!ok || err1 != nil || err2 != nil) {
			return errors.New("must be the literal '*' or a list of replicas in the form [partitionId]:[brokerId]")
		}
	}
	return nil
}

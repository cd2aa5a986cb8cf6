package config

import (
	"slices"
	"strconv"
	"strings"
)

// Consent is what a user must do before a change that can lose records. A rollback always needs --allow-data-loss, except as noted.
type Consent uint8

const (
	// ConsentWarn only warns.
	ConsentWarn Consent = iota + 1
	// ConsentAsk asks on a terminal, and warns otherwise, because earlier releases let scripts make the change. A rollback needs
	// --allow-data-loss from metadata.LossVersion on.
	ConsentAsk
	// ConsentRequire needs a confirmation, or --yes.
	ConsentRequire
)

// Loss declares how the change of a setting can lose records (F12). The zero value declares that no change can.
type Loss struct {
	// Reason says what is lost, as a clause.
	Reason  string
	Consent Consent
	// Final is set if the former value does not bring the records back.
	Final bool

	when func(from, to string) bool
}

// Applies reports whether the change from one effective value to another can lose records.
func (l Loss) Applies(from, to string) bool {
	from, to = strings.ToLower(strings.TrimSpace(from)), strings.ToLower(strings.TrimSpace(to))
	return l.when != nil && from != to && l.when(from, to)
}

var (
	shorterRetention  = Loss{"records beyond the shorter retention are deleted", ConsentRequire, true, lowered}
	earlierCompaction = Loss{"compaction erases overwritten records earlier", ConsentAsk, true, lowered}
)

// losses has an entry for each setting that has an effect and can change at run time. Defaults of the brokers share the entry of their
// topic or group setting.
var losses = map[string]Loss{
	RetentionMs:             shorterRetention,
	RetentionBytes:          shorterRetention,
	"min.compaction.lag.ms": earlierCompaction,
	"max.compaction.lag.ms": earlierCompaction,
	"delete.retention.ms":   {"compaction erases tombstones earlier, so slow consumers miss deletions", ConsentAsk, true, lowered},
	CleanupPolicy:           {"a different cleanup policy deletes different records", ConsentRequire, true, func(_, to string) bool { return to != "" }},
	RemoteStorageEnable:     {"the records that only the store has are deleted", ConsentRequire, true, becomes("false")},
	TopicDeleteDelayMs:      {"deleted topics leave the trash earlier", ConsentRequire, true, lowered},
	BackupEnable:            {"new backups lack the topic's records", ConsentRequire, false, becomes("false")},
	RemoteCopyDisable:       {"no further records are uploaded, so backups lack them", ConsentWarn, false, becomes("true")},
	MinInsyncReplicas:       {"fewer replicas have a record when it is acknowledged", ConsentWarn, false, lowered},
	UncleanLeaderElection:   {"a replica without the latest records can become leader", ConsentWarn, true, becomes("true")},

	"min.cleanable.dirty.ratio": {"compaction resumes, and erases overwritten records", ConsentAsk, true, resumesCompaction},

	// The store keeps the records (S10).
	LocalRetentionBytes: {}, LocalRetentionMs: {}, RemoteDeleteOnDisable: {},
	// These schedule the removal of records that retention or compaction no longer keeps.
	SegmentBytes: {}, SegmentMs: {}, CleanerBackoffMs: {}, CleanerBytesPerSecond: {}, CleanerDedupeBytes: {},
	// These decide how new records are accepted, stored and copied.
	CompressionType: {}, CompressionGzipLevel: {}, CompressionLz4Level: {}, CompressionZstdLevel: {}, IndexIntervalBytes: {}, MaxMessageBytes: {},
	MessageTimestampType: {}, MessageTimestampAfterMax: {}, MessageTimestampBeforeMax: {}, ProducerIDExpirationMs: {},
	LeaderThrottledRate: {}, LeaderThrottledReplicas: {}, FollowerThrottledRate: {}, FollowerThrottledReplicas: {}, HealingDelayMs: {},
	// Records that a group skips or gives up stay in the topic.
	ConsumerAssignmentIntervalMs: {}, ConsumerHeartbeatIntervalMs: {}, ConsumerSessionTimeoutMs: {}, ShareAssignmentIntervalMs: {},
	ShareAutoOffsetReset: {}, ShareDeliveryCountLimit: {}, ShareHeartbeatIntervalMs: {}, ShareIsolationLevel: {}, ShareLockDurationMs: {},
	ShareMaxRecordLocks: {}, ShareRenewEnable: {}, ShareSessionTimeoutMs: {},
}

// LossOf returns the declaration of a topic, group or broker setting, and false if it has none.
func LossOf(name string) (Loss, bool) {
	if s, _ := inheritor(name); s != nil {
		name = s.Name
	}
	l, ok := losses[name]
	return l, ok
}

// BuiltIn returns the value that applies if a topic or broker setting is set nowhere, in the unit of that setting; "" if there is none.
func BuiltIn(name string) string {
	if s, scale := inheritor(name); s != nil {
		if n, err := strconv.ParseInt(*s.Default, 10, 64); err == nil {
			return strconv.FormatInt(n/scale, 10)
		}
		return *s.Default
	}
	if s := TopicSetting(name); s != nil {
		return *s.Default
	}
	return BrokerString(name, Layers{})
}

// inheritor returns the topic or group setting whose default a broker setting is, or nil, and the factor between their units.
func inheritor(broker string) (*Setting, int64) {
	for _, table := range [...][]Setting{topicSettings, groupSettings} {
		for i := range table {
			if k := slices.IndexFunc(table[i].Synonyms, func(s Synonym) bool { return s.Name == broker }); k >= 0 {
				return &table[i], table[i].Synonyms[k].Scale
			}
		}
	}
	return nil, 0
}

func becomes(value string) func(from, to string) bool {
	return func(_, to string) bool { return to == value }
}

// lowered reports whether a limit falls. Negative numbers and an unknown former value stand for no limit.
func lowered(from, to string) bool {
	a, errA := strconv.ParseInt(from, 10, 64)
	b, errB := strconv.ParseInt(to, 10, 64)
	return errB == nil && b >= 0 && (errA != nil || a < 0 || b < a)
}

// resumesCompaction reports whether a dirty ratio falls from 1, which suspends compaction. Other ratios only schedule it.
func resumesCompaction(from, to string) bool {
	a, errA := strconv.ParseFloat(from, 64)
	b, errB := strconv.ParseFloat(to, 64)
	return errA == nil && errB == nil && a >= 1 && b < 1
}

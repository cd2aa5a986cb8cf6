package config

import (
	"fmt"
	"slices"
)

// Names of the topic settings of backups and tiered storage (S15).
const (
	BackupEnable          = "backup.enable"
	LocalRetentionBytes   = "local.retention.bytes"
	LocalRetentionMs      = "local.retention.ms"
	RemoteCopyDisable     = "remote.log.copy.disable"
	RemoteDeleteOnDisable = "remote.log.delete.on.disable"
	RemoteStorageEnable   = "remote.storage.enable"
)

// asRetention is the local retention that stands for the topic's retention.
const asRetention = -2

// fixedByTiering reports whether the setting is the cleanup policy of a tiered topic, which follows no default of the brokers (S5).
func fixedByTiering(s *Setting, topic map[string]string) bool {
	return s.Name == CleanupPolicy && topic[RemoteStorageEnable] == "true"
}

// LocalRetention returns how much of a topic the disks keep; -1 for no limit. It is the topic's retention unless the topic is tiered, is being
// uploaded, and has a lower local retention.
func LocalRetention(l Layers) (ms, bytes int64) {
	ms, bytes = TopicInt(RetentionMs, l), TopicInt(RetentionBytes, l)
	if !TopicBool(RemoteStorageEnable, l) || TopicBool(RemoteCopyDisable, l) {
		return ms, bytes
	}
	lower := func(total, local int64) int64 {
		if local < 0 || total >= 0 && total < local {
			return total
		}
		return local
	}
	return lower(ms, TopicInt(LocalRetentionMs, l)), lower(bytes, TopicInt(LocalRetentionBytes, l))
}

// CheckTiering validates a change of a topic's settings from before, which is nil for a new topic, to l.Topic. The rules are Kafka's (KIP-405,
// KIP-950), except that an empty cleanup policy cannot be tiered (S5). Whether there is a store is for the caller to check.
func CheckTiering(before map[string]string, l Layers) error {
	was := before[RemoteStorageEnable] == "true"
	if !TopicBool(RemoteStorageEnable, l) {
		if was && !TopicBool(RemoteDeleteOnDisable, l) {
			return fmt.Errorf("%w: Turning tiering off deletes the records that only the store has. To do that, also set %s=true. "+
				"To keep them readable and stop uploading, keep %s=true and set %s=true", ErrInvalidValue, RemoteDeleteOnDisable, RemoteStorageEnable, RemoteCopyDisable)
		}
		return nil
	}
	policy := TopicString(CleanupPolicy, l)
	if _, own := l.Topic[CleanupPolicy]; !own && !was { // tiering must not silently replace the policy that the topic inherits
		inherits := l
		inherits.Topic = nil
		policy = TopicString(CleanupPolicy, inherits)
	}
	if policy != "delete" {
		return fmt.Errorf("%w: A tiered topic needs %s=delete, not %q", ErrInvalidValue, CleanupPolicy, policy)
	}
	for _, pair := range [...][2]string{{LocalRetentionBytes, RetentionBytes}, {LocalRetentionMs, RetentionMs}} {
		// A conflict that a default of the brokers or the source of a mirror has caused does not block other changes.
		changed := slices.ContainsFunc([]string{pair[0], pair[1], RemoteStorageEnable, RemoteCopyDisable}, func(name string) bool { return before[name] != l.Topic[name] })
		if err := checkLocalRetention(pair[0], pair[1], l); changed && err != nil {
			return err
		}
	}
	return nil
}

// checkLocalRetention compares a local retention of a tiered topic with its total retention.
func checkLocalRetention(localName, totalName string, l Layers) error {
	local, total := TopicInt(localName, l), TopicInt(totalName, l)
	switch {
	case local == asRetention || local == total:
		return nil
	case total >= 0 && (local < 0 || local > total):
		return fmt.Errorf("%w: Invalid value %d for configuration %s: it must not keep more than %s, which is %d", ErrInvalidValue, local, localName, totalName, total)
	case TopicBool(RemoteCopyDisable, l):
		return fmt.Errorf("%w: With %s=true no records leave the disks for the store, so %s must be -2 or equal %s", ErrInvalidValue, RemoteCopyDisable, localName, totalName)
	}
	return nil
}

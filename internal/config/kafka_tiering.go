package config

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

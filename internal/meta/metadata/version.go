package metadata

import (
	"errors"
	"fmt"
)

// LatestVersion is the highest metadata.version that this build supports. New clusters are founded with it. See *Versions* in the package
// comment for what each version adds.
const LatestVersion int32 = 6

// CompactionVersion is the first metadata.version with compacted topics. Replicas of earlier builds do not support gaps in their logs.
const CompactionVersion int32 = 2

// EffectiveSettingsVersion is the first metadata.version in which compression.type, unclean.leader.election.enable and the throttles of
// replication have an effect. Earlier builds store and ignore them, so that a forgotten value must not act before an operator has seen it.
const EffectiveSettingsVersion int32 = 4

// ProgressVersion is the first metadata.version in which a node that runs but makes no progress loses its leaderships. Earlier builds neither
// report their progress nor stop leading when a heartbeat response reports their fence.
const ProgressVersion int32 = 4

// OrderingVersion is the first metadata.version in which nodes forward changes with tickets and in batches. Earlier builds know neither.
const OrderingVersion int32 = 4

// PlacingVersion is the first metadata.version in which nodes write large batches straight to segments. Earlier builds cannot replay
// the records that refer to them.
const PlacingVersion int32 = 4

// ConsumerGroupVersion is the first metadata.version with groups of the consumer protocol (KIP-848), and with settings of groups. Earlier
// builds skip the records of such groups, and drop them when they clean the log.
const ConsumerGroupVersion int32 = 4

// ShareGroupVersion is the first metadata.version with share groups (KIP-932). Earlier builds neither keep their records nor coordinate
// their state.
const ShareGroupVersion int32 = 4

// MirrorVersion is the first metadata.version with mirrors of other clusters. Earlier builds would let clients write to their topics.
const MirrorVersion int32 = 4

// MirrorACLVersion is the first metadata.version in which a mirror changes ACLs after its first cut-over (X18). Earlier builds reject that.
const MirrorACLVersion int32 = 5

// StoreVersion is the first metadata.version with backups and tiered topics. Earlier builds would take a local start for the log start.
const StoreVersion int32 = 4

// RepairVersion is the first metadata.version in which a leader repairs a damaged range from another replica (F8), and an operator can
// discard one (F9). Earlier builds neither serve such ranges nor expect gaps in topics that are not compacted.
const RepairVersion int32 = 5

// LossVersion is the first metadata.version in which a rollback that lowers a compaction lag or delete.retention.ms must allow data loss,
// and restored topics remember their former names (F12). Scripts for earlier builds do not expect that refusal.
const LossVersion int32 = 5

// HealingVersion is the first metadata.version with the operation heal and the setting healing.delay.ms. Earlier builds know neither.
const HealingVersion int32 = 5

// BackupDeletionVersion is the first metadata.version in which a user can delete a backup. Earlier builds do not know the event.
const BackupDeletionVersion int32 = 5

// TopicRestoreVersion is the first metadata.version in which single topics can be restored. Earlier builds know only whole restores.
const TopicRestoreVersion int32 = 5

// MirrorTierVersion is the first metadata.version in which a mirror tiers its copies (X26). Earlier builds would fill the disks.
const MirrorTierVersion int32 = 5

// RestoreGapVersion is the first metadata.version in which a restored log has gaps or a cut. Earlier builds would download across them.
const RestoreGapVersion int32 = 5

// ForgetVersion is the first metadata.version in which a cluster can give up its store. Earlier builds do not know the event.
const ForgetVersion int32 = 5

// MirrorAlarmVersion is the first metadata.version that stores a mirror's losses, the growth of its source, and what was accepted (X23).
const MirrorAlarmVersion int32 = 5

// WALDamageVersion is the first metadata.version in which a node writes placeholders for damaged batches
// to its WAL. Earlier builds would serve them.
const WALDamageVersion int32 = 6

// MirrorDiscardVersion is the first metadata.version that counts the discarded offsets of a mirror apart
// from its other losses (X23). Earlier builds would drop that count.
const MirrorDiscardVersion int32 = 6

// StoreDamageVersion is the first metadata.version that records damaged backups and suspected heads
// (S18). Earlier builds do not know the events.
const StoreDamageVersion int32 = 6

// VersionFeature is the name under which Kafka's tools see the version.
const VersionFeature = "metadata.version"

// versioned is implemented by events that only clusters of a later metadata.version may contain.
type versioned interface {
	// since returns the first metadata.version with the event.
	since() int32
}

// VersionFinalized raises the cluster's metadata.version. Every member has to support it, because older builds stop at this event.
type VersionFinalized struct {
	MetadataVersion int32 `json:"metadataVersion"`
}

func (e *VersionFinalized) apply(b *Batch) error {
	old := b.next.cluster
	switch {
	case old.ID == "":
		return errors.New("the cluster is not founded")
	case e.MetadataVersion <= old.MetadataVersion:
		return fmt.Errorf("version %d is not above the finalized %d", e.MetadataVersion, old.MetadataVersion)
	}
	if err := checkVersion(e.MetadataVersion); err != nil {
		return err
	}
	c := *old
	c.MetadataVersion = e.MetadataVersion
	c.hash = c.entity().hash()
	b.exchange(old.hash, c.hash)
	b.next.cluster, b.cluster = &c, true
	return nil
}

// checkVersion returns an error if this build does not support the metadata.version.
func checkVersion(v int32) error {
	if v < 0 || v > LatestVersion {
		return fmt.Errorf("%w: metadata.version %d, this build supports 0 to %d", ErrUnknownEvent, v, LatestVersion)
	}
	return nil
}

// checkSince returns an error if the cluster's finalized version does not have the event yet.
func (b *Batch) checkSince(ev Event) error {
	if v, ok := ev.(versioned); ok && v.since() > b.next.cluster.MetadataVersion {
		return fmt.Errorf("%w: it needs %d, the cluster has %d", ErrVersion, v.since(), b.next.cluster.MetadataVersion)
	}
	return nil
}

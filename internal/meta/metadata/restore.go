package metadata

import "encoding/json"

// RestoreProducerGap is the distance between the producer ids of a backup and those of the restored cluster (S17). The old cluster has
// allocated more after the backup.
const RestoreProducerGap int64 = 1 << 40

// RestorePhase is how far a restore is.
type RestorePhase string

// The phases of a restore. It can be cancelled in the first three.
const (
	RestoreTopics     RestorePhase = "topics"
	RestoreRecords    RestorePhase = "records"
	RestoreOffsets    RestorePhase = "offsets"
	RestoreEnded      RestorePhase = "ended"
	RestoreCancelling RestorePhase = "cancelling"
	RestoreCancelled  RestorePhase = "cancelled"
)

// MaxRestoreNotes bounds Restore.Notes.
const MaxRestoreNotes = 20

// Restore is the restore of another cluster's backup into this one, or of single topics from its own backup (S17).
type Restore struct {
	// ID is the offset of the event that began it.
	ID int64 `json:"id"`
	// From is the URL of the store, and Cluster the old cluster's folder in it. Backup and Random identify the backup.
	From    string `json:"from"`
	Cluster string `json:"cluster"`
	Backup  int64  `json:"backup"`
	Random  uint64 `json:"random,string"`
	// TakenMs, Topics, Partitions, Groups and Bytes describe the backup.
	TakenMs    int64 `json:"takenMs"`
	Topics     int32 `json:"topics"`
	Partitions int32 `json:"partitions"`
	Groups     int32 `json:"groups"`
	Bytes      int64 `json:"bytes"`
	// FirstProducerID is the lowest id that producers get after the restore.
	FirstProducerID int64 `json:"firstProducerId"`
	// SkipMissing lets logs leave out objects that are lost.
	SkipMissing bool         `json:"skipMissing,omitempty"`
	Phase       RestorePhase `json:"phase"`
	// Failure is why the controller has stopped until the restore is resumed. Partitions have their own.
	Failure string `json:"failure,omitempty"`
	// Notes are sentences about what did not return.
	Notes     []string `json:"notes,omitempty"`
	StartedMs int64    `json:"startedMs"`
	EndedMs   int64    `json:"endedMs,omitempty"`
	// Only is empty if the whole backup returns. Otherwise only these topics do, and Topics, Partitions and Bytes count them.
	Only []RestoredTopic `json:"only,omitempty"`
	// UntilMs, unless it is 0, cuts each partition of Only before its first batch with a later timestamp.
	UntilMs int64 `json:"untilMs,omitempty"`
	// Untiered downloads the tiered topics of Only, which return with tiering turned off.
	Untiered bool `json:"untiered,omitempty"`
	// Downloads are tiered logs that have lost objects, and are downloaded so that their earlier records return.
	Downloads []SavedPartition `json:"downloads,omitempty"`
}

// Restore returns the restore that runs, or nil. It runs until it has ended or is cancelled, also while it has failed.
func (im *Image) Restore() *Restore {
	if r := im.cluster.Restore; r != nil && r.EndedMs == 0 {
		return r
	}
	return nil
}

// LastRestore returns the restore that runs, or else the last one, or nil.
func (im *Image) LastRestore() *Restore { return im.cluster.Restore }

// RestoredFromBackup reports whether the topic's RestoredMs is that of a backup's restore, and not of a later return from the trash. After
// a change of the controller's clock, or another restore, it may wrongly report false.
func (im *Image) RestoredFromBackup(t *Topic) bool {
	p, r := t.Partition(0), im.LastRestore()
	return p != nil && p.Restore != nil && r != nil && (p.Restoring() || t.RestoredMs == r.EndedMs)
}

// PartitionRestore is the part of a partition that concerns the restore that created it. It stays after its end.
type PartitionRestore struct {
	// FirstEpoch is the partition's first leader epoch. Lower ones are the old cluster's.
	FirstEpoch int32 `json:"firstEpoch"`
	// From is the head in the backup, with the old topic id. It is nil if the backup has no offsets, and after the restore.
	From *HeadChange `json:"from,omitempty"`
	// SkippedTo is the end of the lost object after which the log begins, or 0.
	SkippedTo int64 `json:"skippedTo,omitempty"`
	// Failure is why the partition is not filled until the restore is resumed, and Retries how often that has happened.
	Failure string `json:"failure,omitempty"`
	Retries int32  `json:"retries,omitempty"`
	// FilledEpoch is the leader epoch in which the log was reported complete and committed, or 0. End is where it ended then.
	FilledEpoch int32 `json:"filledEpoch,omitempty"`
	End         int64 `json:"end,omitempty"`
	// WritableEpoch is the leader epoch that the end of the restore began, or 0.
	WritableEpoch int32 `json:"writableEpoch,omitempty"`
	// ID is that of the restore if it is one of single topics, and otherwise 0.
	ID int64 `json:"id,omitempty"`
	// Cut is where Restore.UntilMs ends the log, once its leader has found that. It is nil after the restore.
	Cut *int64 `json:"cut,omitempty"`
	// Gaps are the lost offsets above SkippedTo, in order. The first offsets of each hold the markers of the transactions open there.
	Gaps []RestoreGap `json:"gaps,omitempty"`
}

// StoredEnd returns where the records that return from the backup end. It is valid until the restore ends.
func (r *PartitionRestore) StoredEnd() int64 {
	if r.From == nil {
		return 0
	}
	if r.Cut != nil {
		return max(*r.Cut, r.SkippedTo)
	}
	return max(r.From.End, r.From.LogStart)
}

// appendTo appends the field "restore" of a partition's record.
func (r *PartitionRestore) appendTo(dst []byte) []byte {
	b, _ := json.Marshal(r) // numbers and strings do not fail
	return append(append(dst, `,"restore":`...), b...)
}

// Restoring reports whether the partition belongs to a restore that runs. It is read-only until the whole restore ends.
func (p *Partition) Restoring() bool { return p.Restore != nil && p.Restore.WritableEpoch == 0 }

// filled reports whether a restored partition has all its records. An unclean election may have lost some.
func (p *Partition) filled() bool {
	return p.Restore.From == nil || p.Restore.FilledEpoch > 0 && p.Restore.FilledEpoch >= p.UncleanEpoch
}

// NeedsFilling reports whether the partition's leader has work to do for a restore.
func (p *Partition) NeedsFilling() bool {
	return p.Restoring() && p.Restore.Failure == "" && !p.filled()
}

// RestoreProgress counts the partitions that the last restore has created.
type RestoreProgress struct {
	Filling, Failed, Filled int
	// Leaderless are those of Filling without a leader, and Skipped those that lack a lost object.
	Leaderless, Skipped int
	// FilledBytes is the size of the filled ones in the backup, while the restore runs.
	FilledBytes int64
}

// Complete reports whether all partitions that exist are filled.
func (p RestoreProgress) Complete() bool { return p.Filling+p.Failed == 0 }

// RestoreProgress visits all partitions.
func (im *Image) RestoreProgress() (sum RestoreProgress) {
	for t := range im.ClientTopics() {
		for _, p := range t.Partitions {
			if im.LastRestore().Created(p) {
				sum.add(p)
			}
		}
	}
	return sum
}

func (sum *RestoreProgress) add(p *Partition) {
	switch {
	case p.Restore.Failure != "":
		sum.Failed++
		return
	case !p.filled():
		if sum.Filling++; p.Leader == NoLeader {
			sum.Leaderless++
		}
	default:
		if sum.Filled++; p.Restore.From != nil {
			sum.FilledBytes += p.Restore.From.Bytes
		}
	}
	if p.Restore.HasLosses() {
		sum.Skipped++
	}
}

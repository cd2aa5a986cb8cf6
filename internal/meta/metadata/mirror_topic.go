package metadata

import (
	"math"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/uuid"
)

// MirrorEpochGap is the distance between the leader epoch of a partition on the source and its first leader epoch here (X9).
const MirrorEpochGap int32 = 1 << 20

// MaxMirrorFirstEpoch is the highest first leader epoch. It leaves room for 2^24 elections.
const MaxMirrorFirstEpoch int32 = math.MaxInt32 - 1<<24

// MirrorState is the state of a topic that a mirror created.
type MirrorState string

// The states of a mirror topic.
const (
	// MirrorCopying: leaders copy the partitions that are not halted.
	MirrorCopying MirrorState = "copying"
	// MirrorPaused: nothing is copied. Topics in the trash are paused, unless their cut-over has begun.
	MirrorPaused MirrorState = "paused"
	// MirrorClosing: step 1 of X14 is done. The leaders of partitions without a cut-over do step 2; the others are writable.
	MirrorClosing MirrorState = "closing"
	// MirrorCutOver: all partitions are writable.
	MirrorCutOver MirrorState = "cut-over"
)

// CutOverKind is the command that began a cut-over.
type CutOverKind string

// The kinds of cut-overs (X12, X13).
const (
	CutOverPromote  CutOverKind = "promote"
	CutOverFailover CutOverKind = "failover"
)

// MirrorOrigin is where a mirror topic comes from. It never changes.
type MirrorOrigin struct {
	// MirrorID and MirrorName identify the mirror, which may have been deleted since.
	MirrorID   uuid.UUID `json:"mirrorId"`
	MirrorName string    `json:"mirrorName"`
	// SourceName is the topic's name on the source. It equals Topic.Name while the state is MirrorCopying.
	SourceName string `json:"sourceName"`
	// SourceID is the topic's pinned id on the source (X7), zero if the source has no topic ids.
	SourceID uuid.UUID `json:"sourceId"`
}

// TopicMirror is the part of a topic that concerns its mirror. It stays after the cut-over.
type TopicMirror struct {
	MirrorOrigin
	State MirrorState `json:"state"`
	// Kind and ClosedMs are the kind of the cut-over and the time of its step 1, and CutOverMs is when the last partition became writable.
	// Times are in Unix milliseconds, 0 until then.
	Kind      CutOverKind `json:"kind"`
	ClosedMs  int64       `json:"closedMs"`
	CutOverMs int64       `json:"cutOverMs"`
	// Growth is what the source has got since (X23).
	Growth MirrorGrowth `json:"growth,omitzero"`
}

// HaltCode is why the copy of a partition has halted (X8).
type HaltCode string

// The reasons of halts.
const (
	HaltDiffers      HaltCode = "differs"       // the source has other records at copied offsets
	HaltShorter      HaltCode = "shorter"       // the source ends before the copy
	HaltRecreated    HaltCode = "recreated"     // the source's topic has another id
	HaltMissing      HaltCode = "missing"       // the source has lacked the topic or partition for a minute
	HaltOtherCluster HaltCode = "other-cluster" // the source has another cluster id
	HaltOldFormat    HaltCode = "old-format"    // a batch has format 0 or 1
	HaltTooLarge     HaltCode = "too-large"     // a batch does not fit into the WAL
	HaltCorrupt      HaltCode = "corrupt"       // a batch fails its checks
	// HaltTombstones: a compacted partition may have missed tombstones. It is the only halt that resume --force accepts.
	HaltTombstones HaltCode = "missed-tombstones"
	// HaltMarker: like HaltTombstones, but a transaction is open, whose marker may be among the missing records.
	HaltMarker HaltCode = "missed-marker"
)

// Valid reports whether the code is one of the constants.
func (c HaltCode) Valid() bool {
	switch c {
	case HaltDiffers, HaltShorter, HaltRecreated, HaltMissing, HaltOtherCluster, HaltOldFormat, HaltTooLarge, HaltCorrupt, HaltTombstones, HaltMarker:
		return true
	}
	return false
}

// MirrorHalt is why and where the copy of a partition has halted.
type MirrorHalt struct {
	Code HaltCode `json:"code"`
	// Offset is where the problem is, -1 if it concerns no offset.
	Offset int64 `json:"offset"`
	// Text is a printable description of at most MaxMirrorText bytes.
	Text        string `json:"text"`
	TimestampMs int64  `json:"timestampMs"`
}

// PartitionMirror is the part of a partition that concerns its mirror. It stays after the cut-over. Partitions that are added after the
// cut-over have none.
type PartitionMirror struct {
	// FirstEpoch is the partition's first leader epoch. Lower epochs are the source's (X9).
	FirstEpoch int32 `json:"firstEpoch"`
	// Halt is nil unless the copy has halted. Step 1 of the cut-over clears it.
	Halt *MirrorHalt `json:"halt,omitempty"`
	// Forced is set once resume --force has accepted that deleted keys may remain. HaltTombstones no longer applies; HaltMarker does.
	Forced bool `json:"forced,omitempty"`
	// CutOverEpoch is the leader epoch that step 3 of X14 began, 0 until then. CutOverOffset is valid if it is set.
	CutOverEpoch  int32 `json:"cutOverEpoch,omitempty"`
	CutOverOffset int64 `json:"cutOverOffset,omitempty"`
	// Loss is what the source deleted before it was copied (X23).
	Loss MirrorLoss `json:"loss,omitzero"`
}

// ReadOnly reports whether a mirror created the partition and it has no cut-over yet (X3).
func (p *Partition) ReadOnly() bool { return p.Mirror != nil && p.Mirror.CutOverEpoch == 0 }

// CutOver returns the partition's cut-over offset and the leader epoch of step 3 (X14). ok is false if it has none.
func (p *Partition) CutOver() (offset int64, epoch int32, ok bool) {
	if p.Mirror == nil || p.Mirror.CutOverEpoch == 0 {
		return 0, 0, false
	}
	return p.Mirror.CutOverOffset, p.Mirror.CutOverEpoch, true
}

// Halt returns why the copy of the partition has halted, or nil.
func (p *Partition) Halt() *MirrorHalt {
	if p.Mirror == nil {
		return nil
	}
	return p.Mirror.Halt
}

// MirrorState returns the state of a mirror topic, and "" for an ordinary topic.
func (t *Topic) MirrorState() MirrorState {
	if t.Mirror == nil {
		return ""
	}
	return t.Mirror.State
}

// ReadOnly reports whether at least one partition of the topic is read-only (X3).
func (t *Topic) ReadOnly() bool { return t.Mirror != nil && t.Mirror.State != MirrorCutOver }

// AwaitsCutOver reports whether the topic belongs to a mirror and its cut-over has not begun.
func (t *Topic) AwaitsCutOver() bool {
	return t.MirrorState() == MirrorCopying || t.MirrorState() == MirrorPaused
}

// HasSourceName reports whether a mirror created the topic and it has its name on the source. It has another one in the trash, and if it
// was restored under another name; it can then no longer be copied.
func (t *Topic) HasSourceName() bool { return t.Mirror != nil && t.Mirror.SourceName == t.Name }

// Halted reports whether the copy of at least one partition has halted.
func (t *Topic) Halted() bool {
	return slices.ContainsFunc(t.Partitions, func(p *Partition) bool { return p.Halt() != nil })
}

// Copies reports whether the leader of partition n fetches from the source.
func (t *Topic) Copies(n int32) bool {
	p := t.Partition(n)
	return p != nil && t.MirrorState() == MirrorCopying && p.Halt() == nil
}

// Closes reports whether the leader of partition n has to do step 2 of X14.
func (t *Topic) Closes(n int32) bool {
	p := t.Partition(n)
	return p != nil && t.MirrorState() == MirrorClosing && p.ReadOnly()
}

// IsCopiedSetting reports whether a mirror copies a topic setting. Those of replication, backups and tiering stay local (X11).
func IsCopiedSetting(name string) bool {
	switch name {
	case config.MinInsyncReplicas, config.UncleanLeaderElection, config.LeaderThrottledReplicas, config.FollowerThrottledReplicas, config.BackupEnable:
		return false
	}
	return !strings.HasPrefix(name, "remote.") && !strings.HasPrefix(name, "local.retention.")
}

// MirrorHaltReport asks the controller to halt a partition. It is a compare-and-set on the leader epoch.
type MirrorHaltReport struct {
	TopicID                uuid.UUID
	Partition, LeaderEpoch int32
	Code                   HaltCode
	Offset                 int64
	Text                   string
}

// CutOverReport asks the controller for step 3 of X14. It is a compare-and-set on the leader epoch.
type CutOverReport struct {
	TopicID                uuid.UUID
	Partition, LeaderEpoch int32
	// Offset is the end of the leader's log, all of which is committed.
	Offset int64
	// Reopen is set by a leader that cannot apply the recorded cut-over after an unclean election. The controller then removes it in
	// a new leader epoch, so that whoever leads repeats step 2.
	Reopen bool `json:",omitempty"`
}

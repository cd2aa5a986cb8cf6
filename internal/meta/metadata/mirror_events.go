package metadata

import "github.com/chronik-io/chronik/internal/uuid"

// MirrorCreated creates a mirror without topics. TopicCreated, PartitionsAdded, ConfigChanged and ACLsChanged record what it copies.
type MirrorCreated struct {
	Mirror Mirror `json:"mirror"`
}

func (e *MirrorCreated) since() int32 {
	if len(e.Mirror.Tier) > 0 {
		return MirrorTierVersion
	}
	return MirrorVersion
}

// MirrorDeleted removes a mirror and its marks. None of its topics outside the trash may be read-only (X17). Its ACLs stay.
type MirrorDeleted struct {
	Name     string    `json:"name"`
	MirrorID uuid.UUID `json:"mirrorId"`
}

// MirrorProgressRecorded replaces Mirror.Progress (X8).
type MirrorProgressRecorded struct {
	Name     string         `json:"name"`
	MirrorID uuid.UUID      `json:"mirrorId"`
	Progress MirrorProgress `json:"progress"`
}

// MirrorRecopyOrdered makes a mirror create an excluded topic again, and reserves its name; see MirrorMark.
type MirrorRecopyOrdered struct {
	Name     string    `json:"name"`
	MirrorID uuid.UUID `json:"mirrorId"`
	Topic    string    `json:"topic"`
}

// MirrorTopicChanged changes the state of a mirror topic whose cut-over has not begun:
//
//   - MirrorPaused pauses it. No epoch changes.
//   - MirrorCopying resumes it. Partitions that were paused or halted lose their halts and get a new leader epoch, so that their leaders
//     compare the logs again (X7) and reports of earlier halts are stale.
//   - MirrorClosing is step 1 of X14. All partitions lose their halts and get a new leader epoch.
//
// The new epochs keep leader, ISR and ELR.
type MirrorTopicChanged struct {
	Name    string      `json:"name"`
	TopicID uuid.UUID   `json:"topicId"`
	State   MirrorState `json:"state"`
	// Kind is set with MirrorClosing.
	Kind CutOverKind `json:"kind"`
	// Force, with MirrorCopying, sets PartitionMirror.Forced where the halt is HaltTombstones.
	Force       bool  `json:"force"`
	TimestampMs int64 `json:"timestampMs"`
}

// MirrorHalted halts the copy of a partition (X8). LeaderEpoch is the current one, which continues.
type MirrorHalted struct {
	Name        string     `json:"name"`
	TopicID     uuid.UUID  `json:"topicId"`
	Partition   int32      `json:"partition"`
	LeaderEpoch int32      `json:"leaderEpoch"`
	Halt        MirrorHalt `json:"halt"`
}

// PartitionCutOver is step 3 of X14: it records the cut-over offset and makes the partition writable. LeaderEpoch is the current one; the
// event begins the next, with the same leader, ISR and ELR.
type PartitionCutOver struct {
	Name        string    `json:"name"`
	TopicID     uuid.UUID `json:"topicId"`
	Partition   int32     `json:"partition"`
	LeaderEpoch int32     `json:"leaderEpoch"`
	Offset      int64     `json:"offset"`
	// Reopen instead removes the cut-over, because the leader, whose log ends at Offset, cannot apply it. Step 2 is then repeated.
	Reopen      bool  `json:"reopen"`
	TimestampMs int64 `json:"timestampMs"`
}

func init() {
	register[MirrorCreated]()
	register[MirrorDeleted]()
	register[MirrorProgressRecorded]()
	register[MirrorRecopyOrdered]()
	register[MirrorTopicChanged]()
	register[MirrorHalted]()
	register[PartitionCutOver]()
}

func (*MirrorCreated) Type() string          { return "MirrorCreated" }
func (*MirrorDeleted) Type() string          { return "MirrorDeleted" }
func (*MirrorProgressRecorded) Type() string { return "MirrorProgressRecorded" }
func (*MirrorRecopyOrdered) Type() string    { return "MirrorRecopyOrdered" }
func (*MirrorTopicChanged) Type() string     { return "MirrorTopicChanged" }
func (*MirrorHalted) Type() string           { return "MirrorHalted" }
func (*PartitionCutOver) Type() string       { return "PartitionCutOver" }

func (*MirrorCreated) Version() int          { return 1 }
func (*MirrorDeleted) Version() int          { return 1 }
func (*MirrorProgressRecorded) Version() int { return 1 }
func (*MirrorRecopyOrdered) Version() int    { return 1 }
func (*MirrorTopicChanged) Version() int     { return 1 }
func (*MirrorHalted) Version() int           { return 1 }
func (*PartitionCutOver) Version() int       { return 1 }

func (e *MirrorCreated) Key() string          { return mirrorKey(e.Mirror.Name) }
func (e *MirrorDeleted) Key() string          { return mirrorKey(e.Name) }
func (e *MirrorProgressRecorded) Key() string { return mirrorKey(e.Name) }
func (e *MirrorRecopyOrdered) Key() string    { return mirrorKey(e.Name) }
func (e *MirrorTopicChanged) Key() string     { return topicKey(e.Name) }
func (e *MirrorHalted) Key() string           { return partitionKey(e.Name, e.Partition) }
func (e *PartitionCutOver) Key() string       { return partitionKey(e.Name, e.Partition) }

func (*MirrorDeleted) since() int32          { return MirrorVersion }
func (*MirrorProgressRecorded) since() int32 { return MirrorVersion }
func (*MirrorRecopyOrdered) since() int32    { return MirrorVersion }
func (*MirrorTopicChanged) since() int32     { return MirrorVersion }
func (*MirrorHalted) since() int32           { return MirrorVersion }
func (*PartitionCutOver) since() int32       { return MirrorVersion }

func mirrorKey(name string) string { return "mirror/" + name }

package round

import (
	"cmp"
	"fmt"
	"slices"
)

// String returns the name for messages.
func (n Name) String() string { return fmt.Sprintf("partition %d of %s", n.Index, n.Topic) }

// Reason says why rounds do not wait for a partition.
type Reason string

// The reasons.
const (
	Awaited   Reason = ""
	Halted    Reason = "halted"
	Paused    Reason = "paused"
	FirstCopy Reason = "first copy"
	Late      Reason = "late" // it has delayed rounds for Options.LateMs, and has not caught up since
)

// Ignored is a partition that rounds do not wait for.
type Ignored struct {
	Name
	Reason Reason
}

// GroupState says how the offsets of a group compare with the source's.
type GroupState string

// The states of a group.
const (
	Equal          GroupState = "equal"          // the latest read of the source found what was stored already: the group may move (X9)
	Following      GroupState = "following"      // its offsets still change on the source
	Behind         GroupState = "behind"         // some are in partitions that do not have their records yet
	MembersHere    GroupState = "members here"   // nothing is copied while it has members here
	CommittedHere  GroupState = "committed here" // some were committed here, and are not copied until they are deleted
	ShareGroupHere GroupState = "share group"    // nothing is copied, because the id is that of a share group here
	Failed         GroupState = "failed"
	Unknown        GroupState = "unknown" // it was equal, but the source cannot be read, or all partitions are halted or paused
)

// Protected reports whether the group's offsets are not overwritten, because it has been used here.
func (s GroupState) Protected() bool { return s == MembersHere || s == CommittedHere }

// GroupStatus describes a group that has offsets in the mirror's topics on the source, or that has failed.
type GroupStatus struct {
	ID         string
	State      GroupState
	Error      string // if it has Failed
	Offsets    int    // on the source
	Behind     int    // of these: capped, or not copied because of their partition
	BelowStart int    // of these: below the local log start, where the source has records that this cluster lacks
	Own        int    // of these: not copied, because the group has committed here
	// ProtectedMs is when the first of the rounds began that have found it Protected.
	ProtectedMs int64

	digest uint64
}

// Status describes the rounds of a mirror.
type Status struct {
	// Written is set once a round has written offsets. Groups is the result of the latest such round, sorted by id.
	Written bool
	Groups  []GroupStatus
	// Complete is set once a round has read and stored the offsets of all groups. ReadMs is when the latest such round began.
	Complete bool
	ReadMs   int64

	Ignored []Ignored
	Waiting []Name // the partitions that the running round waits for
	// Cause names the one of these that has delayed rounds for longest, WaitedMs, and says why (X25).
	Cause    string
	WaitedMs int64
	// Err says what the latest round has left undone. Log starts do not move while it is set.
	Err error
}

// Outcome is the result of one round.
type Outcome struct {
	Err    error // nil if the round has read and stored everything
	Groups []GroupStatus
	Digest uint64 // the sum of Group.Digest for the round's topics
}

// Status returns the current status. Later calls of the machine do not change it.
func (m *Machine) Status() Status {
	s := m.status
	s.Groups = slices.Clone(s.Groups)
	return s
}

// Outcome returns the result of the round that has just ended.
func (m *Machine) Outcome() Outcome { return m.outcome }

// reread withdraws Equal as soon as the source shows other offsets, because the round that writes them may have to wait.
func (s *Status) reread(g *GroupStatus) {
	i, ok := slices.BinarySearchFunc(s.Groups, g.ID, func(a GroupStatus, id string) int { return cmp.Compare(a.ID, id) })
	if ok && s.Groups[i].State == Equal && s.Groups[i].digest != g.digest {
		s.Groups[i].State = Following
	}
}

// protectedSince returns the ProtectedMs of a group that the round which began at beganMs has found protected.
func (s *Status) protectedSince(id string, beganMs int64) int64 {
	i, ok := slices.BinarySearchFunc(s.Groups, id, func(a GroupStatus, id string) int { return cmp.Compare(a.ID, id) })
	if ok && s.Groups[i].State.Protected() {
		return s.Groups[i].ProtectedMs
	}
	return beganMs
}

// doubt withdraws Equal from all groups, because the source is not being read.
func (s *Status) doubt() {
	for i := range s.Groups {
		if s.Groups[i].State == Equal {
			s.Groups[i].State = Unknown
		}
	}
}

func (r *round) ignored() (all []Ignored) {
	for i := range r.partitions {
		if p := &r.partitions[i]; p.skip != Awaited {
			all = append(all, Ignored{p.Name, p.skip})
		}
	}
	return all
}

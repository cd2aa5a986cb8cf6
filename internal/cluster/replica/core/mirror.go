package core

import "math"

// This file contains what a replica decides about a partition that a mirror created. The X rules are in internal/remote/mirror/README.md.

// Mirror is the part of a view that concerns the partition's mirror. It stays after the cut-over.
type Mirror struct {
	// FirstEpoch is the partition's first leader epoch. Lower ones are the source's.
	FirstEpoch int32
	// Closing: the copying has stopped for good (step 1 of X14).
	Closing bool
	// CutOver is nil until step 3 of X14.
	CutOver *CutOver
	// Restored: the records come from a backup instead (S17). Its cut-over is never repeated.
	Restored bool
}

// CutOver is where the copied records of a partition end.
type CutOver struct {
	Offset int64
	// Epoch is the leader epoch that step 3 of X14 began.
	Epoch int32
}

// MirrorPhase says who may append to a partition in a leader epoch.
type MirrorPhase uint32

// Phases of a partition. All but Writable are read-only (X3).
const (
	Writable  MirrorPhase = iota // clients append; also the phase of ordinary partitions
	Copying                      // the leader appends what the source has
	Closing                      // the leader appends ABORT markers and reports its end (step 2 of X14)
	Reopening                    // the leader's log does not fit the cut-over: it appends nothing, and asks to repeat step 2
)

// Stale reports whether a log has batches of earlier epochs at or above the cut-over offset. A replica truncates them before it leads or
// follows (X15): they were not committed, and could reopen a transaction after an election.
func (c *CutOver) Stale(log Lineage) bool {
	epoch, ok := log.EpochAt(max(c.Offset, log.Start()))
	return ok && epoch < c.Epoch
}

// Forgets reports whether a replica whose log ends at end forgets its producers, before it appends anything more (X15). They are the
// source's, and local producers get the same ids.
func (c *CutOver) Forgets(end int64) bool { return end == c.Offset }

// Recorded returns the phase that the metadata shows. It is that of followers. m is nil for an ordinary partition.
func (m *Mirror) Recorded() MirrorPhase {
	switch {
	case m == nil || m.CutOver != nil:
		return Writable
	case m.Closing:
		return Closing
	}
	return Copying
}

// Phase returns the phase of a leader that has applied X15 as far as it can. firstOpen is the first offset of its oldest open transaction,
// or -1. Only an unclean election leads to Reopening: the log is too short, ends its copy with other batches than those that aborted the
// transactions, or has stale batches that it had taken for committed.
func (m *Mirror) Phase(log Lineage, firstOpen int64) MirrorPhase {
	if m == nil || m.CutOver == nil || m.Restored {
		return m.Recorded()
	}
	if c := m.CutOver; log.End() < c.Offset || firstOpen >= 0 && firstOpen < c.Offset || c.Stale(log) {
		return Reopening
	}
	return Writable
}

// ForeignEnd reports whether a leader epoch that a client names is one of the source, and returns where it ends for clients (X9): at the
// cut-over offset, and until then at the largest possible offset. m is nil for an ordinary partition.
func (m *Mirror) ForeignEnd(epoch int32) (end int64, foreign bool) {
	switch {
	case m == nil || epoch < 0 || epoch >= m.FirstEpoch:
		return -1, false
	case m.CutOver == nil:
		return math.MaxInt64, true
	}
	return m.CutOver.Offset, true
}

package fetcher

import (
	"fmt"

	"github.com/chronik-io/chronik/internal/uuid"
)

// None is an offset or an age that is not known.
const None = -1

// Query selects the partitions whose progress a node reports. Only read-only partitions that the node leads are reported, also paused,
// halted and closing ones.
type Query struct {
	Mirror uuid.UUID   // zero for all mirrors, including deleted ones
	Topics []uuid.UUID // local ids; empty for all
}

// Progress is what the leader of a partition knows about its copy. Ages are in milliseconds at the time of the answer, so that the clocks of
// the nodes need not agree. What concerns the source is kept while it is unreachable and while this process remains the leader.
type Progress struct {
	TopicID     uuid.UUID // the local one
	Partition   int32
	LeaderEpoch int32 // the local one

	// HighWatermark and StableOffset of a new leader may still be lower than its predecessor's.
	Start, End, HighWatermark, StableOffset int64
	OpenTransactions                        int64 // at End

	// SourceStart and SourceEnd, its high watermark, are SourceAgeMs old. All are None until the source has answered this leader.
	SourceStart, SourceEnd, SourceAgeMs int64
	// BehindMs is the age of the newest end of the source that is committed here; None until this leader has seen one committed.
	BehindMs int64
	// SinceMs is the time from which X8 counts, for the hourly record, in Unix milliseconds.
	SinceMs int64

	// FirstCopy is set until the partition's first leader has caught up. A later leader cannot know whether one has, and reports false so that
	// rounds wait for it (X10). For people, "following" also needs BehindMs != None.
	FirstCopy  bool
	Unverified bool // X7
	Blocked    bool // X5: it waits for the source's start to move, or for recopy; Error says so

	// Skipped offsets (X5), and copied bytes and records, since this process began to lead the partition.
	Skipped, Bytes, Records int64
	// Error is why copying does not advance now; empty if it does. It is printable.
	Error string
	// Lost and LostEnd are as in copier.Status. The controller stores them (X23).
	Lost, LostEnd int64 `json:",omitempty"`
	// Damage is nil unless the leader's log is known to be damaged. Earlier builds never set it.
	Damage *Damage `json:",omitempty"`
}

// Damage is what a leader cannot read of its copy.
type Damage struct {
	First, Offsets int64 // the first damaged offset, and their number; both 0 if the ranges are not known
	// Lasting is set if the leader cannot get past it without an operator.
	Lasting bool
}

// Describe returns what follows the partition's name in a sentence.
func (d *Damage) Describe() string {
	where := ""
	if d.Offsets == 1 {
		where = fmt.Sprintf(" at offset %d", d.First)
	} else if d.Offsets > 1 {
		where = fmt.Sprintf(" from offset %d on (%d offsets in all)", d.First, d.Offsets)
	}
	return "has damaged records here" + where + ": chronikctl status names the remedy"
}

// Start asks the leader of a partition to move its log start (X5). The leader does not move it beyond its high watermark.
type Start struct {
	TopicID   uuid.UUID
	Partition int32
	Offset    int64
}

// Totals is what this node has copied for one mirror since it started.
type Totals struct {
	Mirror         string
	Bytes, Records int64
}

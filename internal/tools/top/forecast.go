package top

import (
	"math"
	"time"

	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// forecast predicts the lag of a group, assuming constant rates.
type forecast struct {
	read, written float64 // records per second, -1 if they are not known yet
	// left is the time until the group has caught up, 0 if it already has, or -1 if it is not catching up.
	left time.Duration
	// atRisk is the number of unread records that retention deletes before the group reads them, and lossIn the time until the first.
	atRisk int64
	lossIn time.Duration
}

// seconds converts seconds to a duration, capped at the maximum duration.
func seconds(s float64) time.Duration {
	return time.Duration(min(s*float64(time.Second), math.MaxInt64/2))
}

// retentionAge returns the age at which the records of a partition are deleted, or -1 if they are kept. The limit by size takes effect at
// the age that the oldest record has when the partition is full. bytes and records are those of the partition's log.
func retentionAge(r metaclient.Retention, written float64, bytes, records int64) time.Duration {
	age := time.Duration(-1)
	if r.Ms >= 0 {
		age = seconds(float64(r.Ms) / 1000)
	}
	if r.Bytes >= 0 && written > 0 && bytes > 0 && records > 0 {
		if full := seconds(float64(r.Bytes) / (float64(bytes) / float64(records)) / written); age < 0 || full < age {
			age = full
		}
	}
	return age
}

// losses returns how many of the unread records are deleted before they are read, and when the first one is. behind is the age of the
// oldest unread record, read the rate of the group, and kept the age at which records are deleted.
//
// The records are taken as written at an even rate: the one after x others has the age behind*(1-x/lag), is deleted in kept minus that, and
// read in x/read.
func losses(lag int64, behind time.Duration, read float64, kept time.Duration) (records int64, in time.Duration) {
	if lag <= 0 || behind < 0 || read < 0 || kept < 0 {
		return 0, -1
	}
	spare := (kept - behind).Seconds() // until the oldest unread record is deleted
	if read == 0 {
		return lag, seconds(max(0, spare))
	}
	slower := 1/read - behind.Seconds()/float64(lag) // how much longer each record takes to read than it took to write
	if slower <= 0 {
		if spare >= 0 {
			return 0, -1
		}
		if slower == 0 {
			return lag, 0
		}
		return min(lag, int64(math.Ceil(spare/slower))), 0 // those that are older already
	}
	first := max(0, spare/slower)
	if first >= float64(lag) {
		return 0, -1
	}
	return lag - int64(first), seconds(first / read)
}

package controller

import (
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

const (
	// assumedRate is the assumed copy rate to a node, in bytes per second, until an operation has measured the actual rate.
	assumedRate = 100 << 20
	// tellingBytes is the minimum number of bytes that an operation must copy to measure the rate.
	tellingBytes = 256 << 20
)

// startTime returns how long it takes to start a number of moves that are not urgent.
func startTime(moves int) (d time.Duration) {
	for ; moves > 0; moves -= startsPerStep(moves) {
		d += stepEvery
	}
	return d
}

// copyTime returns how long the copying of a plan will take. It uses the rate of the last operation that copied at least tellingBytes,
// or else applies assumedRate to the node that receives the most data. A heal does not count, because it may end early.
func copyTime(im *metadata.Image, plan *OperationPlan) time.Duration {
	bytes, rate := plan.Copy, int64(0)
	for _, o := range im.Operations() {
		if ms := o.EndedMs - o.StartedMs; o.State == metadata.OperationDone && o.Kind != metadata.OperationHeal && o.PlannedBytes >= tellingBytes && ms > 0 {
			rate = o.PlannedBytes / ms * 1000
		}
	}
	if rate == 0 {
		rate = assumedRate
		most := int64(0)
		for _, n := range plan.Nodes {
			most = max(most, n.After.Bytes-n.Before.Bytes)
		}
		if most > 0 {
			bytes = min(bytes, most)
		}
	}
	return time.Duration(float64(bytes) / float64(rate) * float64(time.Second))
}

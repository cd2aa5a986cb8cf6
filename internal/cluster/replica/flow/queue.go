package flow

import "time"

const (
	// minLightAllowance is what light writers together may always have in a queue.
	minLightAllowance = lightShare * LightBytes
	// lightShare is the inverse of the part of the free allowance that one request may take.
	lightShare = 4
	// sharedFor is how long a queue keeps its short window after the last record of a light writer. It is
	// longer than the usual time between two offset commits.
	sharedFor = 12 * time.Second
	// brieflyFor is that time for a new writer, because a bulk writer begins with small requests too.
	brieflyFor = 200 * time.Millisecond
	// recentFor is how long other nodes are notified of a light writer's record.
	recentFor = time.Second
	// StallAfter is the shortest time without progress after which a follower counts as stalled.
	StallAfter = 500 * time.Millisecond
	// stallFactor times the base latency is that time for a distant or slow follower.
	stallFactor = 4
)

// Queue is something that the partitions of a node share: the node's disk, or the stream to another node
// together with that node's disk.
type Queue struct {
	// Follower is set for the way to another node. Batches do not wait for such a queue while it is stalled.
	Follower bool

	window      Window
	lightBytes  int64         // the part of the bytes in flight that passed as light
	sharedUntil time.Duration // until then, light writers count as present
	recentUntil time.Duration // until then, that is reported to other nodes
	progressAt  time.Duration // the last progress, or when the queue stopped being empty
}

// InFlight returns the bytes that were admitted to the queue and have not left it.
func (q *Queue) InFlight() int64 { return q.window.InFlight() }

// Limit returns the window for heavy writers in bytes.
func (q *Queue) Limit(now time.Duration) int64 { return q.window.Limit(q.Shared(now)) }

// Share records that a light writer uses the queue. It may be a client of another node.
func (q *Queue) Share(now time.Duration) {
	q.sharedUntil = now + sharedFor
	q.recentUntil = now + recentFor
}

// shareBriefly is Share for a writer that may yet turn out to be a bulk writer.
func (q *Queue) shareBriefly(now time.Duration) { q.sharedUntil = max(q.sharedUntil, now+brieflyFor) }

// SharedRecently reports whether Share was called a moment ago.
func (q *Queue) SharedRecently(now time.Duration) bool { return now < q.recentUntil }

// Shared reports whether a light writer has used the queue recently.
func (q *Queue) Shared(now time.Duration) bool { return now < q.sharedUntil }

// Progress records that the follower has received or persisted more bytes. The answer to a ping is not
// progress: a node whose disk hangs still gives it.
func (q *Queue) Progress(now time.Duration) { q.progressAt = now }

// stalled reports whether the queue leads to a follower that has stopped making progress.
func (q *Queue) stalled(now time.Duration) bool {
	patience := max(StallAfter, stallFactor*q.window.base)
	return q.Follower && q.InFlight() > 0 && now-q.progressAt > patience
}

// takesHeavy reports whether a batch of any size may enter. So a batch that is larger than the window
// passes alone. Light bytes do not count, or they could keep heavy writers out for ever.
func (q *Queue) takesHeavy(now time.Duration) bool {
	return q.InFlight()-q.lightBytes < q.Limit(now) || q.stalled(now)
}

// takesLight reports whether a light writer's request of n bytes may enter. It may take only a part of
// what is free, so that a crowd of writers always leaves room for those with smaller requests.
func (q *Queue) takesLight(n int64, now time.Duration) bool {
	free := max(q.Limit(now), minLightAllowance) - q.lightBytes
	return n <= free/lightShare || q.stalled(now)
}

func (q *Queue) add(n int64, light bool, now time.Duration) Entry {
	if q.InFlight() == 0 {
		q.progressAt = now
	}
	if light {
		q.lightBytes += n
	}
	return q.window.Add(n, now)
}

// remove takes an entry out. durable is false if it left for another reason.
func (q *Queue) remove(e Entry, light, durable bool, now time.Duration) {
	if light {
		q.lightBytes -= e.Bytes
	}
	if !durable {
		q.window.Drop(e, now)
		return
	}
	q.window.Complete(e, now)
	q.window.MeasureLatency(e, now)
	q.Progress(now)
}

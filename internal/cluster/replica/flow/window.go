package flow

import "time"

const (
	// MinWindow and MaxWindow bound a window, in bytes.
	MinWindow = 256 << 10
	MaxWindow = 64 << 20

	// sharedDelay is how long records may queue while light writers use the same queue, and aloneDelay
	// how long otherwise. Both are added to the base latency.
	sharedDelay = 8 * time.Millisecond
	aloneDelay  = 400 * time.Millisecond
	// syncFactor times the duration of a sync is added too. A disk that commits in groups needs a second
	// group that waits for the first, and a third lets the window grow until the rate stops growing. The
	// base latency stands for that duration, up to slowestSync. More than that is distance or transfer.
	syncFactor  = 2
	slowestSync = 20 * time.Millisecond
	// Much of the cost of a commit does not depend on its size, and varies too much to show in the lowest
	// latency. So a window has efficientBytes if the queue completes them in efficientWithin. That is
	// just below the usual largest batch, which light records have to wait for anyway.
	efficientBytes  = 896 << 10
	efficientWithin = 100 * time.Millisecond

	// ratePeriod is the shortest busy time over which one sample of the rate is taken.
	ratePeriod = 20 * time.Millisecond
	// basePeriod is how long the lowest latency is remembered at least. It is long, because other nodes'
	// records may keep a follower's disk busy for a while.
	basePeriod = time.Minute
	// baseBytes is the largest size whose latency says more about the path than about the size.
	baseBytes = 2 << 20
)

// Window measures a queue, and derives from that how many bytes it may hold: as many as it completes
// within the base latency and a short delay. The zero value is ready for use.
type Window struct {
	inFlight int64

	rate      float64       // bytes per second while the queue is busy; 0 until it is measured
	busy      time.Duration // of the current sample
	completed int64         // bytes in the current sample
	countedAt time.Duration // busy includes the time until then

	base     time.Duration // the lowest latency of this period and the one before; 0 if unknown
	nextBase time.Duration // the lowest latency of this period in an almost empty queue; 0 if none
	baseAt   time.Duration // when this period began
}

// Entry is what a Window knows about bytes that are in flight.
type Entry struct {
	Bytes int64
	At    time.Duration // when they were added
	ahead int64         // bytes that were in flight then
}

// InFlight returns the bytes that were added and have not been removed.
func (w *Window) InFlight() int64 { return w.inFlight }

// Add records that n bytes have entered the queue.
func (w *Window) Add(n int64, now time.Duration) Entry {
	w.countBusy(now)
	e := Entry{Bytes: n, At: now, ahead: w.inFlight}
	w.inFlight += n
	return e
}

// Drop removes an entry that will not complete.
func (w *Window) Drop(e Entry, now time.Duration) {
	w.countBusy(now)
	w.inFlight -= e.Bytes
}

// Complete removes an entry that has completed, and updates the rate.
func (w *Window) Complete(e Entry, now time.Duration) {
	w.Drop(e, now)
	w.completed += e.Bytes
}

// MeasureLatency records the latency of an entry that has just become durable.
func (w *Window) MeasureLatency(e Entry, now time.Duration) {
	latency := max(now-e.At, 1)
	w.base = min(w.base, latency)
	// Only an almost empty queue can show how slow the path is. Otherwise the window would take its own
	// queue for the base, and grow without end.
	if e.ahead > MinWindow || e.Bytes > baseBytes {
		return
	}
	if w.nextBase == 0 || latency < w.nextBase {
		w.nextBase = latency
	}
	if w.base == 0 || now-w.baseAt >= basePeriod {
		w.base = w.nextBase
		w.nextBase = 0
		w.baseAt = now
	}
}

// countBusy brings the busy time up to date. It ends a sample only at a later time than the last
// completion, so that all entries of one commit are in the same sample.
func (w *Window) countBusy(now time.Duration) {
	elapsed := now - w.countedAt
	if elapsed <= 0 {
		return
	}
	w.countedAt = now
	if w.busy >= max(ratePeriod, 2*w.base) && w.completed > 0 {
		w.endSample()
	}
	if w.inFlight > 0 {
		w.busy += elapsed
	}
}

// endSample updates the rate. A higher rate counts at once, so that a window opens within a few round
// trips. A lower one counts by half, because a single slow sync says little.
func (w *Window) endSample() {
	sample := float64(w.completed) / w.busy.Seconds()
	w.rate = max(sample, (w.rate+sample)/2)
	w.busy = 0
	w.completed = 0
}

// Limit returns the window in bytes. shared is whether light writers use the queue.
func (w *Window) Limit(shared bool) int64 {
	delay := aloneDelay
	if shared {
		delay = sharedDelay
	}
	target := w.base + syncFactor*min(w.base, slowestSync) + delay
	efficient := min(w.bytesIn(efficientWithin), efficientBytes)
	return min(max(w.bytesIn(target), efficient, MinWindow), MaxWindow)
}

func (w *Window) bytesIn(d time.Duration) int64 { return int64(w.rate * d.Seconds()) }

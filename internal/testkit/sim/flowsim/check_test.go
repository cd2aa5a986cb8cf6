package flowsim

import (
	"slices"
	"time"
)

// The checks state their limits themselves, so that a change of a constant in package flow cannot move them.
const (
	drainWithin = 40 * time.Second
	// A follower that has failed may delay its own partitions' writers this long, and stays this long in their ISRs.
	stallWithin = 700 * time.Millisecond
	leaveWithin = 5500 * time.Millisecond
)

// ordinaryBatch returns the size of the largest batch that is not sent in pieces.
func (w *world) ordinaryBatch() (largest int64) {
	for _, h := range w.heavy {
		largest = max(largest, min(h.batch, wholeBytes))
	}
	return largest
}

// queueBound returns what may be queued at a device while a light writer is present. Heavy writers may have
// what it completes in the latency of one batch and 50 ms, and one more batch. Light ones may have as much.
func (w *world) queueBound(bytesPerSecond float64) int64 {
	batch := w.ordinaryBatch()
	latency := w.baseLatency() + w.link.transfer(batch) + w.disk.transfer(batch)
	window := int64(bytesPerSecond * (latency + 50*time.Millisecond).Seconds())
	bound := max(window, 256*kib) + batch
	if w.profile == "crowd" {
		bound += max(window, 512*kib)
	} else {
		bound += 512 * kib
	}
	return bound
}

// measures reports whether the bytes ahead of a batch are checked.
func (w *world) measures(b *batch) bool { return b.bytes == lightBatch && b.requestedAt >= warm }

// checkSteady fails unless a steady writer has caught up.
func (w *world) checkSteady() {
	x := w.writers[len(w.writers)-1]
	if w.steadyRate == 0 {
		return
	}
	behind := time.Duration(float64(x.collected+x.unanswered) / w.steadyRate * float64(time.Second))
	// At worst, each of its unanswered requests waits for a turn, and for the queue behind that.
	bound := 2*time.Second + time.Duration(maxRequests*float64(w.queueBound(w.capacity()))/w.capacity()*float64(time.Second))
	if behind > bound {
		w.fail("the steady writer is %v behind, expected at most %v", behind, bound)
	}
}

// checkDiskAhead is called when a batch is durable on the leader. The batch may have waited for one
// commit, and shares the next one with those that came after it.
func (w *world) checkDiskAhead(b *batch) {
	if !w.measures(b) || w.profile == "large" { // the disk takes a large batch in one commit
		return
	}
	ahead, bound := w.ownDisk.durable-b.diskBefore, 2*w.queueBound(w.disk.bytesPerSecond)
	if ahead > bound {
		w.fail("the disk has written %d KiB before a light record, expected at most %d KiB", ahead/kib, bound/kib)
	}
}

// checkLinkAhead is called when a batch arrives at a follower. That includes the time in which a follower
// catches up after a pause.
func (w *world) checkLinkAhead(b *batch, f *follower) {
	duringPause := w.fault == pauses && w.now >= faultAt && b.requestedAt < faultAt+pauseFor
	if !w.measures(b) || duringPause {
		return
	}
	ahead, bound := f.delivered-b.linkBefore[f.id], 2*w.queueBound(w.capacity())
	if ahead > bound {
		w.fail("node %d has received %d KiB before a light record, expected at most %d KiB", f.id, ahead/kib, bound/kib)
	}
}

// checkWait is called when a batch is admitted. It may have waited until every other writer has had as
// many bytes as its own last batch, or one batch, and for the queue ahead of these.
func (w *world) checkWait(b *batch) {
	if b.requestedAt < warm || w.profile == "large" {
		return
	}
	round := int64(len(w.heavy))*w.ordinaryBatch() + w.queueBound(w.capacity())
	if w.measures(b) {
		round = w.queueBound(w.capacity())
	}
	bound := time.Duration(3 * float64(round) / w.capacity() * float64(time.Second))
	if !w.light {
		bound += 500 * time.Millisecond
	}
	usesFaulty := slices.Contains(b.writer.followers, faultyID)
	if w.fault == pauses && usesFaulty { // the follower catches up before heavy writers continue
		bound += 2 * pauseFor
	} else if w.fault != noFault && usesFaulty {
		bound += stallWithin
	}
	if waited := w.now - b.requestedAt; waited > bound {
		w.fail("a batch of %d KiB for nodes %v has waited %v, expected at most %v", b.bytes/kib, b.writer.followers, waited, bound)
	}
}

// checkRates compares what the heavy writers have appended before any fault.
func (w *world) checkRates() {
	if w.profile == "large" || w.profile == "crossing" || w.profile == "steady" {
		return
	}
	var shares []int64
	total := int64(0)
	for _, x := range w.writers {
		if !x.isLight {
			shares = append(shares, x.steady)
			total += x.steady
		}
	}
	least, most := slices.Min(shares), slices.Max(shares)
	w.trace("heavy writers have appended %d KiB, each between %d and %d KiB", total/kib, least/kib, most/kib)
	allowed := least + least/2 // one with small batches also passes as light at times
	if w.profile == "fault" {  // these writers share only some of their followers
		allowed = 5 * least
	}
	if most > allowed+2*w.ordinaryBatch() {
		w.fail("heavy writers have appended %v bytes, expected about the same", shares[:min(len(shares), 10)])
	}
	// With one large batch at a time, the link and the follower's disk work in turn.
	wanted := 0.4
	if !w.light {
		wanted = 0.8
	}
	if used := float64(total) / (faultAt - warm).Seconds() / w.capacity(); used < wanted {
		w.fail("heavy writers use %.2f of the slowest device, expected at least %.2f", used, wanted)
	}
}

// checkISR is called before the ISR of a partition changes.
func (w *world) checkISR(p *partition, isr []int32) {
	for _, id := range p.view.ISR {
		failed := id == faultyID && w.now >= faultAt && (w.fault == dies || w.fault == diskHangs)
		if slices.Contains(isr, id) {
			continue
		}
		if !failed {
			w.fail("node %d works, and leaves the ISR of partition %d", id, p.id)
		}
		w.seen["a failed follower leaves an ISR"]++
	}
}

// checkHanging fails if a failed follower has been in an ISR for too long, although a batch waits for it.
func (w *world) checkHanging(p *partition) {
	if w.fault != dies && w.fault != diskHangs {
		return
	}
	for _, l := range p.links {
		if l.to.id != faultyID || len(l.unacked) == 0 {
			continue
		}
		if since := max(faultAt, l.unacked[0].b.appendedAt); w.now > since+leaveWithin {
			w.fail("node %d has failed, and is still in the ISR of partition %d", faultyID, p.id)
		}
	}
}

// drained reports whether no batch waits or is in flight.
func (w *world) drained() bool {
	for _, f := range w.followers[2:] {
		if f.queue.InFlight() != 0 {
			return false
		}
	}
	return w.gate.Waiting() == 0 && w.diskQueue.InFlight() == 0
}

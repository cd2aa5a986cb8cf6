package flowsim

import (
	"time"

	"github.com/chronik-io/chronik/internal/cluster/replica/flow"
)

const (
	lightBatch = kib
	lightEvery = 20 * time.Millisecond
	// maxRequests is how many requests a steady writer has unanswered.
	maxRequests = 5
)

// batch is one batch of a request.
type batch struct {
	writer      *writer
	p           *partition
	bytes, end  int64
	following   int64 // the rest of its request
	ticket      flow.Ticket
	links       []*link // whose queues the ticket uses
	requestedAt time.Duration
	appendedAt  time.Duration

	// What the devices had completed when a light batch arrived.
	diskBefore int64
	linkBefore [5]int64
}

// writer is a connection. The server reads its next request when the last one is appended.
type writer struct {
	heavyPlan
	w          *world
	isLight    bool
	topic      *flow.Topic
	account    flow.Writer
	partitions []*partition
	sent       int
	serving    bool  // a batch waits for admission
	unanswered int64 // bytes
	requests   int   // unanswered
	collected  int64 // bytes that a steady writer has not sent yet
	steady     int64 // bytes that were appended between warm and faultAt
}

func (w *world) startWriters() {
	oneJob, jobTopic := w.profile == "steady" || w.rng.IntN(2) == 0, new(flow.Topic)
	for _, plan := range w.heavy {
		x := w.newWriter(plan)
		if oneJob {
			x.topic = jobTopic
		}
		w.after(time.Duration(w.rng.Int64N(int64(time.Second))), x.sendNext)
	}
	if w.light {
		followers := withFaulty
		if w.fault == dies || w.fault == diskHangs {
			followers = withoutFaulty // it must not notice the fault
		}
		x := w.newWriter(heavyPlan{batch: lightBatch, outstanding: mib, acksAll: true, followers: followers, partitions: 1})
		x.isLight = true
		w.after(time.Second, func() { w.every(lightEvery, x.produce) }) // it arrives behind a wide window
	}
}

func (w *world) newWriter(plan heavyPlan) *writer {
	x := &writer{heavyPlan: plan, w: w, topic: new(flow.Topic)}
	for range plan.partitions {
		x.partitions = append(x.partitions, w.newPartition(plan.followers))
	}
	w.writers = append(w.writers, x)
	return x
}

// produce is the application of a light writer.
func (x *writer) produce() {
	x.collected += int64(x.w.steadyRate * lightEvery.Seconds())
	x.sendNext()
}

func (x *writer) sendNext() {
	w := x.w
	if x.isLight && w.steadyRate > 0 {
		if x.collected == 0 || x.requests == maxRequests {
			return
		}
		x.batch = min(x.collected, mib)
		x.outstanding = maxRequests * mib
	}
	if x.serving || x.unanswered+x.batch > x.outstanding || w.now >= stopAt {
		return
	}
	b := &batch{writer: x, p: x.partitions[x.sent%len(x.partitions)], bytes: x.batch, diskBefore: w.ownDisk.durable}
	for _, l := range b.p.links {
		b.linkBefore[l.to.id] = l.to.delivered
	}
	x.sent++
	if x.request > 0 {
		b.following = (x.request - int64(x.sent)*x.batch%x.request) % x.request
	}
	x.serving = true
	x.requests++
	x.collected = max(0, x.collected-b.bytes)
	x.unanswered += b.bytes
	w.request(b)
}

func (x *writer) appended(b *batch) {
	x.serving = false
	if x.w.now >= warm && x.w.now < faultAt {
		x.steady += b.bytes
	}
	x.continueSoon()
}

func (x *writer) answered(b *batch) {
	x.unanswered -= b.bytes
	x.requests--
	x.continueSoon()
}

func (x *writer) continueSoon() {
	if !x.isLight || x.collected > 0 {
		x.w.after(time.Duration(20+x.w.rng.IntN(80))*time.Microsecond, x.sendNext)
	}
}

package sharesim

import (
	"slices"

	"github.com/chronik-io/chronik/internal/coordinator/share/queue"
	"github.com/chronik-io/chronik/internal/coordinator/share/state"
)

// era is the time between two resets of the offsets. Its records are followed across all leaders.
type era struct {
	epoch int32
	start int64 // NoOffset until the first delivery, if share.auto.offset.reset decides
	fates map[int64]*fate
}

type fate struct {
	deliveries int16 // by all leaders
	finished   bool  // a member has accepted or rejected it
	confirmed  bool  // a member has received the confirmation that it is done
	released   int16 // the highest delivery count whose release was confirmed
}

func (e *era) fate(offset int64) *fate {
	f := e.fates[offset]
	if f == nil {
		f = &fate{}
		e.fates[offset] = f
	}
	return f
}

// checkNotLost checks that the group owes no delivery for the offsets from first to last.
func (e *era) checkNotLost(w *world, first, last int64) {
	if e.start == queue.NoOffset {
		return
	}
	first = max(first, e.start, w.log.start)
	for _, b := range w.log.from(first) {
		if b.First > last {
			return
		}
		for o := max(first, b.First); o <= min(last, b.Last); o++ {
			if f := e.fate(o); b.holds(o) && !w.log.hidden(b) && !f.finished && f.deliveries < w.settings.DeliveryLimit {
				w.failf("record %d is lost after %d deliveries", o, f.deliveries)
			}
		}
	}
}

type lock struct {
	member   string
	deadline int64
}

// observer follows one loaded partition offset by offset, from its requests and answers alone.
type observer struct {
	w         *world
	p         *queue.Partition
	era       *era
	locks     map[int64]lock
	counts    map[int64]int16
	checkedTo int64 // no record below it is lost
}

func (ob *observer) granted(member string, joined *era, read *queue.Read, g queue.Grant) {
	w := ob.w
	if len(g.Ranges) == 0 {
		return
	}
	if joined.epoch > ob.era.epoch {
		w.failf("%s gets records from the state before a reset", member)
	}
	if ob.era.start == queue.NoOffset {
		ob.era.start = ob.p.Start()
	}
	for _, r := range g.Ranges {
		for o := r.First; o <= r.Last && w.failure == ""; o++ {
			i := slices.IndexFunc(g.Batches, func(i int) bool { return read.Batches[i].First <= o && o <= read.Batches[i].Last })
			if i < 0 || read.Batches[g.Batches[i]].Control || read.Batches[g.Batches[i]].Empty {
				w.failf("offset %d is acquired without a batch of records", o)
				return
			}
			ob.delivered(member, o, r.Deliveries)
		}
	}
}

func (ob *observer) delivered(member string, offset int64, count int16) {
	w, f := ob.w, ob.era.fate(offset)
	holder, locked := ob.locks[offset]
	previous, again := ob.counts[offset]
	f.deliveries++
	switch {
	case locked:
		w.failf("record %d is locked by %s and %s", offset, holder.member, member)
	case f.confirmed:
		w.failf("record %d is delivered after it was confirmed as done", offset)
	case w.log.hidden(w.log.batchOf(offset)):
		w.failf("aborted record %d is delivered", offset)
	case offset < ob.era.start:
		w.failf("record %d is delivered from below the start offset %d", offset, ob.era.start)
	case count > w.settings.DeliveryLimit || count > f.deliveries || count <= f.released || again && count != previous+1:
		w.failf("record %d has delivery count %d after %d; %+v", offset, count, previous, *f)
	}
	if count > 1 && !again {
		w.note("delivery count loaded")
	}
	ob.locks[offset], ob.counts[offset] = lock{member, w.now + w.settings.LockMs}, count
}

// checkLimits checks Q3, Q4 and Q9. before is the number of records that were in flight.
func (ob *observer) checkLimits(f queue.Fetch, read *queue.Read, g queue.Grant, before int64) {
	w, s := ob.w, ob.w.settings
	var extra int64
	if n := len(g.Batches); n > 0 && !f.RecordLimit {
		extra = read.Batches[g.Batches[n-1]].Last - read.Batches[g.Batches[n-1]].First
	}
	if g.Records > f.MaxRecords+extra {
		w.failf("%+v acquires %d records", f, g.Records)
	}
	inFlight := ob.p.Count().InFlight
	if inFlight > max(before, min(s.MaxInFlight+extra, queue.Overshoot*s.MaxInFlight)) {
		w.failf("%d records are in flight, with a limit of %d", inFlight, s.MaxInFlight)
	}
	if inFlight == queue.Overshoot*s.MaxInFlight {
		w.note("batch larger than the window")
	}
	for _, r := range g.Ranges {
		if r.Deliveries > max(2, (s.DeliveryLimit+1)/2) && (r.Deliveries != g.Ranges[0].Deliveries || r.Deliveries != g.Ranges[len(g.Ranges)-1].Deliveries) {
			w.failf("records near their limit are mixed with others: %+v", g.Ranges)
		}
		if r.Deliveries == s.DeliveryLimit && s.DeliveryLimit > 2 {
			if w.note("last delivery"); g.Records > 1 {
				w.failf("a last delivery is not alone: %+v", g.Ranges)
			}
		}
	}
}

func eachOffset(acks []queue.Ack, do func(offset int64, kind int8)) {
	for _, a := range acks {
		for o := a.First; o <= a.Last; o++ {
			do(o, a.Types[min(int(o-a.First), len(a.Types)-1)])
		}
	}
}

// acknowledged checks the verdict on acknowledgements, and returns what to call when the member
// receives their confirmation.
func (ob *observer) acknowledged(member string, acks []queue.Ack, err error) (confirmed func()) {
	w, valid := ob.w, true
	eachOffset(acks, func(o int64, _ int8) { valid = valid && (o < ob.checkedTo || ob.locks[o].member == member) })
	if valid != (err == nil) {
		w.failf("%s acknowledges %v: valid is %v, the error is %v", member, acks, valid, err)
	}
	if err != nil {
		w.note("acknowledgement refused")
		return nil
	}
	type release struct {
		fate  *fate
		count int16
	}
	var done []*fate
	var released []release
	eachOffset(acks, func(o int64, kind int8) {
		f := ob.era.fate(o)
		_, held := ob.locks[o]
		switch {
		case kind == queue.Renew && held:
			ob.locks[o] = lock{member, w.now + w.settings.LockMs}
			return
		case kind == queue.Release && held:
			released = append(released, release{f, ob.counts[o]})
		case kind != queue.Release && kind != queue.Renew:
			f.finished = f.finished || held
			done = append(done, f)
		}
		delete(ob.locks, o)
	})
	return func() {
		for _, f := range done {
			f.confirmed = true
		}
		for _, r := range released {
			r.fate.released = max(r.fate.released, r.count)
		}
	}
}

func (ob *observer) unlockIf(situation string, ended func(lock) bool) {
	before := len(ob.locks)
	for o, k := range ob.locks {
		if ended(k) {
			delete(ob.locks, o)
		}
	}
	if len(ob.locks) < before {
		ob.w.note(situation)
	}
}

func (ob *observer) logStartMoved() {
	before := len(ob.locks)
	for o := range ob.locks {
		if o < ob.w.log.start {
			delete(ob.locks, o)
		}
	}
	if len(ob.locks) < before {
		ob.w.note("locked records deleted")
	}
}

// checkLocks runs after every change.
func (ob *observer) checkLocks() {
	if n := ob.p.Count().Locked; n != int64(len(ob.locks)) {
		ob.w.failf("%d records are locked instead of %d", n, len(ob.locks))
	}
	if start := ob.p.Start(); start > ob.checkedTo {
		if len(ob.counts) > 0 { // otherwise it may be a start offset that is never stored
			ob.era.checkNotLost(ob.w, ob.checkedTo, start-1)
		}
		ob.checkedTo = start
	}
}

func (ob *observer) checkWrite(write queue.Write) {
	for _, r := range write.Ranges {
		if r.State != queue.Available {
			ob.era.checkNotLost(ob.w, r.First, r.Last)
		}
	}
}

// awaitDrained ends the run when the stored start offset has reached the end of the log.
func (w *world) awaitDrained() {
	if w.now > drainedByMs {
		w.failf("the queue does not drain up to offset %d", w.log.end)
	}
	w.after(50, w.awaitDrained)
	if w.resetting {
		return
	}
	w.coordinator.ask(state.Request{Op: state.OpSummary}, func(r *state.Result) {
		if r != nil && r.Err == nil && r.Start >= w.log.end {
			w.era().checkNotLost(w, 0, w.log.end-1)
			w.drained = true
		}
	})
}

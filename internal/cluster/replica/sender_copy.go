package replica

import (
	"cmp"
	"context"
	"encoding/binary"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/pause"
)

// This file writes pushes to a catch-up stream: large parts, the most urgent copy first, as far as the follower and
// this node have granted credits (G5).

const (
	// copyBytes is the minimum size of a part that justifies its own file sync; see partition.Log.AppendCommitted.
	copyBytes = 512 << 10
	// copyWorth is the credit that the sender waits for before it sends a part, so that the follower does not
	// sync many small parts.
	copyWorth = 1 << 20
	// copyMostBytes bounds a part on a catch-up stream. Parts grow as long as one is sent in quickPart, and shrink when it
	// takes longer than slowPart, because the follower closes a stream on which a frame takes too long.
	copyMostBytes = 4 << 20
	quickPart     = 100 * time.Millisecond
	slowPart      = time.Second
	// reportEvery is the interval of the reports to a follower's node about what there is to copy.
	reportEvery = 100 * time.Millisecond
	// turnOfOldest prevents starvation: one in this many parts goes to the copy that has waited longest.
	turnOfOldest = 4
	// fixedFlight bounds the bytes in flight to a process that grants no credits.
	fixedFlight = 2 << 20
)

// copyQueue contains the links with something to push on a catch-up stream, in the order in which they were added.
type copyQueue struct {
	links []*link
	turns int
}

// next returns the index of the link to push; there is at least one.
func (q *copyQueue) next() int {
	if q.turns%turnOfOldest == turnOfOldest-1 {
		return 0
	}
	first := 0
	for i, l := range q.links {
		if cmp.Or(cmp.Compare(l.r.urgency(), q.links[first].r.urgency()), cmp.Compare(l.left, q.links[first].left)) < 0 {
			first = i
		}
	}
	return first
}

func (q *copyQueue) remove(i int) {
	q.links = slices.Delete(q.links, i, i+1)
	q.turns++
}

// pushCopies writes pushes to a catch-up stream until it ends.
func (s *sender) pushCopies(ctx context.Context, stream peer.Stream, x *session) error {
	ping := pause.NewTicker(pingEvery)
	defer ping.Stop()
	report := time.NewTicker(reportEvery)
	defer report.Stop()
	s.set.copies.add(&x.local, s.wake)
	defer s.set.copies.remove(&x.local)
	var q copyQueue
	var buf []byte
	var reported time.Time
	var marks []*link
	var idle idleness
	for {
		if x.credits && time.Since(reported) >= reportEvery {
			if err := s.reportCopies(stream, x, len(q.links) > 0); err != nil {
				return err
			}
			reported = time.Now()
		}
		marks = s.takeMarks(marks[:0]) // nothing to do: the new high watermark is sent with records
		q.links = s.takeDirty(q.links)
		if len(q.links) > 0 {
			i := q.next()
			if l := q.links[i]; s.room(x) >= x.enough(l.left) {
				q.remove(i)
				var err error
				if buf, err = s.pushCopy(stream, x, l, buf); err != nil {
					return err
				}
				buf = idle.keep(framePush, buf)
				continue
			}
		}
		if err := stream.Flush(); err != nil {
			return err
		}
		var again <-chan time.Time
		if x.demand.left > 0 || len(q.links) > 0 {
			again = report.C
		}
		select {
		case <-ctx.Done():
			return nil
		case <-s.wake: // an answer, or more to push
		case <-again:
		case <-ping.C:
			buf = idle.keep(framePing, buf)
			if err := stream.WriteFrame(framePing, nil); err != nil {
				return err
			}
		}
	}
}

// pushCopy writes the next part of one replica.
func (s *sender) pushCopy(stream peer.Stream, x *session, l *link, buf []byte) ([]byte, error) {
	l.queued.Store(false) // before reading the log: later appends mark it again
	size := max(turnBytes, min(x.part, int(s.room(x))))
	if n := int(min(int64(size), l.left)); cap(buf) < n { // growing it batch by batch would allocate five times as much
		buf = make([]byte, 0, 2*n)
	}
	buf = binary.BigEndian.AppendUint64(buf[:0], s.frame(x))
	buf, more := l.r.appendPush(buf, l, s, x, size)
	if more {
		l.mark()
	}
	if len(buf) <= 8 {
		return buf, nil
	}
	s.markInFlight(x, len(buf))
	began := time.Now()
	err := stream.WriteFrame(framePush, buf)
	switch took := time.Since(began); {
	case took > slowPart:
		x.part = max(x.part/2, turnBytes)
	case took < quickPart && x.credits && len(buf) >= x.part/2:
		x.part = min(2*x.part, copyMostBytes)
	}
	return buf, err
}

// room returns how many bytes may be sent now.
func (s *sender) room(x *session) int64 {
	s.mu.Lock()
	inFlight, granted, pushed := int64(x.flight.bytes), x.granted, x.pushed
	s.mu.Unlock()
	if !x.credits {
		return fixedFlight - inFlight
	}
	acked := pushed - inFlight
	local := s.set.copies.release(&x.local, int(acked-x.released))
	x.released = acked
	return min(granted, local) - pushed
}

// enough returns the minimum credit for sending a part of a copy with left bytes remaining.
func (x *session) enough(left int64) int64 {
	if !x.credits {
		return 1
	}
	return max(1, min(left, copyWorth))
}

// reportCopies reports to both nodes what there is to copy. A push that is waiting needs credits even if nothing
// seems to be missing: it may be the one that finds out where the follower's log ends.
func (s *sender) reportCopies(stream peer.Stream, x *session, waiting bool) error {
	s.mu.Lock()
	links := s.allLinks()
	s.mu.Unlock()
	d := demand{urgency: urgentMove}
	for _, l := range links {
		left, written := l.r.toCopy(l)
		if left > 0 {
			d.urgency = min(d.urgency, l.r.urgency())
		}
		d.left, d.written = d.left+left, d.written+written
	}
	if waiting {
		d.left = max(d.left, 1)
	}
	if d == x.demand && d.left == 0 {
		return nil
	}
	x.demand = d
	s.set.copies.report(&x.local, d, time.Now())
	if err := stream.WriteFrame(frameDemand, demandFrame(&d)); err != nil {
		return err
	}
	return stream.Flush()
}

// toCopy measures what a follower on the catch-up stream lacks, and what was appended since the last call.
func (r *Replica) toCopy(l *link) (left, written int64) {
	r.mu.Lock()
	var from int64
	ok := r.leading != nil
	if ok {
		from, _, ok = r.leading.Next(l.node)
	}
	r.mu.Unlock()
	end := r.log.End()
	if !ok { // nothing can be pushed now
		l.left, l.measured = 0, end
		return 0, 0
	}
	l.left = r.log.SizeFrom(from, 1<<62)
	if l.measured > 0 {
		written = r.log.SizeFrom(l.measured, 1<<62)
	}
	l.measured = end
	return l.left, written
}

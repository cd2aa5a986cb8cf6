package replica

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// This file grants credits to the catch-up streams to and from this node. credit.go decides how much.

const (
	// creditsSince is the first metadata.version that supports credits.
	creditsSince = 2
	// creditEvery is the time between two grants.
	creditEvery = 20 * time.Millisecond
	// fullPercent is the share of the WAL in use from which copying slows down. Above it, slots are being recycled.
	fullPercent = 60
	// idlePings is the number of pings without a push after which both ends of a catch-up stream release their buffers.
	idlePings = 30
)

// knowsCredits reports whether a process handles the frames of credits.
func knowsCredits(h *peer.Hello) bool { return h.MetadataMax >= creditsSince }

// knowsFlow reports whether a process handles pieces, and the frames that report progress and light writers.
func knowsFlow(h *peer.Hello) bool { return h.StreamVersion >= 1 }

// copies are the catch-up streams of this node. A stream needs credits from both of its ends: a new node has no clients to
// yield to, but the nodes that it copies from do.
type copies struct {
	waits commitWaits
	awake atomic.Bool   // runCredits needs no wake-up
	busy  atomic.Bool   // there is something to copy
	wake  chan struct{} // capacity 1: there is something to copy, or clients have begun to write

	mu      sync.Mutex                // guards the rest, and the intakes
	streams map[*intake]chan struct{} // each with the channel that is poked when it has new credit
	budget  budget
	backlog backlog
}

func (c *copies) add(x *intake, wake chan struct{}) {
	c.mu.Lock()
	defer c.mu.Unlock()
	x.granted = copyWorth
	c.streams[x] = wake
}

func (c *copies) remove(x *intake) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.streams, x)
}

func (c *copies) report(x *intake, d demand, now time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	x.report(d, now.Sub(x.reported))
	x.reported = now
	if d.left > 0 {
		poke(c.wake)
	}
}

// release records bytes that are durable or were refused, and returns what the sender may send.
func (c *copies) release(x *intake, n int) (granted int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	x.durable += int64(n)
	if x.demand.left == 0 { // earlier builds do not ask for the credit for their first push
		x.granted = max(x.granted, x.durable+1)
	}
	return x.granted
}

// runCredits grants credits while there is something to copy. While clients write it also runs without copies, to learn
// how long their records usually wait.
func (s *Set) runCredits(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case <-s.copies.wake:
		}
		s.copies.awake.Store(true)
		t := time.NewTicker(creditEvery)
		for last := time.Now(); ctx.Err() == nil; {
			<-t.C
			now := time.Now()
			if !s.copies.grant(now.Sub(last), s.o.Store) {
				break
			}
			last = now
		}
		t.Stop()
		s.copies.awake.Store(false)
	}
}

// grant grants credits for a period. It returns false if there is nothing to copy and no client writes.
func (c *copies) grant(period time.Duration, store *partition.Store) bool {
	wait := c.waits.take(store.DurableSeq())
	u := store.Usage()
	c.mu.Lock()
	defer c.mu.Unlock()
	c.endIdleBacklog(time.Now())
	all := make([]*intake, 0, len(c.streams))
	copying := false
	for x := range c.streams {
		all = append(all, x)
		copying = copying || x.demand.left > 0
	}
	c.busy.Store(copying)
	c.budget.grant(all, period, wait, u.UsedBytes > u.MaxBytes/100*fullPercent)
	for x, wake := range c.streams {
		if x.demand.left > 0 {
			poke(wake)
		}
	}
	return copying || !c.budget.alone()
}

// appended is called after each append of clients' records, of which this node may be the leader or a follower.
func (c *copies) appended(store *partition.Store) {
	c.waits.begin(store)
	if !c.awake.Load() {
		poke(c.wake)
	}
}

// readAhead replaces read on a catch-up stream: it receives the next frame while the current one is written to disk.
func (v *receiver) readAhead(ctx context.Context) error {
	type frame struct {
		t       peer.FrameType
		payload []byte
		err     error
	}
	frames, free := make(chan frame), make(chan []byte, 2)
	free <- nil
	free <- nil
	ctx, cancel := context.WithCancel(ctx)
	var reader sync.WaitGroup
	defer reader.Wait()
	defer func() { _ = v.stream.Close() }() // ends the reader
	defer cancel()
	reader.Go(func() {
		defer close(frames)
		for buf := range free {
			var f frame
			f.t, f.payload, f.err = v.next(buf)
			select {
			case frames <- f:
			case <-ctx.Done():
				return
			}
			if f.err != nil {
				return
			}
		}
	})
	defer close(free)
	var idle idleness
	for f := range frames {
		if f.err != nil {
			return f.err
		}
		if err := v.handle(ctx, f.t, f.payload); err != nil {
			return err
		}
		free <- idle.keep(f.t, f.payload)
	}
	return ctx.Err()
}

// idleness counts the pings on a catch-up stream since its last push. Pings are also sent during a copy.
type idleness int

// keep returns the buffer to use after a frame: buf, or nil if nothing has been copied for a while. New buffers are
// expensive: on a virtual machine, their page faults can take 2.5 ms per MiB.
func (n *idleness) keep(t peer.FrameType, buf []byte) []byte {
	switch t {
	case framePush:
		*n = 0
	case framePing:
		*n++
	}
	if *n >= idlePings {
		return nil
	}
	return buf
}

// commitWaits measures how long clients' records wait for a commit of the WAL, one record at a time.
type commitWaits struct {
	running atomic.Bool // a record is being measured

	mu    sync.Mutex // guards the rest
	seq   uint64     // the record's commit; 0 if none
	began time.Time
	sum   time.Duration // of the records since the last take
	n     int
}

// begin measures the record that was just appended, unless another one is being measured.
func (w *commitWaits) begin(store *partition.Store) {
	if w.running.Load() || !w.running.CompareAndSwap(false, true) {
		return
	}
	seq := store.LastSeq()
	w.mu.Lock()
	defer w.mu.Unlock()
	w.seq, w.began = seq, time.Now()
	w.end(store.DurableSeq()) // its commit may have completed already
}

// durable is called after each commit of the WAL.
func (w *commitWaits) durable(seq uint64) {
	if !w.running.Load() {
		return
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	w.end(seq)
}

// end ends the measurement if the record is durable. mu is held.
func (w *commitWaits) end(seq uint64) {
	if w.seq == 0 || seq < w.seq {
		return
	}
	w.sum += time.Since(w.began)
	w.n++
	w.seq = 0
	w.running.Store(false)
}

// take returns the average wait since the last call, or 0 if there were no records. If a record is still waiting and
// has waited longer, take returns its wait instead.
func (w *commitWaits) take(seq uint64) time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.end(seq)
	var wait time.Duration
	if w.n > 0 {
		wait = max(w.sum/time.Duration(w.n), 1)
	}
	w.sum, w.n = 0, 0
	if w.seq != 0 {
		wait = max(wait, time.Since(w.began))
	}
	return wait
}

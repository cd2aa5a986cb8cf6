package wal

import (
	"bytes"
	"fmt"
	"runtime"
	"slices"
	"time"
)

// commitLoop is the commit goroutine. It takes, writes, syncs and publishes one commit after the other (invariant 1).
func (w *WAL) commitLoop() {
	var timer *time.Timer
	var idleFor <-chan time.Time // set while no Seal follows the last commit
	if !w.sealed && w.o.SealAfter >= 0 {
		timer = time.NewTimer(w.o.SealAfter)
		idleFor = timer.C
	}
	for {
		// This goroutine keeps its processor during the write and the sync. Those that are queued behind it run first: they
		// acknowledge the last commit, and push the records of the next one to other nodes.
		runtime.Gosched()
		c, closing := w.take()
		if c == nil && closing {
			if c = w.cleanSeal(); c == nil {
				return
			}
		}
		if c == nil && w.pace.probe.Swap(false) {
			var err error
			if c, err = w.probeCommit(); err != nil {
				w.fatal(err)
				return
			}
		}
		if c == nil {
			select {
			case <-w.kick:
			case <-idleFor:
				idleFor = nil
				if c = w.idleSeal(); c == nil {
					continue
				}
			}
		}
		if c == nil {
			continue
		}
		seal, clean := c.seal, c.clean // the completion goroutine reuses c
		if err := w.write(c); err != nil {
			w.fatal(err)
			return
		}
		if !w.publish(c) || clean {
			return
		}
		if seal || w.o.SealAfter < 0 {
			continue
		}
		if timer == nil {
			timer = time.NewTimer(w.o.SealAfter)
		} else {
			timer.Reset(w.o.SealAfter)
		}
		idleFor = timer.C
	}
}

// take returns the next commit to write. If there is none, it returns nil and marks the goroutine as idle.
func (w *WAL) take() (c *commit, closing bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if len(w.queue) == 0 && w.open != nil && (!w.open.defers || w.closing) {
		w.sealOpen()
	}
	if len(w.queue) > 0 && w.failed == nil {
		c = w.queue[0]
		w.queue = slices.Delete(w.queue, 0, 1) // the queue is short; this keeps the array
		return c, false
	}
	w.idle = true
	return nil, w.closing || w.failed != nil
}

// idleSeal returns a Seal commit, or nil if there is no room for it, if a record, possibly a deferred one, came first, or
// if the log failed. After a failure the Seal could take the place of a commit that was open, and so look like damage.
func (w *WAL) idleSeal() *commit {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.startDeferred()
	if w.open != nil || len(w.queue) > 0 || w.closing || w.failed != nil {
		return nil
	}
	return w.makeSeal(false)
}

// cleanSeal returns the final commit of a clean shutdown, or nil if there is no room or the log failed.
func (w *WAL) cleanSeal() *commit {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.failed != nil {
		return nil
	}
	return w.makeSeal(true)
}

// makeSeal builds a Seal commit. It returns nil if the Seal would use the space reserved for the Roll, or if memory is
// short. Without a Seal the last commit is still durable, but less well protected.
func (w *WAL) makeSeal(clean bool) *commit {
	a := w.active()
	if a.end+blockSize+rollRoom(len(a.positions)+1) > a.filled {
		return nil
	}
	ch := w.ring.tail(blockSize)
	if ch == nil {
		var err error
		if ch, err = w.ring.grow(blockSize, w.durable.Load()); ch == nil || err != nil {
			return nil
		}
	}
	c, err := w.openCommit(blockSize)
	if c == nil || err != nil {
		return nil
	}
	c.seal, c.clean = true, clean
	c.own(kindSeal, 1, func(b []byte) {
		b[0] = 0
		if clean {
			b[0] = 1
		}
	})
	w.sealOpen()
	w.queue = w.queue[:len(w.queue)-1]
	w.idle = false
	return c
}

// write makes a commit durable. For a Roll, it first makes the header of the next slot durable (invariant 3).
func (w *WAL) write(c *commit) error {
	w.pace.begin()
	defer w.pace.end()
	if c.next != nil {
		w.mu.Lock()
		oldest := w.oldest
		w.mu.Unlock()
		if err := c.next.writeHeader(slotLive, oldest); err != nil {
			return err
		}
	}
	if err := c.syncOutside(); err != nil {
		return err
	}
	b := w.finish(c)
	if _, err := c.slot.f.WriteAt(b, c.pos); err != nil {
		return fmt.Errorf("write commit %d to %s: %w", c.seq, c.slot.path, err)
	}
	if err := c.slot.f.Sync(); err != nil {
		return fmt.Errorf("sync commit %d in %s: %w", c.seq, c.slot.path, err)
	}
	return nil
}

// padding fills the last block of a commit.
var padding = bytes.Repeat([]byte{padByte}, blockSize)

// finish adds the header and padding to a sealed commit, in place, and returns the bytes to write.
func (w *WAL) finish(c *commit) []byte {
	used := len(c.buf)
	size := int(alignUp(int64(used)))
	b := c.buf[:size] // the capacity is a multiple of the block size
	copy(b[used:], padding)
	h := commitHeader{
		Salt: c.slot.salt, Seq: c.seq, Mark: w.o.Mark(),
		BodyLen: uint32(used - commitHeaderSize), Frames: c.frames, BodyCRC: c.sum,
	}
	if c.slot.zeroed {
		h.ZeroSectors = countZeroSectors(b[sectorSize:])
	}
	h.encode(b)
	return b
}

// publish marks a synced commit as durable. It returns false if the log failed in the meantime: a sync that returns
// after an error elsewhere proves nothing.
func (w *WAL) publish(c *commit) bool {
	w.mu.Lock()
	if w.failed != nil {
		w.mu.Unlock()
		return false
	}
	w.durable.Store(c.seq)
	w.pending -= c.bytes
	w.commits++
	if c.next != nil {
		c.slot.rolled = true
	}
	w.wake()
	if w.syncers > 0 {
		close(w.synced)
		w.synced = make(chan struct{})
	}
	w.mu.Unlock()
	w.completions <- c
	return true
}

// OnNotified sets a function that is called on the completion goroutine after all subscribers of a commit were notified. It
// can send what they produced, such as responses to clients, together. It must return quickly.
func (w *WAL) OnNotified(fn func()) { w.notified.Store(&fn) }

// completionLoop notifies the subscribers in commit order while the commit goroutine continues.
func (w *WAL) completionLoop() {
	for c := range w.completions {
		for i := range c.subs {
			c.subs[i].sub.Durable(c.subs[i].mark)
		}
		if notified := w.notified.Load(); notified != nil {
			(*notified)()
		}
		clear(c.subs)
		w.mu.Lock()
		if len(w.spare) < completionDepth {
			w.spare = append(w.spare, c)
		}
		w.mu.Unlock()
	}
}

package wal

import (
	"fmt"
	"hash/crc32"
	"slices"

	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// commit is a commit that is being built, waiting or being written. Append fills it under WAL.mu. Once sealed it
// belongs to the commit goroutine, then to the completion goroutine.
type commit struct {
	seq    uint64
	slot   *slot
	pos    int64  // position in the slot file
	ch     *chunk // holds the bytes
	buf    []byte // header and frames; the capacity is the limit for frames
	frames uint32
	sum    uint32 // CRC over the frame headers so far
	bytes  int64  // counted in WAL.pending
	next   *slot  // only in a Roll: the next slot
	seal   bool   // without records
	defers bool   // it holds only deferred records and may wait
	clean  bool   // the Seal of a clean shutdown
	subs   []subMark
	after  []vfs.File // synced before the commit is written
}

type subMark struct {
	sub  *Sub
	mark int64
}

// Append copies a record of size bytes into the pending commit. fill writes it in place, under the log's lock, so it
// must be a plain copy. sub, if not nil, is notified with mark when the record is durable. Append blocks while
// MaxPendingBytes are not durable yet, or while there is no memory or filled space. It returns ErrNoSpace, ErrFull,
// ErrTooLarge, ErrClosed or ErrFailed if the record was not accepted.
func (w *WAL) Append(kind uint8, size int, fill func(dst []byte), sub *Sub, mark int64) (Ref, error) {
	return w.add(kind, size, fill, sub, mark, false, Outside{})
}

// AppendDeferred is Append for a record that need not be durable soon. It does not start a commit: the record is
// written with the next one, which is started by another Append, a Sync, a full buffer, Close, or the Seal of an idle
// log. So many small records share a block even on a fast disk. Call Sync to make the record durable. LastSeq does not
// include it before its commit starts.
func (w *WAL) AppendDeferred(kind uint8, size int, fill func(dst []byte)) (Ref, error) {
	return w.add(kind, size, fill, nil, 0, true, Outside{})
}

func (w *WAL) add(kind uint8, size int, fill func(dst []byte), sub *Sub, mark int64, deferred bool, out Outside) (Ref, error) {
	if kind < FirstUserKind {
		return Ref{}, fmt.Errorf("append kind %d: kinds below %d are reserved: %w", kind, FirstUserKind, ErrOptions)
	}
	if size < 0 || int64(size) > w.MaxRecord() {
		return Ref{}, fmt.Errorf("append %d bytes: %w", size, ErrTooLarge)
	}
	need := frameHeaderSize + size
	weight := int64(need) + out.Bytes
	w.mu.Lock()
	c := w.open
	for c == nil || cap(c.buf)-len(c.buf) < need || w.pending+weight > w.o.MaxPendingBytes || !c.admits(out.File) {
		if err := w.makeRoom(need, weight); err != nil {
			w.mu.Unlock()
			return Ref{}, err
		}
		c = w.open
		if c != nil && len(c.buf) == commitHeaderSize {
			break // opened for this record
		}
	}
	at := len(c.buf)
	c.buf = c.buf[:at+need]
	frame := c.buf[at:]
	payload := frame[frameHeaderSize:]
	if size > 0 {
		fill(payload)
	}
	putFrameHeader(frame, kind, size, crc(payload))
	c.sum = crc32.Update(c.sum, castagnoli, frame[:frameHeaderSize])
	c.frames++
	c.bytes += weight
	w.pending += weight
	c.dependOn(out.File)
	w.records++
	if sub != nil {
		c.subscribe(sub, mark)
	}
	ref := Ref{Seq: c.seq, Off: uint32(at + frameHeaderSize), Len: uint32(size)}
	if c.frames == 1 {
		c.defers = deferred
	}
	if !deferred {
		c.defers = false
		w.wakeCommitter()
	}
	w.mu.Unlock()
	return ref, nil
}

// MaxRecord returns the size in bytes of the largest record that fits into a slot.
func (w *WAL) MaxRecord() int64 {
	return w.o.SlotBytes - 2*blockSize - rollRoom(3) - commitHeaderSize - frameHeaderSize
}

// subscribe records mark for sub. A commit notifies each Sub once.
func (c *commit) subscribe(sub *Sub, mark int64) {
	if sub.seq == c.seq && sub.place < len(c.subs) && c.subs[sub.place].sub == sub {
		if m := &c.subs[sub.place]; mark > m.mark {
			m.mark = mark
		}
		return
	}
	sub.seq, sub.place = c.seq, len(c.subs)
	c.subs = append(c.subs, subMark{sub, mark})
}

// makeRoom takes one step towards an open commit with room for a frame of need bytes: it seals the open commit, opens a
// new one, or waits. weight is what the frame adds to the pending bytes. The caller checks again afterwards. mu is held,
// and released while waiting.
func (w *WAL) makeRoom(need int, weight int64) error {
	if w.failed != nil {
		return w.failed
	}
	if w.closing {
		return ErrClosed
	}
	if w.pace.interrupted {
		return fmt.Errorf("%w: the disk hangs", ErrFull)
	}
	if w.pending > 0 && w.pending+weight > w.o.MaxPendingBytes {
		w.startDeferred()
		w.wait()
		return nil
	}
	if w.open != nil {
		w.sealOpen()
		w.wakeCommitter()
	}
	size := alignUp(commitHeaderSize + int64(need))
	a := w.active()
	if a.end+size > a.dataEnd(a.size) {
		return w.roll(size)
	}
	if limit := a.filled; a.end+size > a.dataEnd(limit) {
		if w.noSpace && a.short && len(w.free)+len(w.retired) > 0 || w.Frugal() && w.hasFilledSlot(size) {
			return w.roll(size) // early, because this slot cannot grow but others may
		}
		return w.waitFilled(a, &w.wantActive, a.end+size+(limit-a.dataEnd(limit)))
	}
	_, err := w.openCommit(size)
	return err
}

// openCommit places the next commit, of at least size bytes, at the end of the active slot. It returns nil without an
// error after waiting for memory.
func (w *WAL) openCommit(size int64) (*commit, error) {
	a := w.active()
	ch := w.ring.tail(size)
	if ch == nil {
		var err error
		if ch, err = w.ring.grow(size, w.durable.Load()); err != nil {
			return nil, err
		}
	}
	if ch == nil {
		w.wait()
		return nil, nil
	}
	c := w.newCommit(ch, a)
	limit := min(int64(len(ch.mem)-ch.used), a.dataEnd(min(a.size, a.filled))-a.end)
	c.buf = ch.mem[ch.used : ch.used+commitHeaderSize : int64(ch.used)+max(limit, size)]
	ch.place(c.seq)
	a.positions = append(a.positions, uint32(a.end/blockSize))
	w.nextSeq++
	w.open = c
	return c, nil
}

func (w *WAL) newCommit(ch *chunk, s *slot) *commit {
	c := &commit{}
	if n := len(w.spare); n > 0 {
		c, w.spare = w.spare[n-1], w.spare[:n-1]
	}
	*c = commit{seq: w.nextSeq, slot: s, pos: s.end, ch: ch, subs: c.subs[:0], after: c.after[:0]}
	return c
}

// sealOpen closes the open commit. This fixes its length and the position of the next one.
func (w *WAL) sealOpen() {
	c := w.open
	size := alignUp(int64(len(c.buf)))
	if step := min(leastStep, w.o.ZeroStep/2); c.slot.end/step != (c.slot.end+size)/step {
		poke(w.kickFill) // to stay ahead of the writer
	}
	c.slot.end += size
	w.placed += size
	c.ch.used += int(size)
	w.open = nil
	w.queue = append(w.queue, c)
}

// wakeCommitter wakes the commit goroutine if it sleeps.
func (w *WAL) wakeCommitter() {
	if w.idle {
		w.idle = false
		poke(w.kick)
	}
}

// startDeferred allows a commit of deferred records to start.
func (w *WAL) startDeferred() {
	if w.open != nil && w.open.defers {
		w.open.defers = false
		w.wakeCommitter()
	}
}

// waitFilled waits until the filler makes progress towards *want = position in slot s. s is nil for a slot that does
// not exist yet.
func (w *WAL) waitFilled(s *slot, want *int64, position int64) error {
	*want = max(*want, position)
	poke(w.kickFill)
	if w.noSpace && (s == nil || s.short) {
		return ErrNoSpace
	}
	w.wait()
	return nil
}

// roll closes the active slot with a Roll commit and activates the next one, which must have room for a commit of size
// bytes.
func (w *WAL) roll(size int64) error {
	if len(w.free) == 0 {
		switch {
		case len(w.retired) > 0: // reusing one needs no disk space
			poke(w.kickFill)
			w.wait()
			return nil
		case w.files >= w.maxSlots():
			return ErrFull
		}
		return w.waitFilled(nil, &w.wantNext, blockSize)
	}
	ready := blockSize + size + rollRoom(3) + blockSize
	if w.o.Reserve > 0 {
		ready = w.o.SlotBytes // recovery recognizes torn commits by zeros, so the whole slot must be zero
	}
	// Any slot that is ready will do. If there is none, wait for the first, which the filler works on.
	i := max(0, slices.IndexFunc(w.free, func(s *slot) bool { return s.filled >= ready }))
	next := w.free[i]
	if next.filled < ready {
		return w.waitFilled(next, &w.wantNext, ready)
	}
	a := w.active()
	payload := rollPayloadSize(len(a.positions) + 1)
	rollSize := alignUp(commitHeaderSize + frameHeaderSize + int64(payload))
	if a.end+rollSize > a.filled {
		return w.waitFilled(a, &w.wantActive, a.end+rollSize)
	}
	c, err := w.openCommit(rollSize)
	if c == nil || err != nil {
		return err
	}
	w.free = slices.Delete(w.free, i, i+1)
	next.enter(a.gen+1, w.nextSeq, c.pos, newSalt())
	r := rollPayload{Slot: uint32(next.number), Salt: next.salt, FirstSeq: next.firstSeq, Index: a.positions}
	c.own(kindRoll, payload, r.encode)
	c.next = next
	w.sealOpen()
	w.slots = append(w.slots, next)
	w.wantActive, w.wantNext = w.wantNext, 0
	poke(w.kickFill)
	w.wakeCommitter()
	return nil
}

// own appends one of the log's own frames, which are not counted as records.
func (c *commit) own(kind byte, size int, fill func([]byte)) {
	at := len(c.buf)
	c.buf = c.buf[:at+frameHeaderSize+size]
	frame := c.buf[at:]
	fill(frame[frameHeaderSize:])
	putFrameHeader(frame, kind, size, crc(frame[frameHeaderSize:]))
	c.sum = crc32.Update(c.sum, castagnoli, frame[:frameHeaderSize])
	c.frames++
}

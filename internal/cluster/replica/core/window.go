package core

// SendWindow records which parts of which partitions are in the unacknowledged frames of one stream. P
// identifies a partition. The caller holds the stream's lock.
type SendWindow[P comparable] struct {
	items []sentItem[P]
	head  int
	next  uint64 // sequence of the last frame begun; the first is 1
}

type sentItem[P comparable] struct {
	seq   uint64
	p     P
	epoch int32 // leader epoch
	end   int64 // offset after the partition's records in the frame
	void  bool  // refused
}

// Current returns the sequence of the last frame begun, which may still be incomplete; 0 before the first.
func (w *SendWindow[P]) Current() uint64 { return w.next }

// Frame begins the next frame and returns its sequence.
func (w *SendWindow[P]) Frame() uint64 {
	w.next++
	return w.next
}

// Sent adds a partition's part to the last frame begun.
func (w *SendWindow[P]) Sent(p P, epoch int32, end int64) {
	if w.head > 1024 && w.head*2 > len(w.items) {
		n := copy(w.items, w.items[w.head:])
		clear(w.items[n:])
		w.items, w.head = w.items[:n], 0
	}
	w.items = append(w.items, sentItem[P]{seq: w.next, p: p, epoch: epoch, end: end})
}

// Acked removes the parts of all frames up to upTo and calls fn for those that were not refused, in order. It
// returns false if upTo was never sent.
func (w *SendWindow[P]) Acked(upTo uint64, fn func(p P, epoch int32, end int64)) bool {
	if upTo > w.next {
		return false
	}
	for w.head < len(w.items) && w.items[w.head].seq <= upTo {
		it := &w.items[w.head]
		if !it.void {
			fn(it.p, it.epoch, it.end)
		}
		*it = sentItem[P]{}
		w.head++
	}
	if w.head == len(w.items) {
		w.items, w.head = w.items[:0], 0
	}
	return true
}

// Refused voids a partition's parts in the frames up to seq: an ack of these frames does not cover them.
func (w *SendWindow[P]) Refused(seq uint64, p P) {
	for i := w.head; i < len(w.items) && w.items[i].seq <= seq; i++ {
		if w.items[i].p == p {
			w.items[i].void = true
		}
	}
}

// AckQueue contains the frames that the receiving end of a stream has accepted and that are not durable yet.
type AckQueue struct {
	frames []ackFrame
	acked  uint64
	last   uint64
}

type ackFrame struct {
	seq uint64
	wal uint64 // WAL commit after which the whole frame is durable
}

// Begin records the start of a frame: refusals from now on include it.
func (q *AckQueue) Begin(seq uint64) { q.last = seq }

// Received adds the last frame begun. It is durable when the WAL's commit wal is.
func (q *AckQueue) Received(wal uint64) {
	seq := q.last
	if n := len(q.frames); n > 0 && q.frames[n-1].wal >= wal { // the same commit, or the frame wrote nothing
		q.frames[n-1].seq = seq
		return
	}
	q.frames = append(q.frames, ackFrame{seq, wal})
}

// Last returns the sequence of the last frame begun.
func (q *AckQueue) Last() uint64 { return q.last }

// Due reports whether a frame is durable with the WAL's commit wal.
func (q *AckQueue) Due(wal uint64) bool { return len(q.frames) > 0 && q.frames[0].wal <= wal }

// Durable removes the frames that are durable with the WAL's commit wal, and returns the newest; false if
// there is none.
func (q *AckQueue) Durable(wal uint64) (upTo uint64, ok bool) {
	n := 0
	for n < len(q.frames) && q.frames[n].wal <= wal {
		q.acked, ok = q.frames[n].seq, true
		n++
	}
	q.frames = q.frames[:copy(q.frames, q.frames[n:])]
	return q.acked, ok
}

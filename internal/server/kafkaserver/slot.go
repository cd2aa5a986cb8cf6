package kafkaserver

import (
	"errors"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/chronik-io/chronik/internal/server/transport"
)

// slotState is the state of a slot.
type slotState uint8

const (
	slotPending slotState = iota
	slotReady             // buf is ready to send; nil: nothing is sent (acks=0)
)

// slot holds the response to one request. Responses are sent in slot order.
type slot struct {
	state slotState
	buf   *buffer
}

// slotQueue is a FIFO of slots, numbered from the connection's first request.
type slotQueue struct {
	ring       []slot // length a power of two
	head, tail uint64 // numbers of the first slot and of the next one to push
}

func (q *slotQueue) len() int { return int(q.tail - q.head) }

func (q *slotQueue) at(n uint64) *slot { return &q.ring[n&uint64(len(q.ring)-1)] }

// push adds a pending slot and returns its number.
func (q *slotQueue) push() uint64 {
	if q.len() == len(q.ring) {
		ring := make([]slot, max(8, 2*len(q.ring)))
		for n := q.head; n != q.tail; n++ {
			ring[n&uint64(len(ring)-1)] = *q.at(n)
		}
		q.ring = ring
	}
	n := q.tail
	*q.at(n) = slot{}
	q.tail++
	return n
}

// responder is the writing half of a connection: the slots and the responses being sent. Any goroutine may complete slots. At most one
// goroutine at a time is the writer (writing is set); only the writer accesses out and sent.
type responder struct {
	nc      transport.Transport
	onFail  func(error)   // notifies the reading half, at least once
	total   *atomic.Int64 // counts the bytes sent; may be nil
	blocked atomic.Int64  // when the current write began to wait for the socket, in Unix nanoseconds; 0: none waits

	mu        lockWithCond // guards slots to dropTimer
	slots     slotQueue
	unsent    int // bytes in ready slots and in out
	writing   bool
	failed    bool        // no more responses will be sent
	dropTimer *time.Timer // set when the connection ends: drops unsent responses when it fires

	out  []*buffer // taken from the slots, being sent
	sent int       // bytes of out[0] already written to the socket

	iovecs [][]byte
	wrote  int // result of writeOnce
}

// errInterrupted is returned by a write that was interrupted to reclaim its buffer. The connection is still usable.
var errInterrupted = errors.New("write interrupted")

func (w *responder) init(nc transport.Transport, onFail func(error)) {
	w.nc, w.onFail = nc, onFail
	w.mu.init()
}

// reserve adds a pending slot. It waits while too many requests are unanswered or too many bytes unsent. It returns false if sending has
// failed.
func (w *responder) reserve(maxSlots, maxBytes int) (uint64, bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for !w.failed && (w.slots.len() >= maxSlots || w.unsent >= maxBytes) {
		w.mu.Wait()
	}
	if w.failed {
		return 0, false
	}
	return w.slots.push(), true
}

// complete fills slot n with its response (nil: none is sent). It then sends the responses that are ready at the head, as far as the socket
// accepts them immediately. It never blocks.
func (w *responder) complete(n uint64, buf *buffer) {
	if w.fill(n, buf) {
		w.flush(false)
	}
}

// completeBlocking is like complete but may wait for the socket. Only the connection's own goroutine may call it.
func (w *responder) completeBlocking(n uint64, buf *buffer) {
	if w.fill(n, buf) {
		w.flush(true)
	}
}

// becomeWriter waits until slot n is at the head and makes the caller the writer, so that it can send the response itself. The caller must then
// call yield or fail. It returns false if sending has failed.
func (w *responder) becomeWriter(n uint64) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for !w.failed && (w.writing || w.slots.head != n) {
		w.mu.Wait()
	}
	if w.failed {
		return false
	}
	w.writing = true
	return true
}

// send writes a and then b, except for their first sent bytes, and waits for the socket. It returns how many of their bytes are sent then.
// If that is not all, the error is not nil and may be errInterrupted. The caller must have called becomeWriter.
func (w *responder) send(a, b []byte, sent int) (int, error) {
	defer func() { clear(w.iovecs[:cap(w.iovecs)]) }()
	for sent < len(a)+len(b) {
		w.iovecs = w.iovecs[:0]
		if sent < len(a) {
			w.iovecs = append(w.iovecs, a[sent:])
		}
		if len(b) > 0 {
			w.iovecs = append(w.iovecs, b[max(sent-len(a), 0):])
		}
		if err := w.writeOnce(true); err != nil && err != syscall.EINTR {
			return sent, err
		} else if err != nil {
			continue
		}
		if w.total != nil {
			w.total.Add(int64(w.wrote))
		}
		sent += w.wrote
	}
	return sent, nil
}

// awaitRoom waits until the socket is writable, without writing.
func (w *responder) awaitRoom() error {
	for {
		w.blocked.Store(time.Now().UnixNano())
		err := w.nc.AwaitRoom()
		w.blocked.Store(0)
		if !errors.Is(err, os.ErrDeadlineExceeded) || !w.resume() {
			return err
		}
	}
}

// yield gives up the writer role taken by becomeWriter: it marks slot n as sent and sends the ready responses behind it.
func (w *responder) yield(n uint64) {
	w.mu.Lock()
	if !w.failed {
		w.slots.at(n).state = slotReady
	}
	w.mu.Unlock()
	w.flush(true)
}

// fill makes slot n ready. It reports whether the caller has become the writer and must call flush.
func (w *responder) fill(n uint64, buf *buffer) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.failed {
		buf.release()
		return false
	}
	s := w.slots.at(n)
	s.state, s.buf = slotReady, buf
	if buf != nil {
		w.unsent += len(buf.b) + responseOverhead
	}
	if w.writing || n != w.slots.head {
		return false
	}
	w.writing = true
	return true
}

// flush sends the ready responses at the head until there are none. The caller has set writing.
func (w *responder) flush(mayWait bool) {
	for w.collectReady() {
		err := w.write(mayWait)
		if err == syscall.EAGAIN {
			go w.flush(true) // still a single writer: writing stays set
			return
		}
		if err != nil {
			w.fail(err)
			return
		}
	}
}

// collectReady moves ready responses into out. It returns false if there are none; the caller is then no longer the writer.
func (w *responder) collectReady() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	for !w.failed && w.slots.len() > 0 && len(w.out) < flushIovecs {
		s := w.slots.at(w.slots.head)
		if s.state != slotReady {
			break
		}
		if s.buf != nil {
			w.out = append(w.out, s.buf)
		}
		*s = slot{}
		w.slots.head++
	}
	if !w.failed && (len(w.out) > 0 || w.nc.Buffered()) {
		return true
	}
	w.writing = false
	w.mu.Broadcast()
	return false
}

// write sends out, in one call if the socket accepts it all. Without mayWait, it returns EAGAIN if the socket is full.
func (w *responder) write(mayWait bool) error {
	for len(w.out) > 0 || w.nc.Buffered() {
		w.iovecs = w.iovecs[:0]
		for i, b := range w.out {
			p := b.b
			if i == 0 {
				p = p[w.sent:]
			}
			w.iovecs = append(w.iovecs, p)
		}
		err := w.writeOnce(mayWait)
		if err == syscall.EINTR || err == errInterrupted {
			continue
		}
		if err != nil {
			return err
		}
		w.advance(w.wrote)
	}
	return nil
}

// writeOnce writes as much of iovecs as the socket accepts in one call, and stores the number of bytes in wrote.
func (w *responder) writeOnce(mayWait bool) (err error) {
	w.wrote, err = w.nc.WriteOnce(w.iovecs, false)
	if err == syscall.EAGAIN && mayWait {
		w.blocked.Store(time.Now().UnixNano())
		w.wrote, err = w.nc.WriteOnce(w.iovecs, true)
		w.blocked.Store(0)
		if errors.Is(err, os.ErrDeadlineExceeded) && w.resume() {
			err = errInterrupted
		}
	}
	return err
}

// interrupt makes a write that is waiting for the socket return errInterrupted.
func (w *responder) interrupt() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.dropTimer == nil {
		_ = w.nc.SetWriteDeadline(time.Unix(1, 0)) // fails only on a closed connection
	}
}

// resume reverts interrupt. It returns false if the connection has ended.
func (w *responder) resume() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.dropTimer == nil && w.nc.SetWriteDeadline(time.Time{}) == nil
}

// end allows pending responses to be sent for up to linger, then drops them and fails writes that wait for the socket.
func (w *responder) end(linger time.Duration) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.dropTimer == nil || linger == 0 {
		_ = w.nc.SetWriteDeadline(time.Now().Add(linger)) // fails only on a closed connection
	}
	if w.dropTimer == nil {
		w.dropTimer = time.AfterFunc(linger, w.drop)
	} else if linger == 0 {
		w.dropTimer.Reset(0)
	}
}

// advance removes n sent bytes from out.
func (w *responder) advance(n int) {
	done := 0
	bytes := 0
	w.sent += n
	if w.total != nil {
		w.total.Add(int64(n))
	}
	for done < len(w.out) && w.sent >= len(w.out[done].b) {
		w.sent -= len(w.out[done].b)
		bytes += len(w.out[done].b) + responseOverhead
		w.out[done].release()
		done++
	}
	if done == 0 {
		return
	}
	rest := copy(w.out, w.out[done:])
	clear(w.out[rest:])
	w.out = w.out[:rest]
	w.mu.Lock()
	w.unsent -= bytes
	w.mu.Broadcast()
	w.mu.Unlock()
}

// fail stops sending permanently and drops the queued responses. The caller must be the writer.
func (w *responder) fail(err error) {
	w.drop()
	for _, b := range w.out {
		b.release()
	}
	w.out = w.out[:0]
	w.mu.Lock()
	w.writing = false
	w.mu.Broadcast()
	w.mu.Unlock()
	w.onFail(err)
}

// drop releases the queued responses and discards all later ones. The responses being written are left to the writer.
func (w *responder) drop() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.failed = true
	for ; w.slots.head != w.slots.tail; w.slots.head++ {
		w.slots.at(w.slots.head).buf.release()
		*w.slots.at(w.slots.head) = slot{}
	}
	w.mu.Broadcast()
}

// drain waits until every slot is answered and sent, or until the linger time given to end has passed.
func (w *responder) drain() {
	w.mu.Lock()
	defer w.mu.Unlock()
	for !w.failed && (w.slots.len() > 0 || w.writing) {
		w.mu.Wait()
	}
	w.dropTimer.Stop()
}

// over reports whether no response will be sent any more.
func (w *responder) over() bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.failed
}

// held returns how many response bytes wait to be sent.
func (w *responder) held() int64 {
	w.mu.Lock()
	defer w.mu.Unlock()
	return int64(w.unsent)
}

// outstanding returns the number of requests whose responses have not been sent.
func (w *responder) outstanding() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.slots.len() + len(w.out)
}

// readyConns are the connections with responses that a commit or a follower's ack has made ready to send.
type readyConns struct {
	mu    sync.Mutex   // guards both
	list  []*responder // each has writing set
	spare []*responder
}

func (r *readyConns) add(w *responder) {
	r.mu.Lock()
	r.list = append(r.list, w)
	r.mu.Unlock()
}

// flush sends the ready responses. It never blocks.
func (r *readyConns) flush() {
	r.mu.Lock()
	list := r.list
	r.list, r.spare = r.spare[:0], nil
	r.mu.Unlock()
	for _, w := range list {
		w.flush(false)
	}
	clear(list)
	r.mu.Lock()
	r.spare = list[:0]
	r.mu.Unlock()
}

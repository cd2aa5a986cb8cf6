package peer

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"sync/atomic"
	"time"
)

// Method identifies a remote method. Methods 1 to 15 share the lane of the heartbeats, ahead of all other calls. Methods 240 to 255 are for
// founding; they are the only ones available if one of the processes has not adopted a genesis.
type Method uint16

// The methods and the starts of their ranges.
const (
	MethodHeartbeat   Method = 1   // a broker to the controller: its session
	MethodSuspect     Method = 2   // among voters: check whether the leader's process is gone
	MethodISR         Method = 3   // a leader of partitions to the controller: changes of ISRs
	MethodAlive       Method = 4   // liveness check
	MethodFollows     Method = 5   // a controller to the voters: confirm that they still follow it
	MethodOther       Method = 16  // and above: behind the heartbeats
	MethodRegister    Method = 16  // a broker to the controller: register an incarnation
	MethodForward     Method = 17  // a client's request, to the controller
	MethodResign      Method = 19  // a broker to the controller: announce its shutdown
	MethodApplied     Method = 18  // the metadata offset that a broker has applied
	MethodCompare     Method = 20  // a leader to a follower: the checksum of a range
	MethodHandOver    Method = 21  // the controller to a leader: hand leadership over to another replica
	MethodUsage       Method = 22  // the controller to a broker: the sizes of its disk and replicas
	MethodMarkers     Method = 23  // a transaction's coordinator to a leader: end it in some partitions
	MethodTransaction Method = 24  // a leader to a transaction's coordinator: verify that the transaction includes the partition
	MethodReach       Method = 25  // the controller to a node: check that a joining process is reachable
	MethodLogEnd      Method = 26  // a broker to the controller: get the end of the metadata log
	MethodSurvey      Method = 27  // a node to all others: what they know for the findings in its metrics
	MethodOffsets     Method = 28  // a coordinator of groups to a leader: the offsets of its partitions
	MethodOrdered     Method = 29  // a client's request with a ticket, to the controller
	MethodBatch       Method = 30  // several clients' changes with a ticket, to the controller
	MethodShareState  Method = 31  // a node to a share coordinator: read or change the state of share partitions
	MethodSearch      Method = 33  // a leader to all transaction coordinators: find the open transactions of a producer
	MethodMirrorState Method = 34  // the controller to a node: the progress of the mirror partitions that it leads
	MethodMirrorStart Method = 35  // the controller to a node: move the log starts of mirror partitions
	MethodMirrorEvent Method = 36  // a leader of mirror partitions to the controller: halts and cut-over offsets
	MethodMirrorProbe Method = 37  // the controller to a node: try every broker of a source
	MethodCopyOffsets Method = 38  // the controller to a coordinator of groups: offsets that a mirror has copied
	MethodCheckpoint  Method = 40  // a node to all others: its disk has a new checkpoint
	MethodHeads       Method = 41  // a leader to the controller: heads and log starts of stored partitions
	MethodBackup      Method = 42  // the controller to a node: its part in a step of a backup
	MethodStoreState  Method = 43  // a node to all others: what they have stored, and what is waiting
	MethodRestore     Method = 44  // the controller to a node: its part in a restore
	MethodClaim       Method = 45  // the controller to a node: compare the logs that it leads with the store
	MethodMend        Method = 48  // a damaged leader to a follower: describe its log, supply a range, or wait to be rebuilt
	MethodFound       Method = 240 // and above, to 255: founding
)

func (m Method) founding() bool { return m >= MethodFound && m <= 255 }

// CallHandler answers a call. ctx ends with the caller's deadline or the connection. The handler owns the payload.
type CallHandler func(ctx context.Context, from *Hello, payload []byte) ([]byte, error)

// CastHandler handles a cast. It runs on the connection's reader, so it must not block. The payload is valid only during the call.
type CastHandler func(from *Hello, payload []byte)

// Handle sets the handler of a method; nil removes it.
func (m *Mesh) Handle(method Method, fn CallHandler) {
	if fn == nil {
		m.methods.Delete(method)
		return
	}
	m.methods.Store(method, fn)
}

// HandleCast sets the handler of a frame type, which must be FrameMetalog or higher.
func (m *Mesh) HandleCast(t FrameType, fn CastHandler) { m.casts.Store(t, fn) }

// Cast queues a frame without waiting for its delivery, and reports whether it was queued. Only ClassControl supports casts. The payload is
// copied.
func (m *Mesh) Cast(node int32, class Class, t FrameType, payload []byte) bool {
	if class != ClassControl || len(payload) > MaxFrame {
		return false
	}
	return m.cast(node, t, append(newFrame(), payload...))
}

// cast queues a frame whose buffer comes from newFrame.
func (m *Mesh) cast(node int32, t FrameType, b []byte) bool {
	c := m.out(node)
	if c == nil || c.founding || t < FrameMetalog {
		freeFrame(b)
		return false
	}
	seal(b, t, 0, 0, 0)
	return c.send(b, nil, t, 0) == nil
}

// out returns this node's own connection to another node, or nil.
func (m *Mesh) out(node int32) *conn {
	if l := m.link(node); l != nil {
		return l.conn.Load()
	}
	return nil
}

const (
	callQueued int32 = iota
	callSent
	callGivenUp
)

// callsMost bounds the pending calls of one connection.
const callsMost = 4096

// call is a request that awaits its response.
type call struct {
	state  atomic.Int32
	answer chan result // bound 1
}

type result struct {
	payload []byte
	err     error
}

// begin marks the request as sent. It returns false if the caller has given up.
func (k *call) begin() bool { return k.state.CompareAndSwap(callQueued, callSent) }

// lost ends the call because its connection has ended.
func (k *call) lost(err error) {
	why := ErrUnknown
	if k.state.CompareAndSwap(callQueued, callGivenUp) {
		why = ErrUnreachable
	}
	k.finish(result{err: fmt.Errorf("%w: connection ended: %w", why, err)})
}

func (k *call) finish(r result) {
	select {
	case k.answer <- r:
	default: // it already has a result
	}
}

// Call runs a method on another node and returns its response. After ErrUnreachable, ErrBusy and ErrNoHandler the method did not run.
// ErrRemote wraps the handler's error. After ErrUnknown, which is also returned when ctx ends first, the method may have run.
func (m *Mesh) Call(ctx context.Context, node int32, method Method, payload []byte) ([]byte, error) {
	out, err := m.call(ctx, node, method, payload)
	if err != nil {
		return nil, fmt.Errorf("call method %d of node %d: %w", method, node, err)
	}
	return out, nil
}

func (m *Mesh) call(ctx context.Context, node int32, method Method, payload []byte) ([]byte, error) {
	if err := ctx.Err(); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnreachable, err)
	}
	c := m.out(node)
	switch {
	case c == nil:
		return nil, ErrUnreachable
	case c.founding && !method.founding():
		return nil, fmt.Errorf("%w: one of the nodes has not joined a cluster", ErrNoHandler)
	case len(payload) > MaxFrame-4:
		return nil, fmt.Errorf("%w: %d bytes", ErrMalformed, len(payload))
	}
	b := binary.BigEndian.AppendUint32(newFrame(), remainingMs(ctx))
	b = append(b, payload...)
	k := &call{answer: make(chan result, 1)}
	id := m.calls.Add(1)
	c.mu.Lock()
	full, gone := len(c.calls) >= callsMost, c.calls == nil
	if !full && !gone {
		c.calls[id] = k
	}
	c.mu.Unlock()
	if full || gone {
		freeFrame(b)
		if gone {
			return nil, ErrUnreachable
		}
		return nil, ErrBusy
	}
	defer func() {
		c.mu.Lock()
		delete(c.calls, id)
		c.mu.Unlock()
	}()
	seal(b, frameRequest, 0, method, id)
	if err := c.send(b, k, frameRequest, method); err != nil {
		return nil, err
	}
	select {
	case r := <-k.answer:
		return r.payload, r.err
	case <-ctx.Done():
		if k.state.CompareAndSwap(callQueued, callGivenUp) {
			return nil, fmt.Errorf("%w: %w", ErrUnreachable, ctx.Err())
		}
		return nil, fmt.Errorf("%w: %w", ErrUnknown, ctx.Err())
	}
}

// remainingMs returns the time until the context's deadline in milliseconds, 0 for no deadline.
func remainingMs(ctx context.Context) uint32 {
	end, ok := ctx.Deadline()
	if !ok {
		return 0
	}
	return uint32(min(max(time.Until(end).Milliseconds(), 1), math.MaxInt32))
}

// request runs the handler of a call on its own goroutine.
func (c *conn) request(ctx context.Context, h header, payload []byte) {
	fn, ok := c.m.methods.Load(h.method)
	if !ok || c.founding && !h.method.founding() || len(payload) < 4 {
		c.respond(h, flagNoHandler, nil)
		return
	}
	slots := c.slots[laneOf(frameRequest, h.method)]
	select {
	case slots <- struct{}{}:
	default:
		c.respond(h, flagBusy, nil)
		return
	}
	timeoutMs := binary.BigEndian.Uint32(payload)
	own := append([]byte(nil), payload[4:]...)
	c.handlers.Go(func() {
		defer func() { <-slots }()
		ending := ctx
		ctx, cancel := ctx, context.CancelFunc(func() {})
		if timeoutMs > 0 {
			ctx, cancel = context.WithTimeout(ctx, time.Duration(timeoutMs)*time.Millisecond)
		}
		defer cancel()
		out, err := fn.(CallHandler)(ctx, &c.peer, own)
		switch {
		case err != nil && ending.Err() != nil: // interrupted by the end of the connection, which reports ErrUnknown to the caller
		case err != nil:
			c.respond(h, flagError, []byte(err.Error()))
		case len(out) > MaxFrame:
			c.respond(h, flagError, []byte("response too large"))
		default:
			c.respond(h, 0, out)
		}
	})
}

func (c *conn) respond(h header, flags uint8, payload []byte) {
	b := append(newFrame(), payload...)
	seal(b, frameResponse, flags, h.method, h.id)
	if err := c.send(b, nil, frameResponse, h.method); errors.Is(err, ErrBusy) {
		c.close(fmt.Errorf("%w: the client does not read its responses", ErrBusy))
	}
}

// response passes a response to its pending call, if there still is one.
func (c *conn) response(h header, payload []byte) {
	c.mu.Lock()
	k := c.calls[h.id]
	c.mu.Unlock()
	if k == nil {
		return
	}
	switch h.flags {
	case 0:
		k.finish(result{payload: append([]byte(nil), payload...)})
	case flagNoHandler:
		k.finish(result{err: ErrNoHandler})
	case flagBusy:
		k.finish(result{err: ErrBusy})
	default:
		k.finish(result{err: fmt.Errorf("%w: %s", ErrRemote, payload)})
	}
}

package peer

import "sync"

// The lanes of a control connection, in descending priority.
const (
	laneMetalog = iota
	laneHeartbeat
	laneRest
	lanes
)

// Bounds of one lane. A single frame may exceed laneBytes, because an image of the metadata must fit.
const (
	laneFrames = 4096
	laneBytes  = 32 << 20
	// writeBytes bounds one write, so that an urgent frame waits for at most this many bytes or one frame.
	writeBytes = 256 << 10
)

func laneOf(t FrameType, method Method) int {
	switch {
	case t < FrameMetalog && (t == framePing || t == framePong || method > 0 && method < MethodOther):
		return laneHeartbeat
	case t < FrameMetalog:
		return laneRest
	case t < FrameHeartbeat:
		return laneMetalog
	case t < FrameOther:
		return laneHeartbeat
	}
	return laneRest
}

// queue holds the frames that one connection has yet to write. mu guards all fields except wake.
type queue struct {
	mu     sync.Mutex
	lanes  [lanes][]outgoing
	bytes  [lanes]int
	closed bool
	wake   chan struct{} // bound 1
}

func newQueue() *queue { return &queue{wake: make(chan struct{}, 1)} }

// put adds a frame. It returns ErrBusy if the lane is full and ErrUnreachable after close. On success the queue owns the frame's buffer.
func (q *queue) put(lane int, o outgoing) error {
	q.mu.Lock()
	switch {
	case q.closed:
		q.mu.Unlock()
		return ErrUnreachable
	case len(q.lanes[lane]) > 0 && (len(q.lanes[lane]) >= laneFrames || q.bytes[lane]+len(o.b) > laneBytes):
		q.mu.Unlock()
		return ErrBusy
	}
	q.lanes[lane] = append(q.lanes[lane], o)
	q.bytes[lane] += len(o.b)
	q.mu.Unlock()
	select {
	case q.wake <- struct{}{}:
	default:
	}
	return nil
}

// take appends the frames of the next write to into, in descending priority of their lanes.
func (q *queue) take(into []outgoing) []outgoing {
	q.mu.Lock()
	defer q.mu.Unlock()
	size := 0
	for lane := range q.lanes {
		n := 0
		for _, o := range q.lanes[lane] {
			if size > 0 && size+len(o.b) > writeBytes {
				break
			}
			into = append(into, o)
			size += len(o.b)
			q.bytes[lane] -= len(o.b)
			n++
		}
		rest := copy(q.lanes[lane], q.lanes[lane][n:])
		clear(q.lanes[lane][rest:])
		q.lanes[lane] = q.lanes[lane][:rest]
		if rest > 0 {
			break // the write is full, so lower lanes wait
		}
	}
	return into
}

// close drops the queued frames and rejects new ones.
func (q *queue) close() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.closed = true
	for lane := range q.lanes {
		for _, o := range q.lanes[lane] {
			freeFrame(o.b)
		}
		q.lanes[lane], q.bytes[lane] = nil, 0
	}
}

// depth returns the number of queued frames and bytes.
func (q *queue) depth() (frames, bytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	for lane := range q.lanes {
		frames += len(q.lanes[lane])
		bytes += q.bytes[lane]
	}
	return frames, bytes
}

package replica

import (
	"context"
	"encoding/binary"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/cluster/replica/flow"
	"github.com/chronik-io/chronik/internal/pause"
)

// This file writes pushes to a live stream.

// lightEvery is the interval of the frames that report light writers. They are remembered for longer.
const lightEvery = 500 * time.Millisecond

// pusher is the state of the goroutine that writes to a live stream.
type pusher struct {
	s      *sender
	stream peer.Stream
	x      *session

	frame   []byte // being built; empty if none is begun
	room    int64  // what the stream may take, as of the beginning of that frame
	backlog flow.Backlog[*link]
	lightAt time.Time // when light writers were last reported
}

// push writes pushes until the stream ends.
func (s *sender) push(ctx context.Context, stream peer.Stream, x *session) error {
	ping := pause.NewTicker(pingEvery)
	defer ping.Stop()
	marks := time.NewTimer(time.Hour)
	defer marks.Stop()
	waiting := false // the marks timer is running
	var links []*link
	p := &pusher{s: s, stream: stream, x: x, frame: make([]byte, 0, frameBytes+turnBytes)}
	for {
		links = s.takeDirty(links[:0])
		if len(links) == 0 && !p.canContinue() {
			if err := stream.Flush(); err != nil {
				return err
			}
			if !waiting && s.hasMarks() {
				waiting = true
				marks.Reset(markDelay)
			}
			select {
			case <-ctx.Done():
				return nil
			case <-s.wake:
				continue
			case <-marks.C:
				waiting = false
				links = s.takeMarks(links[:0])
			case <-ping.C:
				if err := stream.WriteFrame(framePing, nil); err != nil {
					return err
				}
				continue
			}
		}
		if err := p.round(links); err != nil {
			return err
		}
	}
}

func (s *sender) takeDirty(into []*link) []*link {
	s.mu.Lock()
	defer s.mu.Unlock()
	into = append(into, s.dirty...)
	clear(s.dirty)
	s.dirty = s.dirty[:0]
	return into
}

func (s *sender) hasMarks() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.marks) > 0
}

// takeMarks returns the links with a new high watermark, except for those that are going to be pushed anyway.
func (s *sender) takeMarks(into []*link) []*link {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, l := range s.marks {
		l.marked.Store(false)
		if s.class == peer.ClassLive && l.lane.Load() == s && l.queued.CompareAndSwap(false, true) {
			into = append(into, l)
		}
	}
	clear(s.marks)
	s.marks = s.marks[:0]
	return into
}

// canContinue reports whether something waits for room on the stream, and there is room. Otherwise the
// next ack wakes the sender if something waits.
func (p *pusher) canContinue() bool {
	waits := p.backlog.Len() > 0 || p.x.pieces.running()
	return waits && p.s.liveRoom(p.x, true) > 0
}

// round pushes the links that have news, in as few frames as possible. While the stream is full, only
// those with little to send pass, and the others join the backlog. It then sends one frame of the backlog
// and one piece of a large batch, so that new records wait for no more than that.
func (p *pusher) round(links []*link) error {
	if err := p.reportLight(); err != nil {
		return err
	}
	p.room = p.s.liveRoom(p.x, false)
	pieceIsDue := p.hasRoom() // decided first, because a busy backlog would leave no room for it
	for _, l := range links {
		if p.backlog.Len() > 0 || !p.hasRoom() {
			if n := l.r.unsent(l); n > flow.SmallBacklog {
				p.backlog.Add(l, n)
				continue
			}
		}
		p.add(l)
		if len(p.frame) >= frameBytes {
			if err := p.write(); err != nil {
				return err
			}
		}
	}
	for p.backlog.Len() > 0 && p.hasRoom() && len(p.frame) < frameBytes {
		p.add(p.backlog.Next())
	}
	if err := p.write(); err != nil {
		return err
	}
	if p.x.pieces.running() && pieceIsDue {
		return p.writePiece()
	}
	return nil
}

func (p *pusher) hasRoom() bool { return int64(len(p.frame)) < p.room }

// add gives a link one turn in the current frame.
func (p *pusher) add(l *link) {
	if len(p.frame) == 0 {
		p.frame = binary.BigEndian.AppendUint64(p.frame, p.s.frame(p.x))
	}
	if p.x.pieces.parks(l) {
		return
	}
	l.queued.Store(false) // before reading the log: later appends mark it again
	more := false
	p.frame, more = l.r.appendPush(p.frame, l, p.s, p.x, turnBytes)
	if more {
		l.mark()
	}
}

// write sends the current frame, unless it is empty.
func (p *pusher) write() error {
	frame := p.frame
	p.frame = frame[:0]
	if cap(frame) > 4*frameBytes {
		p.frame = make([]byte, 0, frameBytes+turnBytes)
	}
	if len(frame) <= 8 {
		return nil
	}
	p.room -= int64(len(frame))
	p.s.sentLive(p.x, len(frame), nil)
	return p.stream.WriteFrame(framePush, frame)
}

// reportLight tells the follower's node that light writers depend on its disk. That node passes it on to
// its other leaders, whose heavy writers fill the same disk.
func (p *pusher) reportLight() error {
	if !p.x.extended || !p.s.light.Load() || time.Since(p.lightAt) < lightEvery {
		return nil
	}
	p.s.light.Store(false)
	p.lightAt = time.Now()
	return p.stream.WriteFrame(frameLight, nil)
}

// noteLight records that a light writer has appended to a partition on this stream.
func (s *sender) noteLight() {
	if !s.light.Load() {
		s.light.Store(true)
	}
}

// unsent returns the approximate size of what has not been pushed to a follower yet.
func (r *Replica) unsent(l *link) int64 {
	r.mu.Lock()
	from, _, ok := r.nextOf(r.leading, l)
	r.mu.Unlock()
	if !ok {
		return 0
	}
	return r.log.SizeFrom(from, behindBytes)
}

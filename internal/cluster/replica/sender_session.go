package replica

import (
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/cluster/replica/flow"
)

// session is one stream to one incarnation of the follower's node. sender.mu guards all fields unless noted
// otherwise.
type session struct {
	brokerEpoch int64 // constant
	credits     bool  // constant: the follower's process grants credits
	extended    bool  // constant: a live stream to a process that knows pieces and reports of light writers
	window      core.SendWindow[*Replica]
	flight      flight     // only on catch-up streams
	delay       core.Delay // of the acks of frames with records; only on live streams
	acked       uint64     // the last frame that was acknowledged
	granted     int64      // bytes that may be sent, counted from the beginning of the stream
	pushed      int64      // bytes sent
	live        liveFlight // only on live streams

	local intake // this node's credits for a catch-up stream; guarded by Set.copies

	// Owned by the goroutine that writes to the stream.
	released int64  // acknowledged bytes that were reported to local
	demand   demand // reported last
	part     int    // the largest part of a copy
	pieces   pieceSender
}

// liveFlight contains the frames of a live stream that are not acknowledged. sender.mu guards it.
type liveFlight struct {
	window  flow.Window
	frames  []liveFrame // bound: the window, and the frames of partitions with little to send
	records bool        // the frame that is being built has records
	awaited bool        // the sender waits for room
}

type liveFrame struct {
	seq     uint64
	entry   flow.Entry
	records bool
	pieceOf *Replica // nil for a push
}

// acknowledge removes the frames up to a sequence. It returns the partition of the last piece among them, or nil.
func (f *liveFlight) acknowledge(upTo uint64, now time.Duration) (pieceOf *Replica) {
	n := 0
	for ; n < len(f.frames) && f.frames[n].seq <= upTo; n++ {
		frame := &f.frames[n]
		f.window.Complete(frame.entry, now)
		if frame.records { // the others need no sync
			f.window.MeasureLatency(frame.entry, now)
		}
		if frame.pieceOf != nil {
			pieceOf = frame.pieceOf
		}
	}
	f.frames = slices.Delete(f.frames, 0, n)
	return pieceOf
}

// sentLive adds the frame that is about to be sent on a live stream to those in flight.
func (s *sender) sentLive(x *session, n int, pieceOf *Replica) {
	now := s.set.admission.now()
	s.mu.Lock()
	defer s.mu.Unlock()
	f := &x.live
	entry := f.window.Add(int64(n), now)
	f.frames = append(f.frames, liveFrame{seq: x.window.Current(), entry: entry, records: f.records, pieceOf: pieceOf})
	f.records = false
}

// liveRoom returns how many more bytes may be sent on a live stream. With await, the next ack wakes the sender.
func (s *sender) liveRoom(x *session, await bool) int64 {
	shared := s.set.admission.shared(&s.queue)
	s.mu.Lock()
	defer s.mu.Unlock()
	x.live.awaited = await
	return flow.StreamRoom(&x.live.window, shared)
}

// flight contains the sizes of the frames that are not acknowledged.
type flight struct {
	frames []sentBytes
	bytes  int
}

type sentBytes struct {
	seq uint64
	n   int
}

func (f *flight) add(seq uint64, n int) {
	f.frames = append(f.frames, sentBytes{seq, n})
	f.bytes += n
}

// acknowledge removes the frames up to a sequence and returns their size.
func (f *flight) acknowledge(upTo uint64) int {
	before, n := f.bytes, 0
	for n < len(f.frames) && f.frames[n].seq <= upTo {
		f.bytes -= f.frames[n].n
		n++
	}
	f.frames = f.frames[:copy(f.frames, f.frames[n:])]
	return before - f.bytes
}

// frame begins the next frame and returns its sequence. A frame that stays empty is never sent, and its
// sequence is not reused.
func (s *sender) frame(x *session) uint64 {
	s.mu.Lock()
	defer s.mu.Unlock()
	return x.window.Frame()
}

// markInFlight adds the frame that is about to be sent to those in flight.
func (s *sender) markInFlight(x *session, n int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	x.flight.add(x.window.Current(), n)
	x.pushed += int64(n)
}

// credited raises the send limit of a catch-up stream.
func (s *sender) credited(x *session, granted int64) {
	s.mu.Lock()
	x.granted = max(x.granted, granted)
	s.mu.Unlock()
	poke(s.wake)
}

// unacked reports whether a frame that was sent on the session is not acknowledged yet.
func (s *sender) unacked(x *session, seq uint64) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return x != nil && s.session == x && seq > x.acked
}

// sent records a part of the frame that is being built, and returns the frame's sequence. records is whether the part has any.
func (s *sender) sent(x *session, r *Replica, epoch int32, end int64, records bool) uint64 {
	s.mu.Lock()
	x.window.Sent(r, epoch, end)
	seq := x.window.Current()
	x.live.records = x.live.records || records
	measures := records && s.class == peer.ClassLive && !x.delay.Running()
	if measures {
		x.delay.Begin(seq, s.set.nowMs())
	}
	s.mu.Unlock()
	if measures {
		s.set.measureCommit()
	}
	return seq
}

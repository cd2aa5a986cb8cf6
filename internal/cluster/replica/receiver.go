package replica

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"sync"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// receiver is this node's end of a stream on which another node pushes the partitions that it leads.
type receiver struct {
	set    *Set
	stream peer.Stream
	node   int32
	wake   chan struct{} // capacity 1
	intake *intake       // of a catch-up stream, else nil; guarded by Set.copies

	// Owned by the goroutine that reads the stream.
	pieces     []byte    // of a large batch, for the push that follows them
	arrivingAt time.Time // when the current frame began to arrive or was last reported; zero before its first bytes

	mu       sync.Mutex // guards the rest; after Replica.mu in the lock order
	queue    core.AckQueue
	flight   flight // only on a catch-up stream
	pinged   bool
	arriving bool // a frame is arriving slowly, and the leader has to hear of it
	refusals []refusalOf
	readies  []*Replica
	reached  []reachedOf
	paused   spacePause
}

type refusalOf struct {
	seq uint64
	id  partition.ID
	r   core.Refusal
}

// aliveEvery is how often the last ack is repeated on a catch-up stream. A large part may take longer than the
// leader waits for an answer.
const aliveEvery = time.Second

// receivingEvery is how often a follower reports that a frame is still arriving.
const receivingEvery = 100 * time.Millisecond

// Serve handles the pushes of another node on a live stream until it ends. It is a peer.StreamHandler.
func (s *Set) Serve(ctx context.Context, stream peer.Stream) { s.serve(ctx, stream, nil) }

// ServeCatchUp is Serve for a catch-up stream.
func (s *Set) ServeCatchUp(ctx context.Context, stream peer.Stream) { s.serve(ctx, stream, &intake{}) }

func (s *Set) serve(ctx context.Context, stream peer.Stream, x *intake) {
	v := &receiver{set: s, stream: stream, node: stream.Peer().Member.NodeID, wake: make(chan struct{}, 1), intake: x}
	if x != nil {
		s.copies.add(x, v.wake)
		defer s.copies.remove(x)
		poke(v.wake) // for the first credit
	}
	stream.OnRead(v.bytesArrived)
	s.addReceiver(v)
	defer s.removeReceiver(v)
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	stop := context.AfterFunc(ctx, func() { _ = stream.Close() })
	defer stop()
	done := make(chan struct{})
	go func() {
		defer close(done)
		if err := v.answer(ctx); err != nil {
			cancel()
		}
	}()
	var err error
	if x == nil {
		err = v.read(ctx)
	} else {
		err = v.readAhead(ctx)
	}
	cancel()
	<-done
	s.log.Debug("replication stream from another node ended", "node", v.node, "error", err)
	if errors.Is(err, ErrDiverged) {
		s.o.Fatal(err)
	}
}

// read handles the frames of the stream until it ends.
func (v *receiver) read(ctx context.Context) error {
	var buf []byte
	for {
		t, payload, err := v.next(buf)
		if err != nil {
			return err
		}
		if err := v.handle(ctx, t, payload); err != nil {
			return err
		}
		if buf = payload; cap(buf) > 4*frameBytes {
			buf = nil
		}
	}
}

// next reads a frame into buf, which may be reallocated.
func (v *receiver) next(buf []byte) (peer.FrameType, []byte, error) {
	if err := v.stream.SetDeadline(time.Now().Add(streamSilence)); err != nil {
		return 0, nil, err
	}
	v.arrivingAt = time.Time{}
	return v.stream.ReadFrame(buf[:0])
}

// bytesArrived is called whenever a part of a frame has been read. While that continues, the link is
// alive, however long the frame takes. The leader cannot ask, because its pings queue behind the frame.
func (v *receiver) bytesArrived() {
	now := time.Now()
	if v.arrivingAt.IsZero() {
		v.arrivingAt = now
	}
	if now.Sub(v.arrivingAt) < receivingEvery {
		return
	}
	v.arrivingAt = now
	_ = v.stream.SetDeadline(now.Add(streamSilence)) // fails only on a closed stream, and so does the next read
	v.mu.Lock()
	v.arriving = true
	v.mu.Unlock()
	poke(v.wake)
}

func (v *receiver) handle(ctx context.Context, t peer.FrameType, payload []byte) error {
	switch t {
	case framePush:
		return v.take(ctx, payload)
	case framePiece:
		if v.intake == nil {
			return v.takePiece(payload)
		}
	case frameLight:
		v.set.admission.share(&v.set.admission.disk)
		return nil
	case framePing:
		v.mu.Lock()
		v.pinged = true
		v.mu.Unlock()
		poke(v.wake)
		return nil
	case frameDemand:
		d, err := readDemand(payload)
		if err != nil {
			return err
		}
		if v.intake != nil {
			v.set.copies.report(v.intake, d, time.Now())
			return nil
		}
	}
	return fmt.Errorf("frame of type %d: %w", t, errFrame)
}

// take handles a push frame, part by part.
func (v *receiver) take(ctx context.Context, b []byte) error {
	if len(b) < 8 {
		return fmt.Errorf("read push of %d bytes: %w", len(b), errFrame)
	}
	size := len(b)
	seq, b := binary.BigEndian.Uint64(b), b[8:]
	if err := v.beginFrame(seq); err != nil {
		return err
	}
	nowMs := v.set.o.Now().UnixMilli()
	peer := v.stream.Peer()
	records := false // else the frame only has high watermarks
	for len(b) > 0 {
		id, p, batches, rest, err := nextPart(b)
		if err != nil {
			return err
		}
		if hasPieces(b) {
			if len(batches) > 0 || len(v.pieces) == 0 {
				return fmt.Errorf("push of %s refers to pieces that were not sent: %w", id, errFrame)
			}
			batches, v.pieces = v.pieces, nil
		}
		b, records = rest, records || len(batches) > 0 && !v.set.mirrors(id, &p)
		p.Leader, p.LeaderNonce = peer.Member.NodeID, peer.Nonce
		refusal, err := v.set.receive(ctx, id, &p, batches, nowMs)
		full := errors.Is(err, partition.ErrNoSpace)
		if (full || err == nil && refusal != nil && !refusal.NotReady) && v.pause(seq, id, len(batches), full) {
			continue
		}
		if err != nil {
			return fmt.Errorf("partition %s: %w", id, err)
		}
		if refusal != nil {
			v.refuse(seq, id, *refusal)
			if r := v.set.Get(id.Topic, id.Partition); refusal.NotReady && r != nil {
				v.offer(r) // it may have sent its readiness before the refusal was queued: the leader would wait forever
			}
		}
	}
	v.endFrame(size)
	if v.intake == nil && records {
		v.set.copies.appended(v.set.o.Store)
	}
	v.set.wakes.flush()
	return nil
}

// beginFrame checks and records the sequence of a push or a piece.
func (v *receiver) beginFrame(seq uint64) error {
	v.mu.Lock()
	defer v.mu.Unlock()
	if seq <= v.queue.Last() {
		return fmt.Errorf("frame %d after %d: %w", seq, v.queue.Last(), errFrame)
	}
	v.queue.Begin(seq)
	return nil
}

// endFrame has the frame acknowledged when all that this node has appended so far is durable.
func (v *receiver) endFrame(size int) {
	v.mu.Lock()
	v.queue.Received(v.set.o.Store.LastSeq())
	if v.intake != nil {
		v.flight.add(v.queue.Last(), size)
	}
	v.mu.Unlock()
	v.wakeIfDue()
}

// wakeIfDue wakes the goroutine that answers if there is a refusal to send, or a durable frame to acknowledge. It is called
// after each frame and after each commit of the WAL, so whichever comes last finds the frame durable.
func (v *receiver) wakeIfDue() {
	v.mu.Lock()
	due := len(v.refusals) > 0 || v.queue.Due(v.set.o.Store.DurableSeq())
	v.mu.Unlock()
	if due {
		poke(v.wake)
	}
}

// receive passes a part to its replica.
func (s *Set) receive(ctx context.Context, id partition.ID, p *core.Push, batches []byte, nowMs int64) (*core.Refusal, error) {
	r := s.Get(id.Topic, id.Partition)
	if r == nil || r.log == nil || !s.serving() {
		return &core.Refusal{NotReady: true}, nil
	}
	return r.receive(ctx, p, batches, nowMs)
}

func (v *receiver) refuse(seq uint64, id partition.ID, r core.Refusal) {
	v.mu.Lock()
	v.refusals = append(v.refusals, refusalOf{seq, id, r})
	v.mu.Unlock()
}

// void refuses everything that was received of a partition and not acknowledged, because its leader epoch has
// ended (R2).
func (v *receiver) void(id partition.ID) {
	v.mu.Lock()
	if v.queue.Last() > 0 {
		v.refusals = append(v.refusals, refusalOf{v.queue.Last(), id, core.Refusal{NotReady: true}})
	}
	v.mu.Unlock()
	poke(v.wake)
}

// offer queues a report that a replica is ready for pushes, if the node at the other end leads it.
func (v *receiver) offer(r *Replica) {
	if _, _, ok := v.readiness(r); !ok {
		return
	}
	v.mu.Lock()
	v.readies = append(v.readies, r)
	v.mu.Unlock()
	poke(v.wake)
}

func (v *receiver) readiness(r *Replica) (epoch int32, ref core.Refusal, ok bool) {
	if r.log == nil || !v.set.serving() {
		return 0, ref, false
	}
	peer := v.stream.Peer()
	return r.readiness(peer.Member.NodeID, peer.Nonce)
}

// answer writes refusals, then the ack that they must precede, then readiness. The state of the log is read
// last: an end from before the ack would look like a loss of acknowledged records (R8).
func (v *receiver) answer(ctx context.Context) error {
	var refusals []refusalOf
	var readies []*Replica
	var reached []reachedOf
	var buf, ack []byte
	acked, credited := uint64(0), int64(0)
	var alive <-chan struct{}
	var lightAt time.Time
	if v.intake != nil {
		t := pause.NewTicker(aliveEvery)
		defer t.Stop()
		alive = t.C
	}
	if v.stream.Peer().MetadataMax >= metadata.EffectiveSettingsVersion {
		if err := v.stream.WriteFrame(frameRate, binary.BigEndian.AppendUint64(nil, uint64(v.set.fileRate))); err != nil {
			return err
		}
		poke(v.wake) // to flush it
	}
	for {
		repeat := false
		select {
		case <-ctx.Done():
			return nil
		case <-v.wake:
		case <-alive:
			repeat = true
		}
		v.mu.Lock()
		upTo, ok := v.queue.Durable(v.set.o.Store.DurableSeq())
		arriving := v.arriving
		ok = ok || v.pinged || repeat || arriving // to an earlier release, the repeated ack is the sign of life
		acked = max(acked, upTo)
		ackedBytes := v.flight.acknowledge(acked)
		refusals, v.refusals = v.refusals, refusals[:0]
		readies, v.readies = v.readies, readies[:0]
		reached, v.reached = v.reached, reached[:0]
		v.pinged, v.arriving = false, false
		v.mu.Unlock()
		for i := range refusals {
			buf = refuseFrame(buf, refusals[i].seq, refusals[i].id, &refusals[i].r)
			if err := v.stream.WriteFrame(frameRefuse, buf); err != nil {
				return err
			}
		}
		if ok {
			ack = binary.BigEndian.AppendUint64(ack[:0], acked)
			if err := v.stream.WriteFrame(frameAck, ack); err != nil {
				return err
			}
		}
		if v.intake != nil && knowsCredits(v.stream.Peer()) {
			if granted := v.set.copies.release(v.intake, ackedBytes); granted > credited {
				credited = granted
				if err := v.stream.WriteFrame(frameCredit, binary.BigEndian.AppendUint64(ack[:0], uint64(granted))); err != nil {
					return err
				}
			}
		}
		for _, r := range readies {
			epoch, ref, ok := v.readiness(r)
			if !ok {
				continue // readiness for the next view is queued separately
			}
			buf = readyFrame(buf, epoch, r.id, &ref)
			if err := v.stream.WriteFrame(frameReady, buf); err != nil {
				return err
			}
		}
		for i := range reached {
			buf = reachedFrame(buf, &reached[i])
			if err := v.stream.WriteFrame(frameReached, buf); err != nil {
				return err
			}
		}
		if err := v.reportFlow(arriving, &lightAt); err != nil {
			return err
		}
		if err := v.stream.Flush(); err != nil {
			return err
		}
	}
}

// reportFlow writes what the leader's admission needs to know: that a frame is arriving, and that light
// writers depend on this node's disk. lightAt is when the latter was last reported.
func (v *receiver) reportFlow(arriving bool, lightAt *time.Time) error {
	if v.intake != nil || !knowsFlow(v.stream.Peer()) {
		return nil
	}
	if arriving {
		if err := v.stream.WriteFrame(frameReceiving, nil); err != nil {
			return err
		}
	}
	if time.Since(*lightAt) >= lightEvery && v.set.admission.diskSharedRecently() {
		*lightAt = time.Now()
		return v.stream.WriteFrame(frameLight, nil)
	}
	return nil
}

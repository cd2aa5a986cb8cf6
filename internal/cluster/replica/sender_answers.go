package replica

import (
	"encoding/binary"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// This file handles a follower's answers on a stream.

type ackedPart struct {
	r     *Replica
	epoch int32
	end   int64
}

// readAnswers reads acks, refusals and readiness from the stream.
func (s *sender) readAnswers(stream peer.Stream, x *session) error {
	var buf []byte
	var parts []ackedPart
	for {
		if err := stream.SetDeadline(time.Now().Add(answerSilence)); err != nil {
			return err
		}
		t, payload, err := stream.ReadFrame(buf[:0])
		if err != nil {
			return err
		}
		buf = payload
		nowMs := s.set.nowMs()
		s.heardMs.Store(nowMs)
		switch t {
		case frameAck:
			if len(payload) != 8 {
				return fmt.Errorf("read ack of %d bytes: %w", len(payload), errFrame)
			}
			if parts, err = s.acked(x, binary.BigEndian.Uint64(payload), parts[:0], nowMs); err != nil {
				return err
			}
		case frameRefuse:
			seq, id, r, err := readRefuse(payload)
			if err != nil {
				return err
			}
			s.refused(x, seq, id, r, nowMs)
		case frameReady:
			epoch, id, r, err := readReady(payload)
			if err != nil {
				return err
			}
			s.ready(x, epoch, id, r, nowMs)
		case frameReached:
			reached, err := readReached(payload)
			if err != nil {
				return err
			}
			s.reached(reached)
		case frameCredit:
			if len(payload) != 8 {
				return fmt.Errorf("read credit of %d bytes: %w", len(payload), errFrame)
			}
			s.credited(x, int64(binary.BigEndian.Uint64(payload)))
		case frameRate:
			if len(payload) != 8 {
				return fmt.Errorf("read rate of %d bytes: %w", len(payload), errFrame)
			}
			s.fileRate.Store(int64(binary.BigEndian.Uint64(payload) & unlimited))
		case frameReceiving:
			s.set.admission.progress(&s.queue)
		case frameLight:
			s.set.admission.share(&s.queue)
		default:
			return fmt.Errorf("frame of type %d: %w", t, errFrame)
		}
	}
}

// acked records that all frames up to upTo are durable at the follower.
func (s *sender) acked(x *session, upTo uint64, parts []ackedPart, nowMs int64) ([]ackedPart, error) {
	s.mu.Lock()
	ok := x.window.Acked(upTo, func(r *Replica, epoch int32, end int64) {
		if n := len(parts); n > 0 && parts[n-1].r == r && parts[n-1].epoch == epoch {
			parts[n-1].end = end // cumulative
			return
		}
		parts = append(parts, ackedPart{r, epoch, end})
	})
	x.flight.acknowledge(upTo)
	x.delay.Done(upTo, nowMs)
	advanced := upTo > x.acked
	x.acked = max(x.acked, upTo)
	pieceOf := x.live.acknowledge(upTo, s.set.admission.now())
	awaited := x.live.awaited
	s.mu.Unlock()
	if s.class == peer.ClassCatchUp || awaited {
		poke(s.wake)
	}
	if !ok {
		return parts, fmt.Errorf("ack of frame %d, which was not sent: %w", upTo, errFrame)
	}
	if advanced {
		s.set.admission.progress(&s.queue)
	}
	if pieceOf != nil {
		pieceOf.receivedPiece(s.node, x, nowMs)
	}
	for _, p := range parts {
		p.r.followerAcked(s.node, x, upTo, p.epoch, p.end, nowMs)
	}
	if len(parts) > 0 {
		s.set.committed()
	}
	clear(parts)
	return parts, nil
}

func (s *sender) refused(x *session, seq uint64, id partition.ID, r core.Refusal, nowMs int64) {
	p := s.set.Get(id.Topic, id.Partition)
	if p == nil {
		return
	}
	s.mu.Lock()
	x.window.Refused(seq, p) // even if the follower has moved to the other stream: the ack of the frame arrives on this one
	s.mu.Unlock()
	p.answered(s, x, func(c *core.Leader, current uint64) { c.Refused(s.node, x.brokerEpoch, seq, r, current, nowMs) })
}

func (s *sender) ready(x *session, epoch int32, id partition.ID, r core.Refusal, nowMs int64) {
	p := s.set.Get(id.Topic, id.Partition)
	if p == nil {
		return
	}
	p.answered(s, x, func(c *core.Leader, current uint64) { c.Ready(s.node, x.brokerEpoch, epoch, r, current, nowMs) })
}

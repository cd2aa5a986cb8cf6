package replica

import (
	"encoding/binary"
	"errors"
	"fmt"

	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/cluster/replica/core"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// Frames of the streams between a leader's node and a follower's. Numbers are big-endian; lengths are in
// bytes.
//
//	leader to follower
//	  push    sequence 8, then for each partition a part: head of pushHead, points of pointsSize if flagged, batches,
//	          length 4 and producer table if flagged
//	  ping
//	  piece   sequence 8, position 4, bytes of a large batch; only on live streams
//	  demand  urgency 1, bytes left 8, bytes written 8; only on catch-up streams, as credit
//	follower to leader
//	  ack     sequence 8: all parts of frames up to it are durable as accepted, or were refused before
//	  refuse  sequence 8, partition 20, flags 1 (1: not ready, 2: damaged), last epoch 4, end 8, log end 8
//	  ready   leader epoch 4, partition 20, flags 1 (2: damaged), last epoch 4, end 8, log end 8
//	  reached leader epoch 4, partition 20, purge point 8
//	  credit  bytes 8: the leader may send up to so many since the beginning of the stream
//	  rate    bytes per second 8: the follower's throttle unless the metadata has one; the first frame
//	  receiving  a frame is arriving slowly
//	both directions
//	  light   light writers depend on the follower's disk; only on live streams
const (
	framePush      = peer.FrameOther + iota // 48
	framePing                               // 49
	frameAck                                // 50
	frameRefuse                             // 51
	frameReady                              // 52
	frameDemand                             // 53
	frameCredit                             // 54
	frameReached                            // 55
	frameRate                               // 56
	framePiece                              // 57
	frameReceiving                          // 58
	frameLight                              // 59
)

const (
	partitionBytes = 16 + 4
	// pushHead is the size of a part's header: length of the batches 4, partition 20, leader epoch 4,
	// previous epoch 4, base 8, high watermark 8, log start 8, flags 1.
	pushHead   = 4 + partitionBytes + 4 + 4 + 8 + 8 + 8 + 1
	refuseSize = 8 + partitionBytes + 1 + 4 + 8 + 8
	readySize  = 4 + partitionBytes + 1 + 4 + 8 + 8
	// pointsSize is the size of the points of compaction: clean point 8, purge point 8, verbatim point 8, next
	// purge point 8, time waited 8.
	pointsSize  = 5 * 8
	reachedSize = 4 + partitionBytes + 8
	demandSize  = 1 + 8 + 8

	flagReset    = 1
	flagPoints   = 2
	flagProducer = 4
	flagPieces   = 8 // the batch was sent ahead, in pieces

	flagNotReady = 1
	flagFaulty   = 2
	flagFull     = 4
)

var errFrame = errors.New("malformed replication frame")

func putPartition(b []byte, id partition.ID) {
	copy(b, id.Topic[:])
	binary.BigEndian.PutUint32(b[16:], uint32(id.Partition))
}

func getPartition(b []byte) (id partition.ID) {
	copy(id.Topic[:], b)
	id.Partition = int32(binary.BigEndian.Uint32(b[16:]))
	return id
}

// headSize returns the size of what precedes the batches of a part.
func headSize(p *core.Push) int {
	if p.Compacted {
		return pushHead + pointsSize
	}
	return pushHead
}

// putPushHead writes what precedes the batches of a part, which are n bytes.
func putPushHead(b []byte, id partition.ID, p *core.Push, n int) {
	binary.BigEndian.PutUint32(b, uint32(n))
	putPartition(b[4:], id)
	b = b[4+partitionBytes:]
	binary.BigEndian.PutUint32(b, uint32(p.LeaderEpoch))
	binary.BigEndian.PutUint32(b[4:], uint32(p.PrevEpoch))
	binary.BigEndian.PutUint64(b[8:], uint64(p.Base))
	binary.BigEndian.PutUint64(b[16:], uint64(p.HighWatermark))
	binary.BigEndian.PutUint64(b[24:], uint64(p.LogStart))
	b[32] = 0
	if p.Reset {
		b[32] = flagReset
	}
	if p.Producers != nil {
		b[32] |= flagProducer
	}
	if p.Compacted {
		b[32] |= flagPoints
		for i, v := range [...]int64{p.Points.Clean, p.Points.Purge, p.Points.Verbatim, p.Points.NextPurge, p.Points.WaitedMs} {
			binary.BigEndian.PutUint64(b[33+8*i:], uint64(v))
		}
	}
}

// markPieces marks the part that begins at b as one whose batch was sent in pieces.
func markPieces(b []byte) { b[pushHead-1] |= flagPieces }

// hasPieces reports whether the batch of the part that begins at b was sent in pieces.
func hasPieces(b []byte) bool { return len(b) >= pushHead && b[pushHead-1]&flagPieces != 0 }

// appendProducers appends the producer table of a part, which follows the batches.
func appendProducers(b []byte, p *core.Push) []byte {
	if p.Producers == nil {
		return b
	}
	b = binary.BigEndian.AppendUint32(b, uint32(len(p.Producers)))
	return append(b, p.Producers...)
}

// readExtras reads the optional fields of a part. It returns the batches and what follows the part.
func readExtras(p *core.Push, flags uint8, b []byte, n int64) (batches, rest []byte, ok bool) {
	if flags&flagPoints != 0 {
		if len(b) < pointsSize {
			return nil, nil, false
		}
		p.Compacted = true
		for i, v := range [...]*int64{&p.Points.Clean, &p.Points.Purge, &p.Points.Verbatim, &p.Points.NextPurge, &p.Points.WaitedMs} {
			*v = int64(binary.BigEndian.Uint64(b[8*i:]))
		}
		b = b[pointsSize:]
	}
	if n > int64(len(b)) {
		return nil, nil, false
	}
	batches, rest = b[:n], b[n:]
	if flags&flagProducer != 0 {
		if len(rest) < 4 || int64(binary.BigEndian.Uint32(rest)) > int64(len(rest)-4) {
			return nil, nil, false
		}
		end := 4 + int(binary.BigEndian.Uint32(rest))
		p.Producers, rest = rest[4:end], rest[end:]
	}
	return batches, rest, true
}

// nextPart reads the first part of the rest of a push frame.
func nextPart(b []byte) (id partition.ID, p core.Push, batches, rest []byte, err error) {
	if len(b) < pushHead {
		return id, p, nil, nil, fmt.Errorf("read push of %d bytes: %w", len(b), errFrame)
	}
	n := int64(binary.BigEndian.Uint32(b))
	id = getPartition(b[4:])
	h := b[4+partitionBytes:]
	p = core.Push{LeaderEpoch: int32(binary.BigEndian.Uint32(h)), PrevEpoch: int32(binary.BigEndian.Uint32(h[4:])), Base: int64(binary.BigEndian.Uint64(h[8:])),
		HighWatermark: int64(binary.BigEndian.Uint64(h[16:])), LogStart: int64(binary.BigEndian.Uint64(h[24:])), Reset: h[32]&flagReset != 0}
	batches, rest, ok := readExtras(&p, h[32], b[pushHead:], n)
	if !ok || p.Base < 0 || p.LogStart < 0 {
		return id, p, nil, nil, fmt.Errorf("read push of %s at %d, %d bytes: %w", id, p.Base, n, errFrame)
	}
	return id, p, batches, rest, nil
}

func putRefusal(b []byte, r *core.Refusal) {
	if r.NotReady {
		b[0] |= flagNotReady
	}
	if r.Faulty {
		b[0] |= flagFaulty
	}
	if r.Full {
		b[0] |= flagFull
	}
	binary.BigEndian.PutUint32(b[1:], uint32(r.LastEpoch))
	binary.BigEndian.PutUint64(b[5:], uint64(r.End))
	binary.BigEndian.PutUint64(b[13:], uint64(r.LogEnd))
}

func getRefusal(b []byte) core.Refusal {
	return core.Refusal{NotReady: b[0]&flagNotReady != 0, Faulty: b[0]&flagFaulty != 0, Full: b[0]&flagFull != 0,
		LastEpoch: int32(binary.BigEndian.Uint32(b[1:])),
		End:       int64(binary.BigEndian.Uint64(b[5:])), LogEnd: int64(binary.BigEndian.Uint64(b[13:]))}
}

// refuseFrame returns the payload of a refusal of frame seq.
func refuseFrame(b []byte, seq uint64, id partition.ID, r *core.Refusal) []byte {
	b = append(b[:0], make([]byte, refuseSize)...)
	binary.BigEndian.PutUint64(b, seq)
	putPartition(b[8:], id)
	putRefusal(b[28:], r)
	return b
}

func readRefuse(b []byte) (seq uint64, id partition.ID, r core.Refusal, err error) {
	if len(b) != refuseSize {
		return 0, id, r, fmt.Errorf("read refusal of %d bytes: %w", len(b), errFrame)
	}
	return binary.BigEndian.Uint64(b), getPartition(b[8:]), getRefusal(b[28:]), nil
}

// readyFrame returns the payload that reports a follower's readiness to its leader.
func readyFrame(b []byte, epoch int32, id partition.ID, r *core.Refusal) []byte {
	b = append(b[:0], make([]byte, readySize)...)
	binary.BigEndian.PutUint32(b, uint32(epoch))
	putPartition(b[4:], id)
	putRefusal(b[24:], r)
	return b
}

func readReady(b []byte) (epoch int32, id partition.ID, r core.Refusal, err error) {
	if len(b) != readySize {
		return 0, id, r, fmt.Errorf("read ready of %d bytes: %w", len(b), errFrame)
	}
	return int32(binary.BigEndian.Uint32(b)), getPartition(b[4:]), getRefusal(b[24:]), nil
}

// reachedFrame returns the payload that reports to a leader that a follower has reached a purge point.
func reachedFrame(b []byte, x *reachedOf) []byte {
	b = append(b[:0], make([]byte, reachedSize)...)
	binary.BigEndian.PutUint32(b, uint32(x.epoch))
	putPartition(b[4:], x.id)
	binary.BigEndian.PutUint64(b[4+partitionBytes:], uint64(x.next))
	return b
}

func readReached(b []byte) (x reachedOf, err error) {
	if len(b) != reachedSize {
		return x, fmt.Errorf("read purge point of %d bytes: %w", len(b), errFrame)
	}
	return reachedOf{id: getPartition(b[4:]), epoch: int32(binary.BigEndian.Uint32(b)), next: int64(binary.BigEndian.Uint64(b[4+partitionBytes:]))}, nil
}

// demandFrame returns the payload that reports what there is to copy.
func demandFrame(d *demand) []byte {
	b := append(make([]byte, 0, demandSize), byte(d.urgency))
	b = binary.BigEndian.AppendUint64(b, uint64(d.left))
	return binary.BigEndian.AppendUint64(b, uint64(d.written))
}

func readDemand(b []byte) (d demand, err error) {
	if len(b) == demandSize {
		d = demand{urgency: urgency(b[0]), left: int64(binary.BigEndian.Uint64(b[1:])), written: int64(binary.BigEndian.Uint64(b[9:]))}
	}
	if len(b) != demandSize || d.left < 0 || d.written < 0 {
		return d, fmt.Errorf("read demand of %d bytes: %w", len(b), errFrame)
	}
	return d, nil
}

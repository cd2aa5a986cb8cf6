package replica

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/peer"
)

// This file sends a large batch over a live stream in pieces, so that other partitions' records pass
// between them. Pieces only carry bytes. When the follower has all of them, an ordinary push refers to
// them, and is checked and acknowledged like any other.

const (
	// wholeBytes is the size of the largest batch that is sent in one frame. It is above the default limit of batches.
	wholeBytes = frameBytes + turnBytes
	pieceBytes = turnBytes
	// pieceHead is the size of what precedes the bytes of a piece: sequence 8, position 4.
	pieceHead = 8 + 4
)

// pieceSender sends one large batch at a time. It belongs to the goroutine that writes to the stream.
type pieceSender struct {
	link   *link  // whose batch is being sent; nil if none
	batch  []byte // as read from the log
	sent   int
	parked []*link // other links whose next batch is large, in order; bound: the links of the stream
}

func (ps *pieceSender) running() bool { return ps.link != nil }

// parks reports whether a link has to wait until the current batch is sent. It gets another turn then.
func (ps *pieceSender) parks(l *link) bool {
	return slices.Contains(ps.parked, l) || (ps.link == l && ps.sent < len(ps.batch))
}

// offer is called with a large batch that is due. It reports whether the follower has exactly these
// bytes from pieces. If not, the batch is sent in pieces first, and the link gets another turn after that.
func (ps *pieceSender) offer(l *link, batch []byte) (delivered bool) {
	switch {
	case ps.link == nil:
		ps.link = l
		ps.batch = bytes.Clone(batch)
		ps.sent = 0
	case ps.link != l:
		ps.parked = append(ps.parked, l)
	default:
		return bytes.Equal(batch, ps.batch)
	}
	return false
}

// writePiece sends the next piece. After the last one it pushes the batch, if that is still due.
func (p *pusher) writePiece() error {
	ps := &p.x.pieces
	piece := ps.batch[ps.sent:min(ps.sent+pieceBytes, len(ps.batch))]
	if err := p.writePieceFrame(ps.sent, piece); err != nil {
		return err
	}
	ps.sent += len(piece)
	if ps.sent < len(ps.batch) {
		return nil
	}
	p.add(ps.link)
	if err := p.write(); err != nil {
		return err
	}
	if err := p.writePieceFrame(0, nil); err != nil { // frees the pieces, also if no push has used them
		return err
	}
	// The parked links go first, or one partition with many large batches would keep them waiting.
	waiting := append(ps.parked, ps.link)
	*ps = pieceSender{}
	for _, l := range waiting {
		p.backlog.Add(l, 0)
	}
	return nil
}

func (p *pusher) writePieceFrame(position int, piece []byte) error {
	frame := binary.BigEndian.AppendUint64(p.frame[:0], p.s.frame(p.x))
	frame = binary.BigEndian.AppendUint32(frame, uint32(position))
	frame = append(frame, piece...)
	p.s.sentLive(p.x, len(frame), p.x.pieces.link.r)
	return p.stream.WriteFrame(framePiece, frame)
}

// takePiece handles a piece. One at position 0 replaces what was collected before.
func (v *receiver) takePiece(b []byte) error {
	if len(b) < pieceHead {
		return fmt.Errorf("read piece of %d bytes: %w", len(b), errFrame)
	}
	position, piece := int(binary.BigEndian.Uint32(b[8:])), b[pieceHead:]
	if position == 0 {
		v.pieces = nil
	}
	if position != len(v.pieces) || position+len(piece) > peer.MaxFrame {
		return fmt.Errorf("piece of %d bytes at %d after %d bytes: %w", len(piece), position, len(v.pieces), errFrame)
	}
	if err := v.beginFrame(binary.BigEndian.Uint64(b)); err != nil {
		return err
	}
	v.pieces = append(v.pieces, piece...)
	// Like a push, a piece is acknowledged when all that the node has received is durable. So a follower
	// whose disk hangs shows no progress.
	v.endFrame(len(b))
	return nil
}

// receivedPiece records that a follower has acknowledged a piece of this partition's next batch.
func (r *Replica) receivedPiece(node int32, x *session, nowMs int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.leading != nil {
		r.leading.Receiving(node, x.brokerEpoch, nowMs)
	}
}

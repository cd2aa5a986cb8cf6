package metalog

import (
	"encoding/binary"
	"fmt"

	"github.com/chronik-io/chronik/internal/meta/metalog/core"
)

// frameHeaderSize is the size of the known commit and the time of writing, with which every record begins.
const frameHeaderSize = 16

func appendFrameHeader(dst []byte, known, nowMs int64) []byte {
	dst = binary.BigEndian.AppendUint64(dst, uint64(known))
	return binary.BigEndian.AppendUint64(dst, uint64(nowMs))
}

// frameTime returns the time at which a record was written, in Unix milliseconds.
func frameTime(b []byte) int64 {
	if len(b) < frameHeaderSize {
		return 0
	}
	return int64(binary.BigEndian.Uint64(b[8:]))
}

// appendFrame appends the payload of the WAL record for a frame that is not an entry.
func appendFrame(dst []byte, f *core.Frame, nowMs int64) []byte {
	dst = appendFrameHeader(dst, f.Known, nowMs)
	switch f.Kind {
	case core.FramePromise:
		dst = core.AppendBallot(dst, f.Ballot)
	case core.FrameTruncate, core.FrameFault:
		dst = binary.BigEndian.AppendUint64(dst, uint64(f.Offset))
	case core.FrameReset:
		dst = appendPosition(dst, f.At)
	case core.FramePeer, core.FrameBoot:
		dst = core.AppendMember(dst, f.Peer.Member)
		dst = binary.BigEndian.AppendUint64(dst, f.Peer.Boot)
		dst = binary.BigEndian.AppendUint64(dst, f.Peer.Nonce)
	}
	return dst
}

func appendPosition(dst []byte, p core.Position) []byte {
	dst = binary.BigEndian.AppendUint64(dst, uint64(p.End))
	dst = binary.BigEndian.AppendUint64(dst, p.Epoch)
	return append(dst, p.Hash[:]...)
}

// decodeFrames decodes the payload of a WAL record and calls fn for each frame in it. The frame is reused after fn returns.
func decodeFrames(kind uint8, b []byte, fn func(f *core.Frame) error) error {
	if len(b) < frameHeaderSize {
		return fmt.Errorf("decode frame of kind %d: %w: %d bytes", kind, errMalformed, len(b))
	}
	f := core.Frame{Kind: core.FrameKind(kind), Known: int64(binary.BigEndian.Uint64(b))}
	b = b[frameHeaderSize:]
	r := readFields(b)
	switch f.Kind {
	case core.FrameEntry:
		for len(b) > 0 {
			var err error
			if f.Entry, b, err = decodeEntry(b); err != nil {
				return err
			}
			if err := fn(&f); err != nil {
				return err
			}
		}
		return nil
	case core.FramePromise:
		f.Ballot = r.ballot()
	case core.FrameTruncate, core.FrameFault:
		f.Offset = r.Int64()
	case core.FrameClear:
	case core.FrameReset:
		f.At = r.position()
	case core.FramePeer, core.FrameBoot:
		f.Peer = PeerBoot{Member: r.member(), Boot: r.u64(), Nonce: r.u64()}
	default:
		return fmt.Errorf("decode frame: %w: unknown kind %d", errMalformed, kind)
	}
	if !r.complete() {
		return fmt.Errorf("decode frame of kind %d: %w: %d bytes", kind, errMalformed, len(b))
	}
	return fn(&f)
}

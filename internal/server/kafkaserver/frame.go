package kafkaserver

import (
	"encoding/binary"
	"errors"

	"github.com/chronik-io/chronik/internal/server/wire"
)

// Errors that close the connection, as in Kafka.
var (
	errFrameSize   = errors.New("frame size out of bounds")
	errTLSOnPlain  = errors.New("client uses TLS on a plaintext listener")
	errHeader      = errors.New("malformed request header")
	errUnknownKey  = errors.New("API key not served")
	errVersion     = errors.New("API version not served")
	errPeerGone    = errors.New("peer closed the connection")
	errNoHeader    = errors.New("first request has no header")
	errIdle        = errors.New("connection idle for too long")
	errEvicted     = errors.New("idle connection closed to make room for a new one")
	errStalled     = errors.New("client stalled while others waited for its memory")
	errNoMemory    = errors.New("timed out waiting for memory")
	errAcksZero    = errors.New("produce with acks=0 failed") // closing the connection is the only way to report this
	errServerStops = errors.New("server is shutting down")

	errResponseTooBig = errors.New("request repeats names until its response is too large")
)

// tlsHandshake are the first three bytes of a TLS connection: a handshake record of version 3.1.
const tlsHandshake = 0x160301

// header is a parsed request header; clientID aliases the frame.
type header struct {
	key, version int16
	corrID       int32
	clientID     []byte
	nullClientID bool
}

// frameSize reads a frame's length prefix and checks it against socket.request.max.bytes. It returns 0 if b does not contain it yet.
func (s *Server) frameSize(b []byte) (int, error) {
	if len(b) < 4 {
		return 0, nil
	}
	n := int(int32(binary.BigEndian.Uint32(b)))
	if n < minFrameBytes || n > s.limits.RequestMaxBytes {
		if n>>8 == tlsHandshake {
			return 0, errTLSOnPlain
		}
		return 0, errFrameSize
	}
	return n, nil
}

// checkServed returns an error if the beginning of a frame names an API key that is not served, so that the connection is closed before the
// rest arrives. This detects most traffic that is sent to the port by mistake.
func checkServed(b []byte) error {
	if len(b) < 6 {
		return nil
	}
	if place := apiPlace(int16(binary.BigEndian.Uint16(b[4:]))); place < 0 || apis[place] == nil {
		return errUnknownKey
	}
	return nil
}

// parseHeader splits a frame without its length prefix into header and body. flexible reports whether the header of a key and version has
// tagged fields.
func parseHeader(frame []byte, flexible func(key, version int16) bool) (header, []byte, error) {
	var h header
	if len(frame) < minFrameBytes {
		return h, nil, errHeader
	}
	h.key = int16(binary.BigEndian.Uint16(frame))
	h.version = int16(binary.BigEndian.Uint16(frame[2:]))
	h.corrID = int32(binary.BigEndian.Uint32(frame[4:]))
	b := frame[8:]
	if len(b) < 2 {
		return h, nil, errHeader
	}
	n := int(int16(binary.BigEndian.Uint16(b)))
	b = b[2:]
	switch {
	case n == -1:
		h.nullClientID = true
	case n < 0 || n > len(b):
		return h, nil, errHeader
	default:
		h.clientID, b = b[:n], b[n:]
	}
	if flexible(h.key, h.version) {
		rest, ok := wire.SkipTags(b)
		if !ok {
			return h, nil, errHeader
		}
		b = rest
	}
	return h, b, nil
}

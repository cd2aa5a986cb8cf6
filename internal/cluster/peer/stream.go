package peer

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"sync"
	"time"
)

// Stream is a separate connection for replication, with ordered and checksummed frames. One goroutine may read while another one writes.
type Stream interface {
	// Peer returns the Hello of the process at the other end.
	Peer() *Hello
	// WriteFrame buffers a frame; Flush sends the buffered frames.
	WriteFrame(t FrameType, payload []byte) error
	Flush() error
	// ReadFrame reads the next frame and appends its payload to dst.
	ReadFrame(dst []byte) (FrameType, []byte, error)
	// OnRead sets a function that ReadFrame calls whenever bytes have arrived, also in the middle of a
	// frame. It must be set before the first ReadFrame.
	OnRead(fn func())
	// SetDeadline sets the deadline of reads and writes, like net.Conn.
	SetDeadline(t time.Time) error
	Close() error
}

// StreamHandler serves a stream that another node opened. The stream is closed when it returns.
type StreamHandler func(ctx context.Context, s Stream)

// HandleStream sets the handler for the streams of a class.
func (m *Mesh) HandleStream(class Class, fn StreamHandler) { m.streams.Store(class, fn) }

const streamBuffer = 256 << 10

type stream struct {
	m    *Mesh
	nc   net.Conn
	peer Hello
	r    *bufio.Reader
	w    *bufio.Writer
	head [frameHeader]byte
	once sync.Once
	in   notifyingReader // below r
}

// notifyingReader calls a function after each read that has returned bytes.
type notifyingReader struct {
	r      io.Reader
	notify func() // may be nil
}

func (r *notifyingReader) Read(p []byte) (int, error) {
	n, err := r.r.Read(p)
	if n > 0 && r.notify != nil {
		r.notify()
	}
	return n, err
}

func newStream(m *Mesh, nc net.Conn, other *Hello) (*stream, error) {
	tune(nc)
	s := &stream{m: m, nc: nc, peer: *other, in: notifyingReader{r: nc}, w: bufio.NewWriterSize(nc, streamBuffer)}
	s.r = bufio.NewReaderSize(&s.in, streamBuffer)
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.ctx == nil || m.ctx.Err() != nil {
		return nil, ErrClosed
	}
	m.bulk[nc] = struct{}{}
	return s, nil
}

// Open dials a node and returns a stream of the given class.
func (m *Mesh) Open(ctx context.Context, node int32, class Class) (Stream, error) {
	if class != ClassLive && class != ClassCatchUp {
		return nil, fmt.Errorf("open %s stream to node %d: %w", class, node, ErrNoHandler)
	}
	address := "" // no dial succeeds without one
	if l := m.link(node); l != nil && l.conn.Load() != nil {
		address = m.Peer(node).Address
	} else if all := m.addresses(node); len(all) > 0 {
		address = all[0]
	}
	nc, err := m.o.Dial(ctx, address)
	if err != nil {
		return nil, fmt.Errorf("open %s stream to node %d: %w: %w", class, node, ErrUnreachable, err)
	}
	stop := context.AfterFunc(ctx, func() { _ = nc.Close() })
	_, other, err := m.dialHandshake(nc, address, node, class)
	if stop(); err != nil {
		_ = nc.Close() // the handshake's error is returned
		return nil, fmt.Errorf("open %s stream to node %d: %w", class, node, err)
	}
	s, err := newStream(m, nc, other)
	if err != nil {
		_ = nc.Close()
		return nil, err
	}
	return s, nil
}

func (m *Mesh) serveStream(ctx context.Context, nc net.Conn, class Class, _, other *Hello) {
	fn, ok := m.streams.Load(class)
	s, err := newStream(m, nc, other)
	if !ok || err != nil {
		_ = nc.Close()
		return
	}
	defer s.Close()
	fn.(StreamHandler)(ctx, s)
}

func (s *stream) Peer() *Hello { return &s.peer }

func (s *stream) WriteFrame(t FrameType, payload []byte) error {
	if len(payload) > MaxFrame {
		return fmt.Errorf("write frame: %w: %d bytes", ErrMalformed, len(payload))
	}
	sealHeader(s.head[:], payload, t)
	if _, err := s.w.Write(s.head[:]); err != nil {
		return err
	}
	_, err := s.w.Write(payload)
	return err
}

func (s *stream) Flush() error { return s.w.Flush() }

func (s *stream) ReadFrame(dst []byte) (FrameType, []byte, error) {
	h, b, err := readFrame(s.r, dst)
	return h.typ, b, err
}

func (s *stream) OnRead(fn func()) { s.in.notify = fn }

func (s *stream) SetDeadline(t time.Time) error { return s.nc.SetDeadline(t) }

func (s *stream) Close() error {
	s.once.Do(func() {
		s.m.mu.Lock()
		delete(s.m.bulk, s.nc)
		s.m.mu.Unlock()
	})
	return s.nc.Close()
}

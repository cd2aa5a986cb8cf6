package transport

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"syscall"
	"time"
)

// UnsentBytes is how many response bytes the kernel buffers for a client which does not read; see limitUnsent.
const UnsentBytes = 512 << 10

// Transport is a client's connection, as far as the server depends on its kind. In contrast to a net.Conn, a read that waits holds no
// buffer, and a write that waits can be interrupted and repeated.
//
// Serve and ReadAvailable belong to the goroutine of the connection, WriteOnce, AwaitRoom and Buffered to one writer at a time. Any goroutine may call
// the other methods. The deadlines end calls that wait, with os.ErrDeadlineExceeded; the transport remains usable. Close ends them too.
type Transport interface {
	// Serve calls readable when it begins, and each time that data has arrived, until readable returns true. Readable must read until a
	// call of ReadAvailable returns less than was asked for.
	Serve(readable func() (over bool)) error
	// ReadAvailable reads the available data without blocking. It returns EAGAIN if there is none, and 0 bytes or io.EOF at the end of the stream.
	ReadAvailable(b []byte) (int, error)
	// WriteOnce writes bufs once and returns how many bytes it has accepted. If it can accept none, it waits or returns EAGAIN.
	WriteOnce(bufs [][]byte, wait bool) (int, error)
	// AwaitRoom waits until WriteOnce can send data.
	AwaitRoom() error
	// Buffered reports whether the transport holds accepted bytes that the next write has to send, even if it is given no others.
	Buffered() bool
	// Peek returns 1 if unread data has arrived, 0 at the end of the stream, or an error.
	Peek() (int, error)
	// Unacked returns how many sent bytes the client has not acknowledged; 0 if that is unknown.
	Unacked() int
	SetReadDeadline(t time.Time) error
	SetWriteDeadline(t time.Time) error
	// HangUp closes the connection when the server shuts down; see tcp.HangUp.
	HangUp()
	Close() error
}

// Owner is what a TLS handshake needs from the server's connection.
type Owner struct {
	// Context is done when the connection ends. The owner cancels it before it sets the deadlines that end the connection.
	Context context.Context
	// PrincipalsOf returns the principal of a client with a certificate, followed by its aliases. An error refuses the client.
	PrincipalsOf func(*x509.Certificate) ([]string, error)
	// Spoke is called after each read of the handshake.
	Spoke func()
}

// New returns the transport for an accepted connection, which is encrypted if config is not nil.
func New(nc net.Conn, config *tls.Config, owner Owner) (Transport, error) {
	if config != nil {
		return newEncrypted(nc, config, owner)
	}
	return newPlain(nc)
}

// newPlain returns the transport without encryption. A connection that is not a socket, like those of memnet, brings its own.
func newPlain(nc net.Conn) (Transport, error) {
	if t, ok := nc.(Transport); ok {
		return t, nil
	}
	return newTCP(nc)
}

// tcp is the transport of connections without encryption. It makes system calls on the socket directly: a request costs one read and one
// WriteOnce.
type tcp struct {
	net.Conn
	rc syscall.RawConn
	fd int // valid while Serve calls readable

	// The arguments and results of the current write. The closures are created once per connection.
	bufs     [][]byte
	wrote    int
	writeErr error
	tryFn    func(fd uintptr)
	waitFn   func(fd uintptr) bool
}

func newTCP(nc net.Conn) (*tcp, error) {
	sc, ok := nc.(syscall.Conn)
	if !ok {
		return nil, errors.New("listener's connections have no descriptor")
	}
	rc, err := sc.SyscallConn()
	if err != nil {
		return nil, err
	}
	if _, file := nc.(*net.UnixConn); !file { // the kernel buffers little for those
		var limit error
		if err := rc.Control(func(fd uintptr) { limit = limitUnsent(fd, UnsentBytes) }); err != nil || limit != nil {
			return nil, cmp.Or(err, limit)
		}
	}
	t := &tcp{Conn: nc, rc: rc}
	t.tryFn = func(fd uintptr) { t.wrote, t.writeErr = writeSocket(int(fd), t.bufs) }
	t.waitFn = func(fd uintptr) bool {
		t.wrote, t.writeErr = writeSocket(int(fd), t.bufs)
		return t.writeErr != syscall.EAGAIN
	}
	return t, nil
}

// Serve stays inside one RawConn.Read. When readable returns false, the goroutine is parked until the socket's next edge-triggered event,
// so there is no extra read that returns EAGAIN.
func (t *tcp) Serve(readable func() (over bool)) error {
	return t.rc.Read(func(fd uintptr) bool {
		t.fd = int(fd)
		return readable()
	})
}

func (t *tcp) ReadAvailable(b []byte) (int, error) { return readSocket(t.fd, b) }

func (t *tcp) WriteOnce(bufs [][]byte, wait bool) (int, error) {
	t.bufs = bufs
	var err error
	if wait {
		err = t.rc.Write(t.waitFn)
	} else {
		err = t.rc.Control(t.tryFn)
	}
	t.bufs = nil
	if err != nil {
		return 0, err
	}
	return t.wrote, t.writeErr
}

func (t *tcp) AwaitRoom() error { return t.rc.Write(socketWritable) }

func (t *tcp) Buffered() bool { return false }

func (t *tcp) Peek() (n int, err error) {
	control := t.rc.Control(func(fd uintptr) {
		var b [1]byte
		n, _, err = syscall.Recvfrom(int(fd), b[:], syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
	})
	return n, cmp.Or(control, err)
}

func (t *tcp) Unacked() (n int) {
	_ = t.rc.Control(func(fd uintptr) { n = unackedBytes(fd) }) // fails only on a closed connection
	return n
}

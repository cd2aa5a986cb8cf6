package kafkaserver

import (
	"cmp"
	"crypto/tls"
	"errors"
	"net"
	"syscall"
	"time"
)

// transport is a client's connection, as far as the server depends on its kind. In contrast to a net.Conn, a read that waits holds no
// buffer, and a write that waits can be interrupted and repeated.
//
// serve and read belong to the goroutine of the connection, write, awaitRoom and buffered to one writer at a time. Any goroutine may call
// the other methods. The deadlines end calls that wait, with os.ErrDeadlineExceeded; the transport remains usable. Close ends them too.
type transport interface {
	// serve calls readable when it begins, and each time that data has arrived, until readable returns true. Readable must read until a
	// call of read returns less than was asked for.
	serve(readable func() (over bool)) error
	// read reads the available data without blocking. It returns EAGAIN if there is none, and 0 bytes or io.EOF at the end of the stream.
	read(b []byte) (int, error)
	// write writes bufs once and returns how many bytes it has accepted. If it can accept none, it waits or returns EAGAIN.
	write(bufs [][]byte, wait bool) (int, error)
	// awaitRoom waits until write can send data.
	awaitRoom() error
	// buffered reports whether the transport holds accepted bytes that the next write has to send, even if it is given no others.
	buffered() bool
	// peek returns 1 if unread data has arrived, 0 at the end of the stream, or an error.
	peek() (int, error)
	// unacked returns how many sent bytes the client has not acknowledged; 0 if that is unknown.
	unacked() int
	SetReadDeadline(t time.Time) error
	SetWriteDeadline(t time.Time) error
	// hangUp closes the connection when the server shuts down; see tcp.hangUp.
	hangUp()
	Close() error
}

// newTransport returns the transport for an accepted connection, which is encrypted if config is not nil.
func newTransport(nc net.Conn, config *tls.Config, owner *conn) (transport, error) {
	if config != nil {
		return newEncrypted(nc, config, owner)
	}
	return newTCP(nc)
}

// tcp is the transport of connections without encryption. It makes system calls on the socket directly: a request costs one read and one
// write.
type tcp struct {
	net.Conn
	rc syscall.RawConn
	fd int // valid while serve calls readable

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
		if err := rc.Control(func(fd uintptr) { limit = limitUnsent(fd, unsentBytes) }); err != nil || limit != nil {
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

// serve stays inside one RawConn.Read. When readable returns false, the goroutine is parked until the socket's next edge-triggered event,
// so there is no extra read that returns EAGAIN.
func (t *tcp) serve(readable func() (over bool)) error {
	return t.rc.Read(func(fd uintptr) bool {
		t.fd = int(fd)
		return readable()
	})
}

func (t *tcp) read(b []byte) (int, error) { return readSocket(t.fd, b) }

func (t *tcp) write(bufs [][]byte, wait bool) (int, error) {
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

func (t *tcp) awaitRoom() error { return t.rc.Write(socketWritable) }

func (t *tcp) buffered() bool { return false }

func (t *tcp) peek() (n int, err error) {
	control := t.rc.Control(func(fd uintptr) {
		var b [1]byte
		n, _, err = syscall.Recvfrom(int(fd), b[:], syscall.MSG_PEEK|syscall.MSG_DONTWAIT)
	})
	return n, cmp.Or(control, err)
}

func (t *tcp) unacked() (n int) {
	_ = t.rc.Control(func(fd uintptr) { n = unackedBytes(fd) }) // fails only on a closed connection
	return n
}

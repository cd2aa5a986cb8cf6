package memnet

import (
	"bytes"
	"io"
	"net"
	"os"
	"sync"
	"syscall"
	"time"

	"github.com/chronik-io/chronik/internal/server/transport"
)

// bufferBytes is how many unread bytes a connection holds in each direction.
const bufferBytes = 256 << 10

// conn is one end of a connection.
type conn struct {
	addr net.Addr
	peer *conn

	changed         *sync.Cond // shared by both ends; its lock guards the rest
	unread          bytes.Buffer
	closed          bool
	readBy, writeBy time.Time
}

var _ transport.Transport = (*conn)(nil)

func newPair(from, to net.Addr) (client, server *conn) {
	client = &conn{addr: from, changed: sync.NewCond(new(sync.Mutex))}
	client.peer = &conn{addr: to, peer: client, changed: client.changed}
	return client, client.peer
}

// update changes the connection under its lock and wakes all waiters. It fails if this end is closed.
func (c *conn) update(change func()) error {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	if c.closed {
		return net.ErrClosed
	}
	change()
	c.changed.Broadcast()
	return nil
}

func (c *conn) wake() {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	c.changed.Broadcast()
}

// await waits until ready returns true, either end is closed, or the deadline has passed. The deadline may change meanwhile.
func (c *conn) await(deadline *time.Time, ready func() bool) error {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	for {
		switch {
		case c.closed:
			return net.ErrClosed
		case !deadline.IsZero() && time.Until(*deadline) <= 0:
			return os.ErrDeadlineExceeded
		case c.peer.closed || ready():
			return nil
		case deadline.IsZero():
			c.changed.Wait()
		default:
			timer := time.AfterFunc(time.Until(*deadline), c.wake)
			c.changed.Wait()
			timer.Stop()
		}
	}
}

func (c *conn) awaitData() error {
	return c.await(&c.readBy, func() bool { return c.unread.Len() > 0 })
}

func (c *conn) AwaitRoom() error {
	return c.await(&c.writeBy, func() bool { return c.peer.unread.Len() < bufferBytes })
}

func (c *conn) Serve(readable func() (over bool)) error {
	for !readable() {
		if err := c.awaitData(); err != nil {
			return err
		}
	}
	return nil
}

func (c *conn) Peek() (int, error) {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	switch {
	case c.closed:
		return 0, net.ErrClosed
	case c.unread.Len() > 0:
		return 1, nil
	case c.peer.closed:
		return 0, nil
	}
	return 0, syscall.EAGAIN
}

func (c *conn) ReadAvailable(b []byte) (int, error) {
	n, err := c.Peek()
	if err != nil {
		return 0, err
	}
	if n == 0 {
		return 0, io.EOF
	}
	if err := c.update(func() { n = copy(b, c.unread.Next(len(b))) }); err != nil {
		return 0, err
	}
	return n, nil
}

func (c *conn) WriteOnce(bufs [][]byte, wait bool) (n int, err error) {
	if wait {
		if err := c.AwaitRoom(); err != nil {
			return 0, err
		}
	}
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	room := bufferBytes - c.peer.unread.Len()
	switch {
	case c.closed:
		return 0, net.ErrClosed
	case c.peer.closed:
		return 0, syscall.EPIPE
	case room == 0:
		return 0, syscall.EAGAIN
	}
	for _, b := range bufs {
		b = b[:min(len(b), room-n)]
		c.peer.unread.Write(b)
		n += len(b)
	}
	c.changed.Broadcast()
	return n, nil
}

func (c *conn) Read(b []byte) (int, error) {
	if err := c.awaitData(); err != nil {
		return 0, err
	}
	return c.ReadAvailable(b)
}

func (c *conn) Write(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		var more int
		more, err = c.WriteOnce([][]byte{b[n:]}, true)
		n += more
	}
	return n, err
}

func (c *conn) Unacked() int {
	c.changed.L.Lock()
	defer c.changed.L.Unlock()
	return c.peer.unread.Len()
}

func (c *conn) Buffered() bool       { return false }
func (c *conn) LocalAddr() net.Addr  { return c.addr }
func (c *conn) RemoteAddr() net.Addr { return c.peer.addr }

func (c *conn) SetDeadline(t time.Time) error { return c.update(func() { c.readBy, c.writeBy = t, t }) }

func (c *conn) SetReadDeadline(t time.Time) error { return c.update(func() { c.readBy = t }) }

func (c *conn) SetWriteDeadline(t time.Time) error { return c.update(func() { c.writeBy = t }) }

func (c *conn) Close() error { return c.update(func() { c.closed = true }) }

func (c *conn) HangUp() { _ = c.Close() } // fails only if it is closed already

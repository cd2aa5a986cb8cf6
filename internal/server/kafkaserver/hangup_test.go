package kafkaserver

import (
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/server/transport"
	"github.com/chronik-io/chronik/internal/testkit/poll"
)

// After Shutdown a client that did not read its idle connection cannot write to it either: a request that the kernel accepted would be lost,
// and the client would back off. What it had not read before stays readable.
func TestShutdownResetsIdleConnections(t *testing.T) {
	if !transport.ReportsUnacked {
		t.Skip("connections are not reset on this system")
	}
	s := newStack(t, Limits{})
	idle, unread := s.dial(t), s.dial(t)
	idle.ask(3, apiVersionsRequest())
	poll.True(t, hangGuard, "the count", func() bool { return s.Stats().BytesOut > 0 }) // counted after the write, so the client may have the response already
	sent := s.Stats().BytesOut
	unread.send(unread.frame(3, apiVersionsRequest()))
	poll.True(t, hangGuard, "the second response", func() bool { return s.Stats().BytesOut >= 2*sent })
	if err := s.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, c := range []*client{idle, unread} {
		if n, err := c.c.Write([]byte("request")); n != 0 || !errors.Is(err, syscall.EPIPE) && !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("write after Shutdown: %d bytes, %v", n, err)
		}
	}
	if b, err := unread.read(hangGuard); err != nil || len(b) < 100 {
		t.Errorf("response from before Shutdown: %d bytes, %v", len(b), err)
	}
	if _, err := unread.read(hangGuard); err != io.EOF {
		t.Errorf("after the response: %v", err)
	}
}

// patientListener accepts connections on which the time that a client gets to close its side is extended by hangGuard.
type patientListener struct{ *net.TCPListener }

func (l patientListener) Accept() (net.Conn, error) {
	c, err := l.AcceptTCP()
	return &patientConn{TCPConn: c}, err
}

type patientConn struct {
	*net.TCPConn
	halfClosed atomic.Pointer[time.Time]
}

func (c *patientConn) CloseWrite() error {
	now := time.Now()
	c.halfClosed.Store(&now)
	return c.TCPConn.CloseWrite()
}

func (c *patientConn) SetReadDeadline(t time.Time) error {
	if at := c.halfClosed.Load(); at != nil && t.Sub(*at) > time.Millisecond {
		t = t.Add(hangGuard)
	}
	return c.TCPConn.SetReadDeadline(t)
}

// A client that closes its side when the server does is not reset.
func TestShutdownLetsClientsClose(t *testing.T) {
	s := newStack(t, Limits{})
	ln, err := listen(t)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = ln.Close() }()
	go func() { _ = s.accept(&Listener{Name: "PLAINTEXT", Net: patientListener{ln.(*net.TCPListener)}}) }() // ends when ln is closed
	var done sync.WaitGroup
	for range 8 {
		c := dialTo(t, ln.Addr().String(), nil)
		c.ask(3, apiVersionsRequest())
		done.Go(func() {
			if n, err := c.c.Read(make([]byte, 1)); n != 0 || err != io.EOF {
				t.Errorf("read at Shutdown: %d bytes, %v", n, err)
			}
			if err := c.c.(*net.TCPConn).CloseWrite(); err != nil {
				t.Errorf("close at Shutdown: %v", err)
			}
		})
	}
	if err := s.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	done.Wait()
}

package kafkaserver

import (
	"errors"
	"io"
	"net"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/server/transport"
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
	sent := s.Stats().BytesOut
	for ; sent == 0; sent = s.Stats().BytesOut { // counted after the write, so the client may have the response already
		time.Sleep(time.Millisecond)
	}
	unread.send(unread.frame(3, apiVersionsRequest()))
	for s.Stats().BytesOut < 2*sent {
		time.Sleep(time.Millisecond)
	}
	if err := s.Shutdown(t.Context()); err != nil {
		t.Fatal(err)
	}
	for _, c := range []*client{idle, unread} {
		if n, err := c.c.Write([]byte("request")); n != 0 || !errors.Is(err, syscall.EPIPE) && !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("write after Shutdown: %d bytes, %v", n, err)
		}
	}
	if b, err := unread.read(time.Second); err != nil || len(b) < 100 {
		t.Errorf("response from before Shutdown: %d bytes, %v", len(b), err)
	}
	if _, err := unread.read(time.Second); err != io.EOF {
		t.Errorf("after the response: %v", err)
	}
}

// A client that closes its side when the server does is not reset.
func TestShutdownLetsClientsClose(t *testing.T) {
	s := newStack(t, Limits{})
	var done sync.WaitGroup
	for range 8 {
		c := s.dial(t)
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
